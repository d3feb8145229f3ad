//! Transactions as a broker takes part in them, as a partition's leader and on behalf of its coordinator.
//! [`weir_coordinator::transaction`] has the protocol and its invariants.
//!
//! - `enlistment`: a partition's leader asks the coordinator before a transaction begins there.
//! - `finisher`: brings the markers of each decided transaction to its partitions; `markers`: appends them.
//! - `hanging`: a partition's leader aborts the transactions that no coordinator knows, after a log has lost its end.
//! - `interrupted`: the transactions that were open in a topic whose deletion is undone.
//! - `hold`: holds back markers for the cut of a backup.
//! - `disk_threads`: keep a disk that does not answer from the finisher's thread.
//!
//! # A transaction
//!
//! 1. Before its first batch in a partition, the leader asks the coordinator, which adds the partition or verifies it.
//!    Later requests of the connection wait. The log refuses the batch if a marker has come meanwhile.
//! 2. EndTxn stores the decision in `__transaction_state`, and is answered once that is replicated.
//! 3. The finisher has a marker appended to each partition. In `__consumer_offsets`, the group's shard applies it to
//!    the pending offsets.
//! 4. Once all markers are replicated the transaction is complete, and the producer's next request, which has waited
//!    for that, goes on.

mod disk_threads;
mod enlistment;
mod finisher;
mod hanging;
mod hold;
mod interrupted;
mod markers;

use std::sync::Arc;
use std::time::Duration;

use weir_controller::image::MetadataImage;
use weir_coordinator::transaction::TransactionCoordinator;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex};
use weir_protocol::messages::Request;
use weir_quorum::Controller;
use weir_storage::manager::LogManager;

use super::{Coordinators, ProducerIds};
use crate::partition::PartitionTable;
use crate::peers::controller_client::ControllerClient;
use crate::peers::{Peers, Purpose};
pub use disk_threads::DiskThreads;
pub(crate) use enlistment::Enlistment;
pub use finisher::finish_transactions;
pub use hanging::abort_hanging_transactions;
pub(crate) use hanging::claims;
pub use hold::Hold;
pub(crate) use hold::Holds;
pub(crate) use interrupted::refuse_if_marker_is_missed;
pub(crate) use markers::{append_admitted_marker, append_marker};

/// The parts of a broker that transactions use.
pub struct Transactions {
    pub id: BrokerId,
    pub coordinator: TransactionCoordinator,
    pub producer_ids: ProducerIds,
    pub controller: Arc<Controller>,
    pub controller_client: Arc<ControllerClient>,
    pub logs: Arc<LogManager>,
    pub partitions: Arc<PartitionTable>,
    /// A marker for an internal topic goes through that topic's coordinator.
    pub coordinators: Arc<Coordinators>,
    pub peers: Arc<Peers>,
    pub holds: Holds,
}

impl Transactions {
    fn image(&self) -> Arc<MetadataImage> {
        self.controller.image()
    }

    /// Sends `request` to the leader of a partition, for as long as it leads and at most for `within`.
    async fn ask<R: Request>(
        &self,
        leader: (BrokerId, (&str, PartitionIndex)),
        request: &R,
        within: Duration,
    ) -> Result<R::Response, ErrorCode> {
        self.peers.ask_leader(&self.controller, Purpose::Transactions, leader, request, within).await
    }
}
