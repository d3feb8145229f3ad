//! The few things that a partition does differently with `replication.path=bucket`.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};
use weir_protocol::records::batch::BatchHeader;

use super::decide::Role;
use super::read::header_at;
use super::{Partition, PartitionError};

impl Partition {
    /// Whether its records travel between zones through the bucket.
    pub(crate) fn is_relayed(&self) -> bool {
        self.topic.config.load().is_relayed
    }

    /// Whether a stand-in forwards its batches.
    pub(crate) fn is_forwarded(&self) -> bool {
        self.is_relayed() || self.may_have_stood_in.load(Ordering::Relaxed)
    }

    /// Precedes a change of `replication.path`.
    pub(super) fn on_path_switched(&self) {
        self.may_have_stood_in.store(true, Ordering::Relaxed);
        self.on_rerouted();
    }

    /// Precedes a new registration. A direct topic's former leader must reject batches, so that clients find the new one.
    pub(super) fn end_forwarding_if_leader(&self, role: Role) {
        if matches!(role, Role::Leader | Role::Sole) {
            self.may_have_stood_in.store(false, Ordering::Relaxed);
        }
    }

    /// Notes that a stand-in has forwarded `batch`, and that it was appended.
    pub(crate) fn on_forwarded(&self, batch: &BatchHeader) {
        self.forwarded_producers.note(batch.producer_id, self.local().now_ms());
    }

    /// Whether earlier batches of the same producer may still be on their way through a stand-in.
    pub(super) fn may_have_overtaken(&self, batch: &[u8]) -> bool {
        let now_ms = self.local().now_ms();
        BatchHeader::parse(batch).is_ok_and(|it| self.forwarded_producers.contains(it.producer_id, now_ms))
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
    pub(super) fn on_rerouted(&self) {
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
