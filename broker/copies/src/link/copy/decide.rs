//! Whether a copy continues the source's log, and which of the source's batches it can take. Pure.

use weir_broker::partition::decide::EpochEnd;
use weir_controller::decide::{EPOCH_MARGIN, RESTORE_EPOCH_MARGIN};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::{BatchError, BatchHeader, batches};

use super::Halt;

/// The extent of a copy, over disk and bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CopyPosition {
    pub(super) start: Offset,
    pub(super) end: Offset,
    /// The source's leader epoch of the last record, or -1.
    pub(super) epoch: LeaderEpoch,
}

impl CopyPosition {
    pub(super) fn is_empty(self) -> bool {
        self.start >= self.end
    }
}

/// The source's log, as its leader tells it.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceLog {
    pub(super) start: Offset,
    /// The high watermark.
    pub(super) end: Offset,
    /// Its largest epoch that is not above the copy's last, with its end; -1 and -1 if all its epochs are below that one.
    /// `None` if the copy has no epoch.
    pub(super) epoch_end: Option<EpochEnd>,
}

/// The place of a copy in the source's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Alignment {
    /// The source's next record follows the copy's last.
    Continues,
    /// The source's first record lies beyond that.
    Overtaken,
    /// The copy has records that the source lacks. Both logs agree at most up to the end of this epoch.
    Diverged(EpochEnd),
}

/// The first record in which a copy and its source differ.
#[derive(Clone, Copy, Debug)]
pub(super) struct Difference {
    /// The offset from which the source lacks the records of the copy, or has others. It is the copy's start if both have no
    /// record in common, and its end if they do not differ.
    pub(super) at: Offset,
    /// Whether both have the same leader epoch there, so that only the batches tell it.
    pub(super) is_within_epoch: bool,
}

/// Compares as a consumer does (KIP-320), and also finds a source that has never had the copy's last epoch (KIP-279).
pub(super) fn compare(copy: CopyPosition, source: SourceLog) -> Alignment {
    match source.epoch_end {
        Some(EpochEnd { epoch: LeaderEpoch::NONE, .. }) => {
            let epoch = LeaderEpoch(copy.epoch.get() - 1);
            Alignment::Diverged(EpochEnd { epoch, end_offset: source.end.min(copy.start.max(copy.end + -1)) })
        }
        _ if copy.end < source.start => Alignment::Overtaken,
        Some(theirs) if theirs.end_offset < copy.end || theirs.epoch < copy.epoch => Alignment::Diverged(theirs),
        None if source.end < copy.end => {
            Alignment::Diverged(EpochEnd { epoch: LeaderEpoch::NONE, end_offset: source.end })
        }
        _ => Alignment::Continues,
    }
}

/// Whether a cluster was restored between two leader epochs of a partition. Its ids survive a restore, so only this jump
/// tells of one. The larger jump of a link explains nothing, and elections add little.
pub(in crate::link) fn is_restored_between(earlier: LeaderEpoch, later: LeaderEpoch) -> bool {
    let jump = i64::from(later.get()) - i64::from(earlier.get());
    let margin = i64::from(RESTORE_EPOCH_MARGIN);
    let margins = (jump + margin / 2) / margin;
    margins > 0 && margins % i64::from(EPOCH_MARGIN / RESTORE_EPOCH_MARGIN) != 0
}

/// Whether the source has none of the copy's records. A restore leaves a topic without a backup like that. So does a trim of
/// all records, and a start alone cannot tell the two apart.
pub(super) fn has_lost_all(copy: CopyPosition, source: SourceLog) -> bool {
    let epoch_end = source.epoch_end.filter(|end| end.epoch != LeaderEpoch::NONE);
    let common_end = epoch_end.map_or(copy.end, |end| end.end_offset.min(copy.end));
    !copy.is_empty() && copy.start < source.start && common_end <= source.start
}

/// Whether two logs have different batches at `offset`. Compaction changes equal batches in different ways, so only those
/// that it has left whole count.
pub(in crate::link) fn are_different(ours: &BatchHeader, theirs: &BatchHeader, offset: Offset) -> bool {
    let is_whole = |batch: &BatchHeader| {
        let has_offset = (batch.base_offset..batch.next_offset()).contains(&offset.get());
        has_offset && batch.records_count > batch.last_offset_delta && batch.delete_horizon().is_none()
    };
    is_whole(ours) && is_whole(theirs) && (ours.base_offset, ours.crc) != (theirs.base_offset, theirs.crc)
}

