//! Takes this broker's replicas through the steps of a hand-over, at the active controller's call.
//!
//! It polls, because a hand-over is rare and must add no work to appends and fetches.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use weir_controller::hand_over::{Notice, Step};
use weir_controller::image::MetadataImage;
use weir_quorum::{LocalReplicas, PeerFuture};

use crate::partition::{Partition, PartitionTable};

const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Longest delay of a Metadata answer after a step.
const ELECTION_PATIENCE: Duration = Duration::from_secs(1);

/// The elections that a hand-over has announced.
///
/// A producer that was rejected asks for the leader at once. If the answer named the old one, the producer would use up its
/// retries there, and learn of the new one with batches in flight. So Metadata waits for the elections.
#[derive(Debug, Default)]
pub(crate) struct PendingElections(Mutex<Option<(Vec<Notice>, Instant)>>);

impl PendingElections {
    fn on_step(&self, step: Step, notices: &[Notice]) {
        match step {
            Step::Finish => {}
            Step::Drain | Step::Release => {
                *self.0.lock() = Some((notices.to_vec(), Instant::now() + ELECTION_PATIENCE))
            }
            Step::Resume => *self.0.lock() = None,
        }
    }

    /// The time until which to wait for newer metadata than `image`, if it lacks one of the elections.
    pub(crate) fn wait_until(&self, image: &MetadataImage, now: Instant) -> Option<Instant> {
        let is_pending = |notice: &Notice| {
            image.partition(notice.topic_id, notice.partition).is_some_and(|it| it.leader_epoch <= notice.leader_epoch)
        };
        let mut pending = self.0.lock();
        pending.take_if(|(notices, until)| *until <= now || !notices.iter().any(is_pending));
        pending.as_ref().map(|(_, until)| *until)
    }
}

/// This broker's part in hand-overs.
pub(super) struct HandOvers {
    /// The controller outlives the partitions.
    pub(super) partitions: Weak<PartitionTable>,
    pub(super) elections: Arc<PendingElections>,
}

impl LocalReplicas for HandOvers {
    fn hand_over(&self, step: Step, notices: Vec<Notice>) -> PeerFuture<bool> {
        self.elections.on_step(step, &notices);
        let table = self.partitions.upgrade();
        let find = |notice: Notice| Some((table.as_ref()?.get(notice.topic_id, notice.partition)?, notice));
        let replicas = notices.into_iter().filter_map(find).collect();
        Box::pin(async move { timeout(step.limit(), take_step(step, replicas)).await.is_ok() })
    }
}

async fn take_step(step: Step, mut waiting: Vec<(Arc<Partition>, Notice)>) {
    let mut begun = Vec::with_capacity(waiting.len());
    loop {
        let taken = waiting.extract_if(.., |(partition, notice)| partition.take_hand_over_step(step, notice));
        begun.extend(taken.map(|(partition, _)| partition));
        begun.retain(|partition| !partition.is_hand_over_step_done(step));
        if waiting.is_empty() && begun.is_empty() {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}
