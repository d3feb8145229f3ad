//! How a record is printed: its value as it is, as the user lays it out, or all of it as one line of JSON.

use std::io::{self, BufWriter, Write};

use bytes::Bytes;
use clap::ValueEnum;
use weir_admin::records::line;
use weir_admin::records::payload::Decoded;
use weir_admin::text::timestamp;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::{Header, Record, TimestampType};

use super::record_format::RecordFormat;
use super::record_text::RecordText;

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
            Layout::Json => line::write(&mut self.out, partition, record, decoded)?,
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
