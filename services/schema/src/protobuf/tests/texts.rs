//! Reading, printing and identity.

use super::*;

#[test]
fn every_construct_survives_printing_and_a_descriptor() {
    for (text, json) in [(PROTO2, PROTO2_JSON), (PROTO3, PROTO3_JSON)] {
        let schema = parse_with(text, &[]).unwrap();
        assert_round_trip(&schema);
        let sent = parse_with(&schema.serialized(), &[]).unwrap();
        assert_eq!(sent.normalized(), schema.normalized());
        assert_eq!(sent.identity(), schema.identity());
        assert_eq!(decode(&sent, &encode(&schema, json).unwrap()).unwrap(), json);
    }
}

#[test]
fn the_layout_is_the_one_that_clients_know() {
    let text = proto3(
        "enum E { A = 0; } import 'google/type/date.proto'; option go_package = 'x'; // A comment.
         message M { message N {} oneof o { N n = 3; } google.type.Date d = 2 [(own) = {a: [1]}]; reserved 5 to 7;
         optional int32 a = 1 [json_name = 'A', deprecated = true]; }",
    );
    let expected = r#"syntax = "proto3";
package p;

import "google/type/date.proto";

option go_package = "x";

message M {
  reserved 5 to 7;

  google.type.Date d = 2 [(own) = {
    a: [
      1
    ]
  }];
  optional int32 a = 1 [
    json_name = "A",
    deprecated = true
  ];

  oneof o {
    N n = 3;
  }

  message N {}
}
enum E {
  A = 0;
}
"#;
    assert_eq!(parse(&text).text(), expected);
}

#[test]
fn normalizing_sorts_fields_and_completes_names_as_a_descriptor_has_them() {
    let schema = parse(&proto3("message M { map<string, M> b = 2; optional M a_a = 1; }"));
    let expected = "message M {\n  optional .p.M a_a = 1;\n  map<string, .p.M> b = 2;\n}\n";
    assert_eq!(schema.normalized(), format!("syntax = \"proto3\";\npackage p;\n\n{expected}"));
    let mut descriptor = descriptor_of(&parse(&schema.normalized()));
    descriptor.message_type[0].field[0].json_name = Some("aA".to_owned());
    assert_eq!(parse(&BASE64_STANDARD.encode(descriptor.encode_to_vec())).text(), schema.normalized());
}

#[test]
fn identity_ignores_the_spelling_of_maps_but_not_the_order_of_messages_or_an_option() {
    let schema = |body: &str| parse(&proto3(&format!("message M {{ {body} }}")));
    let identity = schema("message A {} map<string, A> m = 1; message B {}").identity();
    let java = schema(
        "repeated .p.M.MEntry m = 1; message A {} message B {}
         message MEntry { option map_entry = true; string key = 1; .p.M.A value = 2; }",
    );
    assert!(java.text().contains("message MEntry"), "Java counts the entries that a text spells out");
    assert_eq!(java.identity(), identity);
    assert_eq!(schema("map<string, M.A> m = 1; message A {} message B {}").identity(), identity);
    assert_ne!(schema("map<string, A> m = 1; message B {} message A {}").identity(), identity);
    assert_ne!(schema("map<string, A> m = 1 [(own) = 1]; message A {} message B {}").identity(), identity);
}

#[test]
fn a_descriptor_has_confluents_tags_in_binary_form() {
    let schema = parse(&proto3("message M { string s = 1 [(confluent.field_meta).tags = 'PII']; }"));
    let options = delimited(8, &delimited(1088, &delimited(3, b"PII")));
    assert!(BASE64_STANDARD.decode(schema.serialized()).unwrap().windows(options.len()).any(|it| it == options));
}

#[test]
fn built_in_files_need_no_reference_and_may_have_one() {
    use crate::protobuf::builtin;
    let types = builtin::GOOGLE_TYPES.iter().map(|(name, _)| format!("google/type/{name}"));
    let confluent = ["meta", "type/decimal", "types/decimal", "type/variant"].map(|name| format!("confluent/{name}"));
    let imports: String = types.chain(confluent).map(|path| format!("import '{path}.proto';")).collect();
    let text = proto3(&format!("{imports} message M {{ google.type.Money m = 1; confluent.type.Decimal d = 2; }}"));

    let path = "google/protobuf/descriptor.proto";
    let descriptor =
        parse_with(&BASE64_STANDARD.encode(builtin::well_known(path).unwrap().encode_to_vec()), &[]).unwrap();
    let meta = parse(&builtin::text(builtin::META).unwrap()).serialized();
    for references in [&[][..], &[(path, &*descriptor.text()), (builtin::META, &*meta)]] {
        let schema = parse_with(&text, references).unwrap();
        assert_eq!(encode(&schema, r#"{"m":{"units":5},"d":{"scale":2}}"#).unwrap(), [10, 2, 16, 5, 18, 2, 24, 2]);
    }
}

#[test]
fn only_references_are_imported_and_only_public_imports_are_passed_on() {
    let text = "import 'a'; message M { optional C c = 1; }";
    let with = |b| parse_with(text, &[("c", "message C {}"), ("b", b), ("a", "import public 'b';")]);
    assert_eq!(with("import public 'c';").unwrap().message_named("C"), None);
    assert_refused(with("import 'c';"), "'C' is not defined");
    assert_refused(with("import 'a';"), "circle: a -> b -> a");
    assert_refused(with("message {"), "in the import \"b\", line 1:9");
    assert_refused(with("import 'Cargo.toml';"), "add a reference");
}

#[test]
fn a_refusal_names_its_cause() {
    for (text, cause) in [
        (" ", "empty"),
        ("nonsense", "neither"),
        (&BASE64_STANDARD.encode(delimited(4, &delimited(1, b"A {} message B"))), "not a valid name"),
        ("/*\n*/ message M { optional int32 a; }", "line 2:32"),
        ("message M { optional int32 a = 1; optional int32 a = 2; }", "M.a"),
        ("message M { reserved 1; optional int32 a = 1; }", "M.a has a reserved number"),
        ("message M { option map_entry = true; }", "not a valid entry"),
        ("message M { extensions 1; } extend M { optional M a = 1; optional bool b = 1; }", "two extensions"),
        ("package google.protobuf; message FieldOptions { repeated bool a = 2 [packed = true]; }", "differs"),
        ("option (a) = { b };", "(a) is malformed"),
    ] {
        assert_refused(parse_with(text, &[]), cause);
    }
    assert!(parse("message M { reserved 1; optional int32 a = 1; }").text().contains("reserved 1;"));
}

#[test]
fn a_default_of_any_size_survives_printing() {
    for (written, printed) in
        [("6.02e23", "6.02e23"), ("-1e300", "-1e300"), ("-1e19", "-10000000000000000000"), ("1e3", "1000")]
    {
        let schema = parse_with(&format!("message M {{ optional double d = 1 [default = {written}]; }}"), &[]).unwrap();
        assert!(schema.text().contains(&format!("[default = {printed}]")), "{}", schema.text());
        assert_eq!(parse_with(&schema.serialized(), &[]).unwrap().text(), schema.text());
    }
}
