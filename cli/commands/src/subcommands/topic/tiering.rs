//! Where the records of a tiered topic lie, and how far its upload lags.
//!
//! The offsets are those of ListOffsets (KIP-405, KIP-1005), which Apache Kafka answers too. Only Weir tells sizes and times.

use std::collections::HashMap;
use std::time::Duration;

use serde::Serialize;
use weir_admin::setting::{self, Setting};
use weir_admin::text::quantity::rough_duration;
use weir_client::ListedOffset;
use weir_protocol::ids::PartitionIndex;

use super::compaction::size;
use crate::output::{self, numbers, words};

/// The answers to one question, by partition.
pub(super) type Listed = HashMap<PartitionIndex, ListedOffset>;

/// The two tiers of a partition, as its leader tells them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Tiers {
    /// The first offset on the leader's disk.
    local_start_offset: i64,
    /// The offset after the last one in the bucket, which begins at the partition's start; null if it has none.
    bucket_end_offset: Option<i64>,
    /// The number of offsets that are only on disk.
    pending_records: i64,
    /// Null at Apache Kafka, like the next two.
    bucket_bytes: Option<i64>,
    pending_bytes: Option<i64>,
    /// The time of the oldest record that is only on disk; null if there is none.
    oldest_pending_timestamp: Option<i64>,
}

/// A row of the table.
pub(super) struct Row {
    pub(super) partition: i32,
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) tiers: Tiers,
}

pub(super) fn is_tiered(settings: &[Setting]) -> bool {
    setting::value(settings, "remote.storage.enable").is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

impl Tiers {
    /// The tiers of a partition with the offsets `start..end`, by its first local and its last uploaded offset.
    pub(super) fn new(start: i64, end: i64, local: &ListedOffset, uploaded: &ListedOffset) -> Option<Self> {
        let bucket_end_offset = uploaded.offset.map(|last| last.saturating_add(1)).filter(|end| *end > start);
        let usage = uploaded.bucket_usage;
        Some(Self {
            local_start_offset: local.offset?,
            bucket_end_offset,
            pending_records: end.saturating_sub(bucket_end_offset.unwrap_or(start)).max(0),
            bucket_bytes: usage.map(|usage| usage.uploaded_bytes),
            pending_bytes: usage.map(|usage| usage.pending_bytes),
            oldest_pending_timestamp: usage.map(|usage| usage.oldest_pending_ms).filter(|time_ms| *time_ms >= 0),
        })
    }
}

/// The table; `None` without rows.
pub(super) fn table(rows: impl Iterator<Item = Row>, now_ms: i64) -> Option<String> {
    let offsets = |start: i64, end: i64| output::or_dash((start < end).then(|| format!("{start}-{}", end - 1)));
    let bytes = |bytes: Option<i64>| output::or_dash(bytes.map(|bytes| size(bytes.max(0).unsigned_abs())));
    let age =
        |time_ms: i64| rough_duration(Duration::from_millis(now_ms.saturating_sub(time_ms).max(0).unsigned_abs()));
    let cells = |Row { partition, start, end, tiers }| {
        [
            partition.to_string(),
            offsets(start, tiers.bucket_end_offset.unwrap_or(start)),
            bytes(tiers.bucket_bytes),
            offsets(tiers.local_start_offset, end),
            tiers.pending_records.to_string(),
            bytes(tiers.pending_bytes),
            output::or_dash(tiers.oldest_pending_timestamp.map(age)),
        ]
    };
    let rows: Vec<_> = rows.map(cells).collect();
    let columns = [
        numbers("PARTITION"),
        words("IN BUCKET"),
        numbers("BUCKET SIZE"),
        words("ON DISK"),
        numbers("TO UPLOAD"),
        numbers("UPLOAD SIZE"),
        numbers("OLDEST"),
    ];
    (!rows.is_empty()).then(|| output::table(columns, rows))
}

#[cfg(test)]
mod tests {
    use weir_private::bucket_usage::BucketUsage;
    use weir_protocol::ids::LeaderEpoch;

    use super::*;

    /// The cells of a partition with the offsets 10 to 99, which are on disk from 60 on.
    fn cells(last_uploaded: Option<i64>, bucket_usage: Option<BucketUsage>) -> String {
        let at = |offset| ListedOffset { offset, timestamp: None, leader_epoch: LeaderEpoch(0), bucket_usage };
        let tiers = Tiers::new(10, 100, &at(Some(60)), &at(last_uploaded)).unwrap();
        let table = table([Row { partition: 0, start: 10, end: 100, tiers }].into_iter(), 130_000).unwrap();
        table.lines().last().unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_table_shows_both_tiers_and_what_waits() {
        let usage = BucketUsage { uploaded_bytes: 700, pending_bytes: 200, oldest_pending_ms: 10_000 };
        assert_eq!(cells(Some(79), Some(usage)), format!("0 10-79 {} 60-99 20 {} 2m", size(700), size(200)));
        assert_eq!(cells(Some(79), None), "0 10-79 - 60-99 20 - -", "at Apache Kafka");
        for last_uploaded in [None, Some(9)] {
            assert_eq!(cells(last_uploaded, None), "0 - - 60-99 90 - -");
        }
    }
}
