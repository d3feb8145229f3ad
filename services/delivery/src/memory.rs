//! Divides `delivery.memory.bytes`. Three quarters go to the buffers of the running jobs, and one to passing work.
//!
//! A job never waits for its share: it writes out what exceeds it. So a job whose target is away holds up no other.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The unit of reservations, since a semaphore counts in 32 bits.
const UNIT_BYTES: usize = 1 << 16;
/// The memory that a buffered byte may take. Jobs count lengths, and a buffer grows by doubling.
const MEMORY_PER_BYTE: usize = 2;
/// The size up to which a record is read under any budget.
const LEAST_RECORD_BYTES: usize = 8 << 20;
/// The largest record that a delivery reads, uncompressed. A new topic of letters takes it.
pub(crate) const MAX_RECORD_BYTES: usize = 64 << 20;

/// The budget of one node.
pub(crate) struct Memory {
    buffer_bytes: usize,
    /// The sum of the weights of all shares.
    weights: Arc<AtomicUsize>,
    work_units: usize,
    work: Arc<Semaphore>,
}

impl Memory {
    pub(crate) fn new(bytes: usize) -> Self {
        let work_units = (bytes / 4 / UNIT_BYTES).clamp(1, u32::MAX as usize);
        let work = Arc::new(Semaphore::new(work_units));
        Self { buffer_bytes: (bytes - bytes / 4) / MEMORY_PER_BYTE, weights: Arc::default(), work_units, work }
    }

    /// Gives a job its share, in proportion to a positive `weight`. All other shares shrink.
    pub(crate) fn share(&self, weight: usize) -> Share {
        self.weights.fetch_add(weight, Ordering::Relaxed);
        Share { buffer_bytes: self.buffer_bytes, weight, weights: self.weights.clone() }
    }

    /// The memory for passing work, such as a merge of files.
    pub(crate) fn work_bytes(&self) -> usize {
        self.work_units * UNIT_BYTES
    }

    /// The largest record that this budget allows.
    pub(crate) fn record_bytes(&self) -> usize {
        self.work_bytes().clamp(LEAST_RECORD_BYTES, MAX_RECORD_BYTES)
    }

    /// Waits for a part of [`Self::work_bytes`], in the order of the calls. Larger work runs alone. The caller must not hold
    /// another reservation.
    pub(crate) async fn reserve(&self, bytes: usize) -> Reservation {
        let units = bytes.div_ceil(UNIT_BYTES).min(self.work_units) as u32;
        self.work.clone().acquire_many_owned(units).await.expect("the semaphore is never closed")
    }
}

/// Memory for passing work, until it is dropped.
pub(crate) type Reservation = OwnedSemaphorePermit;

/// One job's part of the budget, until it is dropped.
pub(crate) struct Share {
    buffer_bytes: usize,
    weight: usize,
    weights: Arc<AtomicUsize>,
}

impl Share {
    /// The bytes that the job may buffer now. It may always take one batch, however large.
    pub(crate) fn bytes(&self) -> usize {
        self.buffer_bytes / self.weights.load(Ordering::Relaxed) * self.weight
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.weights.fetch_sub(self.weight, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn shares_follow_the_running_jobs() {
        let memory = Memory::new(8000);
        let (small, large) = (memory.share(1), memory.share(2));
        assert_eq!((small.bytes(), large.bytes()), (1000, 2000));
        drop(large);
        assert_eq!(small.bytes(), 3000);
    }

    #[test]
    fn work_beyond_the_budget_runs_alone() {
        let memory = Memory::new(1 << 20);
        let huge = memory.reserve(usize::MAX).now_or_never().unwrap();
        assert!(memory.reserve(1).now_or_never().is_none());
        drop(huge);
        assert!(memory.reserve(1).now_or_never().is_some());
    }
}
