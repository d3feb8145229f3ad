//! Hand-overs: the steps that precede a planned change of leader, so that no producer loses, doubles or reorders a record.
//!
//! Pure. The active controller decides a request as always. If the decision takes a leadership from a broker that is in
//! service, the controller drops it, takes the replicas through the steps below, and decides the request again. So every
//! cause of a planned change gets a hand-over, and none needs a record of its own. Kafka has no counterpart.
//!
//! ```text
//!  Finish ──► Drain ──► Release ──► the request is decided again ──► a new leader epoch ends each replica's hold
//!                                                                └─► Resume, where the leader stays after all
//! ```
//!
//! Each step begins when all replicas have answered the one before, or its limit is over. A replica that misses a step
//! delays the election by that limit, and cannot prevent it: the change is then a failover. No committed record depends on a
//! hand-over.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

use crate::decide::{BrokerHeartbeatRequest, BrokerState, ControllerRequest};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::record::{MetadataRecord, PartitionChangeRecord};

/// Time after a step at which a replica ends its hold by itself, because the controller may have failed. It covers the
/// remaining steps and the commit of the election.
pub const HOLD_LIMIT: Duration = Duration::from_secs(4);

/// A step that the controller asks of the replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Replicas hold the new writes that would wait for the relay, and answer once the accepted ones are in the leader's log.
    Finish,
    /// Replicas hold all writes. The old leader answers once its followers have its log. Its successor holds too, because
    /// clients can learn of the election before it does. All brokers delay their answers to Metadata until the election.
    Drain,
    /// Replicas that lose their clients reject the writes without idempotence. That must precede the election: a client that
    /// learns of the new leader while batches wait at the old one sends later batches first. A rejected client asks for the
    /// leader while it backs off, with nothing in flight.
    Release,
    /// The leader stays: replicas accept writes again.
    Resume,
}

impl Step {
    /// The steps before an election, in their order.
    pub const BEFORE_ELECTION: [Self; 3] = [Self::Finish, Self::Drain, Self::Release];

    /// The longest wait for a replica. The first two are a default session, after which a silent follower has left the ISR.
    pub fn limit(self) -> Duration {
        match self {
            Self::Finish | Self::Drain => Duration::from_millis(1_500),
            Self::Release | Self::Resume => Duration::from_millis(250),
        }
    }
}

/// The effect of the election on the producers that write to one replica, from the smallest to the largest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// They stay, and others may come.
    Stays,
    /// It is the old leader of a relayed partition. The producers in its zone stay, and it forwards their writes.
    StandsIn,
    /// They all go to another broker.
    Leaves,
}

/// The part of one replica in a hand-over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader epoch that is about to end.
    pub leader_epoch: LeaderEpoch,
    /// The effect on this replica's producers.
    pub fate: Fate,
}

/// The replicas that take part in a hand-over.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    notices: BTreeMap<(BrokerId, TopicId, PartitionIndex), Notice>,
    /// All brokers in service. Clients ask any of them for the new leader.
    brokers: BTreeSet<BrokerId>,
}

impl Plan {
    /// The hand-over that must precede `records`, which were decided for `request` against `image`. It is empty if they change
    /// no leader, or answer a failure.
    pub fn of(image: &MetadataImage, request: &ControllerRequest, records: &[MetadataRecord]) -> Self {
        let mut plan = Self::default();
        let stopping = match request {
            ControllerRequest::BrokerHeartbeat(heartbeat) if !reports_failure(image, heartbeat) => {
                heartbeat.want_shut_down.then_some(heartbeat.broker)
            }
            ControllerRequest::ElectLeaders(_)
            | ControllerRequest::AlterPartition(_)
            | ControllerRequest::AlterPartitionReassignments(_)
            | ControllerRequest::Rebalance(_) => None,
            _ => return plan,
        };
        for record in records {
            if let MetadataRecord::PartitionChange(change) = record {
                plan.add_change(image, change, stopping);
            }
        }
        if !plan.is_empty() {
            plan.brokers.extend(image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id));
        }
        plan
    }

    fn add_change(&mut self, image: &MetadataImage, change: &PartitionChangeRecord, stopping: Option<BrokerId>) {
        let Some(successor) = change.leader else { return };
        let Some(topic) = image.topic(change.topic_id) else { return };
        let Some(partition) = topic.partition(change.partition) else { return };
        let is_relayed = image.is_relayed(&topic.name);
        let changes_leader = successor != partition.leader;
        // With the same leader, the change removes a follower. Only a stand-in has producers.
        if !serves(image, partition, partition.leader) || !(changes_leader || is_relayed) {
            return;
        }
        let rack = |id: BrokerId| image.broker(id).and_then(|broker| broker.rack.as_ref());
        for &replica in partition.replicas.iter().filter(|id| serves(image, partition, **id)) {
            let is_removed = change.replicas.as_ref().is_some_and(|replicas| !replicas.contains(&replica));
            let is_beside_successor = is_relayed && changes_leader && rack(replica) == rack(successor);
            let fate = if replica == successor {
                Fate::Stays
            } else if is_removed || is_beside_successor || stopping == Some(replica) {
                Fate::Leaves
            } else if replica != partition.leader {
                Fate::Stays
            } else if is_relayed {
                Fate::StandsIn
            } else {
                Fate::Leaves
            };
            let leader_epoch = partition.leader_epoch;
            self.add(replica, Notice { topic_id: topic.id, partition: change.partition, leader_epoch, fate });
        }
    }

    fn add(&mut self, broker: BrokerId, notice: Notice) {
        let known = self.notices.entry((broker, notice.topic_id, notice.partition)).or_insert(notice);
        if (notice.leader_epoch, notice.fate) > (known.leader_epoch, known.fate) {
            *known = notice;
        }
    }

    /// Whether no replica takes part.
    pub fn is_empty(&self) -> bool {
        self.notices.is_empty()
    }

    /// Adds the replicas of another plan, so that both share their steps.
    pub fn merge(&mut self, other: Self) {
        self.brokers.extend(other.brokers);
        for ((broker, ..), notice) in other.notices {
            self.add(broker, notice);
        }
    }

    /// Whether the steps of this plan have also prepared `other`.
    pub fn covers(&self, other: &Self) -> bool {
        other.notices.iter().all(|(key, wanted)| {
            self.notices.get(key).is_some_and(|it| it.leader_epoch == wanted.leader_epoch && it.fate >= wanted.fate)
        })
    }

    /// The replicas that still hold writes although no election follows, once the requests have been decided again. `next`
    /// is the hand-over that they need in addition.
    pub fn left_over(mut self, image: &MetadataImage, next: &Self) -> Self {
        self.notices.retain(|key, notice| {
            let partition = image.partition(notice.topic_id, notice.partition);
            partition.is_some_and(|it| it.leader_epoch == notice.leader_epoch) && !next.notices.contains_key(key)
        });
        self
    }

    /// The notices for each broker. A broker without any of the replicas gets one, by which it recognises the election.
    pub fn by_broker(&self) -> BTreeMap<BrokerId, Vec<Notice>> {
        let mut notices = BTreeMap::<BrokerId, Vec<Notice>>::new();
        for ((broker, ..), notice) in &self.notices {
            notices.entry(*broker).or_default().push(*notice);
        }
        if let Some(first) = self.notices.values().next() {
            for broker in &self.brokers {
                notices.entry(*broker).or_insert_with(|| vec![Notice { fate: Fate::Stays, ..*first }]);
            }
        }
        notices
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
