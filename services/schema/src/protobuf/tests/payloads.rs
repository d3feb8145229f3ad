//! Validation, the indexes of messages, and JSON.

use super::*;

#[test]
fn a_bad_payload_is_refused_with_its_field() {
    let (two, three) = (parse(PROTO2), parse(PROTO3));
    for (schema, payload, reason) in [
        (&three, &[0][..], "p.M: the tag"),
        (&three, &[8], "p.M.n: the bytes end"),
        (&three, &[8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 2], "p.M.n: a number has more"),
        (&three, &[10, 1, 1], "p.M.n: the wire type"),
        (&three, &[26, 3, 18, 1, 255], "p.M.full_name: the string is not UTF-8"),
        (&three, &[34, 3, 0, 0, 0], "p.M.floats: the bytes end"),
        (&three, &[0xc0, 0x3e, 0], "p.M.far: the wire type"),
        (&three, &[123, 116], "field 15 of p.M: the tag"),
        (&two, &[], "p.q.M.raw: the required"),
        (&two, &[10, 0, 43, 44], "p.q.M.G.y: the required"),
        (&two, &[10, 0, 67], "p.q.M.a: the bytes end"),
        (&two, &[10, 0, 0xaa, 6, 1, 255], "field 101 of p.q.M: the string"),
    ] {
        assert_refused(schema.validate(&[0], payload).map_err(|it| it.0), reason);
    }
}

