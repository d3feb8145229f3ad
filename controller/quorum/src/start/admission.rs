//! Admission of a node with peers to their quorum.
//!
//! Owns the rounds in which the node asks its peers. In each round it probes the voters that the configuration names,
//! and those whose address in its own metadata log differs, and does what `formation` decides. It asks the leader to
//! admit it until it is a member as configured. From then on it asks only after it has heard no leader for long: it may
//! have been removed or forgotten meanwhile, and a leader does not call a node that is no member. It then joins without
//! a vote, because an operator may have taken its vote away.
//!
//! The start is ready when the image has caught up to the offset that was committed when the leader was first heard.
//! The answers also tell a node that it should not start: its peers belong to another cluster, or another process uses
//! its ids.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{RaftMetrics, ServerState};
use weir_controller::decide::removed_voters;

use super::error::StartError;
use super::formation::{Found, LocalNode, Step, grace_is_over, majority_ready, missing_cluster_id, next_step};
use crate::config::PeerConfig;
use crate::failure::SubmitError;
use crate::peers::addresses::Addresses;
use crate::peers::client::{CallError, PeerClient};
use crate::peers::rpc::{Join, JoinAnswer, PeerRefusal, Probe};
use crate::peers::transport::PeerAddress;
use crate::publisher::Publication;
use crate::raft::RaftNode;
use crate::raft::status::ended;
use crate::raft::types::{ControllerEndpoint, RaftTypes};

/// Time limit for a peer's answer to a probe.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// Time limit for the leader's answer to a request to join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(12);

/// Pause between rounds.
const ROUND_INTERVAL: Duration = Duration::from_millis(100);

/// Pause between rounds of a node that was already a member.
const LOST_ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which a start checks whether it is ready, if openraft's metrics do not change.
const READY_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Delay before the log says what a start is waiting for; most starts need less.
const FIRST_REPORT_AFTER: Duration = Duration::from_secs(2);

/// Interval at which the log repeats that.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Admission of this node to its quorum.
pub(super) struct Admission {
    pub(super) raft: RaftNode,
    pub(super) publication: Arc<Publication>,
    pub(super) client: PeerClient,
    pub(super) addresses: Arc<Addresses>,
    pub(super) peers: PeerConfig,
    pub(super) endpoints: Vec<ControllerEndpoint>,
    /// Whether the last round gave no reason against starting this node.
    pub(super) accepted: AtomicBool,
}

/// State kept from round to round.
#[derive(Default)]
struct Rounds {
    /// The leader has admitted this node as far as it will: possibly without a vote, if only an operator may give it
    /// one.
    joined: bool,
    /// Start of the period in which a majority of the voters has been ready to form a cluster.
    majority_since: Option<Instant>,
    /// Reason against starting this node that the last round gave.
    refusal: Option<StartError>,
    /// Start of the period in which every round has given one.
    refused_since: Option<Instant>,
    /// Time at which the log next says what the node is waiting for.
    report_due: Option<Instant>,
    /// This node was a member as configured once. An operator may have changed that since.
    was_settled: bool,
}

/// Answers of one round.
#[derive(Default)]
struct Probed {
    found: Vec<Found>,
    refusals: Vec<PeerRefusal>,
    /// Addresses without a usable answer, each with the reason.
    unanswered: Vec<String>,
}

impl Admission {
    /// Reports the outcome of the start through `ready`. After a success it goes on asking until this node is a member
    /// as configured, and from then on whenever the node has heard no leader for long.
    pub(super) async fn run(self, ready: impl FnOnce(Result<Arc<str>, StartError>)) {
        let mut rounds = Rounds::default();
        let outcome = tokio::select! {
            biased;
            outcome = self.until_ready() => outcome,
            error = self.until_refused(&mut rounds) => Err(error),
        };
        let started = outcome.is_ok();
        ready(outcome);
        if !started {
            return;
        }
        while !self.settled(&rounds) {
            self.round(&mut rounds).await;
            tokio::time::sleep(ROUND_INTERVAL).await;
        }
        rounds.was_settled = true;
        let pause = self.peers.timing.no_leader_timeout / 2;
        // This node may not have received the change yet that gives it its vote.
        tokio::time::sleep(pause).await;
        self.warn_of_missing_vote();
        loop {
            while self.has_lost_leader() {
                self.round(&mut rounds).await;
                tokio::time::sleep(LOST_ROUND_INTERVAL).await;
            }
            rounds.report_due = None;
            tokio::time::sleep(pause).await;
        }
    }

