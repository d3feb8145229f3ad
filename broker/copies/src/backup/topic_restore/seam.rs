//! Joins the last part that a backup has before a log's start with the log's first part. Pure.
//!
//! The two may overlap: a backup's tail was uploaded later with other bounds, or parts were merged since.

use bytes::Bytes;
use weir_bucket::layout::{Aborted, Entry, Part, PartIndex};
use weir_protocol::ids::Offset;
use weir_protocol::records::batches;

/// A part as it was read.
pub(super) struct Loaded {
    pub(super) entry: Entry,
    pub(super) batches: Bytes,
    pub(super) index: PartIndex,
}

/// One part with the batches of `lower` that begin below `start`, and then those of `upper` that continue them. `None`
/// if offsets would be missing below `start`, or if the two disagree on the bounds of a batch.
pub(super) fn seam(lower: &Loaded, upper: Option<&Loaded>, start: Offset) -> Option<Part> {
    let mut bytes = Vec::new();
    let mut end = lower.entry.start.get();
    for batch in batches(&lower.batches) {
        let (header, batch) = batch.ok()?;
        if header.base_offset >= start.get() {
            break;
        }
        bytes.extend_from_slice(batch);
        end = header.next_offset();
    }
    let mut aborted: Vec<Aborted> =
        lower.index.aborted.iter().filter(|it| it.first_offset.get() < end).copied().collect();
    if let Some(upper) = upper {
        let mut is_joined = lower.entry.end >= start;
        for batch in batches(&upper.batches) {
            let (header, batch) = batch.ok()?;
            is_joined |= header.base_offset <= end;
            if header.base_offset >= end {
                bytes.extend_from_slice(batch);
            } else if header.next_offset() > end {
                return None;
            }
        }
        is_joined.then_some(())?;
        let is_new = |it: &&Aborted| aborted.iter().all(|named| named.last_offset != it.last_offset);
        let later = upper.index.aborted.iter().filter(|it| it.last_offset.get() >= end).filter(is_new);
        let later: Vec<_> = later.copied().collect();
        aborted.extend(later);
    }
    let arrived_ms = upper.map_or(lower.entry.newest_ms, |upper| upper.entry.newest_ms.max(lower.entry.newest_ms));
    let part = Part::new(lower.entry.start, bytes.into(), aborted, arrived_ms).ok()?;
    let is_whole = upper.map_or(part.end >= start, |upper| part.end == upper.entry.end);
    (is_whole && part.start < part.end).then_some(part)
}

#[cfg(test)]
mod tests {
    use weir_protocol::bucket::{Extent, ObjectId};
    use weir_protocol::compression::Codec;
    use weir_protocol::ids::LeaderEpoch;
    use weir_protocol::records::BatchBuilder;
    use weir_protocol::records::patch::set_base_offset;

    use super::*;

    /// A part whose batches have these bounds.
    fn loaded(bounds: &[i64]) -> Loaded {
        let mut bytes = Vec::new();
        for pair in bounds.windows(2) {
            let mut builder = BatchBuilder::new(Codec::None);
            for _ in pair[0]..pair[1] {
                builder.append(0, None, Some(b"v"), &[]).unwrap();
            }
            let mut batch = builder.build().unwrap();
            set_base_offset(&mut batch, pair[0]);
            bytes.extend_from_slice(&batch);
        }
        let entry = Entry {
            level: 0,
            start: Offset(bounds[0]),
            end: Offset(bounds[bounds.len() - 1]),
            first_epoch: LeaderEpoch(0),
            max_timestamp: 0,
            newest_ms: 0,
            bytes: 0,
            at: Extent { object: ObjectId { sweep: 0, random: 0 }, position: 0, length: 0 },
            index_length: 0,
        };
        Loaded { entry, batches: bytes.into(), index: PartIndex::default() }
    }

    /// The base offsets of the joined batches.
    fn joined(lower: &[i64], upper: Option<&[i64]>, start: i64) -> Option<Vec<i64>> {
        let part = seam(&loaded(lower), upper.map(loaded).as_ref(), Offset(start))?;
        Some(batches(part.batches()).map(|batch| batch.unwrap().0.base_offset).collect())
    }

    #[test]
    fn each_batch_is_taken_once_wherever_the_start_lies() {
        for start in 2..=6 {
            assert_eq!(joined(&[0, 2, 4, 6], Some(&[2, 4, 6, 8]), start), Some(vec![0, 2, 4, 6]));
        }
    }

    #[test]
    fn without_later_parts_it_ends_with_the_batch_of_the_start() {
        assert_eq!(joined(&[0, 2, 4, 6], None, 3), Some(vec![0, 2]));
        assert_eq!(joined(&[0, 2], None, 3), None);
    }

    #[test]
    fn trimmed_batches_of_the_first_part_fill_the_space_after_the_backup() {
        assert_eq!(joined(&[0, 2], Some(&[2, 4, 6]), 5), Some(vec![0, 2, 4]));
        assert_eq!(joined(&[0, 2], Some(&[4, 6]), 5), None);
    }

    #[test]
    fn logs_with_other_batches_are_not_joined() {
        assert_eq!(joined(&[0, 2, 4], Some(&[3, 5, 6]), 3), None);
    }
}
