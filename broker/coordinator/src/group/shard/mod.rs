//! The pure core: all groups and offsets of one `__consumer_offsets` partition (Kafka's `GroupCoordinatorShard`).
//!
//! One file per operation; those on groups with epochs are in `consumer`, `share` and `streams`, over `epochs`.
//! An operation reads both halves, changes the soft
//! half, and emits records and answers as [`Effects`]; only [`CoordinatorShard::replay`] changes the durable half. No
//! clock, lock, random number or I/O in here: time, tickets and the random part of member ids are arguments, and the
//! cluster's metadata is an immutable image.
//!
//! Invariants: a classic group with members has a soft group, and other groups have none; a soft group that is empty
//! and expects no member is dropped at the end of the operation; each parked ticket is answered exactly once, at the
//! latest when the shard is unloaded; when a soft group is stable and its record replayed, both halves agree.

mod added_partitions;
mod consumer;
mod delete_group;
mod deleted_topics;
mod describe;
mod effects;
mod epochs;
mod expiry;
mod heartbeat;
mod join;
mod join_static;
mod leave;
mod lifecycle;
mod list;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod rebalance;
mod refusal;
mod report;
mod share;
mod share_state;
mod streams;
mod sync;
mod timeout;

use std::sync::Arc;

use ahash::AHashMap;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, ProducerId};
use weir_protocol::messages::StrBytes;

pub use consumer::{HeartbeatAnswer, PatternMatches, PatternSearch};
pub(crate) use deleted_topics::hidden_topic;
pub use effects::{Answer, Effects};
pub(crate) use effects::{join_error, sync_error};
pub use epochs::GroupError;
pub use join::JoinContext;
pub use list::ListFilter;
pub use report::{GroupHistory, GroupSummary};
pub use streams::StreamsAnswer;

use super::classic::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, ClassicState};
use super::cluster_view::{ClusterView, NoCluster};
use super::config::GroupConfig;
use super::consumer::ConsumerGroup;
use super::group_type::GroupType;
use super::ids::GroupId;
use super::rebalance_cause::RebalanceCause;
use super::record::{CoordinatorRecord, GroupMetadataValue};
use super::share::ShareGroup;
use super::state::{DurableState, Group};
use super::streams::StreamsGroup;
use super::timeline::{NotedCause, Timeline};
use super::timers::{Timer, Timers};
use crate::clock::Now;
use crate::{CONSUMER_OFFSETS, CoordinatorShard, DeletedTopic, InternalTopic};

/// The state machine of one partition's groups.
#[derive(Debug)]
pub struct GroupCoordinatorShard {
    config: Arc<GroupConfig>,
    cluster: Arc<dyn ClusterView>,
    durable: DurableState,
    soft: SoftState,
}

/// The state that is lost with the shard: running rebalances, parked requests, sessions.
#[derive(Debug, Default)]
struct SoftState {
    classic: AHashMap<GroupId, Box<ClassicGroup>>,
    watches: AHashMap<GroupId, epochs::Watch>,
    applications: AHashMap<GroupId, Box<streams::Application>>,
    known_partitions: added_partitions::KnownPartitions,
    /// Whether an offset of a deleted topic is moved once its transaction has ended.
    awaits_marker: bool,
    timers: Timers,
    timeline: Timeline,
}

/// The context that all steps of one operation share.
struct OperationContext<'a> {
    now: Now,
    config: &'a GroupConfig,
    timers: &'a mut Timers,
    timeline: &'a mut Timeline,
    /// The client's own words for its request (KIP-800).
    reason: Option<StrBytes>,
    effects: &'a mut Effects,
}

impl OperationContext<'_> {
    /// Notes a cause in the timeline. The client's words belong to the first cause of its request.
    fn note(&mut self, group: &ClassicGroup, cause: &RebalanceCause) {
        let (member, event) = cause.parts();
        let cause = NotedCause::new(member.map(|id| id.as_str()), event, self.reason.take().as_deref());
        self.timeline.on_cause(self.now, group.id(), cause);
    }
}

