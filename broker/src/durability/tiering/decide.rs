//! The pure rules of tiering: where an upload begins, which parts have expired, and which objects are garbage.

use weir_bucket::layout::{Contained, Entry, Manifest, Part};
use weir_controller::decide::Upload;
use weir_controller::image::BucketImage;
use weir_controller::record::{BucketPointer, PointerStart};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use weir_storage::retention_hold::{RetentionHold, extra_ms, spared_ms};

/// An upload of one partition that has not been committed yet.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The manifest with the parts so far.
    pub manifest: Manifest,
    previous: Option<Extent>,
    from: Offset,
    from_epoch: LeaderEpoch,
    end: Offset,
    end_epoch: LeaderEpoch,
    bytes: u64,
}

impl Draft {
    /// The first offset to upload from a log that starts at `local_start` on disk.
    pub fn first_offset(pointer: Option<&BucketPointer>, local_start: Offset) -> Offset {
        pointer.map_or(local_start, |pointer| pointer.end.offset.max(local_start))
    }

    /// The manifest that an upload from `from` on continues. None does after a gap, where no upload may begin.
    pub fn continued(pointer: Option<&BucketPointer>, from: Offset) -> Option<Extent> {
        pointer.filter(|pointer| pointer.end.offset == from)?.end.manifest
    }

    /// Begins an upload at `from`. `manifest` is the [continued](Self::continued) one, or an empty one.
    pub fn new(pointer: Option<&BucketPointer>, from: Offset, mut manifest: Manifest) -> Self {
        manifest.forget_before(pointer.map_or(from, |pointer| pointer.start.offset));
        let (previous, none) = (pointer.and_then(|pointer| pointer.end.manifest), LeaderEpoch::NONE);
        Self { manifest, previous, from, from_epoch: none, end: from, end_epoch: none, bytes: 0 }
    }

    /// The offset at which the next part begins.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Whether it has no part.
    pub fn is_empty(&self) -> bool {
        self.end == self.from
    }

    /// Notes a part that is added to the manifest.
    pub fn note(&mut self, part: &Part) {
        debug_assert_eq!(part.start, self.end, "the parts of an upload leave a gap");
        if self.is_empty() {
            self.from_epoch = part.first_epoch;
        }
        (self.end, self.end_epoch) = (part.end, part.last_epoch);
        self.bytes += part.batches().len() as u64;
    }

    /// Whether the upload may be committed although the whole log starts at `log_start` by now. Otherwise its first
    /// records have expired meanwhile, and the commit would bring them back.
    pub fn is_current(&self, log_start: Offset) -> bool {
        log_start <= self.from
    }

    /// The change to ask the controller for, once the manifest is stored at `manifest`.
    pub fn commit(&self, manifest: Extent) -> Upload {
        debug_assert!(
            self.is_empty() || self.manifest.entries.last().is_some_and(|last| last.end == self.end),
            "the pointer would cover records that its manifest lacks"
        );
        let Self { previous, from, from_epoch, end, end_epoch, bytes, .. } = *self;
        Upload { previous, from, from_epoch, end, end_epoch, bytes, newest_ms: self.manifest.newest_ms(), manifest }
    }
}

/// `retention.ms` and `retention.bytes` of a whole log, applied to its parts from the oldest on.
///
/// A part expires by age only if its newest record has, and by size only if the log reaches the limit without it. The
/// walk stops at the first part that stays, so the log gets no gap even if timestamps go back. Expiry only raises the
/// pointer's start. The sweep deletes the objects later, once no reader and no kept backup can reach them.
#[derive(Clone, Copy, Debug)]
pub struct Expiry<'a> {
    pointer: BucketPointer,
    /// Parts that are older have expired, unless they are held.
    oldest_ms: i64,
    holds: &'a [RetentionHold],
    now_ms: i64,
    /// The size that the parts may keep beside the records that are only on disk.
    limit_bytes: Option<i64>,
    /// The size of the entries that have not been passed.
    left_bytes: u64,
}

