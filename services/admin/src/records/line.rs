//! A record as one line of JSON.
//!
//! A key or a value is a string if it is UTF-8, null if it is absent, and otherwise `{"base64": "..."}`, so
//! that every written value can be recovered from the output. The same holds for header values; a header's name is text
//! by Kafka's rule. A decoded key or value is its own JSON, and a field beside it names its schema or decoder.

use std::borrow::Cow;
use std::io::{self, Write};

use bytes::Bytes;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;
use weir_client::NewRecord;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::{Header, Record};
use weir_schema::frame::SchemaId;

use super::decoder::Decoder;
use super::payload::Decoded;
use crate::text::base64;

/// The start of the last line of an export that lacks records. It is no JSON, so no reader takes the file for whole.
pub const BROKEN_OFF: &str = "THE EXPORT BROKE OFF";
/// The start of the last line of an export whose filter could not judge all records.
pub const WARNING: &str = r#"{"warning":"#;

#[derive(Debug, Serialize)]
struct JsonRecord<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    /// Milliseconds since 1970, if the record has a timestamp.
    timestamp: Option<i64>,
    key: Option<JsonBytes<'a>>,
    value: Option<JsonBytes<'a>>,
    headers: Vec<JsonHeader<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_schema: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_schema: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_as: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_as: Option<String>,
}

#[derive(Debug, Serialize)]
struct JsonHeader<'a> {
    key: Cow<'a, str>,
    value: Option<JsonBytes<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum JsonBytes<'a> {
    Text(&'a str),
    Binary { base64: String },
    Decoded(&'a RawValue),
}

impl<'a> From<&'a Bytes> for JsonBytes<'a> {
    fn from(bytes: &'a Bytes) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text),
            Err(_) => Self::Binary { base64: base64::encode(bytes) },
        }
    }
}

/// Writes the line, without its end.
pub fn write(out: &mut impl Write, partition: &TopicPartition, record: &Record, decoded: Decoded) -> io::Result<()> {
    Ok(serde_json::to_writer(out, &json(partition, record, decoded))?)
}

/// The line of a record that has no place in a log yet.
pub fn of_new(record: &NewRecord) -> String {
    let part = |bytes: Option<&Bytes>| serde_json::json!(bytes.map(JsonBytes::from));
    let (key, value) = (part(record.key.as_ref()), part(record.value.as_ref()));
    format!(r#"{{"key":{key},"value":{value},"headers":{}}}"#, headers_as_json(&record.headers))
}

/// The headers as a record's line of JSON has them.
pub fn headers_as_json(headers: &[Header]) -> String {
    serde_json::to_string(&headers.iter().map(json_header).collect::<Vec<_>>()).expect("texts are JSON")
}

fn json_header((name, value): &Header) -> JsonHeader<'_> {
    JsonHeader { key: String::from_utf8_lossy(name), value: value.as_ref().map(JsonBytes::from) }
}

fn json<'a>(partition: &'a TopicPartition, record: &'a Record, decoded: Decoded) -> JsonRecord<'a> {
    let part = |bytes: &'a Bytes, is_json: bool| {
        is_json.then(|| serde_json::from_slice(bytes).ok()).flatten().map_or_else(|| bytes.into(), JsonBytes::Decoded)
    };
    let name = |id| match id {
        SchemaId::Number(number) => Value::from(number),
        SchemaId::Guid(guid) => Value::from(guid.to_string()),
    };
    let gives_json = decoded.by_decoder.map(|it| it.is_some_and(|(decoder, _)| decoder.gives_json()));
    let form = |(decoder, size_bytes): (Decoder, usize)| match decoder {
        Decoder::Int => format!("{decoder}{}", 8 * size_bytes),
        _ => decoder.to_string(),
    };
    let [key_as, value_as] = decoded.by_decoder.map(|it| it.map(form));
    JsonRecord {
        topic: &partition.topic,
        partition: partition.partition.get(),
        offset: record.offset,
        timestamp: Some(record.timestamp).filter(|&timestamp| timestamp >= 0),
        key: record.key.as_ref().map(|key| part(key, decoded.key.is_some() || gives_json[0])),
        value: record.value.as_ref().map(|value| part(value, decoded.value.is_some() || gives_json[1])),
        headers: record.headers.iter().map(json_header).collect(),
        key_schema: decoded.key.map(name),
        value_schema: decoded.value.map(name),
        key_as,
        value_as,
    }
}