/// A group in its current state: classic with soft state, classic and only in the log, or with epochs.
enum GroupView<'a> {
    Live(&'a ClassicGroup),
    Stored(&'a GroupMetadataValue),
    Consumer(&'a ConsumerGroup),
    Share(&'a ShareGroup),
    Streams(&'a StreamsGroup),
}

impl GroupView<'_> {
    /// Kafka's name of the group's state.
    fn state(&self) -> StrBytes {
        StrBytes::from_static_str(match self {
            GroupView::Live(group) => group.state().name(),
            GroupView::Stored(_) => ClassicState::Empty.name(),
            GroupView::Consumer(group) => group.state(),
            GroupView::Share(group) => group.state(),
            GroupView::Streams(group) => group.state(),
        })
    }

    fn is_empty(&self) -> bool {
        match self {
            GroupView::Live(group) => group.state() == ClassicState::Empty,
            GroupView::Stored(_) => true,
            GroupView::Consumer(group) => group.is_empty(),
            GroupView::Share(group) => group.is_empty(),
            GroupView::Streams(group) => group.is_empty(),
        }
    }

    fn protocol_type(&self) -> Option<StrBytes> {
        match self {
            GroupView::Live(group) => group.protocol_type().cloned(),
            GroupView::Stored(stored) => stored.protocol_type.clone(),
            GroupView::Consumer(_) => Some(StrBytes::from_static_str(CONSUMER_PROTOCOL_TYPE)),
            GroupView::Share(_) => Some(StrBytes::from_static_str(GroupType::Share.name())),
            GroupView::Streams(_) => Some(StrBytes::from_static_str(GroupType::Streams.name())),
        }
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        match self {
            GroupView::Live(group) => group.is_subscribed_to(topic),
            // A group that is only in the log has no members, and a share group commits no offsets.
            GroupView::Stored(_) | GroupView::Share(_) => false,
            GroupView::Streams(group) => group.is_subscribed_to(topic),
            GroupView::Consumer(group) => group.is_subscribed_to(topic),
        }
    }
}

impl CoordinatorShard for GroupCoordinatorShard {
    const TOPIC: &'static InternalTopic = CONSUMER_OFFSETS;

    type Record = CoordinatorRecord;
    type Answer = Answer;

    fn replay(&mut self, offset: Offset, producer: Option<ProducerId>, record: CoordinatorRecord) {
        self.durable.replay(offset, producer, record);
    }

    fn replay_end_transaction(&mut self, producer: ProducerId, committed: bool) {
        self.durable.replay_end_transaction(producer, committed);
        if self.soft.awaits_marker {
            self.soft.timers.schedule(Timer::DeletedTopics, 0);
        }
    }

    fn on_loaded(&mut self, now: Now, effects: &mut Effects) {
        self.start(now, effects);
    }

    fn on_topics_deleted(&mut self, topics: &[DeletedTopic], effects: &mut Effects) {
        let image = self.cluster.image();
        self.follow_topics(topics, effects);
        self.forget_share_states(|id| !image.keeps_topic(id) && topics.iter().any(|topic| topic.id == id), effects);
    }

    fn on_refused(&mut self, now: Now, code: ErrorCode, records: Vec<CoordinatorRecord>, effects: &mut Effects) {
        self.revert_to_log(now, code, records, effects);
    }

    fn on_unloaded(&mut self, now: Now, code: ErrorCode, effects: &mut Effects) {
        self.end(now, code, effects);
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        self.soft.timers.next_deadline_ms()
    }

    fn on_timeout(&mut self, now: Now, effects: &mut Effects) {
        self.run_due(now, effects);
    }

    fn on_misplaced(&mut self, _: Now, is_misplaced: &dyn Fn(&str) -> bool) -> usize {
        self.durable.groups().filter(|(group_id, _)| is_misplaced(group_id.as_str())).count()
    }

    fn key_count(&self) -> usize {
        self.durable.group_count()
    }
}

impl GroupCoordinatorShard {
    /// [`GroupCoordinatorShard::in_cluster`] for a cluster without topics.
    pub fn new(config: Arc<GroupConfig>) -> Self {
        Self::in_cluster(config, Arc::new(NoCluster))
    }

    /// An empty shard. Replay fills it, then [`CoordinatorShard::on_loaded`] starts it.
    pub fn in_cluster(config: Arc<GroupConfig>, cluster: Arc<dyn ClusterView>) -> Self {
        GroupCoordinatorShard { config, cluster, durable: DurableState::default(), soft: SoftState::default() }
    }

    /// The groups and offsets of the log.
    pub fn durable(&self) -> &DurableState {
        &self.durable
    }

    /// Number of groups, with those that are not in the log yet.
    pub(crate) fn group_count(&self) -> usize {
        self.durable.group_count() + self.soft.classic.keys().filter(|id| self.durable.group(id).is_none()).count()
    }

    /// The time at which the group's last member left. `None` if it has members, or has never had one.
    pub(crate) fn left_at_ms(&self, group_id: &str) -> Option<i64> {
        let is_left = |view: &GroupView<'_>| view.is_empty() && view.protocol_type().is_some_and(|it| !it.is_empty());
        expiry::retention_from(&self.view(group_id).filter(is_left)?)
    }

    /// Whether there is a group with this id, in the log or not.
    pub(crate) fn has_group(&self, group_id: &str) -> bool {
        self.view(group_id).is_some()
    }

    fn view(&self, group_id: &str) -> Option<GroupView<'_>> {
        if let Some(group) = self.soft.classic.get(group_id) {
            return Some(GroupView::Live(group));
        }
        match self.durable.group(group_id)? {
            Group::Classic(stored) => Some(GroupView::Stored(stored)),
            Group::Consumer(group) => Some(GroupView::Consumer(group)),
            Group::Share(group) => Some(GroupView::Share(group)),
            Group::Streams(group) => Some(GroupView::Streams(group)),
        }
    }

    /// Runs `step` on a soft group, if there is one, and drops the group if it is idle afterwards.
    fn with_group<R>(
        &mut self,
        now: Now,
        group_id: &str,
        effects: &mut Effects,
        step: impl FnOnce(&mut ClassicGroup, &mut OperationContext<'_>) -> R,
    ) -> Option<R> {
        let SoftState { classic, timers, timeline, .. } = &mut self.soft;
        let group = classic.get_mut(group_id)?;
        let mut operation = OperationContext { now, config: &self.config, timers, timeline, reason: None, effects };
        let before = group.state();
        let result = step(group, &mut operation);
        if group.state() != before && matches!(group.state(), ClassicState::Stable | ClassicState::Empty) {
            // The new generation's record is not replayed yet.
            timeline.on_shifts(group_id, report::classic_shifts(self.durable.classic(group_id), group));
            timeline.on_settled(now, group_id);
        }
        self.drop_if_idle(group_id);
        Some(result)
    }

    fn drop_if_idle(&mut self, group_id: &str) {
        if self.soft.classic.get(group_id).is_some_and(|group| group.is_idle())
            && let Some(group) = self.soft.classic.remove(group_id)
        {
            self.soft.timers.cancel(&Timer::Join(group.id().clone()));
            self.soft.timers.cancel(&Timer::Sync(group.id().clone()));
        }
    }
}