    /// Warns if this node has no vote although its own configuration file names it as a voter. The active controller
    /// decides by its own file, and an operator may have taken the vote away.
    fn warn_of_missing_vote(&self) {
        let own = self.client.identity.id.node_id;
        let membership = Arc::clone(&self.raft.server_metrics().borrow_watched().membership_config);
        let votes = membership.membership().voter_ids().any(|voter| voter.node_id == own);
        if votes || !self.peers.may_vote || !self.peers.voters.names(own) {
            return;
        }
        let reason = if removed_voters(&self.publication.image()).contains(&own) {
            "an operator removed it"
        } else {
            "the file of the active controller does not name it"
        };
        tracing::warn!(
            "this controller is not a voter, though controller.quorum.voters names it: {reason}; `weir cluster add-voter {own}` adds it"
        );
    }

    /// Whether this node has heard no leader for long. Until it hears one it only votes or waits, so asking its peers
    /// costs little.
    fn has_lost_leader(&self) -> bool {
        let leads = self.raft.server_metrics().borrow_watched().state == ServerState::Leader;
        let heard = self.client.identity.leader_heard_at();
        !leads && heard.is_none_or(|heard| heard.elapsed() >= self.peers.timing.no_leader_timeout)
    }

    /// Waits until this node leads or follows, and its image has caught up.
    async fn until_ready(&self) -> Result<Arc<str>, StartError> {
        let mut metrics = self.raft.metrics();
        let mut wanted = None;
        loop {
            {
                let now = metrics.borrow_watched();
                if now.running_state.is_err() || self.publication.failure().is_some() {
                    return Err(match ended(&self.raft, &self.publication) {
                        SubmitError::Failed(failure) => StartError::Failed(failure),
                        other => StartError::Quorum { reason: other.to_string() },
                    });
                }
                let follows = now.current_leader.is_some() && self.client.identity.heard_leader();
                let led = follows || now.state == ServerState::Leader;
                let of_this_term =
                    now.cluster_committed.filter(|committed| committed.committed_leader_id().term == now.current_term);
                if let (true, None, Some(committed)) = (led, &wanted, of_this_term) {
                    wanted = Some(committed.index());
                }
                let applied = now.last_applied.map(|applied| applied.index());
                if led
                    && (voters_other_than_self(&now) || self.accepted.load(Ordering::Relaxed))
                    && wanted.is_some()
                    && applied >= wanted
                    && let Some(cluster_id) = self.publication.image().cluster_id()
                {
                    return Ok(Arc::clone(cluster_id));
                }
            }
            // A heartbeat that brings nothing new changes no metrics.
            let changed = tokio::time::timeout(READY_CHECK_INTERVAL, metrics.changed()).await;
            if matches!(changed, Ok(Err(_))) {
                return Err(StartError::Stopped);
            }
        }
    }

    /// Runs rounds until their answers have spoken against starting this node for `refusal_patience` without a break.
    /// Returns the last reason.
    async fn until_refused(&self, rounds: &mut Rounds) -> StartError {
        loop {
            if !self.settled(rounds) || !self.accepted.load(Ordering::Relaxed) {
                self.round(rounds).await;
            } else if rounds.is_report_due() {
                let applied = self.raft.metrics().borrow_watched().last_applied.map(|applied| applied.index());
                tracing::info!(applied, "waiting for the active controller: it has yet to send the latest metadata");
            }
            match rounds.refusal.take() {
                Some(error) => {
                    let since = *rounds.refused_since.get_or_insert_with(Instant::now);
                    if since.elapsed() >= self.peers.timing.refusal_patience {
                        return error;
                    }
                }
                None => rounds.refused_since = None,
            }
            tokio::time::sleep(ROUND_INTERVAL).await;
        }
    }

    /// Whether this node is a member as its configuration says, and knows a leader.
    fn settled(&self, rounds: &Rounds) -> bool {
        let server = self.raft.server_metrics();
        let server = server.borrow_watched();
        let id = self.client.identity.id;
        let membership = server.membership_config.membership();
        let known = membership.get_node(&id).is_some_and(|node| node.endpoints == self.endpoints);
        let as_configured = !self.peers.may_vote || membership.voter_ids().any(|voter| voter == id);
        let member = known && (as_configured || rounds.joined);
        member && (server.state == ServerState::Leader || self.client.identity.heard_leader())
    }

