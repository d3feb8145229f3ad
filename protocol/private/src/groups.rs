//! The groups that one broker coordinates, with their lag. Each group has one coordinator, so the answers of all brokers
//! together have each group once.
//!
//! A broker leaves out the groups and the topics that the asker may not describe.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// The [`Group::kind`] of a queue.
pub const SHARE: &str = "share";

/// The end of the name of a bookmark: a share group whose offsets tell how far dead letters were sent back. It reads nothing,
/// so an answer has it only if it is asked for by name.
pub const BOOKMARK_SUFFIX: &str = ".redrive";
/// The same for the dead letters that go back to a topic, behind that topic's name.
pub const TOPIC_BOOKMARK_SUFFIX: &str = ".topic.redrive";

/// The prefix of the group that a console consumer makes up for one run.
pub const THROWAWAY_PREFIX: &str = "console-consumer-";

/// The time from which a wait, or the age of an unread record, is worth a verdict. Consumers commit every 5 s by default.
pub const LONG_MS: u64 = 60_000;

/// Asks for groups; the default asks for all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Groups {
    /// Only the groups that read one of these topics, and only their lag in these.
    pub topics: Option<Vec<String>>,
    /// Only this group, with [`TopicLag::partitions`] and [`GroupList::blockers`].
    pub group: Option<String>,
    /// Only the groups with members, and these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_members_or: Option<Vec<String>>,
    /// Adds to `with_members_or` the groups with [`TopicLag::missed`]. The broker then looks at the offsets of every group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub or_with_missed: bool,
    /// Only the share groups.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_queues: bool,
}

impl Question for Groups {
    const API: PrivateApi = PrivateApi::Groups;
    type Answer = GroupList;
}

/// The answer to [`Groups`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupList {
    /// The groups, in no order.
    pub groups: Vec<Group>,
    /// Whether groups may be missing, because the broker is still loading them.
    pub is_partial: bool,
    /// For one share group: its first unfinished record in each partition that this broker leads and has in memory.
    pub blockers: Vec<Blocker>,
}

/// A group of any kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// The group's id.
    pub name: String,
    /// `classic`, `consumer`, `share` or `streams`.
    pub kind: String,
    /// Kafka's name of its state.
    pub state: String,
    /// The number of its members.
    pub members: usize,
    /// The topics that it subscribes to or has offsets in, by name.
    pub topics: Vec<TopicLag>,
    /// Whether [`TopicLag::progress`] is complete. It is not if [`Groups::topics`] is given.
    #[serde(default)]
    pub is_tracked: bool,
    /// The time since its last commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
    /// Whether `topics` lacks some that the asker may not describe. It is not set if [`Groups::topics`] is given.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_hidden_topics: bool,
}

/// The lag of a group in a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicLag {
    /// The topic's name.
    pub topic: String,
    /// Offsets that are not committed or finished; `None` if the group has no valid offset, or no leader has answered.
    pub records: Option<u64>,
    /// The age of the oldest of those records; `None` if it is not known.
    pub age_ms: Option<u64>,
    /// The partitions in which the group has an offset, if one group was asked for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<PartitionLag>,
    /// The counts of a share group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<QueueCounts>,
    /// The partitions that may be late, and those with records but no committed offset. If one group was asked for, all
    /// partitions that it reads or lacks an offset in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub progress: Vec<PartitionProgress>,
    /// Whether the group has members, and none of them subscribes to the topic.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unsubscribed: bool,
    /// The first partition whose lag is not known because it has no leader that answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unanswered: Option<i32>,
    /// The first partition whose committed offset is beyond its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub beyond_end: Option<i32>,
    /// The records that were deleted before the group had committed past them. A share group counts its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed: Option<Missed>,
}

/// The offsets between a group's committed offsets and the log starts of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missed {
    /// Their number, over all partitions.
    pub offsets: u64,
    /// The first partition that has some.
    pub partition: i32,
    /// The committed offset there.
    pub committed: i64,
    /// The log start offset there.
    pub start: i64,
}

/// The progress of a group in a partition, as its coordinator has observed it. The durations are measured by the coordinator's
/// clock, and only while it has the group. So they may be too short, but no producer's timestamp affects them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionProgress {
    /// The partition's index.
    pub partition: i32,
    /// The committed offset, if there is one.
    pub offset: Option<i64>,
    /// The end of the partition.
    pub end: Option<i64>,
    /// The age of the record at the committed offset; without one, of the oldest record.
    pub age_ms: Option<u64>,
    /// The data that follow the offset. Without a committed offset, only those count that came during the observation.
    pub pending: Pending,
    /// The time for which they have waited while the group had members and the offset did not move.
    pub waited_ms: u64,
    /// The time for which the group has not reached an earlier end of the partition.
    pub behind_ms: u64,
    /// The time that the group has lately taken between two moves of the offset, if that is known.
    pub pace_ms: Option<u64>,
    /// Whether a member has committed the same offset again, long after the records came.
    pub is_recommitted: bool,
}

/// The data that follow a group's offset in a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pending {
    /// None, or only transaction markers and aborted records.
    Nothing,
    /// Records that every consumer can read.
    Records,
    /// Records that an open transaction keeps from `read_committed` consumers.
    Transaction,
    /// Not observed, so no member is to blame. [`TopicLag::unanswered`] reports the missing leader.
    NoLeader,
    /// The leader could not read them.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The lag of a group in a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionLag {
    /// The partition's index.
    pub partition: i32,
    /// The committed offset, or a share group's first unfinished record.
    pub offset: i64,
    /// The end of the partition; `None` if its leader has not told it.
    pub end: Option<i64>,
    /// As in [`TopicLag`]. It is 0 if only transaction markers are left.
    pub records: Option<u64>,
    /// As in [`TopicLag`].
    pub age_ms: Option<u64>,
}

/// The records of a share group that do not simply wait for a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueCounts {
    /// Records that members hold.
    pub held: u64,
    /// Records that wait for a time or for their key.
    pub delayed: u64,
    /// Records that wait for their dead letter.
    pub dying: u64,
    /// All records that were ever given up.
    pub given_up: u64,
}

/// The first unfinished record of a share group in a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocker {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The record's offset.
    pub offset: i64,
    /// Deliveries that have ended without success.
    pub deliveries: u8,
    /// The event that the record waits for.
    pub wait: Wait,
}

/// The event that an unfinished record waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wait {
    /// A member's fetch.
    Fetch,
    /// The verdict of the member that holds it.
    Verdict {
        /// The member's id; `None` for a lock that was taken over HTTP.
        member: Option<String>,
        /// The rest of its lock.
        left_ms: u64,
    },
    /// The end of a delay or of a backoff.
    Delay {
        /// The rest of the delay.
        left_ms: u64,
    },
    /// The write of its dead letter.
    DeadLetter,
}

impl Group {
    /// Whether it is a share group.
    pub fn is_queue(&self) -> bool {
        self.kind == SHARE
    }

    /// The lag in records over all topics; `None` if it is known in none.
    pub fn records(&self) -> Option<u64> {
        self.topics.iter().filter_map(|topic| topic.records).reduce(u64::saturating_add)
    }

    /// The largest lag in time.
    pub fn age_ms(&self) -> Option<u64> {
        self.topics.iter().filter_map(|topic| topic.age_ms).max()
    }
}
