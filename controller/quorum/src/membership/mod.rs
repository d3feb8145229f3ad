//! Changes of the quorum's members and voters, on the node that leads.
//!
//! openraft changes its membership one step after the other, so requests wait in a queue. All waiting requests are
//! taken together, and all joining nodes become learners in one change. A learner that should vote is promoted once it
//! is live and its log is close to the leader's. If it is a known node that came back with an empty directory, the same
//! change removes the lost directory.
//!
//! Voters change only if a majority of the new voters is live. A change takes effect as soon as it is in the log, so a
//! quorum that it leaves without a majority could not even revert it. A removed voter stays as a learner, so that a
//! broker on the same node goes on (Kafka: an observer). A node whose vote an operator removed does not get it back
//! because a configuration names the node (`decide::note_vote`).
//!
//! No membership change runs between a decision and its commit (see `active`), so the record of a registration gets the
//! offset that the decision returned as its broker epoch.
//!
//! | file | owns |
//! |---|---|
//! | `queue` | the requests, and their errors |
//! | `upkeep`, `silence` | changes that the leader makes without a request; members that are silent |

pub(super) mod queue;
mod silence;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, ServerState};
use tokio::sync::{Mutex, mpsc};
use weir_controller::decide::removed_voters;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use self::queue::{Joining, MembershipQueue, Request, VoterChangeError};
use self::silence::SilentMembers;
use self::upkeep::VOTER_PATIENCE;
use super::active::Proposing;
use super::peers::rpc::{Join, JoinAnswer};
use super::publisher::Publication;
use super::raft::RaftNode;
use super::raft::hand_over::hand_over;
use super::raft::status::{acknowledged_ago, known_leader};
use super::raft::timing::QuorumTiming;
use super::raft::types::{ControllerEndpoint, ControllerNode, Membership, RaftNodeId};
use super::start::formation::ConfiguredVoters;

/// Most requests that are served together.
const MAX_CHANGES_TOGETHER: usize = 1_024;

/// Most entries that a learner may lack when it becomes a voter.
const PROMOTION_LAG_ENTRIES: u64 = 100;

/// Time limit of one change. After it the caller is told that the outcome is unknown.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval between checks whether a new voter has caught up, or whether a majority answers.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(20);

/// Heartbeat intervals within which a live member has acknowledged something. Only a live member is given a vote, and a
/// live voter cannot be replaced by another directory.
const LIVE_WITHIN_HEARTBEATS: u32 = 4;

type Change = ChangeMembers<RaftNodeId, ControllerNode>;

/// Proof that a majority of the voters after a change answers this leader. Only `check_majority` makes one.
struct LiveMajority;

/// Parts of the controller that membership changes need.
pub(super) struct MembershipContext {
    pub(super) raft: RaftNode,
    pub(super) publication: Arc<Publication>,
    /// Controller listeners of this node.
    pub(super) endpoints: Vec<ControllerEndpoint>,
    /// Voters that this node's configuration names. They are promoted without an operator.
    pub(super) voters: ConfiguredVoters,
    /// Whether every other controller is promoted without an operator, too.
    pub(super) auto_join: bool,
    pub(super) timing: QuorumTiming,
    pub(super) proposing: Arc<Mutex<Proposing>>,
}

/// Serves the queue of membership changes.
pub(crate) struct MembershipChanges {
    context: MembershipContext,
    requests: mpsc::Receiver<Request>,
    silent_learners: SilentMembers,
    silent_voters: SilentMembers,
    /// Voters that were logged as away.
    away: BTreeSet<RaftNodeId>,
    /// Unregistered brokers whose node is still a learner.
    unregistered: BTreeSet<BrokerId>,
    /// Longest time since the last acknowledgement of a live member.
    live_within: Duration,
}

impl MembershipChanges {
    pub(super) fn new(context: MembershipContext) -> (Self, MembershipQueue) {
        let (queue, requests) = MembershipQueue::new();
        let changes = Self {
            requests,
            silent_learners: SilentMembers::new(context.timing.learner_patience),
            silent_voters: SilentMembers::new(VOTER_PATIENCE),
            away: BTreeSet::new(),
            unregistered: BTreeSet::new(),
            live_within: context.timing.heartbeat_interval * LIVE_WITHIN_HEARTBEATS,
            context,
        };
        (changes, queue)
    }

