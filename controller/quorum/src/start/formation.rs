//! Decides whether a node forms a quorum, joins one, or waits.
//!
//! A pure core; its input is the answers of the peers that the configuration names. Rules:
//!
//! - A blank node forms no cluster while any peer knows one, or holds a vote or a log.
//! - Only the configured voter with the lowest id forms a cluster. It does so once a majority of the voters (all, if
//!   only their addresses are configured) has answered that they are blank, may vote and have the same voters
//!   configured.
//! - It waits a little for the remaining voters, so that they need not be added later.
//! - With a configured cluster id it waits for all of them: the one that is silent may hold the log of that very cluster,
//!   and two logs under one id could not be told apart.
//! - A node that knows its cluster never joins another one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use crate::peers::rpc::ProbeAnswer;
use crate::peers::transport::PeerAddress;
use crate::raft::types::{ControllerEndpoint, ControllerNode, RaftNodeId};

/// The voters that the configuration names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfiguredVoters {
    /// `controller.quorum.voters`: the ids and addresses of the voters.
    Named(BTreeMap<BrokerId, Vec<ControllerEndpoint>>),
    /// `controller.quorum.bootstrap.servers`: the addresses of some voters.
    Bootstrap(Vec<ControllerEndpoint>),
}

impl ConfiguredVoters {
    /// Addresses to probe. A bootstrap server may be this node itself.
    pub(crate) fn addresses(&self, own: BrokerId) -> Vec<PeerAddress> {
        match self {
            Self::Named(voters) => {
                let others = voters.iter().filter(|(id, _)| **id != own);
                others.map(|(_, endpoints)| PeerAddress { id: None, endpoints: endpoints.clone() }).collect()
            }
            Self::Bootstrap(servers) => {
                let servers = servers.iter();
                servers.map(|server| PeerAddress { id: None, endpoints: vec![server.clone()] }).collect()
            }
        }
    }

    /// This node's own configured address, if other voters are named too. A process that was started from a copy of
    /// this node's directory finds the original there.
    pub(crate) fn own_address(&self, own: BrokerId) -> Option<PeerAddress> {
        match self {
            Self::Named(voters) if voters.len() > 1 => {
                voters.get(&own).map(|endpoints| PeerAddress { id: None, endpoints: endpoints.clone() })
            }
            Self::Named(_) | Self::Bootstrap(_) => None,
        }
    }

    /// Whether the configuration names `id` as a voter.
    pub(crate) fn names(&self, id: BrokerId) -> bool {
        matches!(self, Self::Named(voters) if voters.contains_key(&id))
    }

    /// Whether `address` is the configured address of voter `id`.
    pub(crate) fn is_at(&self, id: BrokerId, address: &PeerAddress) -> bool {
        matches!(self, Self::Named(voters) if voters.get(&id) == Some(&address.endpoints))
    }

    /// Text that is the same on all nodes with the same configured voters.
    pub(crate) fn text(&self) -> String {
        let mut words = match self {
            Self::Named(voters) => voters.keys().map(ToString::to_string).collect::<Vec<_>>(),
            Self::Bootstrap(servers) => servers.iter().map(ToString::to_string).collect(),
        };
        words.sort_unstable();
        words.dedup();
        words.join(",")
    }
}

/// State of this node before a round.
#[derive(Clone, Debug)]
pub(crate) struct LocalNode {
    pub(crate) id: RaftNodeId,
    pub(crate) blank: bool,
    /// Whether it may vote in a cluster that is formed now.
    pub(crate) may_vote: bool,
    pub(crate) cluster_id: Option<Arc<str>>,
    pub(crate) endpoints: Vec<ControllerEndpoint>,
}

/// An answer to a probe, the node that gave it, and the address that was asked.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub(crate) address: PeerAddress,
    pub(crate) responder: RaftNodeId,
    pub(crate) answer: ProbeAnswer,
}

/// Next step of the node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    /// Ask again later.
    Wait,
    /// Form a cluster of these voters.
    Initialise(BTreeMap<RaftNodeId, ControllerNode>),
    /// Join the cluster that a peer knows, through its leader if that is known.
    Join(Option<PeerAddress>),
    /// The peers belong to this cluster, and the node belongs to another one.
    Foreign(Arc<str>),
}

