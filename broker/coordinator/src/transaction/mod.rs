//! Transactions (KIP-98, KIP-360, KIP-890): writes to several partitions that readers see all together or not at all.
//!
//! ```text
//!  producer ─ Produce ─► leader ─ first batch: `enlistment` ─► coordinator: Ongoing, with the partition
//!  producer ─ EndTxn ──────────────────────────────────────► coordinator: PrepareCommit ─► answer
//!                        leader ◄─ marker: `finisher` ────── once that is replicated; then CompleteCommit
//! ```
//!
//! - `record`: a transactional id's state as `__transaction_state` holds it; `shard`: the pure state machine.
//! - `connections`: recognises the late requests of protocol 1.
//! - `coordinator`: runs requests on the shards, and makes them wait for markers and for replicas.
//!
//! `enlistment` and `finisher` need partitions and other brokers, so they are in the broker's `coordinators/transactions`.
//!
//! Invariants:
//! - A partition holds records of a transaction only if the coordinator's replicated state names the partition.
//! - No marker is sent before the decision is replicated, and a replicated decision is never changed.
//! - A transactional id begins nothing until every marker of its last transaction is replicated.
//! - Whoever loads a shard finishes its decided transactions, and aborts the open ones at their timeout.

mod connections;
mod coordinator;
mod record;
pub mod shard;

use weir_controller::decide::is_held;
use weir_controller::image::{MetadataImage, TRANSACTION_VERSION_FEATURE};

pub use connections::LATE_REQUEST;
pub use coordinator::{Decided, MARKER_WAIT, ProducerIdSource, REPLICATION_TIMEOUT, TransactionCoordinator};
pub use record::{Partitions, Transaction, TransactionRecord, TransactionState, TransactionVersion};

use crate::TRANSACTION_STATE;

/// The message for clients unless transactions [are offered](is_offered).
pub const NOT_OFFERED: &str =
    "The feature transaction.version is off: an operator turned it off, or the upgrade has not finalized it yet.";

/// Whether the cluster offers transactions. The level itself matters to clients alone, which choose their protocol by it.
///
/// In Kafka level 0 stands for version 1, so a cluster that has had transactions keeps them when an operator lowers it
/// to 0. The topic alone does not show that: it may have been created by hand.
pub fn is_offered(image: &MetadataImage) -> bool {
    image.feature_level(TRANSACTION_VERSION_FEATURE) > 0
        || is_held(image, TRANSACTION_VERSION_FEATURE) && image.topic_by_name(TRANSACTION_STATE.name).is_some()
}
