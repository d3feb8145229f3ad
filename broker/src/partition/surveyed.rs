//! The facts about a partition from which lag is counted: its start, its end, and the next record from an offset on.

use std::time::Duration;

use weir_private::next_record::NextRecord;
use weir_protocol::ids::Offset;
use weir_protocol::records::batch::BatchHeader;
use weir_protocol::records::{RecordSkim, TimestampType};
use weir_storage::log::{Log, ReadUpperBound};

use super::decide::Role;
use super::read::{header_at, time_of};
use super::{Isolation, Partition, readable_end_of};

/// Most transaction markers and aborted batches in a row that are skipped. Each costs a read.
const MAX_MARKERS: usize = 64;
/// The size up to which a batch is always read for the time of a record inside it.
const SMALL_BATCH_BYTES: usize = 64 << 10;
/// A larger batch is read only if its header shows that its times are so far apart.
const NOTABLE_SPAN_MS: u64 = 1_000;
/// Most bytes of a batch that are read or decompressed for that.
const MAX_BATCH_BYTES: usize = 16 << 20;
/// Longest wait for the state of the leadership.
const PATIENCE: Duration = Duration::from_millis(1);

impl Partition {
    /// [`Self::readable_end`] for a survey of many partitions: it opens no log, and waits for no disk.
    pub(crate) fn surveyed_end(&self, isolation: Isolation) -> Option<Offset> {
        let log = self.opened_log()?;
        let is_certain = self.replica.try_with_tenure(|tenure| match tenure.role() {
            Role::Sole => true,
            // No earlier leader has shown more than this log has.
            Role::Leader if log.high_watermark() >= log.log_end_offset() => true,
            Role::Leader => {
                let state = tenure.known_leader_state().and_then(|state| state.try_lock_for(PATIENCE));
                state.is_some_and(|state| state.visible_high_watermark().is_some())
            }
            Role::Idle | Role::Follower => false,
        });
        is_certain?.then(|| readable_end_of(&log, isolation))
    }

    /// The log start that clients see, over disk and bucket. It opens no log, and waits for no disk.
    pub(crate) fn surveyed_start(&self) -> Option<Offset> {
        self.opened_log().map(|log| self.visible_start(&log))
    }

    /// The next record that a consumer gets from `offset` on. May wait for the disk.
    pub(crate) fn next_record(&self, offset: Offset, isolation: Isolation) -> NextRecord {
        let Some(log) = self.opened_log() else { return NextRecord::Unknown };
        let (start, end) = (log.visible_start_offset(), readable_end_of(&log, isolation));
        let mut next = offset.max(start);
        for _ in 0..MAX_MARKERS {
            let Some(header) = header_at(&log, next) else { break };
            // Compaction keeps a producer's last batches even without records.
            let is_empty = header.is_control() || header.records_count == 0;
            let is_skipped = is_empty || (isolation == Isolation::ReadCommitted && is_aborted(&log, &header));
            if !is_skipped && let Some(record) = record_in(&log, &header, next) {
                return record;
            }
            next = Offset(header.next_offset());
            if next >= end && offset >= start {
                return NextRecord::OnlyMarkers;
            }
        }
        // Records before the start may lie in the bucket.
        let is_deleted = offset < start && self.visible_start(&log) >= start;
        if is_deleted && next >= end { NextRecord::Deleted } else { NextRecord::Unknown }
    }
}

/// The batch's first record from `offset` on; `None` if compaction has left none. If the batch cannot be read, its header counts.
fn record_in(log: &Log, header: &BatchHeader, offset: Offset) -> Option<NextRecord> {
    let timed = |time_ms: Option<i64>| Some(time_ms.filter(|ms| *ms >= 0).map_or(NextRecord::Unknown, NextRecord::At));
    let by_header = timed(time_of(header));
    if !is_worth_reading(header, offset) {
        return by_header;
    }
    let slice = log.read(offset, 0, ReadUpperBound::LOG_END, true).ok().and_then(|read| read.slice);
    let Some(batch) = slice.and_then(|slice| slice.to_bytes().ok()) else { return by_header };
    let Ok(records) = RecordSkim::new(&batch, MAX_BATCH_BYTES) else { return by_header };
    let wanted_delta = offset.get().saturating_sub(records.header().base_offset);
    for record in records {
        let Ok(record) = record else { return by_header };
        if i64::from(record.offset_delta) >= wanted_delta {
            return timed(Some(record.timestamp));
        }
    }
    None
}

fn is_worth_reading(header: &BatchHeader, offset: Offset) -> bool {
    let is_whole = header.next_offset().saturating_sub(header.base_offset) == i64::from(header.records_count);
    let is_first = offset.get() <= header.base_offset && is_whole && header.delete_horizon().is_none();
    let is_spread = header.max_timestamp.abs_diff(header.base_timestamp) >= NOTABLE_SPAN_MS;
    let max_bytes = if is_spread { MAX_BATCH_BYTES } else { SMALL_BATCH_BYTES };
    !is_first && header.timestamp_type() == TimestampType::CreateTime && header.size_bytes() <= max_bytes
}

fn is_aborted(log: &Log, header: &BatchHeader) -> bool {
    if !header.is_transactional() {
        return false;
    }
    let first = Offset(header.base_offset).max(log.log_start_offset());
    let aborted = log.aborted_transactions(first, Offset(header.next_offset())).unwrap_or_default();
    aborted.iter().any(|it| it.producer_id.0 == header.producer_id && it.first_offset <= first)
}
