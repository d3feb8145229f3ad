//! The rules of compatibility, and the proof that a compatible reader really reads.

use fastrand::Rng;
use serde_json::{Map, Value, json};

use super::*;

fn schema(syntax: u8, fields: &str) -> ProtobufSchema {
    parse(&format!("syntax = 'proto{syntax}'; message M {{ {fields} }} message N {{}} enum E {{ A = 0; B = 1; }}"))
}

fn findings(reader: &ProtobufSchema, writer: &ProtobufSchema) -> String {
    reader.incompatibilities(writer).iter().map(|it| format!("{} {}", it.rule, it.path)).collect::<Vec<_>>().join(", ")
}

#[test]
fn each_change_has_its_verdict() {
    let (apart, together, one) =
        ("N a = 1; N b = 2;", "oneof o { N a = 1; N b = 2; }", "oneof o { N a = 1; } N b = 2;");
    for (syntax, writer, reader, expected) in [
        (3, "M a = 1; map<bool, M> b = 2;", "M renamed = 1; bool c = 3;", ""),
        (3, "message X {} message Y {}", "message Z {} message Y {} message X {}", ""),
        (3, "enum F { C = 0; } F a = 1;", "E a = 1;", ""),
        (3, "int32 a = 1;", "repeated int32 a = 1;", ""),
        (3, "optional int32 a = 1; N b = 2; N c = 3;", "int32 a = 1; optional N b = 2; optional N c = 3;", ""),
        (3, "map<int32, N> a = 1;", "map<int64, N> renamed = 1;", ""),
        (2, "repeated string a = 1;", "optional string a = 1;", ""),
        (3, apart, one, ""),
        (3, together, "oneof renamed { N a = 1; N b = 2; N c = 3; }", ""),
        (3, "message X {}", "", "MESSAGE_REMOVED M.X"),
        (3, "bytes a = 1;", "N a = 1;", "FIELD_KIND_CHANGED M.a"),
        (3, "map<int32, N> a = 1;", "repeated N a = 1;", "FIELD_KIND_CHANGED M.a"),
        (2, "optional group G = 1 {}", "optional G g = 1; message G {}", "FIELD_KIND_CHANGED M.g"),
        (3, "M a = 1;", "N a = 1;", "FIELD_NAMED_TYPE_CHANGED M.a"),
        (3, "map<int32, N> a = 1;", "map<string, N> a = 1;", "FIELD_SCALAR_KIND_CHANGED M.a"),
        (2, "optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED M.a"),
        (3, "repeated int32 a = 1;", "int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED M.a"),
        (2, "required N a = 1;", "required N b = 2;", "REQUIRED_FIELD_ADDED M.b, REQUIRED_FIELD_REMOVED M.a"),
        (3, together, one, "ONEOF_FIELD_REMOVED M.b"),
        (3, one, together, "FIELD_MOVED_TO_EXISTING_ONEOF M.b"),
        (3, apart, together, "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.b"),
    ] {
        assert_eq!(findings(&schema(syntax, reader), &schema(syntax, writer)), expected, "{writer} -> {reader}");
    }
    assert_eq!(findings(&parse("package a;"), &parse("package b;")), "PACKAGE_CHANGED package");
}

const CLASSES: [&str; 7] = [
    "int32 int64 uint32 uint64 bool E",
    "sint32 sint64",
    "string bytes",
    "fixed32 sfixed32",
    "fixed64 sfixed64",
    "float",
    "double",
];

#[test]
fn a_scalar_may_change_only_within_its_class() {
    let members = |class: &'static str| class.split(' ').map(move |it| (class, schema(3, &format!("{it} a = 1;"))));
    let all: Vec<_> = CLASSES.into_iter().flat_map(members).collect();
    for (read, reader) in &all {
        for (written, writer) in &all {
            assert_eq!(reader.incompatibilities(writer).is_empty(), read == written);
        }
    }
}

