//! Reads a dead letter: whose it is, where its record lies, and why it was given up. Pure.
//!
//! Brokers (KIP-1191), Spring for Apache Kafka and Kafka Connect (KIP-298) each have headers of their own.

use bytes::{Bytes, BytesMut};
use weir_client::NewRecord;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;
use weir_protocol::share::dead_letter;

/// The header with the name of the delivery that has written a letter.
pub const DELIVERY: &str = "__dlq.errors.delivery.name";
/// The last header of a delivery's letter: `VERSION.ROUND.REDRIVE.MAC`.
pub const SIGNATURE: &str = "__dlq.errors.delivery.signature";
/// The version of that header if the letter's value is its record, encrypted.
pub const ENCRYPTED_VERSION: &str = "2";

/// The time by which a producer's clock may be ahead of a broker's.
const CLOCK_SKEW_MS: i64 = 60_000;

/// The headers of one writer of dead letters.
struct Dialect {
    /// The start of the headers that end in `topic`, `partition` and `offset`.
    origin: &'static str,
    /// The headers with the cause, the best first.
    causes: &'static [&'static str],
    /// The starts of all its headers.
    prefixes: &'static [&'static str],
    /// Spring writes numbers as big-endian bytes, and adds its headers again at each retry topic: the first name the origin.
    /// The others write text, and put their own headers behind the record's.
    is_spring: bool,
}

const SPRING_PREFIXES: &[&str] = &["kafka_dlt-", "kafka_original-", "kafka_exception-", "retry_topic-"];

const DIALECTS: [Dialect; 4] = [
    Dialect {
        origin: dead_letter::PREFIX,
        causes: &[dead_letter::MESSAGE],
        prefixes: &[dead_letter::PREFIX],
        is_spring: false,
    },
    Dialect {
        origin: "__connect.errors.",
        causes: &["__connect.errors.exception.message", "__connect.errors.exception.class.name"],
        prefixes: &["__connect.errors."],
        is_spring: false,
    },
    Dialect {
        origin: "kafka_dlt-original-",
        causes: &["kafka_dlt-exception-message", "kafka_dlt-exception-fqcn"],
        prefixes: SPRING_PREFIXES,
        is_spring: true,
    },
    // The last of Spring's retry topics.
    Dialect {
        origin: "kafka_original-",
        causes: &["kafka_exception-message", "kafka_exception-fqcn"],
        prefixes: SPRING_PREFIXES,
        is_spring: true,
    },
];

/// A record with the headers of a dead letter.
pub struct Letter<'a> {
    record: &'a Record,
    dialect: &'static Dialect,
}

/// The place of the record that a letter stands for.
#[derive(Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its partition.
    pub partition: TopicPartition,
    /// Its offset.
    pub offset: i64,
}

impl<'a> Letter<'a> {
    /// `None` if the record is no dead letter.
    pub fn of(record: &'a Record) -> Option<Self> {
        let is_spoken = |it: &&Dialect| record.headers.iter().any(|(name, _)| name.starts_with(it.origin.as_bytes()));
        DIALECTS.iter().find(is_spoken).map(|dialect| Self { record, dialect })
    }