impl Expiry<'_> {
    /// A negative retention is none. `pending_bytes` are the records that are only on disk.
    pub fn new(
        pointer: BucketPointer,
        retention_ms: i64,
        retention_bytes: i64,
        pending_bytes: u64,
        now_ms: i64,
    ) -> Self {
        let oldest_ms = if retention_ms < 0 { i64::MIN } else { now_ms.saturating_sub(retention_ms) };
        let limit_bytes = (retention_bytes >= 0).then(|| retention_bytes.saturating_sub_unsigned(pending_bytes));
        Self { pointer, oldest_ms, holds: &[], now_ms, limit_bytes, left_bytes: pointer.size_bytes() }
    }

    /// The same rules, with retention waiting for `holds`.
    pub fn with_holds(self, holds: &[RetentionHold]) -> Expiry<'_> {
        let Self { pointer, oldest_ms, now_ms, limit_bytes, left_bytes, .. } = self;
        Expiry { pointer, oldest_ms, holds, now_ms, limit_bytes, left_bytes }
    }

    /// The pointer that it judges.
    pub fn pointer(&self) -> BucketPointer {
        self.pointer
    }

    /// Whether a part may have expired. The pointer tells that without its manifest.
    pub fn is_due(&self) -> bool {
        let PointerStart { offset, oldest_ms, .. } = self.pointer.start;
        let is_old = oldest_ms == PointerStart::UNKNOWN_MS || self.is_too_old(oldest_ms, offset + 1);
        !self.pointer.is_empty() && (is_old || self.is_surplus(1, oldest_ms, offset + 1))
    }

    /// Whether all parts have expired, which the pointer tells too.
    pub fn takes_all(&self) -> bool {
        self.is_too_old(self.pointer.end.newest_ms, self.pointer.end.offset)
            || self.is_surplus(self.left_bytes, self.pointer.end.newest_ms, self.pointer.end.offset)
    }

    /// Whether all parts have expired, and with them the records between the pointer's end and `local_start`. Those are no
    /// newer than the record after them, which has the time `next_ms`.
    pub fn takes_gap(mut self, local_start: Offset, next_ms: i64) -> bool {
        self.pointer.end.offset = local_start;
        self.pointer.end.newest_ms = self.pointer.end.newest_ms.max(next_ms);
        self.takes_all()
    }

    /// Begins a walk over `manifest`.
    pub fn over(self, manifest: &Manifest) -> Self {
        Self { left_bytes: manifest.bytes(), ..self }
    }

    /// Whether the walk stops at `entry`. Otherwise all its records have expired.
    pub fn keeps(&mut self, entry: &Entry) -> bool {
        let has_expired = entry.end <= self.pointer.start.offset
            || self.is_too_old(entry.newest_ms, entry.end)
            || self.is_surplus(entry.bytes, entry.newest_ms, entry.end);
        if has_expired {
            self.left_bytes = self.left_bytes.saturating_sub(entry.bytes);
        }
        !has_expired
    }

    /// The start of the log, given the first part that is kept.
    pub fn start(&self, first: Option<&Entry>) -> PointerStart {
        let BucketPointer { start, end } = self.pointer;
        let Some(first) = first else {
            let oldest_ms = PointerStart::UNKNOWN_MS;
            return PointerStart { offset: end.offset, epoch: LeaderEpoch::NONE, bytes: end.bytes, oldest_ms };
        };
        let (offset, epoch) =
            if first.start >= start.offset { (first.start, first.first_epoch) } else { (start.offset, start.epoch) };
        PointerStart { offset, epoch, bytes: end.bytes.saturating_sub(self.left_bytes), oldest_ms: first.newest_ms }
    }

    /// Whether records up to `end`, of which the newest has this time, have expired by their age.
    fn is_too_old(&self, newest_ms: i64, end: Offset) -> bool {
        newest_ms < self.oldest_ms.saturating_sub(extra_ms(self.holds, end))
    }

    /// Whether `bytes` of records up to `end`, of which the newest has this time, have expired by the log's size.
    fn is_surplus(&self, bytes: u64, newest_ms: i64, end: Offset) -> bool {
        self.keeps_limit_without(bytes)
            && spared_ms(self.holds, end).is_none_or(|ms| newest_ms.saturating_add(ms) <= self.now_ms)
    }

    fn keeps_limit_without(&self, bytes: u64) -> bool {
        self.limit_bytes.is_some_and(|limit| i128::from(self.left_bytes) - i128::from(bytes) >= i128::from(limit))
    }
}

/// Whether no pointer can come to name `object`. If none reaches it in `image`, none ever will.
pub fn is_settled(image: &BucketImage, object: ObjectId) -> bool {
    !image.state().accepts(object.sweep)
}

/// The manifest that names a part which ends at `end`, if the part was committed and has not expired.
pub fn manifest_over(image: &BucketImage, topic_id: TopicId, partition: PartitionIndex, end: Offset) -> Option<Extent> {
    image.pointer(topic_id, partition).filter(|it| it.start.offset < end && end <= it.end.offset)?.end.manifest
}

/// The manifests that may name a part or a page of an object: that of its own log, and those of the topics that were restored
/// from it.
pub fn manifests_over(image: &BucketImage, item: &Contained) -> Vec<((TopicId, PartitionIndex), Extent)> {
    let Contained { topic_id, partition, end, .. } = *item;
    let topics = [topic_id].into_iter().chain(image.heirs(topic_id));
    topics.filter_map(|topic| Some(((topic, partition), manifest_over(image, topic, partition, end)?))).collect()
}

#[cfg(test)]
mod tests {
    use weir_controller::record::PointerEnd;

    use super::*;

    const AT: Extent = Extent { object: ObjectId { sweep: 0, random: 0 }, position: 0, length: 0 };

