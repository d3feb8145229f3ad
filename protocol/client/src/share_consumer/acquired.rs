//! Picks the acquired records from the batches of a ShareFetch answer, which may have others too. Pure.
//!
//! An acquired offset without a record, such as a transaction's marker, is acknowledged as a gap. An offset behind the last
//! readable record is released instead: it may have a record, which a gap would lose.

use std::time::Duration;

use bytes::Bytes;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::share_fetch_response::AcquiredRecords as AcquiredRange;
use weir_protocol::records::{Record, RecordError};
use weir_protocol::share::AcknowledgeType;

use super::PartitionKey;
use super::verdicts::Ranges;
use crate::consumer::visible::visible;

/// A record that a share consumer holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareRecord {
    /// The record.
    pub record: Record,
    /// Number of its deliveries, including this one.
    pub delivery_count: i16,
}

/// Records of one partition, as one fetch has acquired them.
#[derive(Clone, Debug)]
pub struct AcquiredRecords {
    /// The partition.
    pub partition: TopicPartition,
    /// The records in order; never empty.
    pub records: Vec<ShareRecord>,
    /// Duration of their locks, from the fetch and from each renewal.
    pub lock: Duration,
    pub(super) source: LockSession,
}

/// The session that holds the locks of some records.
#[derive(Clone, Copy, Debug)]
pub(super) struct LockSession {
    pub(super) broker: BrokerId,
    pub(super) session: u64,
    pub(super) key: PartitionKey,
}

/// The content of a partition's acquired ranges.
#[derive(Debug, Default)]
pub(super) struct Picked {
    pub(super) records: Vec<ShareRecord>,
    /// The verdicts on the offsets that the caller does not get.
    pub(super) others: Ranges,
    /// The damage, if it is at the first offset. Later damage is at the first offset of a later delivery.
    pub(super) damage: Option<(i64, RecordError)>,
}

pub(super) fn pick(bytes: &Bytes, mut ranges: Vec<AcquiredRange>, max_decompressed_bytes: usize) -> Picked {
    let mut picked = Picked::default();
    ranges.sort_by_key(|range| range.first_offset);
    let Some(first) = ranges.first().map(|range| range.first_offset) else { return picked };
    let (records, readable_end) = match visible(bytes, first, None, max_decompressed_bytes) {
        Ok(found) => (found.records, found.next_offset),
        Err(error) => {
            picked.damage = Some((first, error));
            (Vec::new(), first)
        }
    };
    let mut records = records.into_iter().peekable();
    let mut note = |from: i64, end: i64, verdict| picked.others.extend((from < end).then(|| (from..=end - 1, verdict)));
    for range in ranges {
        let (mut next, end) = (range.first_offset, range.last_offset.saturating_add(1));
        while let Some(record) = records.next_if(|record| record.offset < end) {
            if record.offset >= next {
                note(next, record.offset, AcknowledgeType::Gap);
                next = record.offset + 1;
                picked.records.push(ShareRecord { record, delivery_count: range.delivery_count });
            }
        }
        note(next, end.min(readable_end), AcknowledgeType::Gap);
        note(next.max(readable_end), end, AcknowledgeType::Release);
    }
    picked
}

#[cfg(test)]
mod tests {
    use AcknowledgeType::{Gap, Release};
    use weir_protocol::compression::Codec;
    use weir_protocol::records::{BatchBuilder, EndTransactionMarker, patch};

    use super::*;

    fn batch(base_offset: i64, count: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset);
        (0..count).for_each(|_| builder.append(0, None, Some(b"v"), &[]).unwrap());
        builder.build().unwrap().to_vec()
    }

    fn picked(batches: &[Vec<u8>], ranges: &[(i64, i64, i16)]) -> Picked {
        let range = |&(first, last, count): &(i64, i64, i16)| {
            AcquiredRange::default().with_first_offset(first).with_last_offset(last).with_delivery_count(count)
        };
        pick(&batches.concat().into(), ranges.iter().map(range).collect(), 1000)
    }

    fn deliveries(picked: &Picked) -> Vec<(i64, i16)> {
        picked.records.iter().map(|it| (it.record.offset, it.delivery_count)).collect()
    }

    #[test]
    fn only_acquired_records_of_a_batch_count() {
        let picked = picked(&[batch(10, 10)], &[(15, 16, 1), (11, 11, 3)]);
        assert_eq!((deliveries(&picked), picked.others), (vec![(11, 3), (15, 1), (16, 1)], vec![]));
    }

    #[test]
    fn markers_and_compacted_offsets_are_gaps() {
        let mut marker = EndTransactionMarker { committed: true, coordinator_epoch: 0 }.to_batch(7, 0, 0).unwrap();
        patch::set_base_offset(&mut marker, 6);
        let picked = picked(&[batch(0, 1), batch(5, 1), marker.to_vec()], &[(0, 6, 1)]);
        assert_eq!((deliveries(&picked), picked.others), (vec![(0, 1), (5, 1)], vec![(1..=4, Gap), (6..=6, Gap)]));
    }

    #[test]
    fn offsets_that_cannot_be_read_are_released_and_never_gaps() {
        let mut damaged = batch(1, 2);
        *damaged.last_mut().unwrap() ^= 1;
        let later = picked(&[batch(0, 1), damaged.clone()], &[(0, 2, 1)]);
        assert_eq!((deliveries(&later), later.others, later.damage), (vec![(0, 1)], vec![(1..=2, Release)], None));
        let first = picked(&[damaged], &[(1, 2, 2)]);
        assert_eq!((first.others, first.damage.map(|(offset, _)| offset)), (vec![(1..=2, Release)], Some(1)));
        assert_eq!(picked(&[], &[(3, i64::MAX, 1)]).others, [(3..=i64::MAX - 1, Release)]);
    }
}
