//! Editions. Each `.base64` file is the descriptor that `protoc` 35.1 puts into the Python code of its `.proto` file, and
//! that Confluent's serializer sends. The payloads and their JSON were written by Python's `protobuf` 7.

use prost_reflect::{DynamicMessage, Value};

use super::*;
use crate::protobuf::options::Options;

pub(super) const TEXT_2023: &str = include_str!("e2023.proto");
const FILES: [(&str, &str); 2] =
    [(TEXT_2023, include_str!("e2023.base64")), (include_str!("e2024.proto"), include_str!("e2024.base64"))];
pub(super) const RECORDS: [(&str, &str); 2] = [
    (r#"{"explicit":0,"needed":"","number":0,"[p.added]":0}"#, "10001a006800a00600"),
    (
        concat!(
            r#"{"implicit":1,"needed":"x","packed":[1,2],"expanded":[1,2],"delimited":{"n":1},"prefixed":{"n":1},"#,
            r#""list":[{},{"n":2}],"byName":{"k":{"n":3}},"closed":"TWO","open":"ON","raw":"r","other":{}}"#
        ),
        "08011a01782202010228012802330801343a0208014344430802444a070a016b12020803500258016201727374",
    ),
];

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

fn edition(declarations: &str) -> String {
    format!("edition = '2023'; package p; {declarations}")
}

#[test]
fn a_text_and_its_compiled_descriptor_are_one_schema() {
    for (text, compiled) in FILES {
        let [schema, sent] = [text, compiled].map(|it| parse_with(it, &[]).unwrap());
        assert_round_trip(&schema);
        assert_round_trip(&sent);
        assert_eq!(sent.identity(), schema.identity());
        assert_eq!(parse_with(&schema.serialized(), &[]).unwrap().normalized(), schema.normalized());
    }
}

#[test]
fn a_served_descriptor_is_the_compiled_one() {
    /// Leaves out what a compiler derives from the names of fields, and what is set but empty.
    fn strip(declaration: &mut DynamicMessage) {
        declaration.take_field_by_name("json_name");
        for (field, value) in Vec::from_iter(declaration.fields().map(|(field, value)| (field, value.clone()))) {
            if value.as_bool() == Some(false) || value.as_message().is_some_and(|it| it.encoded_len() == 0) {
                declaration.clear_field(&field);
            }
        }
        for (_, value) in declaration.fields_mut() {
            let items = value.as_list_mut().into_iter().flatten();
            items.filter_map(Value::as_message_mut).for_each(strip);
        }
    }
    let read = |base64: &str| {
        let bytes = BASE64_STANDARD.decode(base64.trim()).unwrap();
        let mut file = DynamicMessage::decode(Options::new(None).message("FileDescriptorProto"), &bytes[..]).unwrap();
        file.take_field_by_name("name");
        strip(&mut file);
        // The compiler leaves this behind where it removes a feature that only the source has.
        format!("{file:#}").replace("options {\n  features {}\n}\n", "")
    };
    for (_, compiled) in FILES {
        assert_eq!(read(&parse(compiled).serialized()), read(compiled));
    }
}

#[test]
fn an_edition_is_printed_in_its_own_grammar() {
    let expected = r#"edition = "2024";
package p;

import public "google/protobuf/timestamp.proto";
import option "google/protobuf/cpp_features.proto";

option features.enforce_naming_style = STYLE_LEGACY;

local message M {
  int32 tries = 1;
  string name = 2 [features.(pb.cpp).string_type = STRING];
  google.protobuf.Timestamp at = 3;

  export message N {
    option deprecated = true;
  }
  export enum E {
    OFF = 0;
  }
}
"#;
    assert_eq!(parse(FILES[1].0).text(), expected);
    let sent = parse(FILES[0].1).text();
    for line in ["reserved old, older;", "option features.field_presence = IMPLICIT;", "map<string, .p.M.N> by_name"] {
        assert!(sent.contains(line), "{sent}");
    }
}

#[test]
fn payloads_have_the_bytes_of_googles_library() {
    for source in [FILES[0].0, FILES[0].1] {
        let schema = parse(source);
        for (json, hex) in RECORDS {
            assert_eq!(encode(&schema, json).unwrap(), unhex(hex));
            assert_eq!(decode(&schema, &unhex(hex)).unwrap(), json);
        }
        assert_eq!(encode(&schema, r#"{"implicit":0,"needed":"","open":"OFF"}"#).unwrap(), [26, 0]);
    }
}

#[test]
fn validation_follows_the_features() {
    let schema = parse(TEXT_2023);
    let check = |hex| schema.validate(&[0], &unhex(hex)).map_err(|it| it.0);
    assert_refused(check(""), "p.M.needed: the required");
    assert_refused(check("1a01ff"), "p.M.needed: the string is not UTF-8");
    assert_refused(check("1a003200"), "p.M.delimited: the wire type");
    assert_refused(check("1a003b3c"), "p.M.prefixed: the wire type");
    for unverified in ["1a006201ff", "1a004a030a01ff"] {
        assert_eq!(check(unverified), Ok(()));
        assert_refused(decode(&schema, &unhex(unverified)), "not UTF-8");
    }
}

#[test]
fn a_migration_is_compatible_if_it_keeps_the_encoding() {
    let proto2 = "package p; message M { required int32 a = 1; optional group G = 2 {} repeated int32 r = 3; }";
    let migrated =
        |a, g| edition(&format!("message M {{ int32 a = 1 {a}; G g = 2 {g}; repeated int32 r = 3; message G {{}} }}"));
    let required = "[features.field_presence = LEGACY_REQUIRED]";
    let delimited = "[features.message_encoding = DELIMITED]";
    let expanded = "option features.repeated_field_encoding = EXPANDED; message M { repeated int32 a = 1; }";
    let single = proto3("message M { int32 a = 1; }");
    for (writer, reader, expected) in [
        (proto2, migrated(required, delimited), None),
        (proto2, migrated("", delimited), Some("REQUIRED_FIELD_REMOVED")),
        (proto2, migrated(required, ""), Some("FIELD_KIND_CHANGED")),
        (&single, edition("message M { int32 a = 1; }"), None),
        (&edition(expanded), single.clone(), None),
        (&edition("message M { repeated int32 a = 1; }"), single.clone(), Some("FIELD_NUMERIC_LABEL_CHANGED")),
    ] {
        let found = parse(&reader).incompatibilities(&parse(writer));
        assert_eq!(found.first().map(|it| it.rule), expected, "{writer} -> {reader}");
    }
}

#[test]
fn each_file_has_its_own_features() {
    let import = edition("option features.field_presence = IMPLICIT; message A { int32 n = 1; }");
    let text = "edition = '2024'; import 'a'; import option 'absent'; message M { p.A a = 1; int32 n = 2; }";
    let schema = parse_with(text, &[("a", &import)]).unwrap();
    assert_eq!(encode(&schema, r#"{"a":{"n":0},"n":0}"#).unwrap(), [10, 0, 16, 0]);
}

#[test]
fn a_refusal_names_the_replacement() {
    let field = |text| format!("message M {{ {text} }}");
    for (declarations, cause) in [
        (field("\n\noptional int32 a = 1;"), "line 3: editions have no label optional"),
        (field("required int32 a = 1;"), "LEGACY_REQUIRED"),
        (field("repeated group G = 1 {}"), "DELIMITED"),
        (field("\nint32 a;"), "line 2: expected"),
        (field("repeated int32 a = 1 [packed = true];"), "p.M.a has the option packed"),
        (field("repeated int32 a = 1 [features.field_presence = LEGACY_REQUIRED];"), "p.M.a is repeated"),
        (field("int32 a = 1 [features.field_presence = IMPLICIT, default = 1];"), "p.M.a has a default"),
        (field("int32 a = 1 [features.field_presence = IMPLICT];"), "field_presence = IMPLICT is unknown"),
        (field("option features.field_presence = IMPLICIT;"), "for the file or for one field"),
        ("option features.field_presence = LEGACY_REQUIRED;".to_owned(), "set it for each field"),
        ("enum E { A = 1; }".to_owned(), "the open enum p.E must begin with 0"),
        ("export message M {}".to_owned(), "line 1: expected"),
    ] {
        assert_refused(parse_with(&edition(&declarations), &[]), cause);
    }
    assert_refused(parse_with("/* New. */ edition = '2099';", &[]), "'2099' is not supported: use 2023 or 2024");
    assert_refused(parse_with("edition = 2023;", &[]), "needs quotes");
    assert_refused(parse_with(&BASE64_STANDARD.encode(delimited(12, b"editions")), &[]), "number 0 is not supported");
}
