//! `ssl.principal.mapping.rules` against Kafka's own `SslPrincipalMapper`.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use weir_broker::security::tls::PrincipalRules;

/// `kafka.tsv` has rules, a name, and what kafka-clients 4.3.1 on JDK 25 or 17 makes of them.
#[test]
fn rules_map_names_as_in_kafka() {
    for line in include_str!("kafka.tsv").lines() {
        let [rules, name, expected] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let outcome = match rules.parse::<PrincipalRules>().map(|rules| rules.apply(name)) {
            Ok(Some(mapped)) => format!("[{mapped}]"),
            Ok(None) => "no match".to_owned(),
            Err(_) => "invalid".to_owned(),
        };
        assert_eq!(outcome, expected, "{rules} on {name}");
    }
}

#[test]
fn what_has_no_translation_is_refused_by_name() {
    for (pattern, construct) in [
        (r"(?i)^(.)\1$", "a back reference that ignores case or has two digits"),
        ("(?x)^(.*)$", "a flag other than i and s"),
        (r"^(\p{L}*)$", "a class of Unicode properties"),
    ] {
        let error = format!("DEFAULT,RULE:{pattern}/$1/").parse::<PrincipalRules>().unwrap_err();
        assert_eq!(error.to_string(), format!("Rule 2 has {construct}, which is not supported"));
    }
}

#[test]
fn a_name_on_which_a_rule_gives_up_reaches_no_later_rule() {
    let rules: PrincipalRules = "RULE:^((?=a)a|(?!b)a)*b$/user/,DEFAULT".parse().unwrap();
    assert_eq!(rules.apply("aaa").as_deref(), Some("aaa"));
    assert_eq!(rules.apply(&"a".repeat(40)), None);
}

#[test]
fn in_a_look_around_the_end_is_also_before_a_last_line_end() {
    let rules: PrincipalRules = "RULE:(?s)^CN=(?!admin$)(.*)$/$1/".parse().unwrap();
    assert_eq!(["CN=admin\n", "CN=admin\r\n"].map(|name| rules.apply(name)), [None, None]);
    assert_eq!(rules.apply("CN=admin\nx").as_deref(), Some("admin\nx"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(371), ..ProptestConfig::default() })]

    #[test]
    fn no_rule_and_no_name_panics(
        pattern in r"[-\\\[\]()?*+{}^$|.&<>=!:,/1aßxuQEipw]{0,8}",
        replacement in r"[\\${}01aß]{0,4}",
        name in "[aß1,]{0,4}",
    ) {
        if let Ok(rules) = format!("RULE:{pattern}/{replacement}/U,DEFAULT").parse::<PrincipalRules>() {
            prop_assert!(rules.apply(&name).is_some());
        }
    }

    #[test]
    fn a_quoted_name_matches_itself_alone(name in r"[ -.0-\[\]-~äÄ]{1,12}", other in "[ -~]") {
        let rules: PrincipalRules = format!(r"RULE:^\Q{name}\E$/matched/").parse().unwrap();
        prop_assert_eq!(rules.apply(&name), Some("matched".to_owned()));
        prop_assert_eq!(rules.apply(&(name + &other)), None);
    }
}
