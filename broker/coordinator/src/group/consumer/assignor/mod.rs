//! The assignors: they divide the subscribed partitions among the members (Kafka's `ConsumerGroupPartitionAssignor`).
//!
//! Plain functions of a [`GroupSpec`]. Every partition of a subscribed topic goes to exactly one member that subscribes to
//! it. The previous targets may come from a classic leader, so they are not trusted: they may overlap, or name partitions
//! that do not exist.
//!
//! With `uniform`, a member first gives up the partitions that it got last, so a rolling restart stops only the
//! partitions of the restarting member. With equal subscriptions, share sizes and the number of moves equal Kafka's.
//! The chosen partitions may differ: Kafka breaks ties by hashes of ids, and Weir by time of ownership, member id and
//! topic name.

mod range;
mod shares;
#[cfg(test)]
mod tests;
mod uniform_mixed;
mod uniform_same;

use uuid::Uuid;

use crate::group::record::{HeldPartitions, Partitions, TopicIdPartition};

/// An assignor that the broker offers.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Assignor {
    /// Equal numbers of partitions over all topics; moves as few as it can.
    Uniform,
    /// Consecutive partitions of each topic; a member gets the same indexes of topics of equal size.
    Range,
}

/// The input of an assignor.
#[derive(Debug)]
pub(crate) struct GroupSpec<'a> {
    /// The subscribed topics that exist.
    pub(crate) topics: Vec<TopicSpec>,
    /// The members, by member id.
    pub(crate) members: Vec<MemberSpec<'a>>,
}

/// A topic.
#[derive(Debug)]
pub(crate) struct TopicSpec {
    pub(crate) id: Uuid,
    /// For each partition, the members' racks that have a replica of it.
    pub(crate) racks: Vec<Vec<Rack>>,
}

/// A member.
#[derive(Debug)]
pub(crate) struct MemberSpec<'a> {
    pub(crate) instance_id: Option<&'a str>,
    pub(crate) rack: Option<Rack>,
    /// Its topics as places in [`GroupSpec::topics`], ascending.
    pub(crate) topics: Vec<usize>,
    /// Its previous target.
    pub(crate) previous: Option<&'a Partitions>,
    /// The partitions that it reads, each with the epoch in which it got it.
    pub(crate) assigned: &'a HeldPartitions,
}

/// The number of a rack among those of the members.
pub(crate) type Rack = usize;

/// For each topic and partition, the place of its member in [`GroupSpec::members`].
type Owners = Vec<Vec<Option<usize>>>;

impl Assignor {
    /// The assignor with this name, or with the name of its class in Kafka.
    pub fn named(name: &str) -> Option<Self> {
        match name.strip_prefix("org.apache.kafka.coordinator.group.assignor.").unwrap_or(name) {
            "uniform" | "UniformAssignor" => Some(Self::Uniform),
            "range" | "RangeAssignor" => Some(Self::Range),
            _ => None,
        }
    }

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// The target of each member, in the order of [`GroupSpec::members`].
    pub(crate) fn assign(self, spec: &GroupSpec<'_>) -> Vec<Partitions> {
        let has_all_topics = |member: &MemberSpec<'_>| member.topics.len() == spec.topics.len();
        let owners = match self {
            _ if spec.members.is_empty() => return Vec::new(),
            Self::Range => range::assign(spec),
            Self::Uniform if spec.members.iter().all(has_all_topics) => uniform_same::assign(spec),
            Self::Uniform => uniform_mixed::assign(spec),
        };
        let mut targets = vec![Partitions::new(); spec.members.len()];
        for (place, (topic, owners)) in spec.topics.iter().zip(owners).enumerate() {
            for (index, owner) in (0..).zip(owners).filter_map(|(index, owner)| Some((index, owner?))) {
                assert!(spec.members[owner].topics.binary_search(&place).is_ok(), "only a subscriber gets a partition");
                targets[owner].insert(TopicIdPartition { topic: topic.id, index });
            }
        }
        targets
    }
}

impl GroupSpec<'_> {
    /// The previous owners that may keep their partitions. Of two, the first keeps it.
    fn previous_owners(&self) -> Owners {
        let mut owners: Owners = self.topics.iter().map(|topic| vec![None; topic.racks.len()]).collect();
        for (place, member) in self.members.iter().enumerate() {
            let Some(previous) = member.previous else { continue };
            for &topic in &member.topics {
                let (id, count) = (self.topics[topic].id, owners[topic].len() as i32);
                let existing = TopicIdPartition { topic: id, index: 0 }..TopicIdPartition { topic: id, index: count };
                for partition in previous.range(existing) {
                    owners[topic][partition.index as usize].get_or_insert(place);
                }
            }
        }
        owners
    }

    /// The partitions of a topic.
    fn places(&self, topic: usize) -> impl Iterator<Item = shares::Place> {
        (0..self.topics[topic].racks.len()).map(move |index| (topic, index))
    }

    /// For each topic, the members that subscribe to it, in the given order.
    fn subscribers(&self, order: impl IntoIterator<Item = usize>) -> Vec<Vec<usize>> {
        let mut subscribers = vec![Vec::new(); self.topics.len()];
        for member in order {
            self.members[member].topics.iter().for_each(|topic| subscribers[*topic].push(member));
        }
        subscribers
    }

    /// A key that is lowest for the partitions that the member should keep longest: those that it has read longest, and of
    /// these the near ones. So a member that restarts gets back what the others have kept for it, and nothing else moves.
    fn dispensability(&self, member: usize, topic: usize, index: usize) -> (i32, bool) {
        let partition = TopicIdPartition { topic: self.topics[topic].id, index: index as i32 };
        let since = self.members[member].assigned.get(&partition).copied().unwrap_or(i32::MAX);
        (since, !self.is_near(member, topic, index))
    }

    /// Whether the partition has a replica in the member's rack.
    fn is_near(&self, member: usize, topic: usize, index: usize) -> bool {
        self.members[member].rack.is_some_and(|rack| self.topics[topic].racks[index].contains(&rack))
    }
}