#[test]
fn a_change_in_an_import_counts_if_a_field_leads_to_it() {
    let [reader, writer] = ["string", "int32"].map(|kind| {
        let import = proto3(&format!("message Used {{ {kind} a = 1; }} message Unused {{ {kind} a = 1; }}"));
        parse_with(&proto3("import 'i'; message M { map<bool, Used> m = 1; }"), &[("i", &import)]).unwrap()
    });
    assert_eq!(findings(&reader, &writer), "FIELD_SCALAR_KIND_CHANGED p.Used.a");
    assert!(
        reader.incompatibilities(&writer)[0].description.contains("string for the reader, and int32 for the writer")
    );
}

#[test]
fn an_imported_message_may_move_to_another_package_and_is_compared_by_its_fields() {
    let trip = |version, name, kind| {
        let import =
            format!("syntax = 'proto3'; package geo.{version}; message {name} {{ {kind} x = 1; {name} next = 2; }}");
        parse_with(&proto3(&format!("import 'i'; message M {{ geo.{version}.{name} a = 1; }}")), &[("i", &import)])
            .unwrap()
    };
    let writer = trip("v1", "Point", "double");
    assert_eq!(findings(&trip("v2", "Point", "double"), &writer), "");
    assert_eq!(findings(&trip("v2", "Point", "float"), &writer), "FIELD_SCALAR_KIND_CHANGED geo.v2.Point.x");
    assert_eq!(findings(&trip("v2", "Place", "double"), &writer), "FIELD_NAMED_TYPE_CHANGED p.M.a");
}

/// A schema with a value that sets as many fields as it can. Each number is 1, and each text is "x".
fn generate(random: &mut Rng) -> (ProtobufSchema, Value) {
    let syntax = random.u8(2..=3);
    let (mut fields, mut oneof, mut value) = (String::new(), String::new(), Map::new());
    for number in 1..=random.u8(1..=3) {
        let kinds: Vec<_> = CLASSES.iter().flat_map(|it| it.split(' ')).chain(["N"]).collect();
        let kind = if random.bool() { "int32" } else { random.choice(kinds).unwrap() };
        let one = match kind {
            "bool" => json!(true),
            "string" => json!("x"),
            "bytes" => json!("eA=="),
            "N" => json!({}),
            _ => json!(1),
        };
        let name = format!("f{number}");
        let (declaration, content) = match random.u8(..7) {
            0 => (format!("repeated {kind}"), json!([one])),
            1 => (format!("map<int32, {kind}>"), json!({ "1": one })),
            2 => (format!("{} {kind}", if syntax == 2 { "required" } else { "" }), one),
            3 | 4 => (format!("optional {kind}"), one),
            _ => {
                value.extend(oneof.is_empty().then(|| (name.clone(), one)));
                oneof += &format!("{kind} {name} = {number};");
                continue;
            }
        };
        fields += &format!("{declaration} {name} = {number};");
        value.insert(name, content);
    }
    if !oneof.is_empty() {
        fields += &format!("oneof o{} {{ {oneof} }}", random.u8(..2));
    }
    (schema(syntax, &fields), value.into())
}

/// A generated value without the differences between the types of a class.
fn meaning(value: &Value) -> String {
    let bare = value.to_string().replace(['[', ']', '"'], "");
    bare.replace("true", "1").replace('B', "1").replace("1.0", "1").replace("eA==", "x")
}

#[test]
fn a_compatible_reader_gets_the_value_of_every_field_that_it_knows() {
    let mut random = Rng::with_seed(1);
    let all: Vec<_> = (0..150).map(|_| generate(&mut random)).collect();
    let mut compatible = 0;
    for (writer, value) in &all {
        let payload = encode(writer, &value.to_string()).unwrap();
        for (reader, _) in all.iter().filter(|(it, _)| it.incompatibilities(writer).is_empty()) {
            let pair = || writer.text() + &reader.text();
            let json = decode(reader, &payload).unwrap_or_else(|error| panic!("{error}\n{}", pair()));
            let read: Value = serde_json::from_str(&json).unwrap();
            for field in &reader.written.message_type[0].field {
                assert_eq!(meaning(&read[field.name()]), meaning(&value[field.name()]), "{}", pair());
            }
            compatible += 1;
        }
    }
    assert!(compatible > 1000, "{compatible}");
}
