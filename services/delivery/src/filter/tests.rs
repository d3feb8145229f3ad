//! Patterns against records.

use super::*;

/// The alternatives for a field, values that match, and values that do not.
const CASES: &[(&str, &str, &str)] = &[
    (
        r#"["a", 300, null, "", true]"#,
        r#"["\u0061", 300, 300.0, 3e2, 0.30E+3, null, "", true, [1, ["a"]]]"#,
        r#"["A", 30, 300.01, -300.0, "300", false, [], {}]"#,
    ),
    ("[0, 9007199254740993]", "[-0, 0.00, 9007199254740993.0]", "[0.01, 9007199254740992.0]"),
    (
        r#"{"a": {"b": [1], "c": {"d": [2]}}}"#,
        r#"[{"a.b": 1, "a.c.d": 2}, {"a": {"b": 1}, "a.c": {"d": 2}}, {"a": {"b": 1, "c.d": 2}}]"#,
        r#"[{"a.b": 1}, {"ab": 1, "a.c.d": 2}]"#,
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

fn judge(filter: &Filter, key: Content<'_>, value: Content<'_>) -> FilterOutcome {
    filter.judge(Parts { key, value, headers: Content::Null }, |_| {})
}

fn verdict(rule: &str, value: impl AsRef<[u8]>) -> FilterOutcome {
    judge(&on_value(rule).unwrap(), Content::Null, Content::of(value.as_ref()))
}

fn passes(rule: &str, value: impl AsRef<[u8]>) -> bool {
    verdict(rule, value) == FilterOutcome::Match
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
fn a_rule_cannot_read_another_form_of_value() {
    let values: [&[u8]; 4] = [b"\xff", b"text", b"{}", b"{"];
    let unread = FilterOutcome::Unreadable(Part::Value);
    assert_eq!(values.map(|value| verdict(r#"{"a": [1]}"#, value)), [unread, unread, FilterOutcome::NoMatch, unread]);
    assert_eq!(
        values.map(|value| verdict(r#"["text"]"#, value)),
        [unread, FilterOutcome::Match, unread, FilterOutcome::NoMatch]
    );
    assert_eq!(values.map(|value| passes(r#"[{"exists": true}]"#, value)), [true; 4]);
    assert_eq!(verdict(r#"{"a": [1]}, "key": ["k"]"#, "text"), FilterOutcome::NoMatch);
}

#[test]
fn a_rule_looks_inside_the_wrapper_with_or_without_its_name() {
    let value = r#"{"schema": {"type": "struct"}, "payload": {"op": "u"}}"#;
    for rule in
        [r#"{"op": ["u"]}"#, r#"{"payload": {"op": ["u"]}}"#, r#"{"payload.op": ["u"], "schema.type": ["struct"]}"#]
    {
        assert!(passes(rule, value), "{rule}");
    }
    assert!(!passes(r#"{"op": [{"exists": false}]}"#, value));
    assert!(passes("[5]", r#"{"schema": {"type": "int32"}, "payload": 5}"#));
}

#[test]
fn any_value_of_a_header_can_match_and_each_matching_pattern_is_reported() {
    let rules = [r#"{"t": ["b"]}"#, r#"{"t": ["c"]}"#, r#"{"n": [null], "x": [{"exists": false}]}"#];
    let filter = Filter::parse(&rules.map(|rule| format!(r#"{{"headers": {rule}}}"#))).unwrap();
    let json = headers_as_json(&[("t".into(), Some("b".into())), ("n".into(), None), ("t".into(), Some("a".into()))]);
    let parts = Parts { key: Content::Null, value: Content::Null, headers: Content::of(&json) };
    let mut matched = Vec::new();
    assert_eq!(filter.judge(parts, |index| matched.push(index)), FilterOutcome::Match);
    assert_eq!(matched, [0, 2]);
}

#[test]
fn one_of_several_patterns_suffices_and_a_null_part_is_absent() {
    let filter = Filter::parse(&[r#"{"key": ["a"]}"#.into(), r#"{"value": {"a": [1]}}"#.into()]).unwrap();
    assert_eq!(
        ["a", "b"].map(|key| judge(&filter, Content::Text(key), Content::Null)),
        [FilterOutcome::Match, FilterOutcome::NoMatch]
    );
    for rule in ["[null]", r#"[{"exists": false}]"#] {
        assert_eq!(judge(&on_value(rule).unwrap(), Content::Null, Content::Null), FilterOutcome::Match);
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
        (r#"[1], "headers": ["a"]"#, "names them"),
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
            judge(&filter, Content::Null, Content::of(format!(r#"{{"f": {values}}}"#).as_bytes()));
        }
    }
}
