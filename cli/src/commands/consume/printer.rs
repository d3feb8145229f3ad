//! How a record is printed: its value as it is, as the user lays it out, or all of it as one line of JSON.
//!
//! In JSON a key or a value is a string if it is UTF-8, null if it is absent, and otherwise `{"base64": "..."}`, so
//! that every written value can be recovered from the output. The same holds for header values; a header's name is text
//! by Kafka's rule. A decoded key or value is its own JSON, and a field beside it names its schema.

use std::borrow::Cow;
use std::io::{self, BufWriter, Write};

use bytes::Bytes;
use clap::ValueEnum;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::{Header, Record, TimestampType};
use weir_schema::frame::SchemaId;

use super::decoder::Decoded;
use super::record_format::RecordFormat;
use super::record_text::RecordText;
use weir_admin::text::{base64, timestamp};

/// Size of the output buffer, which is also flushed after the records of each poll.
const BUFFER_BYTES: usize = 64 << 10;

/// A field that may be printed before the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Field {
    /// The topic; shown first when there may be several.
    Topic,
    /// The key.
    Key,
    /// The partition.
    Partition,
    /// The offset.
    Offset,
    /// The timestamp, in UTC.
    Timestamp,
    /// The headers, as NAME=VALUE with commas between.
    Headers,
}

/// The parts of a record that are printed.
#[derive(Clone, Debug)]
pub(super) enum Layout {
    /// One line of JSON.
    Json,
    /// These fields and the value, as one line with tabs between.
    Line(Vec<Field>),
    /// The layout of `--format`, with nothing after it.
    Custom(RecordFormat),
    /// The layout of `kafka-console-consumer`.
    Console(RecordText),
}

/// Prints records.
#[derive(Debug)]
pub(super) struct Printer<W: Write> {
    out: BufWriter<W>,
    layout: Layout,
}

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

impl<W: Write> Printer<W> {
    pub(super) fn new(out: W, layout: Layout) -> Self {
        Self { out: BufWriter::with_capacity(BUFFER_BYTES, out), layout }
    }

    pub(super) fn print(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
        time: TimestampType,
        decoded: Decoded,
    ) -> io::Result<()> {
        match &self.layout {
            Layout::Json => serde_json::to_writer(&mut self.out, &json(partition, record, decoded))?,
            Layout::Line(fields) => {
                for field in fields {
                    write_field(&mut self.out, *field, partition, record)?;
                    self.out.write_all(b"\t")?;
                }
                self.out.write_all(text(record.value.as_ref()))?;
            }
            Layout::Custom(format) => return format.write(&mut self.out, partition, record),
            Layout::Console(text) => return text.write(&mut self.out, partition, record, time),
        }
        self.out.write_all(b"\n")
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// The bytes unchanged, or the word `null`, as Kafka's console consumer prints them.
fn text(bytes: Option<&Bytes>) -> &[u8] {
    bytes.map_or(b"null", |bytes| bytes)
}

fn write_field(out: &mut impl Write, field: Field, partition: &TopicPartition, record: &Record) -> io::Result<()> {
    match field {
        Field::Topic => out.write_all(partition.topic.as_bytes()),
        Field::Key => out.write_all(text(record.key.as_ref())),
        Field::Partition => write!(out, "{}", partition.partition),
        Field::Offset => write!(out, "{}", record.offset),
        Field::Timestamp if record.timestamp < 0 => out.write_all(b"-"),
        Field::Timestamp => out.write_all(timestamp::format(record.timestamp).as_bytes()),
        Field::Headers => write_headers(out, &record.headers, b"null"),
    }
}

/// NAME=VALUE of each header, with commas between.
pub(super) fn write_headers(out: &mut impl Write, headers: &[Header], null: &[u8]) -> io::Result<()> {
    for (index, (name, value)) in headers.iter().enumerate() {
        out.write_all(if index == 0 { b"" } else { b"," })?;
        out.write_all(name)?;
        out.write_all(b"=")?;
        out.write_all(value.as_deref().unwrap_or(null))?;
    }
    Ok(())
}

/// The headers as a record's line of JSON has them.
pub(super) fn headers_as_json(headers: &[Header]) -> String {
    serde_json::to_string(&headers.iter().map(json_header).collect::<Vec<_>>()).expect("texts are JSON")
}

fn json_header((name, value): &Header) -> JsonHeader<'_> {
    JsonHeader { key: String::from_utf8_lossy(name), value: value.as_ref().map(JsonBytes::from) }
}

fn json<'a>(partition: &'a TopicPartition, record: &'a Record, decoded: Decoded) -> JsonRecord<'a> {
    let part = |bytes: &'a Bytes, schema: Option<SchemaId>| {
        schema.and_then(|_| serde_json::from_slice(bytes).ok()).map_or_else(|| bytes.into(), JsonBytes::Decoded)
    };
    let name = |id| match id {
        SchemaId::Number(number) => Value::from(number),
        SchemaId::Guid(guid) => Value::from(guid.to_string()),
    };
    JsonRecord {
        topic: &partition.topic,
        partition: partition.partition.get(),
        offset: record.offset,
        timestamp: Some(record.timestamp).filter(|&timestamp| timestamp >= 0),
        key: record.key.as_ref().map(|key| part(key, decoded.key)),
        value: record.value.as_ref().map(|value| part(value, decoded.value)),
        headers: record.headers.iter().map(json_header).collect(),
        key_schema: decoded.key.map(name),
        value_schema: decoded.value.map(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(layout: Layout, record: &Record) -> String {
        let mut out = Vec::new();
        let mut printer = Printer::new(&mut out, layout);
        printer.print(&TopicPartition::new("t", 2), record, TimestampType::CreateTime, Decoded::default()).unwrap();
        printer.flush().unwrap();
        drop(printer);
        String::from_utf8(out).unwrap()
    }

    fn record(key: Option<&'static [u8]>, value: Option<&'static [u8]>) -> Record {
        let bytes = Bytes::from_static;
        let headers = vec![(bytes(b"h"), Some(bytes(b"1"))), (bytes(b"h"), None)];
        Record { offset: 7, timestamp: 1000, key: key.map(bytes), value: value.map(bytes), headers }
    }

    #[test]
    fn json_tells_text_bytes_and_null_apart() {
        let line = printed(Layout::Json, &record(None, Some(b"\xff\x00")));
        let expected = r#"{"topic":"t","partition":2,"offset":7,"timestamp":1000,"key":null,"value":{"base64":"/wA="},"headers":[{"key":"h","value":"1"},{"key":"h","value":null}]}"#;
        assert_eq!(line, format!("{expected}\n"));
        assert!(printed(Layout::Json, &record(Some(b"k"), None)).contains(r#""key":"k","value":null"#));
    }

    #[test]
    fn a_value_is_printed_as_it_is_after_what_is_to_be_shown() {
        assert_eq!(printed(Layout::Line(Vec::new()), &record(None, Some(b"hello"))), "hello\n");
        let all = vec![Field::Topic, Field::Partition, Field::Offset, Field::Timestamp, Field::Key, Field::Headers];
        let line = printed(Layout::Line(all), &record(None, None));
        assert_eq!(line, "t\t2\t7\t1970-01-01T00:00:01.000Z\tnull\th=1,h=null\tnull\n");
    }

    #[test]
    fn a_record_without_a_timestamp_has_none() {
        let record = Record { timestamp: -1, ..record(None, None) };
        assert!(printed(Layout::Json, &record).contains(r#""timestamp":null"#));
        assert!(printed(Layout::Line(vec![Field::Timestamp]), &record).starts_with("-\t"));
    }
}
