//! Hand-overs: the steps that precede a planned change of leader, so that no producer loses, doubles or reorders a record.
//!
//! Pure. The active controller decides a request as always. If the decision takes a leadership from a broker that is in
//! service, the controller drops it, takes the replicas through the steps below, and decides the request again. So every
//! cause of a planned change gets a hand-over, and none needs a record of its own. Kafka has no counterpart.
//!
//! ```text
//!  Finish ──► Drain ──► the request is decided again ──► Resume ──► Settle ──► End
//! ```
//!
//! Each step begins when all brokers have answered the one before, or its limit is over. A broker that misses a step delays
//! the election by that limit, and cannot prevent it: the change is then a failover. No committed record depends on a
//! hand-over.
//!
//! # Order without idempotence
//!
//! A producer with batches in flight at the old leader must get their errors before it learns of the new one. It then backs
//! off, and retries them in their order. Otherwise it sends later batches first. So no broker answers Metadata from
//! [`Step::Drain`] until [`Step::End`], by when the old leader has rejected what it held.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

use crate::decide::{BrokerHeartbeatRequest, BrokerState, ControllerRequest};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::record::{MetadataRecord, PartitionChangeRecord};

/// Time after a step at which a replica ends its hold by itself, because the controller may have failed. It covers the
/// remaining steps and the commit of the election.
pub const HOLD_LIMIT: Duration = Duration::from_secs(4);

/// A step that the controller asks of brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Replicas hold the new writes that would wait for the relay, and answer once the accepted ones are in the leader's log.
    Finish,
    /// Replicas hold all writes until they see a new leader epoch. The old leader answers once its followers have its log. Its
    /// successor holds too, because a client can learn of the election before it does.
    Drain,
    /// Replicas whose leader stays after all accept writes again.
    Resume,
    /// The others answer once they have seen the election, and have appended, forwarded or rejected the writes that they held.
    Settle,
    /// Brokers answer Metadata again.
    End,
}

impl Step {
    /// The longest wait for a broker. The first two are a default session, after which a silent follower has left the ISR.
    pub fn limit(self) -> Duration {
        match self {
            Self::Finish | Self::Drain => Duration::from_millis(1_500),
            Self::Resume | Self::Settle | Self::End => Duration::from_millis(500),
        }
    }
}

/// A partition in a hand-over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notice {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader epoch that is about to end.
    pub leader_epoch: LeaderEpoch,
}

/// One step, with the brokers that take it and their replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Round {
    /// The step.
    pub step: Step,
    /// The calls, which are made at the same time.
    pub calls: BTreeMap<BrokerId, Vec<Notice>>,
}

impl Round {
    fn new<'a>(step: Step, replicas: impl IntoIterator<Item = &'a (BrokerId, Notice)>) -> Self {
        let mut calls = BTreeMap::<BrokerId, Vec<Notice>>::new();
        for (broker, notice) in replicas {
            calls.entry(*broker).or_default().push(*notice);
        }
        Self { step, calls }
    }

    fn also_for(mut self, brokers: &BTreeSet<BrokerId>) -> Self {
        for broker in brokers {
            self.calls.entry(*broker).or_default();
        }
        self
    }
}

/// The replicas that take part in a hand-over.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    replicas: BTreeSet<(BrokerId, Notice)>,
    /// All brokers in service. Clients ask any of them for the new leader.
    brokers: BTreeSet<BrokerId>,
}

impl Plan {
    /// The hand-over that must precede `records`, which were decided for `request` against `image`. It is empty if they change
    /// no leader, or answer a failure.
    pub fn of(image: &MetadataImage, request: &ControllerRequest, records: &[MetadataRecord]) -> Self {
        let mut plan = Self::default();
        let is_planned = match request {
            ControllerRequest::BrokerHeartbeat(heartbeat) => !reports_failure(image, heartbeat),
            ControllerRequest::ElectLeaders(_)
            | ControllerRequest::AlterPartition(_)
            | ControllerRequest::AlterPartitionReassignments(_)
            | ControllerRequest::Rebalance(_)
            | ControllerRequest::UnregisterBroker(_) => true,
            _ => false,
        };
        for record in records {
            if is_planned && let MetadataRecord::PartitionChange(change) = record {
                plan.add(image, change);
            }
        }
        if !plan.is_empty() {
            plan.brokers.extend(image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id));
        }
        plan
    }

    fn add(&mut self, image: &MetadataImage, change: &PartitionChangeRecord) {
        let Some(successor) = change.leader else { return };
        let Some(topic) = image.topic(change.topic_id) else { return };
        let Some(partition) = topic.partition(change.partition) else { return };
        // With the same leader, the change removes a follower. Only a stand-in has producers.
        let moves_producers = successor != partition.leader || image.is_relayed(&topic.name);
        if moves_producers && serves(image, partition, partition.leader) {
            let notice =
                Notice { topic_id: topic.id, partition: change.partition, leader_epoch: partition.leader_epoch };
            let replicas = partition.replicas.iter().filter(|id| serves(image, partition, **id));
            self.replicas.extend(replicas.map(|id| (*id, notice)));
        }
    }

    /// Whether no replica takes part.
    pub fn is_empty(&self) -> bool {
        self.replicas.is_empty()
    }

    /// Adds the replicas of another plan, so that both share their steps.
    pub fn merge(&mut self, other: Self) {
        self.replicas.extend(other.replicas);
        self.brokers.extend(other.brokers);
    }

    /// Whether the steps of this plan have also prepared `other`.
    pub fn covers(&self, other: &Self) -> bool {
        other.replicas.is_subset(&self.replicas)
    }

    /// The rounds that precede the second decision.
    pub fn before_election(&self) -> Vec<Round> {
        vec![Round::new(Step::Finish, &self.replicas), Round::new(Step::Drain, &self.replicas).also_for(&self.brokers)]
    }

    /// The rounds that follow it, once `image` has its outcome.
    pub fn after_election(&self, image: &MetadataImage) -> Vec<Round> {
        debug_assert!(
            self.replicas.iter().all(|(broker, _)| self.brokers.contains(broker)),
            "a broker is drained, and would miss the end of the hand-over"
        );
        let is_unchanged = |(_, notice): &&(BrokerId, Notice)| {
            image.partition(notice.topic_id, notice.partition).is_some_and(|it| it.leader_epoch == notice.leader_epoch)
        };
        let (unchanged, elected): (Vec<_>, Vec<_>) = self.replicas.iter().partition(is_unchanged);
        let end = Round::new(Step::End, []).also_for(&self.brokers);
        vec![Round::new(Step::Resume, unchanged), Round::new(Step::Settle, elected), end]
    }
}

/// The answer to a heartbeat whose hand-over has not ended. A heartbeat cannot wait for that: its broker would be fenced.
pub const STILL_IN_SERVICE: BrokerState = BrokerState { is_caught_up: true, is_fenced: false, should_shut_down: false };

/// Whether a heartbeat gives up leaderships because its broker cannot serve them. Their elections must not wait.
fn reports_failure(image: &MetadataImage, heartbeat: &BrokerHeartbeatRequest) -> bool {
    let Some(broker) = image.broker(heartbeat.broker) else { return true };
    let has_new_failure = heartbeat.offline_log_dirs.iter().any(|directory| broker.log_dirs.contains(directory));
    broker.fenced || heartbeat.want_fence || has_new_failure
}

/// Whether a replica may have producers, as far as the metadata tells.
fn serves(image: &MetadataImage, partition: &PartitionRegistration, id: BrokerId) -> bool {
    image.broker(id).is_some_and(|broker| !broker.fenced && broker.has_online(partition.directory_of(id)))
}
