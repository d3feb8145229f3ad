//! Masks on whole records.

use weir_schema::{Format, JsonStyle, Origin};

use super::*;

/// SHA-256 of `abc`, from FIPS 180-2.
const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

pub(crate) fn mask(omit: &str, hash: &str) -> Result<Mask, String> {
    let paths = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    Mask::new(&paths(omit), &paths(hash), None)
}

pub(crate) fn plain(value: impl AsRef<[u8]>) -> Entry {
    let value = Some(Bytes::copy_from_slice(value.as_ref()));
    Entry::new(Record { offset: 7, timestamp: 9, key: None, value, headers: Vec::new() }, TimestampType::CreateTime)
}

pub(crate) fn framed(format: Format, schema: &str, json: &str) -> Entry {
    let (schema, mut payload) = (Arc::new(Schema::parse(format, schema, &[], Origin::New).unwrap()), Vec::new());
    schema.encode(&[0], json, JsonStyle::Plain, &mut payload).unwrap();
    let framing = Framing { id: SchemaId::Number(1), schema, message: vec![0].into(), payload_start: 0, rule: None };
    Entry { value_schema: Some(framing.into()), ..plain(payload) }
}

/// The masked value, with `#` for the hash of `abc`.
pub(crate) fn value(entry: &Entry, omit: &str, hash: &str) -> Result<String, BadRecord> {
    let mut out = Vec::new();
    entry.write_json(Part::Value, &mask(omit, hash).unwrap(), &mut out)?;
    Ok(String::from_utf8(out).unwrap().replace(ABC, "#"))
}

#[test]
fn a_mask_passes_through_objects_and_arrays_and_leaves_the_rest_as_it_is() {
    let entry = plain(r#"{"a":[{"x":1,"y":["abc",null]},[{"x":{}}],null],"x":1.10,"n":123456789012345678901}"#);
    let expected = r##"{"a":[{"y":["#",null]},[{}],null],"x":1.10,"n":123456789012345678901}"##;
    assert_eq!(value(&entry, "a.x", "value.a.y").unwrap(), expected);
    assert_eq!(value(&plain(r#"{"a":17}"#), "", "a"), value(&plain(r#"{"a":"1\u0037"}"#), "", "a"));
}

#[test]
fn no_spelling_or_repetition_of_a_name_escapes() {
    let entry =
        plain(r#"{"u":{"e_mail":1,"e_mail":2,"\u0065_mail":3,"eMail":4,"_email":0},"U":{"EMAIL":5},"u.e_mail":6}"#);
    assert_eq!(value(&entry, "u.e_mail", "").unwrap(), r#"{"u":{"_email":0},"U":{}}"#);
}

#[test]
fn a_value_that_cannot_be_masked_is_bad_and_is_not_quoted() {
    let deep = "[".repeat(100_000) + &"]".repeat(100_000);
    for bad in
        ["secret", r#"{"a":"secret""#, r#"{"a":"{\"b\":\"secret\"}"}"#, r#"{"a":{"b":{}}}"#, r#"{"\ud800":1}"#, &deep]
    {
        assert!(!value(&plain(bad), "", "a.b").unwrap_err().0.contains("secret"));
    }
}

#[test]
fn a_field_has_one_name_and_one_hash_in_all_formats() {
    let json = r#"{"e_mail":"abc","id":5,"count":0}"#;
    let avro = r#"{"type":"record","name":"R","fields":[{"name":"e_mail","type":["null","string"]},
        {"name":"id","type":"long"},{"name":"count","type":"long"}]}"#;
    let protobuf = r#"syntax="proto3"; message R { string e_mail=1 [json_name="to"]; int64 id=2; int64 count=3; }"#;
    for (format, schema) in [(Format::Avro, avro), (Format::Protobuf, protobuf), (Format::Json, "{}")] {
        assert_eq!(value(&framed(format, schema, json), "", "e_mail id"), value(&plain(json), "", "e_mail id"));
    }
    assert_eq!(value(&framed(Format::Avro, r#""string""#, r#""abc""#), "", "value").unwrap(), r##""#""##);
}

#[test]
fn a_path_passes_through_the_name_of_a_record_in_a_union() {
    let record =
        |name| format!(r#"{{"type":"record","name":"shop.{name}","fields":[{{"name":"a","type":"string"}}]}}"#);
    let entry = framed(Format::Avro, &format!("[{},{}]", record("In"), record("Out")), r#"{"shop.Out":{"a":"abc"}}"#);
    assert_eq!(value(&entry, "", "a").unwrap(), r##"{"shop.Out":{"a":"#"}}"##);
}

#[test]
fn a_line_has_the_masked_key_and_headers() {
    let (mut entry, mut line) = (plain(b"\xff"), Vec::new());
    entry.record.key = Some("abc".into());
    entry.record.headers = ["Token", "user.id", "token", "kept"].map(|name| (name.into(), Some("abc".into()))).into();
    entry.write_record("t", 1, &mask("headers.token", "key headers.user.id").unwrap(), &mut line).unwrap();
    let expected = concat!(
        r##"{"topic":"t","partition":1,"offset":7,"timestamp":9,"key":"#","value":{"base64":"/w=="},"##,
        r##""headers":[{"key":"user.id","value":"#"},{"key":"kept","value":"abc"}]}"##
    );
    assert_eq!(String::from_utf8(line).unwrap().replace(ABC, "#"), expected);
}

#[test]
fn a_hash_with_a_secret_is_the_hmac_of_rfc_4231() {
    let hash = Mask::new(&[], &[], Some(b"Jefe")).unwrap().hash(b"what do ya want for nothing?");
    assert_eq!(&hash, b"5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
}

#[test]
fn paths_that_overlap_or_could_never_match_are_refused() {
    for (omit, hash) in [("a", "a"), ("a", "a.b"), ("a.b", "a"), ("a..b", ""), ("$.a", ""), ("a[].b", ""), ("a,b", "")]
    {
        assert!(mask(omit, hash).is_err(), "{omit} {hash}");
    }
}

#[test]
fn a_named_format_decides_how_bytes_are_read() {
    let uuid = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6";
    let cases: [(PartFormat, &[u8], Option<&str>); 12] = [
        (PartFormat::Long, &20_000_000_i64.to_be_bytes(), Some("20000000")),
        (PartFormat::Long, b"abc", None),
        (PartFormat::Int, &(-7_i32).to_be_bytes(), Some("-7")),
        (PartFormat::Double, &3_f64.to_be_bytes(), Some("3.0")),
        (PartFormat::Double, &f64::NAN.to_be_bytes(), Some(r#""NaN""#)),
        (PartFormat::String, b"{}", Some(r#""{}""#)),
        (PartFormat::String, b"\xff", None),
        (PartFormat::Bytes, b"{}", Some(r#"{"base64":"e30="}"#)),
        (PartFormat::Json, b"{", None),
        (PartFormat::Uuid, uuid.as_bytes(), Some(&format!("{uuid:?}"))),
        (PartFormat::Uuid, b"abc", None),
        (PartFormat::Auto, b"\xef\xbb\xbf{\"a\":1}", Some(r#"{"a":1}"#)),
    ];
    for (format, bytes, expected) in cases {
        let entry = Entry { formats: [format; 2], ..plain(bytes) };
        assert_eq!(value(&entry, "", "").ok().as_deref(), expected, "{format:?}");
    }
    assert_eq!(value(&plain("\u{feff}{\"a\":1,\"b\":2}"), "a", "").unwrap(), r#"{"b":2}"#);
}