    async fn round(&self, rounds: &mut Rounds) {
        let Ok(initialised) = self.raft.is_initialized().await else { return };
        let Probed { found, refusals, unanswered } = self.probe().await;
        let is_refused = refusals.iter().any(|refusal| matches!(refusal, PeerRefusal::SecondIncarnation(_)));
        let refused_for = is_refused.then_some(self.peers.timing.refusal_patience);
        self.client.identity.on_peers_asked(Instant::now(), refused_for);
        let local = LocalNode {
            id: self.client.identity.id,
            blank: !initialised,
            may_vote: self.peers.may_vote && !self.client.identity.lost_log,
            cluster_id: self.client.identity.cluster_id(),
            endpoints: self.endpoints.clone(),
        };
        if majority_ready(&local, &self.peers.voters, &found) {
            rounds.majority_since.get_or_insert_with(Instant::now);
        } else {
            rounds.majority_since = None;
        }
        let ready_for = rounds.majority_since.map(|since| since.elapsed());
        let waited_enough = grace_is_over(ready_for, self.peers.timing.formation_grace);
        let step = next_step(&local, &self.peers.voters, &found, waited_enough);
        rounds.refusal = self.refusal(&local, &step, &refusals);
        self.accepted.store(rounds.refusal.is_none(), Ordering::Relaxed);
        if self.peers.may_vote && rounds.refusal.is_none() {
            self.elect_if_alone().await;
        }
        match step {
            Step::Wait | Step::Foreign(_) | Step::Join(None) => self.report(rounds, &local, &found, &unanswered),
            Step::Initialise(members) => {
                let names = members.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                tracing::info!(voters = %names, "forming a cluster");
                match self.raft.initialize(members).await {
                    // No Pre-Vote is needed: there is no leader yet that this election could depose.
                    Ok(()) => drop(self.raft.trigger().elect(false).await),
                    Err(error) => tracing::warn!(%error, "the cluster could not be formed"),
                }
            }
            Step::Join(Some(leader)) => self.join(rounds, leader).await,
        }
    }

    /// Starts an election if this node is its cluster's only voter, which needs no other node. The caller has made sure
    /// that the configured peers do not belong to another cluster.
    async fn elect_if_alone(&self) {
        let alone = {
            let server = self.raft.server_metrics();
            let server = server.borrow_watched();
            let voters = server.membership_config.membership().voter_ids().collect::<Vec<_>>();
            voters == [server.id] && server.current_leader.is_none() && server.state == ServerState::Follower
        };
        if alone {
            // The metrics report a failure.
            drop(self.raft.trigger().elect(false).await);
        }
    }

