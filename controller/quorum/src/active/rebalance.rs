//! Automatic return of leaderships to their preferred replicas, some at a time.
//!
//! Owns when the active controller starts a round, and how many leaderships move together.
//! `decide::returnable_leaderships` decides which may move. Kafka: `auto.leader.rebalance.enable`,
//! `leader.imbalance.check.interval.seconds`.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use tokio::sync::oneshot;
use weir_controller::decide::{ElectLeadersRequest, ElectionType, returnable_leaderships};

use super::{ActiveController, Submission};

/// Most leaderships that return in one change, so that clients look for a few new leaders at a time and not for all.
const MAX_LEADERS_A_ROUND: usize = 100;

/// Delay before the next round while there are more leaderships to return.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// Schedule of the rounds on the active controller.
#[derive(Debug)]
pub(crate) struct LeaderRebalance {
    interval: Option<Duration>,
    due: Option<Instant>,
}

impl LeaderRebalance {
    /// Without an interval leaderships stay where they are.
    pub(crate) fn new(interval: Option<Duration>) -> Self {
        Self { interval, due: None }
    }

    pub(super) fn on_active(&mut self, now: Instant) {
        self.due = self.interval.and_then(|interval| now.checked_add(interval));
    }

    pub(super) fn on_inactive(&mut self) {
        self.due = None;
    }

    fn on_round(&mut self, now: Instant, returned: usize) {
        let more = returned == MAX_LEADERS_A_ROUND;
        self.due = self
            .interval
            .and_then(|interval| now.checked_add(if more { ROUND_INTERVAL.min(interval) } else { interval }));
    }

    /// Time of the next round; `None` without an interval or with an endless one, and on a node that is not the active controller.
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }
}

/// Returns some leaderships to their preferred replicas.
pub(super) async fn return_leaderships(active: &mut ActiveController) {
    let image = active.publication.image();
    let partitions: Vec<_> = returnable_leaderships(&image, &active.full_log_dirs).take(MAX_LEADERS_A_ROUND).collect();
    let returned = partitions.len();
    active.rebalance.on_round(Instant::now(), returned);
    if returned == 0 {
        return;
    }
    let (answer, answered) = oneshot::channel();
    let request = ElectLeadersRequest::new(ElectionType::Preferred, Some(partitions));
    active.serve(VecDeque::from([Submission { request: request.into(), answer }])).await;
    // The answer follows a hand-over, which needs the loop.
    let log = async move {
        match answered.await {
            Ok(Ok(_)) => tracing::info!(returned, "returned leaderships to their preferred replicas"),
            Ok(Err(error)) => tracing::warn!(%error, "leaderships could not be returned to their preferred replicas"),
            Err(_) => tracing::error!("the request to return leaderships got no answer"),
        }
    };
    tokio::spawn(log.boxed());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_round_is_followed_by_another_soon_and_a_last_one_after_the_interval() {
        let (now, interval) = (Instant::now(), Duration::from_secs(300));
        let mut rebalance = LeaderRebalance::new(Some(interval));
        assert_eq!(rebalance.due(), None);
        rebalance.on_active(now);
        assert_eq!(rebalance.due(), Some(now + interval));
        rebalance.on_round(now, MAX_LEADERS_A_ROUND);
        assert_eq!(rebalance.due(), Some(now + ROUND_INTERVAL));
        rebalance.on_round(now, 3);
        assert_eq!(rebalance.due(), Some(now + interval));
        rebalance.on_inactive();
        assert_eq!(rebalance.due(), None);
    }

    #[test]
    fn leaderships_stay_where_they_are_if_that_is_wished() {
        let mut rebalance = LeaderRebalance::new(None);
        rebalance.on_active(Instant::now());
        assert_eq!(rebalance.due(), None);
    }
}