    /// Serves until the queue closes or openraft ends. Voter changes that still wait are then answered with
    /// `NotController`, joins with `Pending`.
    pub(crate) async fn run(mut self) {
        let mut waiting = Vec::new();
        let mut roles = self.context.raft.server_metrics();
        loop {
            let pause = self.pause();
            tokio::select! {
                taken = self.requests.recv_many(&mut waiting, MAX_CHANGES_TOGETHER) => match taken {
                    0 => return,
                    _ => self.serve(std::mem::take(&mut waiting)).await,
                },
                changed = roles.changed() => if changed.is_err() {
                    return;
                },
                () = tokio::time::sleep(pause.unwrap_or(Duration::MAX)), if pause.is_some() => {}
            }
            self.run_upkeep().await;
        }
    }

    async fn serve(&mut self, requests: Vec<Request>) {
        let mut joins = Vec::new();
        for request in requests {
            match request {
                Request::Join(joining) => joins.push(joining),
                // The caller may have gone.
                Request::Add(voter, at, answer) => drop(answer.send(self.add(voter, at).await)),
                Request::Remove(voter, answer) => drop(answer.send(self.remove(voter).await)),
                Request::Unregistered(broker) => drop(self.unregistered.insert(broker)),
            }
        }
        self.join(joins).await;
    }

    async fn join(&self, joins: Vec<Joining>) {
        if joins.is_empty() {
            return;
        }
        if !self.leads() {
            let leader = known_leader(&self.context.raft);
            joins.into_iter().for_each(|joining| drop(joining.answer.send(JoinAnswer::NotLeader(leader.clone()))));
            return;
        }
        let membership = self.membership();
        let mut welcome = Vec::new();
        let mut nodes = BTreeMap::new();
        for joining in joins {
            let Joining { node, join, .. } = &joining;
            if let Some(live) = self.live_duplicate(&membership, *node) {
                tracing::warn!(%node, %live, "rejected a node: another one has the same node.id and is running");
                let reason = format!("voter {live} has the same node.id and is running; two nodes cannot share it");
                // The caller may have gone.
                drop(joining.answer.send(JoinAnswer::Denied(reason)));
                continue;
            }
            if membership.get_node(node).is_none_or(|known| known.endpoints != join.endpoints) {
                nodes.insert(*node, ControllerNode { endpoints: join.endpoints.clone() });
            }
            welcome.push(joining);
        }
        if !nodes.is_empty() {
            let names = nodes.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            // A known node that moved keeps its vote; only its endpoints change.
            match self.change(ChangeMembers::SetNodes(nodes), false).await {
                Ok(()) => tracing::info!(nodes = %names, "added nodes to the metadata quorum"),
                Err(error) => tracing::warn!(nodes = %names, %error, "could not add nodes to the metadata quorum"),
            }
        }
        for Joining { node, join, answer } in welcome {
            // The node may have gone; it asks again.
            let _ = answer.send(self.answer_join(node, &join).await);
        }
    }

    /// Answers a node that asked to join, once it should be at least a learner.
    async fn answer_join(&self, node: RaftNodeId, join: &Join) -> JoinAnswer {
        let membership = self.membership();
        if membership.get_node(&node).is_none() {
            return JoinAnswer::Pending;
        }
        let is_voter = membership.voter_ids().any(|voter| voter == node);
        if is_voter && join.endpoints.is_empty() {
            return self.retire(node).await;
        }
        if is_voter || !join.to_vote {
            return JoinAnswer::Joined;
        }
        let replaced = membership.voter_ids().filter(|voter| voter.node_id == node.node_id).into_set();
        if replaced.is_empty() && !self.gets_vote_automatically(node.node_id) {
            // The node can vote, but only an operator may give it a vote.
            return JoinAnswer::Joined;
        }
        if !self.has_caught_up(node) {
            return JoinAnswer::Pending;
        }
        let change = ChangeMembers::Batch(vec![
            ChangeMembers::AddVoterIds(BTreeSet::from([node])),
            ChangeMembers::RemoveVoters(replaced.clone()),
        ]);
        let others = membership.voter_ids().filter(|voter| !replaced.contains(voter));
        let checked = self.check_majority(others.chain([node]).into_set());
        let replaced = replaced.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let changed = match checked {
            // The replaced directory is lost for good, so it does not stay as a learner.
            Ok(majority) => self.change_voters(change, false, majority).await,
            Err(error) => Err(error),
        };
        match changed {
            Ok(()) => {
                tracing::info!(%node, %replaced, "a node became a voter of the metadata quorum");
                JoinAnswer::Joined
            }
            Err(error) => {
                tracing::warn!(%node, %error, "a node could not become a voter of the metadata quorum");
                JoinAnswer::Pending
            }
        }
    }

