//! How a replica's log fits the records that are in the bucket (KIP-405, KIP-1023).
//!
//! The records below a pointer's end are final. Kafka gives them up if an unclean election finds a leader without them;
//! here that leader empties its log and goes on after them. So a new replica, an unclean leader and a restored cluster
//! all begin in the same way.

use std::ops::Range;

use weir_controller::record::BucketPointer;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::Uploaded;

use super::EpochEnd;

/// The end of `pointer`, as a log needs to know it. No log contradicts records that have expired: a replica in sync may
/// have others in their place.
pub fn uploaded(pointer: Option<&BucketPointer>) -> Uploaded {
    match pointer {
        None => Uploaded::NOTHING,
        Some(pointer) if pointer.is_empty() => Uploaded { end: pointer.end.offset, ..Uploaded::NOTHING },
        Some(BucketPointer { end, .. }) => Uploaded { end: end.offset, end_epoch: end.epoch, newest_ms: end.newest_ms },
    }
}

/// The offsets that are neither in the bucket nor on a disk that starts at `local_start`. They never move the log start by
/// themselves: the pointer may be one that the metadata have gone back to.
pub fn gap(pointer: &BucketPointer, local_start: Offset) -> Option<Range<Offset>> {
    (pointer.end.offset < local_start).then_some(pointer.end.offset..local_start)
}

/// Whether a follower with the offsets `on_disk` starts after the uploaded records instead of copying them. One that has
/// records keeps them, and catches up from its leader's disk for as long as that has the rest.
pub fn skips_uploaded(pointer: &BucketPointer, on_disk: Range<Offset>) -> bool {
    on_disk.is_empty() && on_disk.end < pointer.end.offset
}

/// The place where a follower's last epoch ends in its leader's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastEpoch {
    /// The epochs on the leader's disk tell it.
    OnDisk,
    /// The leader has no record of that epoch. The last one before it is this one, which ends with the uploaded records.
    AfterBucket(EpochEnd),
    /// Among the uploaded records. The leader cannot tell where, so the follower starts from the bucket.
    InBucket,
}

/// Places a follower's last epoch, for a leader whose disk starts at `local_start` with `first_epoch`. A follower in sync
/// has the pointer's last epoch or a later one, and therefore never depends on the store.
pub fn last_epoch(
    pointer: &BucketPointer,
    local_start: Offset,
    first_epoch: impl FnOnce() -> Option<LeaderEpoch>,
    last_fetched_epoch: LeaderEpoch,
) -> LastEpoch {
    let BucketPointer { start, end } = pointer;
    let has_earlier = !pointer.is_empty() && start.offset < local_start;
    let is_vouched_for = [LeaderEpoch::NONE, end.epoch].contains(&last_fetched_epoch);
    if !has_earlier || is_vouched_for || first_epoch().is_none_or(|first| first <= last_fetched_epoch) {
        LastEpoch::OnDisk
    } else if last_fetched_epoch < end.epoch {
        LastEpoch::InBucket
    } else if local_start == end.offset {
        LastEpoch::AfterBucket(EpochEnd { epoch: end.epoch, end_offset: end.offset })
    } else {
        // Its records may be among those that have expired between the bucket and the disk.
        LastEpoch::OnDisk
    }
}

#[cfg(test)]
mod tests {
    use weir_controller::record::{PointerEnd, PointerStart};

    use super::*;

    /// Offsets 10..50, the last of them in epoch 3.
    const POINTER: BucketPointer = BucketPointer {
        start: PointerStart { offset: Offset(10), epoch: LeaderEpoch(1), bytes: 0, oldest_ms: 0 },
        end: PointerEnd { offset: Offset(50), epoch: LeaderEpoch(3), bytes: 0, newest_ms: 0, manifest: None },
    };

    #[test]
    fn only_a_disk_that_starts_after_the_pointers_end_leaves_a_gap() {
        assert_eq!([0, 50, 51].map(|local| gap(&POINTER, Offset(local))), [None, None, Some(Offset(50)..Offset(51))]);
    }

    #[test]
    fn only_an_empty_follower_skips_what_was_uploaded() {
        let skips = |(start, end)| skips_uploaded(&POINTER, Offset(start)..Offset(end));
        assert_eq!([(0, 0), (49, 49), (50, 50), (0, 1)].map(skips), [true, true, false, false]);
    }

    #[test]
    fn only_a_follower_that_lacks_the_last_uploaded_epoch_starts_from_the_bucket() {
        use LastEpoch::{InBucket, OnDisk};
        let place = |local, last| last_epoch(&POINTER, Offset(local), || Some(LeaderEpoch(5)), LeaderEpoch(last));
        let after = LastEpoch::AfterBucket(EpochEnd { epoch: LeaderEpoch(3), end_offset: Offset(50) });
        assert_eq!([-1, 2, 3, 4, 5, 6].map(|last| place(50, last)), [OnDisk, InBucket, OnDisk, after, OnDisk, OnDisk]);
        assert_eq!(place(10, 2), OnDisk, "the whole log is on disk");
        assert_eq!([2, 4].map(|last| place(60, last)), [InBucket, OnDisk], "records after the bucket have expired");
    }

    #[test]
    fn no_log_contradicts_records_that_have_expired() {
        let expired = BucketPointer { start: PointerStart { offset: Offset(50), ..POINTER.start }, ..POINTER };
        assert_eq!(last_epoch(&expired, Offset(50), || Some(LeaderEpoch(5)), LeaderEpoch(2)), LastEpoch::OnDisk);
        let continues = |end| uploaded(Some(&expired)).is_continued_by(Offset(end), |_| Some(LeaderEpoch(2)));
        assert!(continues(55) && !continues(49));
    }

    #[test]
    fn a_log_continues_the_bucket_if_it_has_the_last_uploaded_record_or_starts_after_it() {
        let continues =
            |end, epoch: Option<i32>| uploaded(Some(&POINTER)).is_continued_by(Offset(end), |_| epoch.map(LeaderEpoch));
        assert!(continues(50, Some(3)) && continues(70, Some(3)) && continues(50, None));
        assert!(!continues(49, Some(3)) && !continues(70, Some(2)) && !continues(0, None));
    }
}
