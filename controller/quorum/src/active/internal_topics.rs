//! Adds replicas to internal topics once more brokers are in service, some partitions at a time.
//!
//! Owns the schedule. `decide::internal_replication_raises` chooses the partitions and their new replicas. Each move is
//! an ordinary reassignment, which the usual tools show and cancel.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use tokio::sync::oneshot;
use weir_controller::decide::{AlterPartitionReassignmentsRequest, internal_replication_raises};

use super::{ActiveController, Submission};

/// Partitions of internal topics that may be under reassignment at a time.
const MAX_IN_PROGRESS: usize = 20;

/// Delay of the first round after brokers have come into service: others may be about to follow, and one move is less
/// work than two.
const SETTLE: Duration = Duration::from_secs(1);

/// Pause between rounds, until no internal topic needs more replicas.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// Schedule of the rounds.
#[derive(Debug, Default)]
pub(crate) struct InternalTopics {
    due: Option<Instant>,
}

impl InternalTopics {
    /// Schedules a round: there are brokers for more replicas.
    pub(super) fn on_brokers_came(&mut self, now: Instant) {
        self.due.get_or_insert(now + SETTLE);
    }

    pub(super) fn on_inactive(&mut self) {
        self.due = None;
    }

    fn on_round(&mut self, now: Instant, is_done: bool) {
        self.due = (!is_done).then(|| now + ROUND_INTERVAL);
    }

    /// Time of the next round; `None` until brokers come into service.
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }
}

/// Starts as many reassignments as [`MAX_IN_PROGRESS`] allows.
pub(super) async fn raise_internal_topics(active: &mut ActiveController) {
    let image = active.publication.image();
    let wanted = &active.context.defaults.internal_replication;
    let is_done = internal_replication_raises(&image, wanted, usize::MAX).is_empty();
    let partitions = internal_replication_raises(&image, wanted, MAX_IN_PROGRESS);
    active.internal_topics.on_round(Instant::now(), is_done);
    if partitions.is_empty() {
        return;
    }
    let count = partitions.len();
    let brokers = image.broker_count();
    let (answer, answered) = oneshot::channel();
    let request =
        AlterPartitionReassignmentsRequest { partitions, allow_replication_factor_change: true, is_planned: true };
    active.serve(VecDeque::from([Submission { request: request.into(), answer }])).await;
    // The answer may follow a hand-over, which needs the loop.
    let log = async move {
        match answered.await {
            Ok(Ok(_)) => {
                tracing::info!(partitions = count, brokers, "internal topics get more replicas: more brokers serve")
            }
            Ok(Err(error)) => tracing::warn!(%error, "internal topics could not be given more replicas"),
            Err(_) => {
                tracing::error!("the request to give internal topics more replicas was dropped without an answer")
            }
        }
    };
    tokio::spawn(log.boxed());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_that_come_together_are_looked_at_once() {
        let now = Instant::now();
        let mut topics = InternalTopics::default();
        assert_eq!(topics.due(), None);
        topics.on_brokers_came(now);
        topics.on_brokers_came(now + SETTLE / 2);
        assert_eq!(topics.due(), Some(now + SETTLE));
    }

    #[test]
    fn rounds_follow_each_other_until_nothing_is_left() {
        let now = Instant::now();
        let mut topics = InternalTopics::default();
        topics.on_round(now, false);
        assert_eq!(topics.due(), Some(now + ROUND_INTERVAL));
        topics.on_round(now, true);
        assert_eq!(topics.due(), None);
    }
}
