//! One record that is set aside, with the headers of KIP-1191. Pure.

use weir_admin::queues::letter::{DELIVERY, detached};
use weir_client::NewRecord;
use weir_protocol::records::{Header, Record};
use weir_protocol::share::dead_letter::{DELIVERY_COUNT, MESSAGE, OFFSET, OMITTED, PARTITION, TIMESTAMP, TOPIC};

use crate::position::partition_of;

const MAX_CAUSE_BYTES: usize = 1000;

/// A record as it was written, and the reason why it is not delivered.
#[derive(Clone, Debug)]
pub(crate) struct Letter {
    /// The input that has given the record.
    pub(super) input: i32,
    pub(crate) record: Record,
    cause: String,
    attempts: Option<u32>,
    /// Whether an earlier run has written it.
    pub(crate) is_written: bool,
}

/// The content of a stored letter.
pub(crate) struct Restored {
    pub(crate) partition: i32,
    /// The record with its own offset, timestamp and headers.
    pub(crate) record: Record,
    /// Whether `record` has more than its offset and timestamp.
    pub(crate) has_copy: bool,
}

impl Letter {
    pub(crate) fn new(input: i32, record: &Record, cause: impl ToString) -> Self {
        let cause = cause.to_string();
        let cause = cause[..cause.floor_char_boundary(MAX_CAUSE_BYTES)].to_owned();
        Self { input, record: detached(record), cause, attempts: None, is_written: false }
    }

    /// Stands for a letter that an earlier run has written.
    pub(crate) fn written(input: i32, offset: i64) -> Self {
        let record = Record { offset, timestamp: 0, key: None, value: None, headers: Vec::new() };
        Self { is_written: true, ..Self::new(input, &record, "") }
    }

    /// A letter that only tells where its record is, because that does not fit the memory.
    pub(crate) fn without_copy(input: i32, offset: i64, timestamp: i64, cause: String) -> Self {
        let headers = vec![header(OMITTED, "the record is too large")];
        Self::new(input, &Record { offset, timestamp, key: None, value: None, headers }, cause)
    }

    /// Notes how often the target was called with the record.
    pub(crate) fn with_attempts(self, attempts: u32) -> Self {
        Self { attempts: Some(attempts), ..self }
    }

    /// The offset of its record.
    pub(crate) fn offset(&self) -> i64 {
        self.record.offset
    }

    /// The memory that it takes.
    pub(crate) fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.cause.len() + weir_table::entry::content_bytes(&self.record)
    }

    pub(super) fn to_record(&self, delivery: &str, topic: &str) -> NewRecord {
        let Record { offset, timestamp, key, value, mut headers } = self.record.clone();
        headers.extend([
            header(TOPIC, topic),
            header(PARTITION, partition_of(self.input)),
            header(OFFSET, offset),
            header(TIMESTAMP, timestamp),
            header(DELIVERY, delivery),
            header(MESSAGE, &self.cause),
        ]);
        headers.extend(self.attempts.map(|attempts| header(DELIVERY_COUNT, attempts)));
        NewRecord { key, value, headers, ..NewRecord::default() }
    }
}

/// The inverse of [`Letter::to_record`]. The record's own headers may have the same names, and come first.
pub(crate) fn restore(letter: &Record) -> Option<Restored> {
    let (own, added) = letter.headers.split_at(letter.headers.iter().rposition(|(name, _)| name == TOPIC)?);
    let number = |wanted: &str| -> Option<i64> {
        str::from_utf8(added.iter().find(|(name, _)| name == wanted)?.1.as_ref()?).ok()?.parse().ok()
    };
    let record = Record {
        offset: number(OFFSET)?,
        timestamp: number(TIMESTAMP)?,
        key: letter.key.clone(),
        value: letter.value.clone(),
        headers: own.to_vec(),
    };
    let has_copy = record.key.is_some() || record.value.is_some() || !matches!(own, [(name, _)] if name == OMITTED);
    Some(Restored { partition: number(PARTITION)?.try_into().ok()?, record, has_copy })
}

fn header(name: &'static str, value: impl ToString) -> Header {
    (name.into(), Some(value.to_string().into()))
}

#[cfg(test)]
mod tests {
    use weir_admin::queues::letter::Letter as Read;

    use super::*;

    fn written(letter: &Letter) -> Record {
        let NewRecord { key, value, headers, .. } = letter.to_record("hook", "orders");
        Record { offset: 0, timestamp: 0, key, value, headers }
    }

    #[test]
    fn the_tools_of_queues_read_a_letter_and_know_if_it_lacks_its_record() {
        let record = Record { offset: 9, timestamp: 1, key: None, value: None, headers: Vec::new() };
        let letter = written(&Letter::new(2, &record, "€".repeat(999)).with_attempts(3));
        let read = Read::of(&letter).unwrap();
        assert_eq!(read.origin().map(|it| (it.partition.to_string(), it.offset)), Some(("orders-2".to_owned(), 9)));
        assert_eq!((read.cause().unwrap().len(), read.deliveries(), read.has_copy()), (999, Some(3), true));
        assert!(!Read::of(&written(&Letter::without_copy(2, 9, 1, String::new()))).unwrap().has_copy());
    }
}