    /// Removes the vote of a node that came back as a broker only: no node could dial it if it became leader.
    async fn retire(&self, node: RaftNodeId) -> JoinAnswer {
        let others = self.membership().voter_ids().filter(|voter| *voter != node).into_set();
        let majority = match self.check_majority(others) {
            Ok(majority) => majority,
            Err(error) => {
                return JoinAnswer::Denied(format!(
                    "it is a voter but no longer a controller, and cannot be removed as a voter: {error}; start it as a controller until it can"
                ));
            }
        };
        match self.change_voters(ChangeMembers::RemoveVoters(BTreeSet::from([node])), true, majority).await {
            Ok(()) => {
                tracing::info!(%node, "a node that is no longer a controller was removed as a voter");
                JoinAnswer::Joined
            }
            Err(error) => {
                tracing::warn!(%node, %error, "could not remove a voter that is no longer a controller");
                JoinAnswer::Pending
            }
        }
    }

    /// Whether the configuration gives a node a vote that no operator has removed.
    fn gets_vote_automatically(&self, node: BrokerId) -> bool {
        let is_meant = self.context.auto_join || self.context.voters.names(node);
        is_meant && !removed_voters(&self.context.publication.image()).contains(&node)
    }

    async fn add(&self, voter: RaftNodeId, at: Vec<ControllerEndpoint>) -> Result<(), VoterChangeError> {
        self.check_leads()?;
        let membership = self.membership();
        // Two voters on one node would fail together but count as two.
        if let Some(known) = membership.voter_ids().find(|known| known.node_id == voter.node_id) {
            return Err(VoterChangeError::DuplicateVoter(known));
        }
        if membership.get_node(&voter).is_some_and(|known| known.endpoints.is_empty()) {
            let reason = format!("node {} is not a controller: it has no controller listener", voter.node_id);
            return Err(VoterChangeError::Refused(reason));
        }
        let unknown = membership.get_node(&voter).is_none();
        if unknown {
            let node = BTreeMap::from([(voter, ControllerNode { endpoints: at })]);
            self.change(ChangeMembers::AddNodes(node), false).await?;
        }
        let added = self.promote(voter).await;
        if added.is_err() && unknown && self.leads() {
            // The voter was not added, so the learner made for it is removed again.
            let forgotten = self.change(ChangeMembers::RemoveNodes(BTreeSet::from([voter])), false).await;
            tracing::debug!(node = %voter, ?forgotten, "removing the learner that was made for a voter that could not be added");
        }
        match &added {
            Ok(()) => tracing::info!(%voter, "an operator added a controller as a voter of the metadata quorum"),
            Err(error) => {
                tracing::warn!(%voter, %error, "could not add a controller as a voter of the metadata quorum")
            }
        }
        added
    }

    /// Gives a learner a vote once it is live and has caught up.
    async fn promote(&self, learner: RaftNodeId) -> Result<(), VoterChangeError> {
        let caught_up = async {
            while !self.has_caught_up(learner) {
                self.check_leads()?;
                tokio::time::sleep(CATCH_UP_INTERVAL).await;
            }
            Ok(())
        };
        let behind = |_| VoterChangeError::TimedOut(format!("node {learner} does not answer, or does not catch up"));
        tokio::time::timeout(CHANGE_TIMEOUT, caught_up).await.map_err(behind)??;
        let majority = self.check_majority(self.membership().voter_ids().chain([learner]).into_set())?;
        self.change_voters(ChangeMembers::AddVoterIds(BTreeSet::from([learner])), false, majority).await
    }

    async fn remove(&self, voter: RaftNodeId) -> Result<(), VoterChangeError> {
        self.check_leads()?;
        let voters = self.membership().voter_ids().into_set();
        if !voters.contains(&voter) {
            return Err(VoterChangeError::VoterNotFound(voter));
        }
        if voters.len() == 1 {
            return Err(VoterChangeError::LastVoter(voter));
        }
        let majority = self.until_majority(voters.into_iter().filter(|other| *other != voter).into_set()).await?;
        if voter == self.own_id() {
            // A leader without a vote would go on leading. So this node first hands over: its successor takes the vote,
            // and this node stays a member throughout.
            let _no_proposal = self.context.proposing.lock().await;
            hand_over(&self.context.raft).await;
            self.check_leads()?;
        }
        // If no successor takes over in time, this node leaves the quorum, another voter becomes leader, and this node
        // joins again.
        let stays = voter != self.own_id();
        self.change_voters(ChangeMembers::RemoveVoters(BTreeSet::from([voter])), stays, majority).await?;
        tracing::info!(%voter, "an operator removed a voter from the metadata quorum");
        Ok(())
    }

