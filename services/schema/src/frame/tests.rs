//! The bytes of each wire format, and random changes of them.

use std::io::Write;
use std::sync::Arc;

use flate2::Compression;
use flate2::write::ZlibEncoder;

use super::bare::{Choice, Version, Versions};
use super::*;
use crate::limits::MAX_INFLATED_BYTES;
use crate::terms::Origin;

const GLUE_VERSION: Uuid = Uuid::from_u128(0xb7b4_a7f0_9c96_4e4a_a687_fb5d_e9ef_0c63);
/// Glue counts `A`, `A.B`, `A.TagsEntry`, `A.Z`, `Order`.
const PROTO: &str = "syntax = 'proto3'; package shop; message Order { string id = 1; }
    message A { map<string, int32> tags = 1; message Z { string z = 1; } message B { string b = 1; } }";

fn schema(format: Format, text: &str) -> Schema {
    Schema::parse(format, text, &[], Origin::New).unwrap()
}

fn avro() -> Schema {
    schema(Format::Avro, r#""string""#)
}

fn glue(is_compressed: bool, body: &[u8]) -> Vec<u8> {
    let tag = [&[3, if is_compressed { 5 } else { 0 }], &GLUE_VERSION.as_bytes()[..]].concat();
    if !is_compressed {
        return [&tag, body].concat();
    }
    let mut encoder = ZlibEncoder::new(tag, Compression::fast());
    encoder.write_all(body).unwrap();
    encoder.finish().unwrap()
}

fn decoded(schema: &Schema, data: &[u8]) -> Result<String, String> {
    let mut json = Vec::new();
    Frame::read(None, data).ok_or("no id")?.decode(schema, JsonStyle::Plain, &mut json).map_err(|error| error.0)?;
    Ok(String::from_utf8(json).unwrap())
}

#[test]
fn a_tag_has_the_bytes_of_confluents_serializers_before_the_payload_and_in_a_header() {
    let proto = schema(Format::Protobuf, PROTO);
    for (schema, message, tag) in [
        (&avro(), FIRST_MESSAGE, &[0, 0, 0, 1, 2][..]),
        (&proto, FIRST_MESSAGE, &[0, 0, 0, 1, 2, 0]),
        (&proto, &[1, 64], &[0, 0, 0, 1, 2, 4, 2, 0x80, 1]),
    ] {
        let mut written = Vec::new();
        write_tag(258, schema.format(), message, &mut written);
        assert_eq!(written, tag);
        written.push(b'x');
        for (header, data, start) in [(None, &written[..], tag.len()), (Some(tag), b"x", 0)] {
            let frame = Frame::read(header, data).unwrap();
            assert_eq!(frame.id, SchemaId::Number(258));
            assert_eq!(frame.content(schema), Ok(Content { message: message.into(), payload: b"x".into(), start }));
        }
    }
    assert_eq!(Frame::read(Some(&[1; 17]), b"").unwrap().id, SchemaId::Guid(Uuid::from_bytes([1; 16])));
}

#[test]
fn a_short_or_foreign_tag_and_an_endless_path_are_refused() {
    let valid = glue(false, b"");
    let unknown_codec = [&[3, 1], &valid[2..]].concat();
    let numbers = [3_u64, 4, 5].map(u64::to_le_bytes).concat();
    for data in [&b""[..], b"{}", &[0, 0, 0, 1], &[1; 16], &valid[..17], &unknown_codec, &numbers] {
        assert!(Frame::read(None, data).is_none(), "{data:?}");
    }
    assert!(Frame::read(Some(&valid), b"x").is_none(), "Glue has no header");
    for path in [&[][..], &[1], &[4, 2], &[0xfe, 0xff, 0xff, 0x7f], &[0x80; 9]] {
        let data = [&[0, 0, 0, 0, 1], path].concat();
        assert!(Frame::read(None, &data).unwrap().content(&schema(Format::Protobuf, PROTO)).is_err());
    }
}

#[test]
fn glue_names_a_version_by_its_uuid_and_a_message_by_its_rank_among_all_names() {
    let proto = schema(Format::Protobuf, PROTO);
    for is_compressed in [false, true] {
        let data = glue(is_compressed, b"\x02a");
        assert_eq!(Frame::read(None, &data).unwrap().id, SchemaId::Guid(GLUE_VERSION));
        assert_eq!(decoded(&avro(), &data).unwrap(), r#""a""#);
        assert_eq!(decoded(&schema(Format::Json, "{}"), &glue(is_compressed, b"[1]")).unwrap(), "[1]");
        let of_index = |index: u8| decoded(&proto, &glue(is_compressed, &[index, 0x0a, 1, b'x']));
        for (index, field) in [(1, "b"), (3, "z"), (4, "id")] {
            assert_eq!(of_index(index).unwrap(), format!(r#"{{"{field}":"x"}}"#));
        }
        assert!(of_index(2).is_err(), "the entry of a map");
        assert_eq!(of_index(5).unwrap_err(), "the schema has no message 5");
        assert!(decoded(&proto, &glue(is_compressed, b"")).is_err());
    }
}

#[test]
fn compressed_data_must_be_whole_and_of_a_bounded_size() {
    let opened = |data: &[u8]| Frame::read(None, data).unwrap().content(&avro()).map(|it| it.payload.len());
    assert_eq!(opened(&glue(true, &vec![0; MAX_INFLATED_BYTES])), Ok(MAX_INFLATED_BYTES));
    assert!(opened(&glue(true, &vec![0; MAX_INFLATED_BYTES + 1])).unwrap_err().0.contains("more than"));
    let whole = glue(true, b"\x06abc");
    for length in 18..whole.len() {
        assert!(opened(&whole[..length]).is_err(), "{length} of {}", whole.len());
    }
    assert!(opened(&[&whole[..], b"x"].concat()).is_err());
}

#[test]
fn changed_frames_never_panic_and_their_payload_is_found_again_by_its_start() {
    let schemas = [avro(), schema(Format::Protobuf, PROTO), schema(Format::Json, "{}")];
    let bodies = [&b"\x02a"[..], b"\x04\x0a\x01x", b"[1]"];
    let mut samples: Vec<_> = bodies.iter().flat_map(|body| [glue(false, body), glue(true, body)]).collect();
    samples.extend([b"\0\0\0\0\x01\x04\x02\x02\x0a\x01x".to_vec(), [&[1; 17][..], b"\x02a"].concat()]);
    let mut random = fastrand::Rng::with_seed(1);
    let mut fitting = 0;
    for _ in 0..10_000 {
        let mut data = random.choice(&samples).unwrap().clone();
        for _ in 0..random.usize(1..4) {
            let at = random.usize(..=data.len());
            match random.u8(..4) {
                0 => data.truncate(at),
                1 => data.insert(at, random.u8(..)),
                _ => data.get_mut(at).into_iter().for_each(|byte| *byte ^= 1 << random.u8(..8)),
            }
        }
        let header = (random.u8(..8) == 0).then(|| &random.choice(&samples).unwrap()[..]);
        let Some(frame) = Frame::read(header, &data) else { continue };
        for schema in &schemas {
            fitting += usize::from(frame.decode(schema, JsonStyle::Plain, &mut Vec::new()).is_ok());
            for content in frame.content(schema).into_iter().chain(frame.without_path()) {
                assert_eq!(payload_at(&data, content.start), Ok(content.payload), "{header:?} {data:?}");
            }
        }
    }
    assert!(fitting > 300, "{fitting}");
}

#[test]
fn a_choice_has_a_subject_and_may_have_a_version_and_a_message() {
    for (text, subject, version, message) in [
        ("orders", "orders", None, None),
        ("shop/order.proto:3#shop.Order", "shop/order.proto", Some(3), Some("shop.Order")),
        (":.eu:orders", ":.eu:orders", None, None),
        (":.eu:a#b:2#", ":.eu:a#b", Some(2), None),
    ] {
        let expected = Choice { subject: subject.to_owned(), version, message: message.map(str::to_owned) };
        assert_eq!(Choice::parse(text), expected);
    }
}

#[test]
fn a_payload_without_an_id_has_the_newest_version_that_it_fits() {
    let versions = |choice, format, newest_first: &[&str]| {
        let numbers = (1..=newest_first.len() as i32).rev();
        let version = |(number, text): (i32, &&str)| Version { number, id: 0, schema: Arc::new(schema(format, text)) };
        Versions::new(&Choice::parse(choice), numbers.zip(newest_first).map(version).collect())
    };
    let decoded = |versions: &Versions, payload| {
        let mut json = b">".to_vec();
        let number = versions.decode(payload, JsonStyle::Plain, &mut json).map_err(|error| error.0)?.number;
        Ok::<_, String>((number, String::from_utf8(json).unwrap()))
    };
    let old = r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}"#;
    let new = old.replace("}]", r#"},{"name":"b","type":"int"}]"#);
    let avro = versions("s", Format::Avro, &[&new, old]).unwrap();
    assert_eq!(decoded(&avro, &[2, 4][..]), Ok((2, r#">{"a":1,"b":2}"#.to_owned())));
    assert_eq!(decoded(&avro, &[2]), Ok((1, r#">{"a":1}"#.to_owned())));
    assert!(decoded(&avro, &[2, 4, 6]).unwrap_err().starts_with("does not fit version 2 of s, nor an older one: "));

    let nested = versions("s#shop.A.B", Format::Protobuf, &[PROTO]).unwrap();
    assert_eq!(decoded(&nested, b"\x0a\x01x"), Ok((1, r#">{"b":"x"}"#.to_owned())));
    assert!(versions("s#B", Format::Protobuf, &[PROTO]).unwrap_err().0.contains("full name B"));

    let json = versions("s", Format::Json, &[r#"{"required":["id"]}"#]).unwrap();
    assert!(json.validate(br#"{"id":1}"#).is_ok() && json.validate(b"{}").is_err());
}
