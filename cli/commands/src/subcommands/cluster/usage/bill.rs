//! Adds up records of usage, each once. A record belongs to the period in which its interval starts.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use clap::ValueEnum;
use serde::Serialize;
use weir_private::usage::{UsageKey, UsageRecord};

const MS_PER_HOUR: f64 = 3_600_000.0;
const BYTE_SECONDS_PER_GB_HOUR: f64 = 3_600e9;

/// The grouping of the rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Grouping {
    /// Bytes in and out of each principal.
    Principal,
    /// Bytes in and out, storage and partitions of each topic.
    Topic,
}

/// The usage of a principal, of a topic, or of a principal in a topic. Storage and partitions have no principal.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Line {
    pub(super) principal: Option<String>,
    pub(super) topic: Option<String>,
    pub(super) bytes_in: u64,
    pub(super) bytes_out: u64,
    pub(super) stored_gb_hours: f64,
    pub(super) partition_hours: f64,
}

#[derive(Debug, Default)]
struct Sums {
    bytes_in: u64,
    bytes_out: u64,
    stored_byte_seconds: u128,
    partition_ms: u128,
}

/// The sums of one period.
#[derive(Debug)]
pub(super) struct Bill {
    period: Range<i64>,
    grouping: Option<Grouping>,
    /// The highest sequence of each writer so far.
    sequences: HashMap<String, u64>,
    /// By principal and topic.
    sums: BTreeMap<(Option<String>, Option<String>), Sums>,
}

impl Bill {
    pub(super) fn new(period: Range<i64>, grouping: Option<Grouping>) -> Self {
        Self { period, grouping, sequences: HashMap::new(), sums: BTreeMap::new() }
    }

    /// Adds the next record of the topic.
    pub(super) fn add(&mut self, key: UsageKey<'_>, record: UsageRecord) {
        if self.sequences.get(key.writer).is_some_and(|highest| key.sequence <= *highest) {
            return;
        }
        self.sequences.insert(key.writer.to_owned(), key.sequence);
        let line = match self.grouping {
            _ if !self.period.contains(&record.start_ms) => return,
            Some(Grouping::Principal) if record.principal.is_none() => return,
            Some(Grouping::Principal) => (record.principal, None),
            Some(Grouping::Topic) => (None, Some(record.topic)),
            None => (record.principal, Some(record.topic)),
        };
        let sums = self.sums.entry(line).or_default();
        sums.bytes_in = sums.bytes_in.saturating_add(record.bytes_in);
        sums.bytes_out = sums.bytes_out.saturating_add(record.bytes_out);
        sums.stored_byte_seconds += u128::from(record.stored_byte_seconds);
        sums.partition_ms += u128::from(record.partition_ms);
    }

    pub(super) fn into_lines(self) -> Vec<Line> {
        let line = |((principal, topic), sums): (_, Sums)| Line {
            principal,
            topic,
            bytes_in: sums.bytes_in,
            bytes_out: sums.bytes_out,
            stored_gb_hours: sums.stored_byte_seconds as f64 / BYTE_SECONDS_PER_GB_HOUR,
            partition_hours: sums.partition_ms as f64 / MS_PER_HOUR,
        };
        self.sums.into_iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_counts_once_and_in_one_period() {
        let bytes_in = |period| {
            let mut bill = Bill::new(period, Some(Grouping::Topic));
            let written =
                [("a:0", 0, 1), ("a:1", 60, 2), ("b:0", 59, 4), ("a:0", 0, 1), ("a:1", 60, 2), ("a:2", 60, 8)];
            for (key, start_ms, bytes_in) in written {
                let record = UsageRecord { start_ms, end_ms: start_ms + 60, bytes_in, ..UsageRecord::default() };
                bill.add(UsageKey::parse(key.as_bytes()).unwrap(), record);
            }
            bill.into_lines()[0].bytes_in
        };
        assert_eq!([bytes_in(0..60), bytes_in(60..120), bytes_in(0..120)], [5, 10, 15]);
    }
}
