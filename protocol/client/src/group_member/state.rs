//! What the state machines of both group protocols share: their operations, their requests and their events.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest, OffsetCommitResponse, StrBytes,
    SyncGroupRequest, SyncGroupResponse,
};

use super::assignor::PartitionCounts;
use crate::cluster::by_topic;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// `max.poll.interval.ms`: the coordinator waits so long for a member to give up its partitions.
pub(super) const REBALANCE_TIMEOUT: Duration = Duration::from_secs(300);
/// Pause before a member that was refused joins again.
pub(super) const REJOIN_PAUSE: Duration = Duration::from_millis(100);

/// One member of a group. Pure: time is an argument, and the caller sends the requests, one after the other.
pub(super) trait MemberState: Debug + Send + Sync {
    /// Reads these topics instead.
    fn subscribe(&mut self, topics: BTreeSet<Arc<str>>);

    /// Commits these offsets with the next request, unless the partitions are lost.
    fn commit(&mut self, offsets: Offsets);

    /// The application reads nothing any more; these are its last offsets.
    fn release(&mut self, offsets: Offsets);

    /// Leaves the group once these offsets are committed. Returns false if the member is leaving already: its last
    /// commit may be on its way.
    fn leave(&mut self, offsets: Offsets) -> bool;

    /// The next thing to do.
    fn next(&mut self, now: Instant) -> Next;

    /// Takes the answer to the last request. An error code ends the membership: it does not pass by itself.
    fn on_answer(&mut self, now: Instant, answer: Answer) -> Result<Option<GroupEvent>, ErrorCode>;
}

/// The next offset to read in each partition.
pub(super) type Offsets = BTreeMap<TopicPartition, i64>;

/// A change that the application must follow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupEvent {
    /// The member reads these partitions from now on, and no others.
    Assigned(BTreeSet<TopicPartition>),
    /// The group divides its partitions anew, and waits until the application has called
    /// [`Membership::release`](super::Membership::release).
    Rebalancing,
    /// The coordinator has removed the member, and others may read its partitions. The member joins again.
    Lost,
    /// The member has left the group.
    Left,
}

/// The next thing to do.
#[derive(Debug, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "a member has one at a time")]
pub(super) enum Next {
    /// Send this, and hand the answer to [`MemberState::on_answer`].
    Ask(Request),
    /// Ask again at this time.
    Wait(Instant),
    /// Tell the application.
    Tell(GroupEvent),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Request {
    Join(JoinGroupRequest),
    /// The number of partitions of these topics.
    Count(BTreeSet<Arc<str>>),
    Sync(SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    Commit(OffsetCommitRequest),
    Leave(LeaveGroupRequest),
    ConsumerHeartbeat(ConsumerGroupHeartbeatRequest),
    /// The ids of these topics.
    TopicIds(BTreeSet<Arc<str>>),
    /// The last heartbeat of a member.
    ConsumerLeave(ConsumerGroupHeartbeatRequest),
}

#[derive(Debug)]
pub(super) enum Answer {
    Join(JoinGroupResponse),
    Count(PartitionCounts),
    Sync(SyncGroupResponse),
    Heartbeat(HeartbeatResponse),
    Commit(OffsetCommitResponse),
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    TopicIds(BTreeMap<TopicId, Arc<str>>),
    /// Whatever the coordinator says, the member is gone.
    Leave,
}

/// A commit of these offsets, still without group and member.
pub(super) fn commit_of(offsets: &Offsets) -> OffsetCommitRequest {
    let partitions = offsets.iter().map(|(partition, offset)| {
        let committed = OffsetCommitRequestPartition::default()
            .with_partition_index(partition.partition.get())
            .with_committed_offset(*offset)
            .with_committed_metadata(Some(StrBytes::new()));
        (partition, committed)
    });
    let topics = by_topic(partitions)
        .map(|(name, partitions)| OffsetCommitRequestTopic::default().with_name(name).with_partitions(partitions));
    OffsetCommitRequest::default().with_topics(topics.collect())
}

/// The first refusal in the answer to a commit. The offset of a deleted topic is of no use to anyone.
pub(super) fn refusal_of(response: &OffsetCommitResponse) -> ErrorCode {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let mut codes = partitions.map(|partition| ErrorCode::from_code(partition.error_code));
    codes.find(|&code| !code.is_none() && code != ErrorCode::UnknownTopicOrPartition).unwrap_or(ErrorCode::None)
}
