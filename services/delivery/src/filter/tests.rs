//! Patterns against records.

use super::*;

/// The alternatives for a field, values that match, and values that do not.
const CASES: &[(&str, &str, &str)] = &[
    (
        r#"["a", 300, null, "", true]"#,
        r#"["\u0061", 300, null, "", true, [1, ["a"]]]"#,
        r#"["A", 300.0, "300", [], {}]"#,
    ),
    (r#"[{"prefix": "1"}, {"suffix": "z"}]"#, r#"["1", "12", "az"]"#, r#"[12, "z1"]"#),
    (r#"[{"equals-ignore-case": "Äb"}]"#, r#"["äB"]"#, r#"["äbc"]"#),
    (r#"[{"prefix": {"equals-ignore-case": "Ab"}}]"#, r#"["aBc"]"#, r#"["cab"]"#),
    (r#"[{"wildcard": "a*\\**a"}]"#, r#"["a*a", "ab*ca"]"#, r#"["a", "aba"]"#),
    (r#"[{"anything-but": ["a", 1]}]"#, r#"["b", 2, null, ["a", "b"]]"#, r#"["a", 1, {}]"#),
    (r#"[{"anything-but": {"prefix": ["a", "b"]}}]"#, r#"["ca"]"#, r#"["ac", "b"]"#),
    (r#"[{"numeric": [">", 10, "<=", 20]}]"#, "[10.5, 20, 2e1]", r#"[10, 21, "15", null, 1e999]"#),
    (r#"[{"numeric": ["=", 300]}]"#, "[300.0]", "[301]"),
    (r#"[{"cidr": "10.0.0.0/24"}]"#, r#"["10.0.0.255"]"#, r#"["10.0.1.0", "::1", "x"]"#),
    (r#"[{"exists": true}]"#, "[null, 0, [1]]", r#"[{"a": 1}, []]"#),
    (r#"{"a": [{"exists": false}]}"#, r#"[{}, 1, {"a": {}}]"#, r#"[{"a": null}]"#),
    (r#"{"a": [1], "b": [2]}"#, r#"[[{}, {"a": 1, "b": 2}]]"#, r#"[{"a": 1}, [{"a": 1}, {"b": 2}]]"#),
    (r#"{"a": [1], "$or": [{"b": [1]}, {"c": [1]}]}"#, r#"[{"a": 1, "c": 1}]"#, r#"[{"a": 1}, {"b": 1}]"#),
    (r#"{"a.b": [1]}"#, r#"[{"a.b": 1}, {"a": {"b": 1}}, {"a": [{}, {"b": 1}]}]"#, r#"[{"a": 1}, {"a": [{"b": 2}]}]"#),
];

fn on_value(rule: &str) -> Result<Filter, String> {
    Filter::parse(&[format!(r#"{{"value": {rule}}}"#)])
}

fn passes(rule: &str, value: impl AsRef<[u8]>) -> bool {
    on_value(rule).unwrap().passes(Content::Null, Content::of(value.as_ref()))
}

#[test]
fn each_operator_takes_what_lambda_takes() {
    for (rule, matching, others) in CASES {
        for (values, expected) in [(matching, true), (others, false)] {
            for value in Json::parse(values.as_bytes()).unwrap().items().map(Json::text) {
                let found = passes(&format!(r#"{{"f": {rule}}}"#), format!(r#"{{"f": {value}}}"#));
                assert_eq!(found, expected, "{rule} on {value}");
            }
        }
    }
}

#[test]
fn a_rule_for_another_form_of_value_is_ignored() {
    let values: [&[u8]; 4] = [b"\xff", b"text", b"{}", b"{"];
    assert_eq!(values.map(|value| passes(r#"{"a": [1]}"#, value)), [true, true, false, true]);
    assert_eq!(values.map(|value| passes(r#"["text"]"#, value)), [true, true, true, false]);
}

#[test]
fn one_of_several_patterns_suffices_and_a_null_part_is_absent() {
    let filter = Filter::parse(&[r#"{"key": ["a"]}"#.into(), r#"{"value": {"a": [1]}}"#.into()]).unwrap();
    assert_eq!(["a", "b"].map(|key| filter.passes(Content::Text(key), Content::Null)), [true, false]);
    for rule in ["[null]", r#"[{"exists": false}]"#] {
        assert!(on_value(rule).unwrap().passes(Content::Null, Content::Null));
    }
}

#[test]
fn a_wrong_pattern_is_refused_with_the_remedy() {
    for (rule, advice) in [
        ("{", "write it like"),
        ("{}", "names no field"),
        ("[]", "is empty"),
        (r#"{"a": 1}"#, "write [1]"),
        (r#"[1], "total": [1]"#, r#"{"value": {"total""#),
        (r#"[{"regex": "a"}]"#, "use prefix"),
        (r#"[{"numeric": [">", "1"]}]"#, "write it like"),
        (r#"[{"numeric": [">", 2, "<", 1]}]"#, "write it like"),
        (r#"[{"anything-but": []}]"#, "write it like"),
        (&format!("{}[1]{}", r#"{"a":"#.repeat(600), "}".repeat(600)), "nested"),
    ] {
        assert!(on_value(rule).unwrap_err().contains(advice), "{rule}");
    }
}

#[test]
fn no_pattern_and_no_record_causes_a_panic() {
    assert!(!passes(r#"{"a": [1]}"#, "[".repeat(50_000) + &"]".repeat(50_000)));
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..10_000 {
        let (rule, values, _) = random.choice(CASES).unwrap();
        let mut changed = rule.as_bytes().to_vec();
        changed[random.usize(..rule.len())] = random.choice(rule.bytes()).unwrap();
        if let Ok(filter) = on_value(&format!(r#"{{"f": {}}}"#, String::from_utf8_lossy(&changed))) {
            filter.passes(Content::Null, Content::of(format!(r#"{{"f": {values}}}"#).as_bytes()));
        }
    }
}
