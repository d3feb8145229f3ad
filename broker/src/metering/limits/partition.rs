//! The use of the limits of one partition, on one of its replicas.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use weir_protocol::ids::TopicId;

use super::MAX_DEBT;
use super::rate::Rate;

/// A partition, as limits and usage see it.
#[derive(Clone, Copy, Debug)]
pub struct MeteredPartition<'a> {
    pub(crate) topic_id: TopicId,
    pub(crate) topic: &'a Arc<str>,
    pub rates: &'a PartitionRates,
}

/// The two rates of a partition. Each takes over the current limit when it is used.
#[derive(Debug, Default)]
pub struct PartitionRates {
    pub(super) bytes_in: PartitionRate,
    pub(super) bytes_out: PartitionRate,
}

#[derive(Debug)]
pub(super) struct PartitionRate {
    pub(super) rate: Rate,
    /// The number of a round in the upper bits, and the bytes in that round in the lower [`BYTES_BITS`].
    in_round: AtomicU64,
}

const BYTES_BITS: u32 = 40;

impl Default for PartitionRate {
    fn default() -> Self {
        Self { rate: Rate::new(MAX_DEBT), in_round: AtomicU64::new(0) }
    }
}

impl PartitionRate {
    /// Counts bytes in a round, and returns their sum in it. So no round has to visit all partitions.
    pub(super) fn count(&self, round: u64, bytes: u64) -> u64 {
        let (start, mask) = (round << BYTES_BITS, (1 << BYTES_BITS) - 1);
        let after = |before: u64| if before & !mask == start { before } else { start }.wrapping_add(bytes);
        let (Ok(before) | Err(before)) =
            self.in_round.try_update(Ordering::Relaxed, Ordering::Relaxed, |before| Some(after(before)));
        after(before) & mask
    }
}