/// Decides on the answers of one round. `waited_enough` tells that the grace for the remaining voters is over; it
/// begins with the first round in which a majority was ready.
pub(crate) fn next_step(local: &LocalNode, voters: &ConfiguredVoters, found: &[Found], waited_enough: bool) -> Step {
    let others = || found.iter().filter(|found| found.responder != local.id);
    // A blank peer that may vote has its cluster id from the configuration, not from a running cluster. (A peer that
    // has lost its log may not vote.) If this node has no id, it takes such a peer for a member all the same: it would
    // otherwise form a cluster under a new id, which that peer refuses.
    let is_new = |found: &&Found| local.cluster_id.is_some() && found.answer.blank && found.answer.may_vote;
    let knows = |found: &&Found| found.answer.cluster_id.is_some() && !is_new(found);
    let ours = |found: &&Found| local.cluster_id.is_none() || found.answer.cluster_id == local.cluster_id;
    if let Some(known) = others().find(|found| knows(found) && ours(found)) {
        let clusters = others().filter(knows).filter_map(|found| found.answer.cluster_id.as_ref());
        // A node that knows no cluster does not choose between two.
        if local.cluster_id.is_none()
            && clusters.clone().any(|cluster| Some(cluster) != known.answer.cluster_id.as_ref())
        {
            return Step::Wait;
        }
        let leader = others().filter(knows).filter(ours).find_map(|found| found.answer.leader.clone());
        return Step::Join(leader);
    }
    if let Some(foreign) = others().filter(|found| !ours(found)).find_map(|found| found.answer.cluster_id.clone()) {
        return Step::Foreign(foreign);
    }
    if !local.blank {
        return Step::Wait;
    }
    if let Some(leader) = others().find_map(|found| found.answer.leader.clone()) {
        return Step::Join(Some(leader));
    }
    // A peer that holds a vote or a log is about to form a cluster, and will call this node.
    if !local.may_vote || others().any(|found| !found.answer.blank) {
        return Step::Wait;
    }
    form(local, voters, found, waited_enough)
}

fn form(local: &LocalNode, voters: &ConfiguredVoters, found: &[Found], waited_enough: bool) -> Step {
    let text = voters.text();
    let ready = found.iter().filter(|found| found.answer.may_vote && found.answer.configured == text);
    let mut members = BTreeMap::from([(local.id, ControllerNode { endpoints: local.endpoints.clone() })]);
    let complete = match voters {
        ConfiguredVoters::Named(named) => {
            if named.first_key_value().is_none_or(|(lowest, _)| *lowest != local.id.node_id) {
                return Step::Wait;
            }
            for found in ready.filter(|found| found.responder.node_id != local.id.node_id) {
                // Only the voter that the configuration names for an address counts there.
                if voters.is_at(found.responder.node_id, &found.address) {
                    members.insert(found.responder, ControllerNode { endpoints: found.address.endpoints.clone() });
                }
            }
            let majority = members.len() > named.len() / 2;
            majority && (members.len() == named.len() || (waited_enough && local.cluster_id.is_none()))
        }
        ConfiguredVoters::Bootstrap(servers) => {
            for found in ready {
                let endpoints = found.address.endpoints.clone();
                members.entry(found.responder).or_insert(ControllerNode { endpoints });
            }
            let lowest = members.keys().all(|id| id.node_id >= local.id.node_id);
            lowest && found.len() == servers.len() && members.len() == servers.len()
        }
    };
    if complete { Step::Initialise(members) } else { Step::Wait }
}

/// Explains a wait that only an operator can end: `cluster.id` is set on some voters, but not on the one that would
/// form the cluster.
pub(crate) fn missing_cluster_id(local: &LocalNode, voters: &ConfiguredVoters, found: &[Found]) -> Option<String> {
    if !local.blank || found.iter().any(|found| !found.answer.blank) {
        return None;
    }
    let others = found.iter().filter(|found| found.responder != local.id && found.answer.may_vote);
    let others = others.map(|found| (found.responder.node_id, found.answer.cluster_id.as_deref()));
    let own = local.may_vote.then_some((local.id.node_id, local.cluster_id.as_deref()));
    let cluster_ids = others.chain(own).into_map();
    let forms = match voters {
        ConfiguredVoters::Named(named) => named.keys().next()?,
        // A server that did not answer may have the lowest id, so the node that would form the cluster is unknown.
        ConfiguredVoters::Bootstrap(servers) if found.len() < servers.len() => return None,
        ConfiguredVoters::Bootstrap(_) => cluster_ids.keys().next()?,
    };
    if cluster_ids.get(forms)?.is_some() {
        return None;
    }
    let cluster_id = cluster_ids.values().flatten().next()?;
    let nodes = |with_id: bool| {
        let nodes = cluster_ids.iter().filter(|(_, id)| id.is_some() == with_id);
        nodes.map(|(node, _)| node.to_string()).collect::<Vec<_>>().join(", ")
    };
    let (with, without) = (nodes(true), nodes(false));
    Some(format!(
        "cluster.id={cluster_id} is set on node(s) {with} and missing on node(s) {without}: set it on every controller, \
         or on none"
    ))
}

