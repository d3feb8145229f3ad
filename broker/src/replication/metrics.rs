//! Counters of replication.

use std::sync::atomic::AtomicU64;

/// Counters, incremented where the events happen.
#[derive(Debug, Default)]
pub struct ReplicaMetrics {
    /// ISR changes that removed replicas, by leaders here.
    pub isr_shrinks: AtomicU64,
    /// ISR changes that added a replica, by leaders here.
    pub isr_expands: AtomicU64,
    /// Proposals of an ISR that the controller refused.
    pub isr_refusals: AtomicU64,
    /// Bytes of records fetched from leaders.
    pub fetched_bytes: AtomicU64,
    /// Fetches sent to leaders.
    pub fetches: AtomicU64,
    /// Fetches that failed as a whole.
    pub fetch_failures: AtomicU64,
    /// Logs truncated because they diverged from their leader's.
    pub truncations: AtomicU64,
}