    /// The share group that has given the record up, if a broker wrote the letter.
    pub fn queue(&self) -> Option<&'a str> {
        str::from_utf8(self.last(dead_letter::GROUP)?).ok()
    }

    /// The delivery that has given the record up, if one wrote the letter.
    pub fn delivery(&self) -> Option<&'a str> {
        str::from_utf8(self.last(DELIVERY)?).ok()
    }

    /// The number of deliveries, if a broker wrote the letter.
    pub fn deliveries(&self) -> Option<u32> {
        decimal(self.last(dead_letter::DELIVERY_COUNT)?)?.try_into().ok()
    }

    /// The reason why the record was given up, in the writer's words.
    pub fn cause(&self) -> Option<&'a [u8]> {
        self.dialect.causes.iter().find_map(|name| self.last(name))
    }

    /// The topic of its record.
    pub fn topic(&self) -> Option<&'a str> {
        str::from_utf8(self.of_origin("topic")?).ok()
    }

    /// The place of its record.
    pub fn origin(&self) -> Option<Origin> {
        let index = i32::try_from(self.number("partition")?).ok()?;
        Some(Origin { partition: TopicPartition::new(self.topic()?, index), offset: self.number("offset")? })
    }

    /// The signature that it claims. Only its delivery can verify that.
    pub fn signature(&self) -> Option<&'a str> {
        let (_, signature) = self.record.headers.last().filter(|(name, _)| name == SIGNATURE)?;
        str::from_utf8(signature.as_ref()?).ok()
    }

    /// Whether only its delivery can read its record, because that has masked fields.
    pub fn is_encrypted(&self) -> bool {
        self.signature().and_then(|it| it.split('.').next()) == Some(ENCRYPTED_VERSION)
    }

    /// Whether it has its record's key and value. A record with neither looks like one that a broker has not copied.
    pub fn has_copy(&self) -> bool {
        let always_copies = self.queue().is_none() && self.last(dead_letter::OMITTED).is_none();
        !self.is_encrypted() && (self.record.key.is_some() || self.record.value.is_some() || always_copies)
    }

    /// Whether `record`, which is at the letter's origin, is the one that was given up. A topic that is created again repeats
    /// offsets. Some letters have neither a timestamp nor a copy, but no letter is older than its record.
    pub fn stands_for(&self, record: &Record) -> bool {
        match self.last(dead_letter::TIMESTAMP) {
            Some(timestamp) => decimal(timestamp) == Some(record.timestamp),
            None if self.has_copy() => {
                let [copied, found] =
                    [self.record, record].map(|it| it.headers.iter().filter(|it| !self.is_own(&it.0)));
                (&self.record.key, &self.record.value) == (&record.key, &record.value) && copied.eq(found)
            }
            None => record.timestamp <= self.record.timestamp.saturating_add(CLOCK_SKEW_MS),
        }
    }

    /// `record` as it is written again, without the headers of this kind of letter. It gets a new timestamp, so that Kafka's
    /// retention does not delete it at once. It is a copy, which does not keep the memory of a whole fetch alive.
    pub(super) fn revived(&self, record: &Record) -> NewRecord {
        let Record { key, value, mut headers, .. } = detached(record);
        headers.retain(|(name, _)| !self.is_own(name));
        NewRecord { key, value, headers, ..NewRecord::default() }
    }

    /// Whether this kind of letter adds headers of this name to those of its record.
    fn is_own(&self, header: &[u8]) -> bool {
        self.dialect.prefixes.iter().any(|prefix| header.starts_with(prefix.as_bytes()))
    }

    fn last(&self, name: &str) -> Option<&'a [u8]> {
        self.record.headers.iter().rfind(|(found, _)| found == name)?.1.as_deref()
    }

    fn of_origin(&self, field: &str) -> Option<&'a [u8]> {
        let origin = self.dialect.origin.as_bytes();
        let mut found = self.record.headers.iter().filter(|it| it.0.strip_prefix(origin) == Some(field.as_bytes()));
        if self.dialect.is_spring { found.next() } else { found.next_back() }?.1.as_deref()
    }

    fn number(&self, field: &str) -> Option<i64> {
        let bytes = self.of_origin(field)?;
        let number = if !self.dialect.is_spring {
            decimal(bytes)?
        } else if let Ok(int) = bytes.try_into() {
            i64::from(i32::from_be_bytes(int))
        } else {
            i64::from_be_bytes(bytes.try_into().ok()?)
        };
        (number >= 0).then_some(number)
    }
}

fn decimal(text: &[u8]) -> Option<i64> {
    str::from_utf8(text).ok()?.parse().ok()
}