#[test]
fn unknown_fields_and_both_forms_of_a_list_pass() {
    let payload = [120, 1, 123, 8, 1, 124, 104, 1, 106, 2, 2, 3, 42, 2, 16, 9];
    assert_eq!(decode(&parse(PROTO3), &payload).unwrap(), r#"{"states":{"":9},"ints":[1,2,3]}"#);
}

#[test]
fn indexes_may_count_the_entries_of_maps_or_not() {
    let schema =
        parse(&proto3("message M { map<int32, M> m = 1; message A { bool a = 1; } message B { string b = 1; } }"));
    assert_eq!(schema.message_named("p.M.B").unwrap(), [0, 2]);
    assert_eq!(schema.message_named("p.M.MEntry"), None);
    assert_eq!([0, 1, 2].map(|it| schema.record_name(&[0, it]).unwrap()), ["p.M.A", "p.M.A", "p.M.B"]);
    assert_eq!(schema.validate(&[0, 1], &[8, 1]), Ok(()));
    assert_eq!(schema.validate(&[0, 1], &[10, 0]), Ok(()));
    assert!(schema.validate(&[0, 2], &[8, 1]).is_err());
    for path in [&[][..], &[1], &[0, 3]] {
        assert_refused(schema.validate(path, &[]).map_err(|it| it.0), "no message");
    }
}

#[test]
fn a_path_with_two_meanings_is_read_as_the_message_that_has_the_payloads_fields() {
    let nested = "message A { int32 a = 1; } message B { int32 b = 1; int32 c = 2; }";
    let schema = parse(&proto3(&format!("message M {{ map<int32, M> m = 1; {nested} }}")));
    for (payload, expected) in
        [(&[8, 1][..], r#"{"a":1}"#), (&[8, 1, 16, 2], r#"{"b":1,"c":2}"#), (&[16, 2, 24, 3], r#"{"c":2}"#)]
    {
        let mut json = Vec::new();
        schema.decode(&[0, 1], payload, &mut json).unwrap();
        assert_eq!(json, expected.as_bytes());
    }
}

#[test]
fn bad_json_is_refused_with_its_field_and_without_its_value() {
    let schema = parse(PROTO3);
    for (json, reason) in [
        (r#"{"n":"secret"}"#, "p.M.n: the value does not fit"),
        ("{\"n\":1,\n\"next\":{\"flag\":\"secret\"}}", "p.M.next.flag: expected a boolean"),
        (r#"{"next":{"n":1},"other":"secret"}"#, "p.M.other: the message has no such field"),
        (r#"{"states":{"a":"secret"}}"#, "p.M.states.a: the enum has no such value"),
        (r#"{"big":1,"flag":true}"#, "p.M.flag: another field of its oneof"),
        (r#"{"at":"secret","n":1}"#, "p.M.at: the value does not fit"),
        ("{} secret", "p.M: the text is not valid JSON"),
    ] {
        let refusal = encode(&schema, json).unwrap_err();
        assert!(refusal.starts_with(reason) && !refusal.contains("secret"), "{refusal}");
    }
    assert_refused(encode(&parse(PROTO2), "{}"), "p.q.M.raw: the required");
    assert_refused(encode(&schema, r#"{"fullName":"\ud83d"}"#), "half of a surrogate pair");
}

#[test]
fn an_any_that_cannot_be_decoded_keeps_its_bytes_and_hides_no_other_field() {
    let schema = parse(&proto3(
        "import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
         message M { string id = 1; google.protobuf.Any one = 2; repeated M list = 3;
                     map<string, google.protobuf.Any> map = 4; google.protobuf.Struct free = 5; }",
    ));
    let any = |url: &[u8], content: &[u8]| delimited(2, &[delimited(1, url), delimited(2, content)].concat());
    let unknown = any(b"x/shop.Order", b"\n\x03tea");
    for (payload, json) in [
        (
            [delimited(1, b"e1"), unknown.clone()].concat(),
            r#"{"id":"e1","one":{"@type":"x/shop.Order","@base64":"CgN0ZWE="}}"#,
        ),
        (any(b"x/p.M", b"\n\x01a"), r#"{"one":{"@type":"x/p.M","id":"a"}}"#),
        (any(b"x/p.M", b"\xff"), r#"{"one":{"@type":"x/p.M","@base64":"/w=="}}"#),
        (any(b"x/p.M", &delimited(2, b"")), r#"{"one":{"@type":"x/p.M","@base64":"EgA="}}"#),
        (delimited(2, b""), r#"{"one":{"@type":"","@base64":""}}"#),
        (
            [delimited(3, &unknown), delimited(4, &[delimited(1, b"k"), any(b"y", b"z")].concat())].concat(),
            r#"{"list":[{"one":{"@type":"x/shop.Order","@base64":"CgN0ZWE="}}],"map":{"k":{"@type":"y","@base64":"eg=="}}}"#,
        ),
    ] {
        assert_eq!(decode(&schema, &payload).unwrap(), json);
        assert_eq!(encode(&schema, json).unwrap(), payload);
    }
    let no_any = r#"{"free":{"@base64":"?"}}"#;
    assert_eq!(decode(&schema, &encode(&schema, no_any).unwrap()).unwrap(), no_any);
    assert_refused(encode(&schema, r#"{"one":{"@type":"x","@base64":"?"}}"#), "p.M.one: expected only @type");
    assert_refused(encode(&schema, r#"{"one":{"@type":"x/Other","a":1}}"#), "give its encoded content as @base64");
    assert_refused(encode(&schema, r#"{"one":{"@type":"x","@base64":""},"id":1}"#), "p.M.id: expected");
}

#[test]
fn names_that_differ_only_in_underscores_stay_apart() {
    let schema = parse(&proto3("message M { int32 user_name = 1; int32 username = 2; }"));
    let payload = encode(&schema, r#"{"user_name":1,"username":2}"#).unwrap();
    assert_eq!(decode(&schema, &payload).unwrap(), r#"{"userName":1,"username":2}"#);
}

#[test]
fn extreme_times_are_printed_or_refused() {
    let schema = parse(PROTO3);
    for seconds in [i64::MIN, -62_135_596_800, 0, 253_402_300_799, i64::MAX] {
        for (field, nanos) in [(10, i32::MIN), (10, i32::MAX), (11, -1), (11, 1)] {
            let time = prost_reflect::prost_types::Timestamp { seconds, nanos }.encode_to_vec();
            assert_eq!(decode(&schema, &delimited(field, &time)).is_err(), matches!(seconds, i64::MIN | i64::MAX));
        }
    }
}