/// Whether a majority is ready to form a cluster, so that the grace for the remaining voters runs.
pub(crate) fn majority_ready(local: &LocalNode, voters: &ConfiguredVoters, found: &[Found]) -> bool {
    matches!(next_step(local, voters, found, true), Step::Initialise(_))
}

/// Whether a majority has been ready for as long as `grace`.
pub(crate) fn grace_is_over(ready_for: Option<Duration>, grace: Duration) -> bool {
    ready_for.is_some_and(|ready_for| ready_for >= grace)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: &str = "ours";

    fn id(node_id: i32) -> RaftNodeId {
        RaftNodeId::from((node_id, 0xd))
    }

    fn endpoints(node_id: i32) -> Vec<ControllerEndpoint> {
        vec![ControllerEndpoint { listener: "C".into(), host: format!("host-{node_id}"), port: 9093 }]
    }

    fn named(ids: &[i32]) -> ConfiguredVoters {
        ConfiguredVoters::Named(ids.iter().map(|id| (BrokerId(*id), endpoints(*id))).collect())
    }

    fn bootstrap(ids: &[i32]) -> ConfiguredVoters {
        ConfiguredVoters::Bootstrap(ids.iter().flat_map(|id| endpoints(*id)).collect())
    }

    fn blank(node_id: i32) -> LocalNode {
        LocalNode { id: id(node_id), blank: true, may_vote: true, cluster_id: None, endpoints: endpoints(node_id) }
    }

    fn answer(node_id: i32, voters: &ConfiguredVoters) -> Found {
        let configured = voters.text();
        Found {
            address: PeerAddress { id: None, endpoints: endpoints(node_id) },
            responder: id(node_id),
            answer: ProbeAnswer { cluster_id: None, blank: true, may_vote: true, configured, leader: None },
        }
    }

    fn of_cluster(node_id: i32, voters: &ConfiguredVoters, cluster: &str) -> Found {
        let mut found = answer(node_id, voters);
        found.answer.blank = false;
        found.answer.cluster_id = Some(cluster.into());
        found
    }

    fn members(step: &Step) -> Vec<i32> {
        match step {
            Step::Initialise(members) => members.keys().map(|id| id.node_id.get()).collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_lowest_voter_forms_a_cluster_of_all_at_once_and_of_a_majority_after_a_while() {
        let voters = named(&[1, 2, 3]);
        let all = [answer(2, &voters), answer(3, &voters)];
        assert_eq!(members(&next_step(&blank(1), &voters, &all, false)), [1, 2, 3]);
        assert_eq!(next_step(&blank(1), &voters, &all[..1], false), Step::Wait);
        assert_eq!(members(&next_step(&blank(1), &voters, &all[..1], true)), [1, 2]);
        assert_eq!(next_step(&blank(1), &voters, &[], true), Step::Wait);
        let others = [answer(1, &voters), answer(3, &voters)];
        assert_eq!(next_step(&blank(2), &voters, &others, true), Step::Wait);
    }

    #[test]
    fn nobody_forms_a_cluster_while_a_peer_knows_one_or_votes_in_one() {
        let voters = named(&[1, 2, 3]);
        let known = [answer(2, &voters), of_cluster(3, &voters, OURS)];
        assert_eq!(next_step(&blank(1), &voters, &known, true), Step::Join(None));
        let mut votes = answer(3, &voters);
        votes.answer.blank = false;
        assert_eq!(next_step(&blank(1), &voters, &[answer(2, &voters), votes], true), Step::Wait);
    }

    #[test]
    fn a_cluster_of_a_configured_id_is_formed_once_every_voter_is_known_to_be_new() {
        let voters = named(&[1, 2, 3]);
        let first = LocalNode { cluster_id: Some(OURS.into()), ..blank(1) };
        let with_id = |node_id, cluster: &str| {
            let mut found = answer(node_id, &voters);
            found.answer.cluster_id = Some(cluster.into());
            found
        };
        let all = [with_id(2, OURS), with_id(3, OURS)];
        assert_eq!(members(&next_step(&first, &voters, &all, false)), [1, 2, 3]);
        assert_eq!(next_step(&first, &voters, &all[..1], true), Step::Wait);
        assert_eq!(next_step(&blank(1), &voters, &all, true), Step::Join(None), "it would choose another id");
        let other = [with_id(2, OURS), with_id(3, "theirs")];
        assert_eq!(next_step(&first, &voters, &other, true), Step::Foreign("theirs".into()));
        // A voter that has lost its log knows the cluster.
        let mut lost = all;
        lost[1].answer.may_vote = false;
        assert_eq!(next_step(&first, &voters, &lost, true), Step::Join(None));
    }

    #[test]
    fn every_voter_can_tell_which_of_them_lacks_the_cluster_id() {
        let voters = named(&[1, 2, 3]);
        let [first, mut second, third] = [1, 2, 3].map(|id| answer(id, &voters));
        second.answer.cluster_id = Some(OURS.into());
        let told = |local: &LocalNode, found: &[&Found]| {
            let found: Vec<Found> = found.iter().map(|found| (*found).clone()).collect();
            missing_cluster_id(local, &voters, &found)
        };
        let expected =
            "cluster.id=ours is set on node(s) 2 and missing on node(s) 1, 3: set it on every controller, or on none";
        let with_id = |id| LocalNode { cluster_id: Some(OURS.into()), ..blank(id) };
        assert_eq!(told(&blank(1), &[&second, &third]).as_deref(), Some(expected));
        assert_eq!(told(&with_id(2), &[&first, &third]).as_deref(), Some(expected));
        assert_eq!(told(&blank(3), &[&first, &second]).as_deref(), Some(expected));
        assert_eq!(told(&with_id(1), &[&second, &third]), None, "the first voter forms the cluster");
        assert_eq!(told(&blank(3), &[&second]), None, "the first voter is away");
        assert_eq!(told(&blank(1), &[&of_cluster(2, &voters, OURS)]), None, "there is a cluster to join");
        let servers = bootstrap(&[1, 2, 3]);
        let all = [second, third, first];
        assert!(missing_cluster_id(&blank(3), &servers, &all).is_some());
        assert_eq!(missing_cluster_id(&blank(3), &servers, &all[..2]), None, "the first voter is away");
    }

    #[test]
    fn who_means_other_voters_or_may_not_vote_does_not_count() {
        let voters = named(&[1, 2, 3]);
        let elsewhere = answer(2, &named(&[2, 3]));
        let mut broker = answer(3, &voters);
        broker.answer.may_vote = false;
        assert_eq!(next_step(&blank(1), &voters, &[elsewhere, broker], true), Step::Wait);
        // Another node at the address of a voter is not that voter.
        let mut misplaced = answer(3, &voters);
        misplaced.address.endpoints = endpoints(2);
        assert_eq!(next_step(&blank(1), &voters, &[misplaced], true), Step::Wait);
    }

    #[test]
    fn of_addresses_alone_the_lowest_forms_once_all_have_answered() {
        let voters = bootstrap(&[1, 2, 3]);
        let all = [answer(1, &voters), answer(2, &voters), answer(3, &voters)];
        assert_eq!(members(&next_step(&blank(1), &voters, &all, false)), [1, 2, 3]);
        assert_eq!(next_step(&blank(1), &voters, &all[..2], true), Step::Wait);
        assert_eq!(next_step(&blank(2), &voters, &all, true), Step::Wait);
    }

    #[test]
    fn a_node_keeps_to_its_cluster_and_chooses_between_no_two() {
        let voters = named(&[1, 2, 3]);
        let member = LocalNode { blank: false, cluster_id: Some(OURS.into()), ..blank(1) };
        let (ours, theirs) = (of_cluster(2, &voters, OURS), of_cluster(3, &voters, "theirs"));
        let both = [ours, theirs];
        assert_eq!(next_step(&member, &voters, &both[1..], true), Step::Foreign("theirs".into()));
        assert_eq!(next_step(&member, &voters, &both, true), Step::Join(None));
        assert_eq!(next_step(&blank(1), &voters, &both, true), Step::Wait);
    }
}
