//! Decides whether a dead letter still holds the newest state of its key. Pure.
//!
//! The caller watches the letters, and then shows every record from [`LaterRecords::starts`] to the end of the topic. Keys
//! are compared as bytes, as compaction compares them.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use weir_protocol::records::Record;

/// The relation of a letter to the other records of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It has no key, or its key has no later record.
    Current,
    /// Its key has a later record, which may be a tombstone.
    Superseded,
    /// Retention has deleted records that may have had its key.
    Unknown,
}

#[derive(Default)]
struct Sightings {
    /// Each partition in which a letter has the key, with the last offset of the key there.
    last: Vec<(i32, Option<i64>)>,
    /// The greatest timestamp of the key, and its partition.
    newest: Option<(i64, i32)>,
}

/// The last records of the keys of some letters.
pub struct LaterRecords {
    keys: HashMap<Bytes, Sightings>,
    starts: BTreeMap<i32, i64>,
    spans_partitions: bool,
}

impl LaterRecords {
    /// With `spans_partitions`, a record in another partition counts too, if it has a later timestamp.
    pub fn new(spans_partitions: bool) -> Self {
        Self { keys: HashMap::new(), starts: BTreeMap::new(), spans_partitions }
    }

    /// Adds the letter of the record at `offset` of `partition`.
    pub fn watch(&mut self, partition: i32, offset: i64, letter: &Record) {
        let Some(key) = &letter.key else { return };
        let last = &mut self.keys.entry(Bytes::copy_from_slice(key)).or_default().last;
        if last.iter().all(|(known, _)| *known != partition) {
            last.push((partition, None));
        }
        self.starts.entry(partition).and_modify(|start| *start = offset.min(*start)).or_insert(offset);
    }

    /// The offset of the oldest watched letter in each partition.
    pub fn starts(&self) -> &BTreeMap<i32, i64> {
        &self.starts
    }

    /// Notes a committed record of the topic.
    pub fn see(&mut self, partition: i32, record: &Record) {
        let Some(seen) = record.key.as_ref().and_then(|key| self.keys.get_mut(key)) else { return };
        seen.newest = seen.newest.max(Some((record.timestamp, partition)));
        if let Some((_, last)) = seen.last.iter_mut().find(|(known, _)| *known == partition) {
            *last = (*last).max(Some(record.offset));
        }
    }

    /// Judges a watched letter. `log_start` is the start of its partition after all records were shown.
    pub fn judge(&self, partition: i32, offset: i64, letter: &Record, log_start: i64) -> Standing {
        let Some(key) = &letter.key else { return Standing::Current };
        let Some(seen) = self.keys.get(key) else { return Standing::Unknown };
        let last = seen.last.iter().find(|(known, _)| *known == partition).and_then(|(_, last)| *last);
        let has_moved = seen.newest.is_some_and(|(timestamp, at)| at != partition && timestamp > letter.timestamp);
        if last > Some(offset) || (self.spans_partitions && has_moved) {
            Standing::Superseded
        } else if offset < log_start {
            Standing::Unknown
        } else if last == Some(offset) || letter.value.is_none() {
            Standing::Current
        } else {
            // Compaction has removed the record for a tombstone, and then that tombstone.
            Standing::Superseded
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Standing::{Current, Superseded, Unknown};
    use super::*;

    fn record(offset: i64, key: &'static str) -> Record {
        Record { offset, timestamp: offset, key: Some(key.into()), value: Some("v".into()), headers: Vec::new() }
    }

    /// The letter is of offset 5 in partition 0.
    fn judge(letter: &Record, spans_partitions: bool, log_start: i64, topic: &[(i32, i64, &'static str)]) -> Standing {
        let mut later = LaterRecords::new(spans_partitions);
        later.watch(0, 5, letter);
        topic.iter().for_each(|&(partition, offset, key)| later.see(partition, &record(offset, key)));
        later.judge(0, 5, letter, log_start)
    }

    #[test]
    fn a_letter_is_current_only_if_no_later_record_can_have_its_key() {
        let check = |log_start, topic: &[_]| judge(&record(5, "a"), false, log_start, topic);
        assert_eq!(check(0, &[(0, 4, "a"), (0, 5, "a"), (0, 6, "b"), (1, 9, "a")]), Current);
        assert_eq!(check(0, &[(0, 5, "a"), (0, 6, "a")]), Superseded);
        assert_eq!(check(8, &[(0, 9, "a")]), Superseded);
        assert_eq!(check(8, &[(0, 9, "b")]), Unknown);
        assert_eq!(check(8, &[(0, 5, "a")]), Unknown, "retention has overtaken the scan");
        assert_eq!(check(0, &[(0, 9, "b")]), Superseded, "compacted away");
    }

    #[test]
    fn a_letter_without_a_key_and_an_expired_tombstone_are_current() {
        assert_eq!(judge(&Record { key: None, ..record(5, "") }, false, 8, &[]), Current);
        assert_eq!(judge(&Record { value: None, ..record(5, "a") }, false, 0, &[]), Current);
    }

    #[test]
    fn time_orders_a_key_that_has_moved() {
        let check = |elsewhere| judge(&record(5, "a"), true, 0, &[(0, 5, "a"), (1, elsewhere, "a")]);
        assert_eq!([4, 6].map(check), [Current, Superseded]);
    }
}