    /// Parts of 10 offsets and 100 bytes with these times, and their pointer.
    fn uploaded(start: i64, times: &[i64]) -> (BucketPointer, Manifest) {
        let mut manifest = Manifest::new(TopicId::nil(), PartitionIndex(0));
        manifest.entries.extend(times.iter().zip(0..).map(|(&newest_ms, number)| Entry {
            level: 0,
            start: Offset(10 * number),
            end: Offset(10 * number + 10),
            first_epoch: LeaderEpoch(number as i32),
            max_timestamp: newest_ms,
            newest_ms,
            bytes: 100,
            at: AT,
            index_length: 0,
        }));
        let start = PointerStart { offset: Offset(start), epoch: LeaderEpoch::NONE, bytes: 0, oldest_ms: times[0] };
        let end = PointerEnd {
            offset: Offset(10 * times.len() as i64),
            epoch: LeaderEpoch(9),
            bytes: manifest.bytes(),
            newest_ms: manifest.newest_ms(),
            manifest: Some(AT),
        };
        (BucketPointer { start, end }, manifest)
    }

    /// The start and the size of the log after retention at the time 1,000.
    fn expire(start: i64, times: &[i64], retention_ms: i64, retention_bytes: i64, pending_bytes: u64) -> (i64, u64) {
        let (pointer, manifest) = uploaded(start, times);
        let expiry = Expiry::new(pointer, retention_ms, retention_bytes, pending_bytes, 1_000);
        let mut walking = expiry.over(&manifest);
        let first = manifest.entries.iter().find(|entry| walking.keeps(entry));
        let after = walking.start(first);
        assert!(after.offset == pointer.start.offset || expiry.is_due(), "the pointer hides that a part has expired");
        assert!(!expiry.takes_all() || first.is_none());
        (after.offset.get(), pointer.end.bytes - after.bytes)
    }

    #[test]
    fn parts_expire_from_the_front_and_none_behind_a_younger_one() {
        assert_eq!(expire(0, &[100, 499, 900, 200], 500, -1, 0), (20, 200));
        assert_eq!(expire(0, &[100, 200], 500, -1, 0), (20, 0));
    }

    #[test]
    fn a_part_as_old_as_the_retention_stays_and_no_retention_overflows() {
        for retention_ms in [500, 1_000_000, i64::MAX, -1] {
            assert_eq!(expire(0, &[500, 600], retention_ms, -1, 0), (0, 200));
        }
    }

    #[test]
    fn the_size_counts_each_record_once_whether_it_is_on_disk_in_the_bucket_or_in_both() {
        assert_eq!(expire(0, &[900; 4], -1, 300, 0), (10, 300));
        assert_eq!(expire(0, &[900; 4], -1, 301, 0), (0, 400));
        assert_eq!(expire(0, &[900; 4], -1, 300, 150), (20, 200));
        assert_eq!(expire(0, &[900; 4], -1, 300, 5_000), (40, 0));
    }

    #[test]
    fn held_parts_outlive_the_retention_by_time_for_a_while_and_that_by_size_if_the_hold_is_firm() {
        let (pointer, manifest) = uploaded(0, &[100, 200, 300, 400]);
        let start = |from, extra_ms, retention_bytes, is_firm| {
            let holds = [RetentionHold { from: Offset(from), extra_ms, is_firm }];
            let expiry = Expiry::new(pointer, 500, retention_bytes, 0, 1_000).with_holds(&holds);
            let mut walking = expiry.over(&manifest);
            let first = manifest.entries.iter().find(|entry| walking.keeps(entry));
            let start = walking.start(first).offset.get();
            assert_eq!((expiry.is_due(), expiry.takes_all()), (start > 0, start == 40));
            start
        };
        assert_eq!([0, 19, 20, 40].map(|from| start(from, i64::MAX, -1, false)), [0, 10, 20, 40]);
        assert_eq!([0, 200].map(|extra_ms| start(0, extra_ms, -1, false)), [40, 20]);
        assert_eq!(start(0, i64::MAX, 100, false), 30);
        assert_eq!([(0, i64::MAX), (10, i64::MAX), (0, 750)].map(|(from, ms)| start(from, ms, 0, true)), [0, 10, 20]);
    }

    #[test]
    fn only_a_retention_in_force_explains_a_gap() {
        let pointer = uploaded(0, &[100, 200]).0;
        let explains = |ms, bytes, holds: &[RetentionHold]| {
            Expiry::new(pointer, ms, bytes, 500, 1_000).with_holds(holds).takes_gap(Offset(30), 400)
        };
        let rules = [(-1, -1), (700, -1), (500, -1), (-1, 501), (-1, 500)];
        assert_eq!(rules.map(|(ms, bytes)| explains(ms, bytes, &[])), [false, false, true, false, true]);
        let within_the_gap = [RetentionHold { from: Offset(25), extra_ms: i64::MAX, is_firm: true }];
        assert!(!explains(500, 500, &within_the_gap));
    }

    #[test]
    fn a_start_within_a_part_stays_where_it_is() {
        assert_eq!(expire(25, &[900; 4], 500, -1, 0), (25, 200));
    }

    #[test]
    fn an_upload_goes_on_at_the_pointers_end_or_after_what_has_expired() {
        let pointer = uploaded(0, &[900; 4]).0;
        let begins = |pointer, local_start| {
            let from = Draft::first_offset(pointer, Offset(local_start));
            (from.get(), Draft::continued(pointer, from))
        };
        assert_eq!(
            [begins(Some(&pointer), 7), begins(Some(&pointer), 55), begins(None, 7)],
            [(40, Some(AT)), (55, None), (7, None)]
        );
    }
}
