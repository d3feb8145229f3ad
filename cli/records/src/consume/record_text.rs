//! How `kafka-console-consumer` prints a record (Kafka: the implementations of `MessageFormatter`).

use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::{Header, Record, TimestampType};

use super::coordinator_json::{self, Kind};
use super::deserializer::Deserializer;
use crate::connection::Properties;
use crate::output::remark;

/// A formatter, and the number of records that it has got.
#[derive(Clone, Debug)]
pub struct RecordText {
    formatter: Formatter,
    printed: Arc<AtomicU64>,
}

#[derive(Clone, Debug)]
enum Formatter {
    Parts(Parts),
    Coordinator(Kind),
    Nothing,
}

/// The parts of a record that are printed, and the texts between them (`DefaultMessageFormatter`).
#[derive(Clone, Debug)]
struct Parts {
    shown: Vec<Part>,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null: String,
}

#[derive(Clone, Copy, Debug)]
enum Part {
    Timestamp,
    Partition,
    Offset,
    /// The same text for every record.
    Constant(&'static str),
    Headers(Deserializer),
    Key(Deserializer),
    Value(Deserializer),
}

impl RecordText {
    /// The formatter of this class, or the default one, with properties such as `print.key=true`. Unknown properties are
    /// passed over, as in Kafka. `None` if the class is unknown.
    pub fn new(class: Option<&str>, properties: &Properties) -> Option<Self> {
        let formatter = match class.and_then(|class| class.rsplit(['.', '$']).next()) {
            None | Some("DefaultMessageFormatter" | "LoggingMessageFormatter") => {
                Formatter::Parts(Parts::new(properties))
            }
            Some("NoOpMessageFormatter") => Formatter::Nothing,
            Some("OffsetsMessageFormatter") => Formatter::Coordinator(Kind::Offsets),
            Some("GroupMetadataMessageFormatter") => Formatter::Coordinator(Kind::GroupMetadata),
            Some("TransactionLogMessageFormatter") => Formatter::Coordinator(Kind::Transactions),
            Some(_) => return None,
        };
        Some(Self { formatter, printed: Arc::default() })
    }

    /// Counts the records that this formatter and its clones get.
    pub fn printed(&self) -> Arc<AtomicU64> {
        self.printed.clone()
    }

    pub(super) fn write(
        &self,
        out: &mut impl Write,
        partition: &TopicPartition,
        record: &Record,
        time: TimestampType,
    ) -> io::Result<()> {
        match &self.formatter {
            Formatter::Parts(parts) => parts.write(out, partition, record, time)?,
            // Kafka puts nothing between the objects.
            Formatter::Coordinator(kind) => match coordinator_json::json(*kind, record) {
                Ok(json) => out.write_all(json.unwrap_or_default().as_bytes())?,
                Err(error) => remark(&format!("offset {} of {partition} is not printed: {error}", record.offset)),
            },
            Formatter::Nothing => {}
        }
        self.printed.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}

impl Parts {
    fn new(properties: &Properties) -> Self {
        let deserializer = |key: &str| {
            let known = properties.value(key).map_or(Some(Deserializer::Raw), Deserializer::of_class);
            known.unwrap_or_else(|| {
                remark(&format!(
                    "the class of {key} cannot be loaded without a JVM: the bytes are printed as they are"
                ));
                Deserializer::Raw
            })
        };
        let parts = [
            ("print.timestamp", Part::Timestamp),
            ("print.partition", Part::Partition),
            ("print.offset", Part::Offset),
            // Kafka's console consumer hands neither of these to its formatter.
            ("print.delivery", Part::Constant("Delivery:NOT_PRESENT")),
            ("print.epoch", Part::Constant("Epoch:NOT_PRESENT")),
            ("print.headers", Part::Headers(deserializer("headers.deserializer"))),
            ("print.key", Part::Key(deserializer("key.deserializer"))),
            ("print.value", Part::Value(deserializer("value.deserializer"))),
        ];
        let shown = parts.into_iter().filter(|(key, _)| properties.flag(key).unwrap_or(*key == "print.value"));
        let text = |key: &str, default: &str| properties.exact(key).unwrap_or(default).to_owned();
        Self {
            shown: shown.map(|(_, part)| part).collect(),
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null: text("null.literal", "null"),
        }
    }

