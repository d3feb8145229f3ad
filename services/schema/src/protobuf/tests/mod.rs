//! The schemas and shorthands that the tests of Protobuf share.

mod compatibility;
mod editions;
mod fuzz;
mod limits;
mod payloads;
mod texts;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::{self, Message};
use prost_reflect::prost_types::FileDescriptorProto;

use super::ProtobufSchema;
use crate::terms::{Import, Origin};

/// Every construct of proto2. The blanks let the fuzzer exchange single tokens.
const PROTO2: &str = r#"
    syntax = "proto2" ; package p.q ;
    import public "google/protobuf/empty.proto" ; import "google/protobuf/descriptor.proto" ;
    option java_package = "p" 'q' ; option optimize_for = SPEED ;
    message M {
        option ( rule ) . min = -1.5 ; option ( rule ) . next . names = "é\n" ;
        message First { }
        oneof choice { group B = 9 { optional int32 x = 1 ; } group A = 8 { } string text = 7 ; }
        map < int32 , First > by_id = 6 ;
        required bytes raw = 1 [ default = "\0\xff\"" , json_name = "RAW" ] ;
        optional double ratio = 2 [ default = -inf , ( marks ) = 1 , ( marks ) = 2 ] ;
        repeated sint64 list = 3 [ packed = true ] ;
        optional E e = 4 [ default = TWO ] ;
        repeated group G = 5 { required fixed32 y = 1 ; optional M m = 2 ; }
        reserved 20 to 30 , 15 ; reserved "old" ; extensions 100 to max ;
        message Last { extend M { optional string note = 101 [ default = "a\\b" ] ; } }
    }
    extend M { optional group Added = 100 { optional bool on = 1 ; } }
    enum E { option allow_alias = true ; TWO = 2 ; ONE = 1 [ deprecated = true ] ; UNO = 1 ; reserved -5 to -1 ; }
    message Rule {
        option ( p.q.rule ) = { min : 1e30 names : [ "a" , "b" ] ; next < e : TWO [ p.q.more ] : -3 > } ;
        optional float min = 1 ; repeated string names = 2 ; optional Rule next = 3 ; optional E e = 4 ; extensions 9 ;
    }
    extend Rule { optional int64 more = 9 ; }
    extend google.protobuf.MessageOptions { optional Rule rule = 5000 ; }
    extend google.protobuf.FieldOptions { repeated uint32 marks = 5000 ; }
    service S { rpc Get ( M ) returns ( stream google.protobuf.Empty ) { option deprecated = true ; } }"#;
const PROTO2_JSON: &str = r#"{"RAW":"AQ==","ratio":0.5,"list":["-1","300"],"e":"TWO","g":[{"y":1}],"byId":{"1":{}},"b":{"x":1},"[p.q.added]":{"on":true}}"#;

/// The constructs of proto3, and the types with their own form in JSON.
const PROTO3: &str = r#"
    syntax = "proto3" ; package p ; /* A /* comment. */
    import "google/protobuf/any.proto" ; import "google/protobuf/struct.proto" ; import "google/protobuf/timestamp.proto" ;
    import "google/protobuf/duration.proto" ; import "google/protobuf/field_mask.proto" ;
    message M {
        optional int32 n = 1 ;
        string full_name = 2 [ ( confluent.field_meta ) = { tags : "PII" params { key : "b" } params { key : "a" } } ] ;
        M next = 3 ; repeated float floats = 4 ; map < string , E > states = 5 ;
        oneof choice { uint64 big = 6 ; bool flag = 7 ; }
        google.protobuf.Any any = 8 ; google.protobuf.Value value = 9 ; google.protobuf.Timestamp at = 10 ;
        google.protobuf.Duration span = 11 ; google.protobuf.FieldMask mask = 12 ; repeated int32 ints = 13 ;
        sfixed64 far = 1000 ;
        enum E { OFF = 0 ; ON = 1 ; }
    }"#;
const PROTO3_JSON: &str = concat!(
    r#"{"n":0,"fullName":"é","next":{"flag":true},"floats":[1.5,"NaN"],"states":{"a":"ON"},"big":"18446744073709551615","#,
    r#""any":{"@type":"type.googleapis.com/p.M","n":1},"value":{"k":[null,"x"]},"at":"2020-01-02T03:04:05.006Z","#,
    r#""span":"-1.500s","mask":"a.bC,d","ints":[-1,2],"far":"7"}"#
);

fn parse_with(text: &str, imports: &[(&str, &str)]) -> Result<ProtobufSchema, String> {
    let imports: Vec<_> = imports.iter().map(|(name, text)| Import { name, text, referrers: &[] }).collect();
    ProtobufSchema::parse(text, &imports, Origin::New).map_err(|error| error.0)
}

/// Reads a valid schema as a registry does after a restart.
fn parse(text: &str) -> ProtobufSchema {
    ProtobufSchema::parse(text, &[], Origin::Stored).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn proto3(declarations: &str) -> String {
    format!("syntax = 'proto3'; package p; {declarations}")
}

fn encode(schema: &ProtobufSchema, json: &str) -> Result<Vec<u8>, String> {
    let mut payload = Vec::new();
    schema.encode(&[0], json, &mut payload).map(|()| payload).map_err(|error| error.0)
}

fn decode(schema: &ProtobufSchema, payload: &[u8]) -> Result<String, String> {
    let mut json = Vec::new();
    schema.decode(&[0], payload, &mut json).map(|()| String::from_utf8(json).unwrap()).map_err(|error| error.0)
}

fn descriptor_of(schema: &ProtobufSchema) -> FileDescriptorProto {
    FileDescriptorProto::decode(&BASE64_STANDARD.decode(schema.serialized()).unwrap()[..]).unwrap()
}

/// A field of the wire type for strings and messages.
fn delimited(number: u32, content: &[u8]) -> Vec<u8> {
    let mut field = Vec::new();
    prost::encoding::bytes::encode(number, &content.to_vec(), &mut field);
    field
}

fn with_stack(size_bytes: usize, test: impl FnOnce() + Send) {
    std::thread::scope(|scope| {
        drop(std::thread::Builder::new().stack_size(size_bytes).spawn_scoped(scope, test).unwrap())
    });
}

#[track_caller]
fn assert_refused<T>(outcome: Result<T, String>, part: &str) {
    let Err(reason) = outcome else { panic!("accepted instead of: {part}") };
    assert!(reason.contains(part), "{reason:?} lacks {part:?}");
}

/// Asserts that both printed forms of `schema` are the same schema with the same indexes.
fn assert_round_trip(schema: &ProtobufSchema) {
    let identity = schema.identity();
    for text in [schema.text(), schema.normalized()] {
        let again = parse(&text);
        assert_eq!(again.text(), text);
        assert_eq!(again.identity(), identity);
        for (name, _) in super::tree::messages(&schema.written) {
            assert_eq!(again.message_named(&name), schema.message_named(&name), "{name} in {text}");
        }
    }
}
