//! Chooses the parts of a log that become one. Pure.

use weir_bucket::layout::{Entry, PAGE_ENTRIES};
use weir_storage::config::LogConfig;

/// The largest merged part. One answer to a fetch takes this much, and one damaged block costs no more.
pub(super) const MERGED_BYTES: u64 = 1 << 20;

/// Parts are merged for their own sake only if they are smaller than this on average. A request reads at least one block of
/// this size.
const SMALL_BYTES: u64 = 16 << 10;

/// A merged part spans at most this fraction of its topic's retention, by time and by size.
const RETENTION_SHARE: i64 = 20;

/// The time that a part of new records may span. Older ones may span the same share of their age, so that a retention
/// which is set later is as exact.
const FRESH_SPAN_MS: i64 = 3_600_000;

/// The bounds of a topic's merged parts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    bytes: u64,
    span_ms: i64,
    /// Parts that are older expire so soon that copying them gains nothing.
    expiring_ms: i64,
    /// Parts that are older have outlived their retention, as those of a copy do until their segment is deleted.
    overdue_ms: i64,
    now_ms: i64,
}

impl Limits {
    /// Kafka's records expire in segments, so a merged part also stays within the limits of a segment.
    pub(super) fn new(config: &LogConfig, now_ms: i64) -> Self {
        let retention = |limit: i64| (config.cleanup.delete && limit >= 0).then_some(limit);
        let share = |limit| retention(limit).map_or(i64::MAX, |limit| limit / RETENTION_SHARE);
        let lasts_ms = retention(config.retention_ms).map(|ms| ms - ms / RETENTION_SHARE);
        Self {
            bytes: MERGED_BYTES.min(config.segment_bytes.into()).min(share(config.retention_bytes).cast_unsigned()),
            span_ms: share(config.retention_ms).min(config.segment_ms),
            expiring_ms: lasts_ms.map_or(i64::MIN, |ms| now_ms.saturating_sub(ms)),
            overdue_ms: retention(config.retention_ms)
                .map_or(i64::MIN, |ms| now_ms.saturating_sub(ms.saturating_add(ms / RETENTION_SHARE))),
            now_ms,
        }
    }

    pub(super) fn expires_soon(&self, entry: &Entry) -> bool {
        (self.overdue_ms..self.expiring_ms).contains(&entry.newest_ms)
    }

    /// Splits `parts`, which are in the order of their offsets, into the longest runs that can each become one part.
    pub(super) fn runs<'a>(&self, mut parts: &'a [Entry]) -> Vec<&'a [Entry]> {
        let mut runs = Vec::new();
        while let Some(first) = parts.first() {
            // An entry tells only its newest time. Aligned periods keep a part within its span however often it is merged.
            let age_ms = self.now_ms.saturating_sub(first.newest_ms);
            let shift = self.span_ms.min(FRESH_SPAN_MS.max(age_ms / RETENTION_SHARE)).max(1).ilog2();
            let mut bytes = first.bytes;
            let joins = |pair: &&[Entry]| {
                bytes += pair[1].bytes;
                let is_in_period = pair[1].newest_ms >> shift == first.newest_ms >> shift;
                let is_sound = !pair[0].is_flagged() && !pair[1].is_flagged();
                is_sound && pair[0].end == pair[1].start && bytes <= self.bytes && is_in_period
            };
            let length = 1 + parts.windows(2).take_while(joins).count();
            let (run, rest) = parts.split_at(length);
            runs.push(run);
            parts = rest;
        }
        runs
    }

    /// The runs of `parts` that are worth merging, in the order of their offsets. Each copy at least doubles the size of a
    /// record's part, so a record is copied only a few times.
    pub(super) fn merges<'a>(&self, parts: &'a [Entry]) -> Vec<&'a [Entry]> {
        let mut open = self.runs(parts);
        let mut merges = Vec::new();
        while let Some(run) = open.pop() {
            let Some(largest) = (0..run.len()).max_by_key(|number| run[*number].bytes) else { continue };
            let bytes: u64 = run.iter().map(|part| part.bytes).sum();
            if run.len() > 1 && 2 * run[largest].bytes <= bytes && bytes < SMALL_BYTES * run.len() as u64 {
                merges.push(run);
            } else {
                open.extend([&run[..largest], &run[largest + 1..]]);
            }
        }
        merges.sort_unstable_by_key(|run| run[0].start);
        merges
    }
}

/// Whether the parts below a page may be small on average. Any part is a candidate.
pub(super) fn may_merge(entry: &Entry) -> bool {
    let most_parts = (PAGE_ENTRIES as u64).saturating_pow(entry.level.into());
    entry.level == 0 || entry.bytes < SMALL_BYTES.saturating_mul(most_parts)
}

#[cfg(test)]
mod tests {
    use weir_protocol::bucket::{Extent, ObjectId};
    use weir_protocol::ids::{LeaderEpoch, Offset};

    use super::*;

    const FOR_EVER: Limits =
        Limits { bytes: MERGED_BYTES, span_ms: i64::MAX, expiring_ms: i64::MIN, overdue_ms: i64::MIN, now_ms: 0 };

    /// Consecutive parts with these sizes and times.
    fn parts(all: &[(u64, i64)]) -> Vec<Entry> {
        let at = Extent { object: ObjectId { sweep: 0, random: 0 }, position: 0, length: 0 };
        let part = |(&(bytes, newest_ms), start): (&(u64, i64), i64)| Entry {
            level: 0,
            start: Offset(start),
            end: Offset(start + 1),
            first_epoch: LeaderEpoch(0),
            max_timestamp: newest_ms,
            newest_ms,
            bytes,
            at,
            index_length: 0,
        };
        all.iter().zip(0..).map(part).collect()
    }

    /// The first and the last part of each merge.
    fn merges(limits: Limits, parts: &[Entry]) -> Vec<(i64, i64)> {
        limits.merges(parts).iter().map(|run| (run[0].start.get(), run[run.len() - 1].start.get())).collect()
    }

    #[test]
    fn a_part_is_copied_only_if_that_doubles_it() {
        assert_eq!(merges(FOR_EVER, &parts(&[(10, 0), (10, 0), (900, 0), (10, 0), (10, 0)])), [(0, 1), (3, 4)]);
        assert_eq!(merges(FOR_EVER, &parts(&[(900, 0), (500, 0), (400, 0)])), [(0, 2)]);
        assert!(merges(FOR_EVER, &parts(&[(900, 0), (500, 0)])).is_empty());
    }

    #[test]
    fn the_parts_of_a_busy_partition_stay() {
        assert!(merges(FOR_EVER, &parts(&[(SMALL_BYTES, 0); 100])).is_empty());
    }

    #[test]
    fn a_merge_spans_no_gap_and_only_a_share_of_the_retention() {
        let mut all = parts(&[(10, 0), (10, 63), (10, 64), (10, 65), (10, 66), (10, 67), (10, 68)]);
        all.remove(4);
        assert_eq!(merges(Limits { span_ms: 100, ..FOR_EVER }, &all), [(0, 1), (2, 3), (5, 6)]);
        assert_eq!(merges(Limits { bytes: 30, ..FOR_EVER }, &all), [(0, 2), (5, 6)]);
    }
}
