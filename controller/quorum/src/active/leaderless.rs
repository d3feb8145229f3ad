//! Elects leaders for partitions that could have one and have none, because a change in parts was interrupted or a
//! config change affected more partitions than fit into one change.
//!
//! Owns the schedule. A round follows each such change, and the start of each term, because the former active
//! controller may have died during one. `decide::ElectLeaderlessRequest` elects the leaders.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use weir_controller::decide::{ControllerResponse, ElectLeaderlessRequest};

use super::{ActiveController, MAX_RECORDS_PER_PART, Submission};

/// Delay of a round, which lets more urgent requests go first.
const SETTLE: Duration = Duration::from_secs(1);

/// Schedule of the rounds.
#[derive(Debug, Default)]
pub(crate) struct LeaderlessElections {
    due: Option<Instant>,
}

impl LeaderlessElections {
    /// Schedules a round, because a term begins or partitions may have been left without a leader.
    pub(super) fn schedule_round(&mut self, now: Instant) {
        self.due = Some(now + SETTLE);
    }

    pub(super) fn on_inactive(&mut self) {
        self.due = None;
    }

    /// Schedules the next round after one that changed `changed` partitions; `None` if the round failed.
    fn on_round(&mut self, now: Instant, changed: Option<usize>) {
        self.due = match changed {
            Some(changed) => (changed == MAX_RECORDS_PER_PART).then_some(now),
            None => Some(now + SETTLE),
        };
    }

    /// Time of the next round; `None` once nothing is left.
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }
}

/// Elects leaders for at most [`MAX_RECORDS_PER_PART`] partitions.
pub(super) async fn elect_leaderless(active: &mut ActiveController) {
    let (answer, answered) = oneshot::channel();
    let request = ElectLeaderlessRequest { limit: MAX_RECORDS_PER_PART };
    active.serve(VecDeque::from([Submission { request: request.into(), answer }])).await;
    let changed = match answered.await {
        Ok(Ok(ControllerResponse::ElectLeaderless(changed))) => Some(changed),
        Ok(Ok(other)) => {
            tracing::error!(?other, "unexpected answer to the request to elect leaders");
            None
        }
        // The next round tries again, as long as this node leads.
        Ok(Err(error)) => {
            tracing::debug!(%error, "partitions without a leader could not be given one");
            None
        }
        Err(_) => {
            tracing::error!("the request to elect leaders was dropped without an answer");
            None
        }
    };
    if let Some(partitions @ 1..) = changed {
        tracing::info!(partitions, "elected leaders where there were none");
    }
    active.leaderless.on_round(Instant::now(), changed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_follow_each_other_at_once_until_nothing_is_left_and_later_where_one_failed() {
        let now = Instant::now();
        let mut elections = LeaderlessElections::default();
        assert_eq!(elections.due(), None);
        elections.schedule_round(now);
        assert_eq!(elections.due(), Some(now + SETTLE));
        elections.on_round(now, Some(MAX_RECORDS_PER_PART));
        assert_eq!(elections.due(), Some(now));
        elections.on_round(now, None);
        assert_eq!(elections.due(), Some(now + SETTLE));
        elections.on_round(now, Some(MAX_RECORDS_PER_PART - 1));
        assert_eq!(elections.due(), None);
    }
}
