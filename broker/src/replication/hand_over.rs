//! Takes this broker through the steps of a hand-over, at the active controller's call.
//!
//! It polls, because a hand-over is rare and must add no work to appends and fetches.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use weir_controller::hand_over::{Notice, Step};
use weir_quorum::{LocalReplicas, PeerFuture};

use crate::partition::PartitionTable;

const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Longest delay of Metadata after [`Step::Drain`]: its limit, and some time for the election.
const METADATA_PATIENCE: Duration = Duration::from_secs(2);

/// Time after a step in which a producer may still send to the old leader.
const ERRORS_UNDER_WAY: Duration = Duration::from_millis(500);

/// The time until which Metadata is not answered, because producers must first get the errors of their held writes.
#[derive(Clone, Debug, Default)]
pub(crate) struct MetadataHold(watch::Sender<Option<Instant>>);

impl MetadataHold {
    fn on_step(&self, step: Step) {
        match step {
            Step::Drain => drop(self.0.send_replace(Some(Instant::now() + METADATA_PATIENCE))),
            Step::End => drop(self.0.send_replace(None)),
            Step::Finish | Step::Resume | Step::Settle => {}
        }
    }

    /// Whether an answer must wait.
    pub(crate) fn is_on(&self) -> bool {
        self.0.borrow().is_some_and(|until| Instant::now() < until)
    }

    /// Waits for the end of the present hold. A later hand-over does not prolong the wait.
    pub(crate) async fn wait(&self) {
        let mut changes = self.0.subscribe();
        let until = *changes.borrow_and_update();
        if let Some(until) = until {
            // The limit ends it too.
            let _ = timeout_at(until, changes.changed()).await;
        }
    }
}

/// This broker's part in hand-overs.
pub(super) struct HandOvers {
    /// The controller outlives the partitions.
    pub(super) partitions: Weak<PartitionTable>,
    pub(super) metadata: MetadataHold,
}

impl LocalReplicas for HandOvers {
    fn hand_over(&self, step: Step, notices: Vec<Notice>) -> PeerFuture<bool> {
        self.metadata.on_step(step);
        let partitions = self.partitions.upgrade();
        Box::pin(async move {
            let Some(partitions) = partitions else { return true };
            partitions.local().note_hand_over(step.limit() + ERRORS_UNDER_WAY);
            timeout(step.limit(), take_step(partitions, step, notices)).await.is_ok()
        })
    }
}

async fn take_step(partitions: Arc<PartitionTable>, step: Step, notices: Vec<Notice>) {
    let find = |notice: Notice| Some((partitions.get(notice.topic_id, notice.partition)?, notice));
    let mut waiting: Vec<_> = notices.into_iter().filter_map(find).collect();
    let mut begun = Vec::with_capacity(waiting.len());
    loop {
        let taken = waiting.extract_if(.., |(partition, notice)| partition.take_hand_over_step(step, notice));
        begun.extend(taken.map(|(partition, _)| partition));
        begun.retain(|partition| !partition.is_hand_over_step_done(step));
        let has_writes_to_answer = step == Step::Settle && partitions.local().holds_writes();
        if waiting.is_empty() && begun.is_empty() && !has_writes_to_answer {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}
