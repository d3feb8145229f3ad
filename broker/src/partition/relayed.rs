//! The few things that a partition does differently with `replication.path=bucket`.

use std::sync::atomic::{AtomicI64, Ordering};

use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};
use weir_protocol::records::batch::BatchHeader;

use super::read::header_at;
use super::{Partition, PartitionError};

/// Time for which a stand-in goes on forwarding after the key was switched off. It is twice the default interval at which
/// clients refresh their metadata, so they move to the leader without a rejected batch.
const GRACE_MS: i64 = 600_000;

/// The end of that time, or 0 if the key was never switched.
#[derive(Debug, Default)]
pub(super) struct Grace(AtomicI64);

impl Partition {
    /// Whether its records travel between zones through the bucket.
    pub(crate) fn is_relayed(&self) -> bool {
        self.topic.config.load().is_relayed
    }

    /// Whether a stand-in forwards its batches.
    pub(crate) fn is_forwarded(&self) -> bool {
        if self.is_relayed() {
            return true;
        }
        let until_ms = self.forwarding_grace.0.load(Ordering::Relaxed);
        until_ms != 0 && self.local().now_ms() < until_ms
    }

    /// Precedes a change of `replication.path`.
    pub(super) fn on_path_switched(&self) {
        self.forwarding_grace.0.store(self.local().now_ms() + GRACE_MS, Ordering::Relaxed);
        self.on_rerouted();
    }

    /// Follows [`Self::on_follower_fetch`] for a fetch in the relay's lane.
    pub(crate) fn on_relayed_fetch(&self, follower: BrokerId) {
        self.replica.with_tenure(|tenure| {
            if let Some(state) = tenure.known_leader_state() {
                state.lock().on_relayed_fetch(follower);
            }
        });
    }

    /// The header of the batch on disk at `offset`, or of the next one. May wait for the disk.
    pub(crate) fn batch_header(&self, offset: Offset) -> Option<BatchHeader> {
        header_at(&*self.opened_log()?, offset)
    }

    /// Notes that producers may change between a stand-in and the leader now, so that a batch may overtake another. That
    /// has the same remedy as a rejected batch: see `refusals`.
    pub(crate) fn on_rerouted(&self) {
        self.refuse(ErrorCode::NotLeaderOrFollower.into());
    }

    /// Delays the answer to acks=1 until the followers have the records. Otherwise a lost leader would take a whole round
    /// of acknowledged records with it. Missing followers fail no such write.
    pub(crate) async fn replicated_if_possible(
        &self,
        required: (Offset, LeaderEpoch),
        deadline: Instant,
    ) -> Result<(), PartitionError> {
        if self.replica.with_tenure(|it| it.known_leader_state().is_some_and(|state| state.lock().is_under_min_isr())) {
            return Ok(());
        }
        match self.replicated(required, None, deadline).await {
            Err(error)
                if matches!(error.code, ErrorCode::RequestTimedOut | ErrorCode::NotEnoughReplicasAfterAppend) =>
            {
                Ok(())
            }
            outcome => outcome,
        }
    }
}
