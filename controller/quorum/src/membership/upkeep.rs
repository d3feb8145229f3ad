//! Changes of the quorum's members that its leader makes without a request.
//!
//! The leader finishes a change that a former leader left half made, because a joint membership needs a majority of
//! both its halves. It updates its own endpoints if it came back at another address. It removes learners that have long
//! been silent; one that is live after all joins again. It logs which voters are away.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use weir_protocol::ids::BrokerId;

use super::{MembershipChanges, is_joint};
use crate::raft::status::acknowledged_ago;
use crate::raft::types::{ControllerNode, Membership, RaftNodeId};

/// Delay before the next attempt to finish a half-made change.
const FINISH_INTERVAL: Duration = Duration::from_secs(1);

/// Silence after which a voter is logged as away; longer than a restart.
pub(super) const VOTER_PATIENCE: Duration = Duration::from_secs(10);

/// Checks for silent members in the time after which their silence counts.
const SILENCE_CHECKS_PER_PATIENCE: u32 = 5;

impl MembershipChanges {
    /// Longest wait until the next check; `None` if there is nothing to check, as on a node that does not lead.
    pub(super) fn pause(&self) -> Option<Duration> {
        let membership = self.membership();
        if !self.leads() {
            return None;
        }
        let learners = membership
            .non_write_voter_ids()
            .next()
            .map(|_| self.silent_learners.patience() / SILENCE_CHECKS_PER_PATIENCE);
        let voters = membership.voter_ids().nth(1).map(|_| self.silent_voters.patience() / SILENCE_CHECKS_PER_PATIENCE);
        let left_to_do = is_joint(&membership) || self.has_moved(&membership);
        let left_to_do = left_to_do.then_some(FINISH_INTERVAL);
        let unregistered = (!self.unregistered.is_empty()).then_some(self.live_within);
        [learners, voters, left_to_do, unregistered].into_iter().flatten().min()
    }

    /// Does all work that is due.
    pub(super) async fn run_upkeep(&mut self) {
        self.finish_joint().await;
        self.update_own_address().await;
        self.forget_silent_learners().await;
        self.log_silent_voters();
    }

    /// Finishes a change that stopped between its two steps, because its caller gave up or its leader died.
    async fn finish_joint(&self) {
        let membership = self.membership();
        if !self.leads() || !is_joint(&membership) {
            return;
        }
        // Adding no voter runs the second step alone. It is no longer known whether the removed voters should stay as
        // learners, so they do.
        match self.change(ChangeMembers::AddVoterIds(BTreeSet::new()), true).await {
            Ok(()) => tracing::info!("finished a change of the voters that was left incomplete"),
            Err(error) => tracing::debug!(%error, "a change of the voters is still incomplete"),
        }
    }

    /// Whether this node's endpoints differ from those in the membership.
    fn has_moved(&self, membership: &Membership) -> bool {
        membership.get_node(&self.own_id()).is_some_and(|known| known.endpoints != self.context.endpoints)
    }

    /// Updates the endpoints of a leader that came back at another address. A follower asks the leader for this; a
    /// leader has no other node to ask.
    async fn update_own_address(&self) {
        let membership = self.membership();
        if !self.leads() || is_joint(&membership) || !self.has_moved(&membership) {
            return;
        }
        let node = ControllerNode { endpoints: self.context.endpoints.clone() };
        match self.change(ChangeMembers::SetNodes(BTreeMap::from([(self.own_id(), node)])), false).await {
            Ok(()) => tracing::info!("this node leads the metadata quorum from another address than before"),
            Err(error) => tracing::debug!(%error, "the members do not know yet where this node is"),
        }
    }

    /// The other voters, or the learners, each with the time since its last acknowledgement.
    fn heard(&self, voters: bool) -> Vec<(RaftNodeId, Option<Duration>)> {
        let metrics = self.context.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let ids: Vec<_> =
            if voters { membership.voter_ids().collect() } else { membership.non_write_voter_ids().collect() };
        let others = ids.into_iter().filter(|id| *id != metrics.id);
        others.map(|id| (id, acknowledged_ago(&metrics, &id))).collect()
    }

    /// Logs once that a voter is away, and once that it is back. If a few more are lost, the metadata cannot be
    /// changed.
    fn log_silent_voters(&mut self) {
        if !self.leads() {
            self.away.clear();
            return self.silent_voters.reset();
        }
        let others = self.heard(true);
        let silent = self.silent_voters.find_silent(std::time::Instant::now(), &others);
        let voters = others.len() + 1;
        let may_be_lost = (voters - silent.len()).saturating_sub(voters / 2 + 1);
        let is_majority_away = (voters - silent.len()) * 2 <= voters;
        for voter in silent.difference(&self.away) {
            let advice = if is_majority_away {
                "no metadata can be changed until a majority runs; if their disks are lost, see `weir recover-quorum`"
            } else {
                "if it does not come back, `weir cluster remove-voter` removes it as a voter"
            };
            tracing::warn!(%voter, voters, away = silent.len(), may_be_lost, "a voter of the metadata quorum is unreachable; {advice}");
        }
        let back = self.away.difference(&silent).filter(|voter| others.iter().any(|(id, _)| id == *voter));
        for voter in back {
            tracing::info!(%voter, voters, away = silent.len(), "a voter of the metadata quorum answers again");
        }
        self.away = silent;
    }

    async fn forget_silent_learners(&mut self) {
        if !self.leads() {
            self.unregistered.clear();
            return self.silent_learners.reset();
        }
        let learners = self.heard(false);
        let mut silent = self.silent_learners.find_silent(std::time::Instant::now(), &learners);
        let image = self.context.publication.image();
        let is_learner = |broker: BrokerId| learners.iter().any(|(learner, _)| learner.node_id == broker);
        // A broker that still runs has registered again by now.
        self.unregistered.retain(|broker| image.broker(*broker).is_none() && is_learner(*broker));
        let is_silent = |ago: &Option<Duration>| ago.is_none_or(|ago| ago >= self.live_within);
        let left = learners.iter().filter(|(id, ago)| self.unregistered.contains(&id.node_id) && is_silent(ago));
        silent.extend(left.map(|(id, _)| *id));
        if silent.is_empty() || is_joint(&self.membership()) {
            return;
        }
        let names = silent.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        match self.change(ChangeMembers::RemoveNodes(silent), true).await {
            Ok(()) => tracing::info!(nodes = %names, "removed unreachable observers"),
            Err(error) => tracing::warn!(nodes = %names, %error, "could not remove unreachable observers"),
        }
    }
}