/// The batches at the beginning of an answer that can be appended together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Taken {
    pub(super) bytes: usize,
    /// The base offset of the first; the fetch offset if there is none.
    pub(super) first: Offset,
    /// The leader epoch of the last.
    pub(super) epoch: LeaderEpoch,
    /// The reason why the next batch cannot be taken, unless it is merely cut off.
    pub(super) halt: Option<Halt>,
}

/// Walks the answer to a fetch at `from`. The copy's last record has `last_epoch`. The log checks the CRCs.
pub(super) fn take(records: &[u8], from: Offset, last_epoch: LeaderEpoch, first_own_epoch: LeaderEpoch) -> Taken {
    let (mut taken, mut next) = (Taken { bytes: 0, first: from, epoch: last_epoch, halt: None }, from);
    for batch in batches(records) {
        let unreadable = |reason: String| Some(Halt::Unreadable { offset: next, reason });
        let header = match batch {
            Ok((header, _)) => header,
            Err(error) => {
                taken.halt = match error {
                    BatchError::Truncated { .. } => None,
                    BatchError::LegacyMagic { magic } => {
                        unreadable(format!("it is of message format {magic}, from before Kafka 0.11"))
                    }
                    error => unreadable(error.to_string()),
                };
                break;
            }
        };
        let (base, epoch) = (Offset(header.base_offset), LeaderEpoch(header.partition_leader_epoch));
        let is_first = taken.bytes == 0;
        // The first batch may begin before the fetch offset, where the source's log starts within it.
        taken.halt = if base.get() < 0 || header.next_offset() <= next.get() || base < next && !is_first {
            unreadable("its offsets go back".to_owned())
        } else if epoch < taken.epoch {
            unreadable(format!("its leader epoch {epoch} follows the epoch {}", taken.epoch))
        } else if epoch >= first_own_epoch {
            Some(Halt::Here("the leader epochs here are still to be raised above the source's".to_owned()))
        } else {
            None
        };
        // An index counts the offsets of a segment in 31 bits.
        if taken.halt.is_some() || !is_first && header.last_offset() - taken.first.get() > i64::from(i32::MAX) {
            break;
        }
        taken.first = if is_first { base } else { taken.first };
        (taken.bytes, taken.epoch, next) = (taken.bytes + header.size_bytes(), epoch, Offset(header.next_offset()));
    }
    taken
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use weir_protocol::compression::Codec;
    use weir_protocol::records::{BatchBuilder, patch};

    use super::*;

    fn ends(epoch: i32, end_offset: i64) -> EpochEnd {
        EpochEnd { epoch: LeaderEpoch(epoch), end_offset: Offset(end_offset) }
    }

    /// A copy of the offsets 10 to 49, whose last epoch is 3.
    fn alignment(start: i64, end: i64, epoch_end: EpochEnd) -> Alignment {
        let copy = CopyPosition { start: Offset(10), end: Offset(50), epoch: LeaderEpoch(3) };
        compare(copy, SourceLog { start: Offset(start), end: Offset(end), epoch_end: Some(epoch_end) })
    }

    #[test]
    fn a_copy_continues_while_the_source_has_its_last_epoch_up_to_its_end() {
        assert_eq!(alignment(0, 90, ends(3, 50)), Alignment::Continues);
        assert_eq!(alignment(50, 90, ends(3, 70)), Alignment::Continues);
        assert_eq!(alignment(0, 45, ends(3, 50)), Alignment::Continues, "a new leader's high watermark lags");
    }

    #[test]
    fn a_source_that_has_lost_records_is_found_although_it_has_grown_again() {
        assert_eq!(alignment(0, 90, ends(3, 40)), Alignment::Diverged(ends(3, 40)));
        assert_eq!(alignment(0, 90, ends(2, 80)), Alignment::Diverged(ends(2, 80)), "it never had epoch 3");
        assert_eq!(alignment(0, 90, ends(-1, -1)), Alignment::Diverged(ends(2, 49)), "its epochs went back");
    }

    #[test]
    fn one_deleted_record_that_was_not_copied_overtakes_the_copy() {
        assert_eq!(alignment(51, 90, ends(3, 51)), Alignment::Overtaken);
    }

    #[test]
    fn a_copy_without_epochs_is_compared_by_its_end() {
        let copy = CopyPosition { start: Offset(0), end: Offset(50), epoch: LeaderEpoch::NONE };
        let alignment = |end| compare(copy, SourceLog { start: Offset(0), end: Offset(end), epoch_end: None });
        assert_eq!([alignment(50), alignment(49)], [Alignment::Continues, Alignment::Diverged(ends(-1, 49))]);
    }

    #[test]
    fn a_restore_is_told_from_elections_and_promotions_by_its_jump() {
        let is_restored = |later| is_restored_between(LeaderEpoch(20), LeaderEpoch(later));
        assert_eq!([100_000, 100_031, 300_002, 1_100_000].map(is_restored), [true; 4]);
        assert_eq!([0, 20, 5_000, 1_000_000, 2_000_040].map(is_restored), [false; 5]);
    }

    #[test]
    fn a_source_has_lost_all_if_it_starts_where_the_common_records_end() {
        let copy = CopyPosition { start: Offset(10), end: Offset(50), epoch: LeaderEpoch(3) };
        let has_lost = |(start, epoch_end)| {
            has_lost_all(copy, SourceLog { start: Offset(start), end: Offset(90), epoch_end: Some(ends(3, epoch_end)) })
        };
        assert_eq!([(50, 50), (45, 45), (70, 70)].map(has_lost), [true; 3]);
        assert_eq!([(49, 50), (20, 45), (10, 10)].map(has_lost), [false; 3]);
    }

    #[test]
    fn only_whole_batches_at_the_offset_can_differ() {
        let ours = BatchHeader::parse(&batch(10, 3)).unwrap();
        let other = BatchHeader { crc: !ours.crc, ..ours };
        let differs = |theirs| are_different(&ours, &theirs, Offset(11));
        assert_eq!([other, BatchHeader { base_offset: 11, ..ours }].map(differs), [true; 2]);
        let compacted = [BatchHeader { records_count: 1, ..other }, BatchHeader { base_offset: 12, ..other }];
        assert!(!differs(ours) && compacted.map(differs) == [false; 2]);
    }

    /// A batch of two records.
    fn batch(base: i64, epoch: i32) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None);
        (0..2).for_each(|_| builder.append(1, None, Some(b"value"), &[]).unwrap());
        let mut batch = builder.build().unwrap().to_vec();
        patch::set_base_offset(&mut batch, base);
        patch::set_partition_leader_epoch(&mut batch, epoch);
        batch
    }

    /// The number of batches that are taken at offset 11 after epoch 3, and the halt.
    fn taken(batches: &[Vec<u8>]) -> (usize, Option<Halt>) {
        let taken = take(&batches.concat(), Offset(11), LeaderEpoch(3), LeaderEpoch(100));
        (taken.bytes / batch(0, 0).len(), taken.halt)
    }

    #[test]
    fn whole_batches_are_taken_with_their_gaps() {
        assert_eq!(taken(&[batch(10, 3), batch(20, 5), batch(22, 5)[..70].to_vec()]), (2, None));
        assert_eq!(taken(&[batch(11, 3), batch(1 << 32, 3)]), (1, None), "the next fetch gets the second");
    }

    #[test]
    fn the_batches_before_an_unreadable_one_are_taken() {
        let mut old = batch(13, 3);
        old[16] = 1;
        for (bad, words) in [(old, "message format 1"), (batch(12, 3), "offsets go back"), (batch(13, 2), "epoch 2")] {
            let (count, halt) = taken(&[batch(11, 3), bad]);
            assert!(
                count == 1
                    && matches!(&halt, Some(Halt::Unreadable { offset: Offset(13), reason }) if reason.contains(words)),
                "{halt:?}"
            );
        }
    }

    #[test]
    fn a_batch_waits_until_the_epochs_here_are_above_its_own() {
        assert!(matches!(taken(&[batch(11, 99), batch(13, 100)]), (1, Some(Halt::Here(_)))));
    }

    proptest! {
        #[test]
        fn changed_bytes_never_panic_and_only_whole_batches_are_taken(changes in prop::collection::vec((0..150usize, any::<u8>()), 0..6)) {
            let mut bytes = [batch(11, 3), batch(13, 4)].concat();
            changes.into_iter().for_each(|(at, byte)| bytes[at] = byte);
            let taken = take(&bytes, Offset(11), LeaderEpoch(3), LeaderEpoch(100));
            prop_assert!(batches(&bytes[..taken.bytes]).all(|batch| batch.is_ok()));
        }
    }
}
