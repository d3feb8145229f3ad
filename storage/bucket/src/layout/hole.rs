//! A hole: a part that stands for offsets whose records are lost, or were never uploaded.
//!
//! It is one batch without records, as compaction leaves it, so every reader passes it without knowing of holes.

use weir_protocol::compression::Codec;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::BatchBuilder;

use super::Part;

/// The most offsets of one batch. A longer hole begins with a gap, which readers pass too.
const MAX_BATCH_OFFSETS: i64 = i32::MAX as i64;

impl Part {
    /// A part without records for `start..end`. Its retention counts from `time_ms`. `epoch` must not be below that of the
    /// record before it, nor above that of the record after it.
    ///
    /// # Panics
    ///
    /// If the range is empty.
    pub fn hole(start: Offset, end: Offset, epoch: LeaderEpoch, time_ms: i64) -> Self {
        assert!(start < end, "an empty hole at {start}");
        let offsets = (end - start).min(MAX_BATCH_OFFSETS);
        let batch = BatchBuilder::new(Codec::None)
            .base_offset(end.get() - offsets)
            .partition_leader_epoch(epoch.get())
            .last_offset_delta((offsets - 1) as i32)
            .build()
            .expect("an empty batch with offsets");
        Self::new(start, batch.freeze(), Vec::new(), time_ms).expect("a whole batch")
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::batch::split_first;

    use super::*;

    #[test]
    fn a_hole_of_any_length_is_one_empty_batch_that_ends_with_it() {
        for end in [8, 1_000, 7 + MAX_BATCH_OFFSETS, 1 << 40] {
            let hole = Part::hole(Offset(7), Offset(end), LeaderEpoch(3), 5);
            let (header, _, rest) = split_first(hole.batches()).unwrap();
            assert_eq!((hole.start, hole.end, hole.last_epoch), (Offset(7), Offset(end), LeaderEpoch(3)));
            assert!(header.base_offset >= 7 && header.records_count == 0 && rest.is_empty());
        }
    }
}
