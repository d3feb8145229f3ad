//! A streams group (KIP-1071, Kafka's `StreamsGroup`): a group with epochs whose members run the tasks of one topology.
//!
//! A task is active on one member at a time. A process has a task in one role at most, because its members share one
//! directory of state.

pub(crate) mod assignor;
pub(crate) mod layout;
pub(crate) mod validate;

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::messages::StrBytes;

use super::epochs::{EpochGroup, EpochMember, Kind};
use super::group_type::GroupType;
use super::ids::GroupId;
use super::record::{
    CoordinatorRecord, Description, Role, StreamsRecord, StreamsSubscription, Task, Topology, TopologyRecord,
};
use super::state::Group;
use super::timeline::NamedUnit;

/// A streams group.
pub type StreamsGroup = EpochGroup<Streams>;

pub(crate) type StreamsMember = EpochMember<Streams>;

/// The topology of a streams group.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Streams {
    topology: Option<Arc<Topology>>,
    description: Option<Description>,
}

/// A condition that a heartbeat's answer reports, with Kafka's number.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum StreamsStatus {
    /// The member has an older topology than the group.
    StaleTopology = 0,
    /// A source topic does not exist.
    MissingSourceTopics = 1,
    /// A topic has another number of partitions than the topology needs.
    IncorrectlyPartitionedTopics = 2,
    /// A repartition or changelog topic does not exist yet.
    MissingInternalTopics = 3,
    /// A member has asked all members to stop.
    ShutdownApplication = 4,
    /// New targets are due, and are put off.
    AssignmentDelayed = 5,
    /// The member lacks a tag by which standby tasks are spread.
    MissingClientTags = 6,
}

impl Kind for Streams {
    const TYPE: GroupType = GroupType::Streams;

    type Unit = Task;
    type Subscription = StreamsSubscription;
    type Own = TopologyRecord;

    fn of(group: &Group) -> Option<&Arc<StreamsGroup>> {
        if let Group::Streams(group) = group { Some(group) } else { None }
    }

    fn record(group: GroupId, record: StreamsRecord) -> CoordinatorRecord {
        CoordinatorRecord::Streams { group, record: Box::new(record) }
    }

    fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.topology.iter().flat_map(|topology| topology.topics())
    }

    fn named<'a>(task: &'a Task, _: &'a MetadataImage) -> Option<NamedUnit<'a>> {
        let named = NamedUnit { source: &task.subtopology, is_task: true, partition: task.partition };
        (task.role == Role::Active).then_some(named)
    }

    fn replay(&mut self, record: TopologyRecord) {
        match record {
            TopologyRecord::Topology(topology) => self.topology = topology,
            TopologyRecord::Description(description) => self.description = description,
        }
    }

    fn is_tombstone(record: &TopologyRecord) -> bool {
        matches!(record, TopologyRecord::Topology(None) | TopologyRecord::Description(None))
    }

    fn tombstones(&self) -> Vec<TopologyRecord> {
        let description = self.description.as_ref().map(|_| TopologyRecord::Description(None));
        description.into_iter().chain([TopologyRecord::Topology(None)]).collect()
    }

    fn is_blocked(group: &StreamsGroup, member: &StreamsMember, task: &Task) -> bool {
        let roles = Role::ALL.map(|role| task.in_role(role));
        if !roles.iter().any(|task| group.is_held_by_other(member, task)) {
            return false;
        }
        let holds = |member: &StreamsMember| roles.iter().any(|task| member.current.held_since(task).is_some());
        let in_process = group.members().filter(|(_, it)| it.subscription.process_id == member.subscription.process_id);
        task.role == Role::Active && group.is_held_by_other(member, task)
            || in_process.filter(|(_, it)| holds(it)).count() > usize::from(holds(member))
    }

    /// A standby task that becomes active keeps its state, even that in memory (KAFKA-20665).
    fn promoted(task: &Task) -> Option<Task> {
        (task.role != Role::Active).then(|| task.in_role(Role::Active))
    }
}

impl StreamsGroup {
    /// Kafka's name of the group's state.
    pub fn state(&self) -> &'static str {
        let validated = self.epoch().basis.validated_topology_epoch;
        let is_ready = self.topology().is_some_and(|topology| validated == Some(topology.epoch()));
        if is_ready || self.is_empty() { self.progress() } else { "NotReady" }
    }

    pub(crate) fn topology(&self) -> Option<&Arc<Topology>> {
        self.own().topology.as_ref()
    }

    /// The description of the present topology.
    pub(crate) fn description(&self) -> Option<&Description> {
        let epoch = self.topology()?.epoch();
        self.own().description.as_ref().filter(|description| description.topology_epoch == epoch)
    }

    /// An empty group reads nothing, so that its offsets expire (KAFKA-19372).
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.is_empty() && self.topology().is_some_and(|topology| topology.reader_of(topic).is_some())
    }
}
