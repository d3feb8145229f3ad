//! Input that is huge or deep.

use super::*;
use crate::limits::{MAX_PAYLOAD_DEPTH, STACK_BYTES};
use crate::protobuf::limits::*;

fn numbered(count: usize, item: impl Fn(usize) -> String) -> String {
    (1..=count).map(item).collect()
}

#[test]
fn a_schema_beyond_a_limit_is_refused() {
    let members = |label: &str| numbered(MAX_MEMBERS + 1, |n| format!("{label} bool f{n} = {n};"));
    let nested = |depth| (0..depth).fold(Vec::new(), |inner, _| [delimited(1, b"M"), delimited(3, &inner)].concat());
    let cases = [
        ("message M {".repeat(5000), "nest"),
        (BASE64_STANDARD.encode(delimited(4, &nested(90))), "levels of messages"),
        (BASE64_STANDARD.encode(delimited(4, &nested(2000))), "neither"),
        (format!("option a = {{{}}};", "a <".repeat(10_000)), "levels"),
        (format!("option {}a = 1;", "(a).".repeat(5000)), "parts"),
        (format!("package {}a;", "a.".repeat(MAX_NESTING)), "parts"),
        (format!("extend {}a {{}}", "a . ".repeat(1000)), "a name has more"),
        (format!("message {0} {{ message {0} {{}} }}", "a".repeat(300)), "a name has more"),
        (",".repeat(MAX_ITEMS + 1), "list items"),
        (format!("message M {{ extensions {}1 to 2 [a = '{}']; }}", "1,".repeat(500), "a".repeat(500)), "ranges share"),
        (format!("message M {{ reserved {}1; }}", "1,".repeat(MAX_MEMBERS)), "ranges"),
        (format!("message M {{ {} }}", members("required")), "required fields"),
        (format!("message M {{ oneof o {{ {} }} }}", members("")), "fields in oneofs"),
        (format!("message M {{ extensions 1 to max; }} extend M {{ {} }}", members("optional")), "extensions"),
        (format!("enum E {{ {} }}", "A=1;".repeat(MAX_ENUM_VALUES + 1)), "values"),
        (format!("option a = '{}';", "\x01".repeat(250_000)), "in its printed form"),
    ];
    with_stack(STACK_BYTES, || cases.iter().for_each(|(text, cause)| assert_refused(parse_with(text, &[]), cause)));
}

#[test]
fn the_deepest_schema_at_the_end_of_the_longest_chain_of_imports_is_read() {
    let value = format!("{}{}", "{ r: ".repeat(MAX_OPTION_DEPTH - 1) + "{", "}".repeat(MAX_OPTION_DEPTH));
    let deepest = proto3(&format!(
        "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FieldOptions {{ R r = 5000; }}
         message R {{ R r = 1; }} {} map<int32, M> m = 1 [(r) = {value}]; {}",
        "message M {".repeat(MAX_NESTING),
        "}".repeat(MAX_NESTING)
    ));
    let mut files = vec![("1".to_owned(), deepest.clone())];
    files.extend((2..=MAX_IMPORT_DEPTH).map(|n| (n.to_string(), format!("import public '{}';", n - 1))));
    let imports: Vec<_> = files.iter().map(|(name, text)| (&**name, &**text)).collect();
    with_stack(STACK_BYTES, || {
        let schema = parse(&deepest);
        assert_eq!(parse(&schema.serialized()).identity(), schema.identity());
        assert!(parse_with(&format!("import '{}';", MAX_IMPORT_DEPTH - 1), &imports).is_ok());
        assert_refused(parse_with(&format!("import '{MAX_IMPORT_DEPTH}';"), &imports), "levels of imports");
    });
}

#[test]
fn long_tokens_need_no_stack() {
    let (long, blanks) = ("é".repeat(20_000) + &"a".repeat(40_000), " ".repeat(60_000));
    let text = format!("/*{long}*/ {blanks} option (confluent.file_meta) = {{ #{long}\n doc: '{long}' }};");
    with_stack(1 << 20, || assert!(parse(&text).normalized().contains(&long)));
    // After a line break in a string, `protox` reads the rest of the string as tokens.
    for run in ["1", "a", "é", "\n", "/*", "#\n"] {
        let text = format!("option a = '\n{}';", run.repeat(20_000));
        with_stack(1 << 20, || assert_refused(parse_with(&text, &[]), "line 1"));
    }
}

#[test]
fn the_deepest_payload_is_checked_on_a_small_stack() {
    let schema = parse(PROTO3);
    let deepest = (1..MAX_PAYLOAD_DEPTH).fold(vec![8, 1], |inner, _| delimited(3, &inner));
    with_stack(256 << 10, || {
        assert_eq!(schema.validate(&[0], &deepest), Ok(()));
        for payload in [delimited(3, &deepest), vec![123; 100_000]] {
            assert_refused(schema.validate(&[0], &payload).map_err(|it| it.0), "nested more than");
        }
    });
    with_stack(STACK_BYTES, || {
        assert_eq!(encode(&schema, &decode(&schema, &deepest).unwrap()).unwrap(), deepest);
        for level in [r#"{"next":"#, r#"{"value":"#, r#"{"any":"#] {
            assert_refused(encode(&schema, &level.repeat(1000)), "recursion limit");
        }
    });
}

#[test]
fn any_does_not_escape_the_limits_even_if_its_type_and_value_arrive_apart() {
    let schema = parse(PROTO3);
    let wrap =
        |inner: Vec<u8>, _| [delimited(8, &delimited(2, &inner)), delimited(8, &delimited(1, b"x/p.M"))].concat();
    let deepen = |inner| (0..60).fold(inner, |inner: Vec<u8>, _| delimited(3, &inner));
    with_stack(STACK_BYTES, || {
        let is_opaque = |payload: Vec<u8>| decode(&schema, &payload).unwrap().contains("@base64");
        assert!(!is_opaque((0..MAX_ANY_DEPTH).fold(Vec::new(), wrap)));
        assert!(is_opaque((0..1000).fold(Vec::new(), wrap)));
        assert!(is_opaque(deepen(wrap(deepen(Vec::new()), 0))));
        assert!(is_opaque(wrap(delimited(13, &vec![0; MAX_JSON_VALUES]), 0)));
    });
}

#[test]
fn json_is_limited_in_values_and_bytes() {
    let schema = parse(&proto3(&format!(
        "message M {{ repeated M m = 1; bool b = 2 [json_name = '{}']; }}",
        "b".repeat(10_000)
    )));
    assert_refused(encode(&schema, &",".repeat(MAX_JSON_VALUES + 1)), "values");
    assert_refused(decode(&schema, &[10, 2, 16, 1].repeat(4000)), "its JSON has more than");
}
