//! Divides segments into runs, each of which becomes one segment (Kafka: `Cleaner.groupSegmentsBySize`).
//!
//! Cleaned segments are smaller than before, and would become too many if each was written for itself. But retention
//! deletes whole segments, by their newest record. If every pass joined the new records to the old ones, nothing would ever
//! expire. So where the policy has `delete`, a run holds only a small part of what retention keeps, in time and in bytes.

use std::collections::BTreeMap;

use weir_protocol::ids::Offset;

use crate::config::LogConfig;
use crate::log::{Log, ReadError, ReplaceableSegment};

/// Highest relative offset in a segment.
const MAX_RELATIVE_OFFSET: i64 = i32::MAX as i64;

/// Largest run of several segments, whatever `segment.bytes` is. The new segment may be larger than the old ones were: a
/// delete horizon makes records longer, and a producer may have compressed better.
const MAX_RUN_BYTES: u64 = 1 << 30;

/// Runs divide `retention.ms` and `retention.bytes` into at least so many parts.
const LEAST_PARTS: i64 = 10;

/// They divide `retention.ms` into at most so many, however small `segment.ms` is.
const MOST_PARTS: i64 = 100;

/// The limits that keep segments from being merged.
#[derive(Debug, Default)]
pub(super) struct Limits {
    most_bytes: u64,
    /// The period of time in which each segment ends, by base offset; empty unless records expire. Periods are counted
    /// from 1970, so that a segment does not move on to the next one by growing.
    periods: BTreeMap<Offset, i64>,
}

impl Limits {
    pub(super) fn of(log: &Log, config: &LogConfig) -> Result<Self, ReadError> {
        let mut most_bytes = MAX_RUN_BYTES.min(u64::from(config.segment_bytes));
        most_bytes = most_bytes.min(u64::from(log.context().compacted_segment_bytes()));
        if config.cleanup.delete && config.retention_bytes >= 0 {
            most_bytes = most_bytes.min((config.retention_bytes / LEAST_PARTS).unsigned_abs());
        }
        let mut periods = BTreeMap::new();
        if config.cleanup.delete && config.retention_ms >= 0 {
            let retention_ms = config.retention_ms;
            let period_ms = config.segment_ms.clamp(retention_ms / MOST_PARTS, retention_ms / LEAST_PARTS).max(1);
            periods = log.retention_starts()?;
            periods.values_mut().for_each(|largest_ms| *largest_ms /= period_ms);
        }
        Ok(Self { most_bytes, periods })
    }
}

/// The runs in the order of their offsets. Their segments follow one another without a gap and keep the limits together,
/// unless there is only one.
pub(super) fn runs<'s>(mut segments: &'s [ReplaceableSegment], limits: &Limits) -> Vec<&'s [ReplaceableSegment]> {
    let period_of = |segment: &ReplaceableSegment| limits.periods.get(&segment.base_offset);
    let mut runs = Vec::new();
    while let [first, others @ ..] = segments {
        let (mut bytes, mut end_offset) = (u64::from(first.size_bytes), first.end_offset);
        let mut period = period_of(first);
        let fits = |next: &&ReplaceableSegment| {
            let follows = next.base_offset == end_offset;
            // Empty segments at the front have no records that the next one could keep from expiring.
            let is_as_old = bytes == 0 || period_of(next) == period;
            bytes += u64::from(next.size_bytes);
            (end_offset, period) = (next.end_offset, period_of(next));
            // An empty segment has no offset that could be too high.
            let is_near = next.size_bytes == 0 || next.end_offset - first.base_offset <= MAX_RELATIVE_OFFSET + 1;
            follows && bytes <= limits.most_bytes && is_near && is_as_old
        };
        let (run, rest) = segments.split_at(1 + others.iter().take_while(fits).count());
        runs.push(run);
        segments = rest;
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::tests::{keep_all, new_log};

    fn by_size(most_bytes: u64) -> Limits {
        Limits { most_bytes, ..Limits::default() }
    }

    /// The number of segments in each run. Segments are given by base offset and size, and the last ends at `end`.
    fn lengths(segments: &[(i64, u32)], end: i64, limits: &Limits) -> Vec<usize> {
        let ends = segments.iter().skip(1).map(|(base_offset, _)| *base_offset).chain([end]);
        let segment = |((base_offset, size_bytes), end_offset): (&(i64, u32), i64)| ReplaceableSegment {
            base_offset: Offset(*base_offset),
            end_offset: Offset(end_offset),
            size_bytes: *size_bytes,
        };
        let segments: Vec<_> = segments.iter().zip(ends).map(segment).collect();
        runs(&segments, limits).into_iter().map(<[_]>::len).collect()
    }

    #[test]
    fn a_run_holds_as_many_segments_as_fit_one() {
        let segments = [(0, 40), (10, 60), (20, 1), (30, 500), (40, 0), (50, 99), (60, 1)];
        assert_eq!(lengths(&segments, 70, &by_size(100)), [2, 1, 1, 3]);
        assert_eq!(lengths(&segments, 70, &by_size(1)), [1; 7]);
        assert_eq!(lengths(&[], 0, &by_size(100)), [0; 0]);
    }

    #[test]
    fn a_run_leaves_room_to_grow() {
        let log = new_log(LogConfig { segment_bytes: i32::MAX as u32, ..keep_all() });
        let (half, limits) = (1 << 29, Limits::of(&log, &log.config()).unwrap());
        assert_eq!(lengths(&[(0, half), (10, half), (20, 1)], 30, &limits), [2, 1]);
    }

    #[test]
    fn records_of_two_periods_stay_apart() {
        let periods = [(0, 5), (10, 5), (20, 6), (30, 7), (40, 8), (50, 8)];
        let limits =
            Limits { periods: periods.map(|(offset, period)| (Offset(offset), period)).into(), ..by_size(100) };
        assert_eq!(lengths(&[(0, 1), (10, 1), (20, 1), (30, 0), (40, 1), (50, 1)], 60, &limits), [2, 1, 3]);
    }

    #[test]
    fn the_offsets_of_a_run_have_31_bits() {
        let last = i64::from(i32::MAX);
        assert_eq!(lengths(&[(0, 1), (10, 1)], last + 1, &by_size(100)), [2]);
        assert_eq!(lengths(&[(0, 1), (10, 1)], last + 2, &by_size(100)), [1, 1]);
        assert_eq!(
            lengths(&[(0, 1), (10, 0)], last + 2, &by_size(100)),
            [2],
            "else an empty segment would stay for ever"
        );
    }

    #[test]
    fn a_segment_that_was_left_out_divides_a_run() {
        let segment = |base_offset, end_offset| ReplaceableSegment {
            base_offset: Offset(base_offset),
            end_offset: Offset(end_offset),
            size_bytes: 1,
        };
        let segments = [segment(0, 10), segment(10, 20), segment(30, 40)];
        assert_eq!(runs(&segments, &by_size(100)), [&segments[..2], &segments[2..]]);
    }
}