    fn write(
        &self,
        out: &mut impl Write,
        partition: &TopicPartition,
        record: &Record,
        time: TimestampType,
    ) -> io::Result<()> {
        for (index, part) in self.shown.iter().enumerate() {
            match *part {
                Part::Timestamp => write!(out, "{time:?}:{}", record.timestamp)?,
                Part::Partition => write!(out, "Partition:{}", partition.partition)?,
                Part::Offset => write!(out, "Offset:{}", record.offset)?,
                Part::Constant(text) => out.write_all(text.as_bytes())?,
                Part::Headers(contents) => out.write_all(&self.headers(&record.headers, contents))?,
                Part::Key(contents) => out.write_all(&self.text(record.key.as_ref(), contents))?,
                Part::Value(contents) => out.write_all(&self.text(record.value.as_ref(), contents))?,
            }
            let after = if index + 1 == self.shown.len() { &self.line_separator } else { &self.key_separator };
            out.write_all(after.as_bytes())?;
        }
        Ok(())
    }

    fn headers(&self, headers: &[Header], contents: Deserializer) -> Vec<u8> {
        if headers.is_empty() {
            return b"NO_HEADERS".to_vec();
        }
        let header = |(name, value): &Header| [&name[..], &b":"[..], &self.text(value.as_ref(), contents)[..]].concat();
        headers.iter().map(header).collect::<Vec<_>>().join(self.headers_separator.as_bytes())
    }

    fn text<'a>(&'a self, bytes: Option<&'a Bytes>, contents: Deserializer) -> Cow<'a, [u8]> {
        bytes.map_or(Cow::Borrowed(self.null.as_bytes()), |bytes| contents.text(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed_by(class: Option<&str>, properties: &str, headers: Vec<Header>) -> String {
        let record = Record { offset: 7, timestamp: 1000, key: Some(Bytes::from_static(b"k")), value: None, headers };
        let mut out = Vec::new();
        let text = RecordText::new(class, &Properties::of_text(properties)).unwrap();
        text.write(&mut out, &TopicPartition::new("t", 2), &record, TimestampType::CreateTime).unwrap();
        assert_eq!(text.printed().load(Ordering::Relaxed), 1);
        String::from_utf8(out).unwrap()
    }

    fn printed(properties: &str) -> String {
        printed_by(None, properties, Vec::new())
    }

    #[test]
    fn parts_stand_in_the_order_of_kafka() {
        assert_eq!(printed(""), "null\n");
        let all = ["timestamp", "key", "offset", "epoch", "partition", "headers"].map(|it| format!("print.{it}=true"));
        let expected = "CreateTime:1000\tPartition:2\tOffset:7\tEpoch:NOT_PRESENT\tNO_HEADERS\tk\tnull\n";
        assert_eq!(printed(&all.join("\n")), expected);
        assert_eq!(printed("print.key=true\nkey.separator=: \nnull.literal="), "k: \n");
        assert_eq!(printed("print.value=false"), "");
    }

    #[test]
    fn headers_have_a_deserializer_of_their_own() {
        let headers = vec![(Bytes::from("a"), Some(Bytes::from("\0\x05"))), (Bytes::from("b"), None)];
        let properties = "print.headers=true\nprint.value=false\nheaders.deserializer=a.ShortDeserializer";
        assert_eq!(printed_by(None, properties, headers), "a:5,b:null\n");
    }

    #[test]
    fn unknown_properties_and_deserializers_are_passed_over_and_unknown_formatters_are_not() {
        assert_eq!(printed("parse.key=true\nprint.key=true\nkey.deserializer=com.example.Avro"), "k\tnull\n");
        assert_eq!(printed_by(Some("kafka.tools.NoOpMessageFormatter"), "", Vec::new()), "");
        assert!(RecordText::new(Some("kafka.tools.ChecksumMessageFormatter"), &Properties::default()).is_none());
    }
}