    /// Addresses at which to probe voters: those in the configuration, and those in this node's metadata log for voters
    /// that have moved.
    fn addresses_of_voters(&self) -> Vec<PeerAddress> {
        let own = self.client.identity.id.node_id;
        let mut addresses = self.peers.voters.addresses(own);
        let membership = Arc::clone(&self.raft.server_metrics().borrow_watched().membership_config);
        let voters = membership.membership().voter_ids().filter(|voter| voter.node_id != own);
        for node in voters.filter_map(|voter| membership.membership().get_node(&voter)) {
            let address = PeerAddress { id: None, endpoints: node.endpoints.clone() };
            if !address.endpoints.is_empty() && !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        addresses
    }

    /// Probes all voters at once.
    async fn probe(&self) -> Probed {
        let home = self.peers.voters.own_address(self.client.identity.id.node_id);
        let addresses = self.addresses_of_voters().into_iter().chain(home.clone());
        let probes = addresses.map(|address| async move {
            let answered = self.client.call(address.clone(), &Probe, PROBE_TIMEOUT).await;
            (address, answered)
        });
        let configured = self.peers.voters.addresses(self.client.identity.id.node_id);
        let cluster_id = self.client.identity.cluster_id();
        let mut probed = Probed::default();
        for (address, answered) in join_all(probes).await {
            // An address that only the metadata log has may belong to another cluster by now. That is no reason against
            // starting this node.
            let is_configured = configured.iter().any(|configured| configured.endpoints == address.endpoints);
            match answered {
                // At this node's own address, only the answer of another process with its ids counts.
                Err(CallError::Refused(refusal @ PeerRefusal::SecondIncarnation(_)))
                    if home.as_ref() == Some(&address) =>
                {
                    probed.refusals.push(refusal);
                }
                _ if home.as_ref() == Some(&address) => {}
                Ok((_, answer)) if !is_configured && are_different_clusters(&cluster_id, &answer.cluster_id) => {
                    probed.unanswered.push(format!("{address}: a node of another cluster answers"));
                }
                Ok((responder, answer)) => {
                    if self.peers.voters.is_at(responder.id.node_id, &address) {
                        self.addresses.on_answer(responder.id, &address.endpoints);
                    }
                    probed.found.push(Found { address, responder: responder.id, answer });
                }
                Err(error) => {
                    probed.unanswered.push(format!("{address}: {error}"));
                    if let CallError::Refused(refusal) = error
                        && (is_configured || !matches!(refusal, PeerRefusal::ForeignCluster(_)))
                    {
                        probed.refusals.push(refusal);
                    }
                }
            }
        }
        probed
    }

    /// The reason against starting this node, if its peers gave one.
    fn refusal(&self, local: &LocalNode, step: &Step, refusals: &[PeerRefusal]) -> Option<StartError> {
        let foreign = |found: &str| {
            let expected = local.cluster_id.clone().unwrap_or_else(|| "(none)".into());
            StartError::ForeignPeers { expected, found: found.into() }
        };
        let told = refusals.iter().find_map(|refusal| match refusal {
            PeerRefusal::SecondIncarnation(reason) => {
                Some(StartError::SecondProcess { node: local.id, reason: reason.clone() })
            }
            // A controller of another cluster does not matter as long as another one belongs to this cluster.
            PeerRefusal::ForeignCluster(found) if !matches!(step, Step::Join(_)) => Some(foreign(found)),
            _ => None,
        });
        told.or_else(|| match step {
            Step::Foreign(found) => Some(foreign(found)),
            _ => None,
        })
    }

    async fn join(&self, rounds: &mut Rounds, leader: PeerAddress) {
        if leader.id == Some(self.client.identity.id) {
            return;
        }
        let to_vote = self.peers.may_vote && !rounds.was_settled;
        let request = Join { endpoints: self.endpoints.clone(), to_vote };
        let waits_for = match self.client.call(leader.clone(), &request, JOIN_TIMEOUT).await {
            Ok((_, JoinAnswer::Joined)) => {
                rounds.joined = true;
                let own = self.endpoints.first().map_or_else(String::new, |own| format!(" at {own}"));
                format!("it has admitted this node, and has yet to call it{own}: can it reach that?")
            }
            Ok((_, JoinAnswer::Pending)) => "it is admitting this node".to_owned(),
            Ok((_, JoinAnswer::NotLeader(_))) => "it is no longer the leader".to_owned(),
            Ok((_, JoinAnswer::Denied(reason))) => {
                rounds.refusal = Some(StartError::Denied { reason });
                return;
            }
            Err(error) => format!("it did not answer: {error}"),
        };
        if rounds.is_report_due() {
            tracing::info!(active_controller = %leader, "waiting for the active controller: {waits_for}");
        }
    }

    fn report(&self, rounds: &mut Rounds, local: &LocalNode, found: &[Found], unanswered: &[String]) {
        if !rounds.is_report_due() {
            return;
        }
        if let Some(reason) = missing_cluster_id(local, &self.peers.voters, found) {
            tracing::warn!("the voters cannot form a cluster: {reason}");
        }
        let answered = found.iter().map(|found| found.address.to_string()).collect::<Vec<_>>().join(", ");
        let unanswered = unanswered.join("; ");
        tracing::info!(voters = %self.peers.voters.text(), %answered, %unanswered, "waiting for the metadata quorum");
    }
}

impl Rounds {
    /// Whether the log should say now what the node is waiting for.
    fn is_report_due(&mut self) -> bool {
        let now = Instant::now();
        let is_due = *self.report_due.get_or_insert(now + FIRST_REPORT_AFTER) <= now;
        if is_due {
            self.report_due = Some(now + REPORT_INTERVAL);
        }
        is_due
    }
}

/// Whether both cluster ids are known and differ.
fn are_different_clusters(own: &Option<Arc<str>>, other: &Option<Arc<str>>) -> bool {
    own.as_ref().zip(other.as_ref()).is_some_and(|(own, other)| own != other)
}

/// Whether the cluster has other voters. A node that is the only voter leads without having heard a peer.
fn voters_other_than_self(metrics: &RaftMetrics<RaftTypes>) -> bool {
    metrics.membership_config.membership().voter_ids().any(|voter| voter != metrics.id)
}
