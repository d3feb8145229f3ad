//! The promises of a target. Each function returns the violations.

use std::collections::{HashMap, HashSet};
use std::io;

use weir_protocol::records;
use weir_tests::ledger::Place;

use super::{Record, Target};
use crate::crossings::stage::require;

/// A record with a key of text, as a topic or a table has it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    pub(crate) place: Place,
    pub(crate) key: String,
    /// The value of its first header, or else its own.
    pub(crate) content: String,
}

impl Entry {
    pub(crate) fn of(partition: i32, record: &records::Record) -> Entry {
        let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
        let content = record.headers.first().map_or(record.value.as_deref(), |header| header.1.as_deref());
        Entry { place: (partition, record.offset), key: text(record.key.as_deref()), content: text(content) }
    }
}

/// Holds at any time: a table and files have no record twice, and an endpoint first gets each after those before it.
pub(crate) fn disorder(target: Target, delivered: &[Record]) -> Vec<String> {
    let (mut seen, mut last_offsets, mut broken) = (HashMap::new(), HashMap::new(), Vec::new());
    for &(place @ (partition, offset), sequence) in delivered {
        if let Some(earlier) = seen.insert(place, sequence) {
            if target != Target::Http || earlier != sequence {
                broken.push(format!("{target:?} has {place:?} twice, as {earlier} and as {sequence}"));
            }
        } else if target == Target::Http && last_offsets.insert(partition, offset) > Some(offset) {
            broken.push(format!("{target:?} gets {place:?} after a later record"));
        }
    }
    broken
}

/// Holds in the end: the target has each record of the topic.
pub(crate) fn missing(target: Target, delivered: &[Record], written: &[Record]) -> Vec<String> {
    let delivered: HashSet<_> = delivered.iter().collect();
    let missing = written.iter().filter(|record| !delivered.contains(record));
    missing.map(|(place, sequence)| format!("{target:?} lacks {sequence} at {place:?}")).collect()
}

/// The rows that a mirror must have for the committed records of a partition.
pub(crate) fn current(partition: i32, committed: &[records::Record]) -> Vec<Entry> {
    let last: HashMap<_, _> = committed.iter().map(|record| (record.key.as_deref(), record)).collect();
    last.into_values().filter(|record| record.value.is_some()).map(|record| Entry::of(partition, record)).collect()
}

/// Holds in the end: a table has each of the expected rows once, and no other.
pub(crate) fn differences(rows: &[Entry], expected: &[Entry]) -> Vec<String> {
    let mut missing: HashSet<_> = expected.iter().collect();
    let surplus = rows.iter().filter(|row| !missing.remove(*row));
    let mut broken: Vec<_> = surplus.map(|row| format!("the table has {row:?} once too often")).collect();
    broken.extend(missing.iter().map(|row| format!("the table lacks {row:?}")));
    broken
}

/// Holds in the end: a partition of a target topic has the committed records of its source, in their order.
pub(crate) fn divergence(copied: &[records::Record], committed: &[records::Record]) -> Vec<String> {
    let content = |record: &records::Record| records::Record { offset: 0, ..record.clone() };
    let mut pairs = (0..copied.len().max(committed.len())).map(|index| (copied.get(index), committed.get(index)));
    let first = pairs.find(|(copy, original)| copy.map(content) != original.map(content));
    Vec::from_iter(first.map(|(copy, original)| format!("the target has {copy:?} in place of {original:?}")))
}

/// Fails with the first of the violations.
pub(crate) fn none_of(broken: &[String]) -> io::Result<()> {
    require(broken.is_empty(), || format!("{}, and {} more", broken[0], broken.len() - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Record = ((0, 0), 7);
    const SECOND: Record = ((0, 1), 8);
    const CHANGED: Record = ((0, 1), 9);

    #[test]
    fn only_an_endpoint_may_get_a_record_twice_and_only_it_has_an_order() {
        let broken = |delivered: &[Record]| Target::ALL.map(|target| disorder(target, delivered).len());
        assert_eq!(broken(&[FIRST, SECOND, FIRST]), [1, 1, 0]);
        assert_eq!(broken(&[SECOND, FIRST]), [0, 0, 1]);
        assert_eq!(broken(&[SECOND, CHANGED]), [1, 1, 1]);
    }

    fn record(offset: i64, key: &'static str, value: Option<&'static str>) -> records::Record {
        records::Record { offset, timestamp: 0, key: Some(key.into()), value: value.map(Into::into), headers: vec![] }
    }

    #[test]
    fn a_mirror_has_one_row_with_the_last_value_of_each_key_that_is_not_deleted() {
        let log =
            [record(0, "a", Some("1")), record(1, "b", Some("2")), record(2, "a", Some("3")), record(3, "b", None)];
        let broken = |offsets: &[usize]| {
            let rows: Vec<_> = offsets.iter().map(|&offset| Entry::of(0, &log[offset])).collect();
            differences(&rows, &current(0, &log)).len()
        };
        assert_eq!([broken(&[2]), broken(&[]), broken(&[2, 2]), broken(&[1, 2]), broken(&[0])], [0, 1, 1, 1, 2]);
    }

    #[test]
    fn a_target_topic_differs_from_its_source_only_in_its_offsets() {
        let log = [record(5, "a", Some("1")), record(7, "a", Some("2"))];
        let broken = |values: &[&'static str]| {
            let copied: Vec<_> = (0..).zip(values).map(|(offset, value)| record(offset, "a", Some(*value))).collect();
            divergence(&copied, &log).len()
        };
        assert_eq!([broken(&["1", "2"]), broken(&["1"]), broken(&["1", "2", "2"]), broken(&["2", "1"])], [0, 1, 1, 1]);
    }

    #[test]
    fn another_record_at_its_place_does_not_stand_in_for_a_record() {
        assert_eq!(missing(Target::Table, &[FIRST, CHANGED], &[FIRST, SECOND]).len(), 1);
    }
}