/// A copy that does not keep the memory of a whole batch alive. Its parts share one allocation.
pub fn detached(record: &Record) -> Record {
    let mut buffer = BytesMut::with_capacity(size_bytes(record));
    let mut copy = |bytes: &Bytes| {
        buffer.extend_from_slice(bytes);
        buffer.split().freeze()
    };
    let headers = record.headers.iter().map(|(name, value)| (copy(name), value.as_ref().map(&mut copy))).collect();
    Record { key: record.key.as_ref().map(&mut copy), value: record.value.as_ref().map(copy), headers, ..*record }
}

/// The size of a record's content.
pub(super) fn size_bytes(record: &Record) -> usize {
    let headers = record.headers.iter().flat_map(|(name, value)| [Some(name), value.as_ref()]);
    [record.key.as_ref(), record.value.as_ref()].into_iter().chain(headers).flatten().map(Bytes::len).sum()
}

#[cfg(test)]
mod tests {
    use dead_letter::{GROUP, OFFSET, PARTITION, TOPIC};

    use super::*;

    fn letter(headers: &[(&'static str, &'static str)]) -> Record {
        let headers = headers.iter().map(|(name, value)| ((*name).into(), Some((*value).into()))).collect();
        Record { offset: 0, timestamp: 7, key: None, value: Some("v".into()), headers }
    }

    fn origin(record: &Record) -> Option<Origin> {
        Letter::of(record)?.origin()
    }

    #[test]
    fn a_letter_that_passed_retry_topics_of_spring_goes_back_to_its_first_topic() {
        let found = letter(&[
            ("kafka_original-topic", "a"),
            ("kafka_original-partition", "\0\0\0\x02"),
            ("kafka_original-offset", "\0\0\0\0\0\0\x01\0"),
            ("kafka_original-topic", "a-retry"),
            ("retry_topic-attempts", "\x03"),
        ]);
        assert_eq!(origin(&found), Some(Origin { partition: TopicPartition::new("a", 2), offset: 256 }));
        assert!(Letter::of(&found).unwrap().revived(&found).headers.is_empty());
    }

    #[test]
    fn a_letter_names_its_origin_and_its_record_keeps_only_its_own_headers() {
        let found =
            letter(&[("trace", "t"), (GROUP, "old"), (TOPIC, "a"), (PARTITION, "2"), (OFFSET, "9"), (GROUP, "g")]);
        assert_eq!(origin(&found), Some(Origin { partition: TopicPartition::new("a", 2), offset: 9 }));
        assert_eq!(Letter::of(&found).unwrap().queue(), Some("g"));
        let record = Letter::of(&found).unwrap().revived(&found);
        assert_eq!((record.headers, record.timestamp), (letter(&[("trace", "t")]).headers, None));
    }

    #[test]
    fn a_letter_stands_for_the_record_with_its_timestamp_or_content_or_else_for_any_that_is_not_much_younger() {
        let stands_for = |headers: &[_]| {
            let found = Record { value: None, ..letter(headers) };
            [5, 6, 70_000].map(|timestamp| Letter::of(&found).unwrap().stands_for(&Record { timestamp, ..letter(&[]) }))
        };
        assert_eq!(stands_for(&[(dead_letter::TIMESTAMP, "5")]), [true, false, false]);
        assert_eq!(stands_for(&[(GROUP, "a")]), [true, true, false]);
        let copy = letter(&[(GROUP, "a")]);
        let records = [letter(&[]), Record { value: Some("w".into()), ..letter(&[]) }];
        assert_eq!(records.map(|record| Letter::of(&copy).unwrap().stands_for(&record)), [true, false]);
    }

    #[test]
    fn a_letter_with_a_missing_or_wrong_number_has_no_origin() {
        for (partition, offset) in [("-1", "0"), ("0", "-1"), ("x", "0"), ("0", "")] {
            assert_eq!(origin(&letter(&[(TOPIC, "a"), (PARTITION, partition), (OFFSET, offset)])), None);
        }
        assert_eq!(origin(&letter(&[])), None);
    }
}