    /// Repeats [`Self::check_majority`] for a while, because a leader that was just elected has not heard all voters
    /// yet.
    async fn until_majority(&self, voters: BTreeSet<RaftNodeId>) -> Result<LiveMajority, VoterChangeError> {
        let begun = std::time::Instant::now();
        loop {
            match self.check_majority(voters.clone()) {
                Err(_) if begun.elapsed() < self.live_within => tokio::time::sleep(CATCH_UP_INTERVAL).await,
                outcome => return outcome,
            }
        }
    }

    /// Checks that `voters` could commit: a majority of them answers this leader.
    fn check_majority(&self, voters: BTreeSet<RaftNodeId>) -> Result<LiveMajority, VoterChangeError> {
        let live = voters.iter().filter(|voter| self.is_live(voter)).count();
        if live * 2 > voters.len() {
            Ok(LiveMajority)
        } else {
            Err(VoterChangeError::NoMajority { voters: voters.len(), live })
        }
    }

    /// Makes a change that chooses no voter: one of learners or addresses, or the second step of an earlier change.
    async fn change(&self, change: Change, retained: bool) -> Result<(), VoterChangeError> {
        let chooses_voters = match &change {
            ChangeMembers::AddNodes(_) | ChangeMembers::SetNodes(_) | ChangeMembers::RemoveNodes(_) => false,
            ChangeMembers::AddVoterIds(voters) => !voters.is_empty(),
            _ => true,
        };
        assert!(!chooses_voters, "voters change only if a majority of the new ones answers: {change}");
        self.propose(change, retained).await
    }

    async fn change_voters(&self, change: Change, retained: bool, _: LiveMajority) -> Result<(), VoterChangeError> {
        self.propose(change, retained).await
    }

    /// Proposes a change, and waits for its commit. Voters that it removes stay as learners if `retained` is set.
    async fn propose(&self, change: Change, retained: bool) -> Result<(), VoterChangeError> {
        let mut proposing = self.context.proposing.lock().await;
        let changed = self.context.raft.change_membership(change, retained);
        let Ok(changed) = tokio::time::timeout(CHANGE_TIMEOUT, changed).await else {
            // The entry of this change may be in the log.
            proposing.unsettled = true;
            return Err(VoterChangeError::TimedOut("a majority of the voters does not answer".into()));
        };
        match changed {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(
                ClientWriteError::ForwardToLeader(forward) | ClientWriteError::LogEntryDiscarded(forward),
            )) => Err(VoterChangeError::NotController { leader: forward.leader_id }),
            Err(other) => Err(VoterChangeError::Refused(other.to_string())),
        }
    }

    fn own_id(&self) -> RaftNodeId {
        self.context.raft.server_metrics().borrow_watched().id
    }

    fn membership(&self) -> Membership {
        self.context.raft.server_metrics().borrow_watched().membership_config.membership().clone()
    }

    fn leads(&self) -> bool {
        self.context.raft.server_metrics().borrow_watched().state == ServerState::Leader
    }

    fn check_leads(&self) -> Result<(), VoterChangeError> {
        if self.leads() {
            return Ok(());
        }
        let leader = self.context.raft.server_metrics().borrow_watched().current_leader;
        Err(VoterChangeError::NotController { leader })
    }

    /// Finds a live voter with the same `node.id` and another directory.
    fn live_duplicate(&self, membership: &Membership, node: RaftNodeId) -> Option<RaftNodeId> {
        let mut others = membership.voter_ids().filter(|voter| voter.node_id == node.node_id && *voter != node);
        others.find(|voter| self.is_live(voter))
    }

    fn is_live(&self, voter: &RaftNodeId) -> bool {
        let metrics = self.context.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.id == *voter || acknowledged_ago(&metrics, voter).is_some_and(|ago| ago < self.live_within)
    }

    /// Whether a learner could vote at once. A learner that is not live could not, even if its log was complete.
    fn has_caught_up(&self, node: RaftNodeId) -> bool {
        if !self.is_live(&node) {
            return false;
        }
        let metrics = self.context.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.as_ref().and_then(|replication| *replication.get(&node)?);
        let last = metrics.last_log_index.unwrap_or(0);
        matched.is_some_and(|matched| last.saturating_sub(matched.index()) <= PROMOTION_LAG_ENTRIES)
    }
}

/// Whether a change of the voters is between its two steps (joint consensus).
fn is_joint(membership: &Membership) -> bool {
    membership.get_joint_config().len() > 1
}
