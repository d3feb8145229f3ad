//! Transactions (KIP-98, KIP-360, KIP-890): writes to several partitions that readers see all together or not at all.
//!
//! ```text
//!  producer ─ Produce ─► leader ─ first batch: `enlistment` ─► coordinator: Ongoing, with the partition
//!  producer ─ EndTxn ──────────────────────────────────────► coordinator: PrepareCommit ─► answer
//!                        leader ◄─ marker: `finisher` ────── once that is replicated; then CompleteCommit
//! ```
//!
//! - `record`: a transactional id's state as `__transaction_state` holds it; `shard`: the pure state machine.
//! - `coordinator`: runs requests on the shards, and makes them wait for markers and for replicas.
//! - `enlistment`: a partition's leader asks the coordinator before a transaction begins there.
//! - `finisher`: brings the markers of each decided transaction to its partitions; `markers`: appends them.
//! - `hanging`: a partition's leader aborts the transactions that no coordinator knows, after a log has lost its end.
//! - `disk_threads`: keep a disk that does not answer from the finisher's thread; `peers`: connections to other brokers.
//!
//! Invariants:
//! - A partition holds records of a transaction only if the coordinator's replicated state names the partition.
//! - No marker is sent before the decision is replicated, and a replicated decision is never changed.
//! - A transactional id begins nothing until every marker of its last transaction is replicated.
//! - Whoever loads a shard finishes its decided transactions, and aborts the open ones at their timeout.

mod coordinator;
mod disk_threads;
mod enlistment;
mod finisher;
mod hanging;
mod markers;
mod peers;
mod record;
pub mod shard;

use weir_controller::decide::is_held;
use weir_controller::image::{MetadataImage, TRANSACTION_VERSION_FEATURE};

pub use coordinator::{Decided, ProducerIdSource, TransactionCoordinator};
pub(crate) use disk_threads::DiskThreads;
pub(crate) use enlistment::Enlistment;
pub(crate) use finisher::finish_transactions;
pub(crate) use hanging::{abort_hanging_transactions, claims};
pub(crate) use markers::append_marker;
pub(crate) use peers::Peers;
pub use record::{Partitions, Transaction, TransactionRecord, TransactionState, TransactionVersion};

use crate::coordinator::TRANSACTION_STATE;

/// The message for clients unless transactions [are offered](is_offered).
pub(crate) const NOT_OFFERED: &str =
    "The feature transaction.version is off: an operator turned it off, or a node of an earlier release is registered.";

/// Whether the cluster offers transactions. The level itself matters to clients alone, which choose their protocol by it.
///
/// In Kafka level 0 stands for version 1, so a cluster that has had transactions keeps them when an operator lowers it
/// to 0. The topic alone does not show that: it may have been created by hand, or by a release without transactions.
pub(crate) fn is_offered(image: &MetadataImage) -> bool {
    image.feature_level(TRANSACTION_VERSION_FEATURE) > 0
        || is_held(image, TRANSACTION_VERSION_FEATURE)
            && image.topic_by_name(TRANSACTION_STATE.name).is_some()
            && image.brokers().all(|broker| broker.features.contains_key(TRANSACTION_VERSION_FEATURE))
}
