//! The few things that a partition does differently with `replication.path=bucket`.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};
use weir_protocol::records::batch::BatchHeader;

use super::acknowledge::is_alone;
use super::read::header_at;
use super::tenure::Tenure;
use super::{Partition, PartitionError};

impl Partition {
    /// Whether its records travel between zones through the bucket.
    pub(crate) fn is_relayed(&self) -> bool {
        self.topic.config.load().is_relayed
    }

    /// The number of changes of `replication.path` that this replica has seen.
    pub(crate) fn path_switches(&self) -> u32 {
        self.path_switches.load(Ordering::Relaxed)
    }

    /// Precedes a change of `replication.path`.
    pub(super) fn on_path_switched(&self) {
        self.path_switches.fetch_add(1, Ordering::Relaxed);
        self.expect_retries();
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

    /// Notes that a stand-in may have failed a batch whose successor takes another route. That has the same remedy as a
    /// batch that was rejected here: see `refusals`.
    pub(crate) fn expect_retries(&self) {
        self.refuse(ErrorCode::NotLeaderOrFollower.into());
        self.continuations.on_new_route(self.local.now_ms());
    }

    /// Fails if `batch` was appended before its producer's last five, whose offsets the log retains. Java's producer limits
    /// its requests for each broker, so it has more in flight on two routes. After OUT_OF_ORDER_SEQUENCE_NUMBER it would
    /// write them again in a new epoch. DUPLICATE_SEQUENCE_NUMBER is an acknowledgement without an offset.
    #[cold]
    pub(crate) fn check_older_retry(&self, batch: &[u8]) -> Result<(), PartitionError> {
        let Some(header) = BatchHeader::parse(batch).ok().filter(BatchHeader::has_producer_id) else { return Ok(()) };
        let leader_epoch = self.check_leadership(LeaderEpoch::NONE)?;
        let Some(end) = self.log()?.end_of_older_batch(&header)? else { return Ok(()) };
        Err(if self.is_committed(end, leader_epoch)? {
            ErrorCode::DuplicateSequenceNumber.into()
        } else {
            PartitionError::new(ErrorCode::NotEnoughReplicasAfterAppend, "the first attempt is not replicated yet")
        })
    }

    /// Delays the answer to acks=1 until the followers have the records. Otherwise a lost leader would take a whole round
    /// of acknowledged records with it. Missing followers fail no such write.
    pub(crate) async fn replicated_if_possible(
        &self,
        required: (Offset, LeaderEpoch),
        deadline: Instant,
    ) -> Result<(), PartitionError> {
        let is_under_min_isr =
            |it: &Tenure| it.known_leader_state().is_some_and(|state| state.lock().is_under_min_isr());
        if self.replica.with_tenure(|it| is_alone(it) || is_under_min_isr(it)) {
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
