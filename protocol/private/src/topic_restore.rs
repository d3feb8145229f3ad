//! The requests behind `weir topic restore`, and their answers.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// A request to any broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicRestoreRequest {
    /// Brings a topic back. The answer is [`TopicRestoreAnswer::Restored`].
    Restore(RestoreTopic),
    /// Reads the offsets that groups had in a topic, in the backup from which it was restored.
    GroupOffsets {
        /// The topic's present name.
        topic: String,
    },
    /// Reads the offsets that a group had in a backup.
    OffsetsOfGroup {
        /// The group.
        group: String,
        /// The backup is the newest of this time or before.
        at_ms: i64,
    },
    /// Asks which topics a restore could bring back if they were deleted now.
    Coverage {
        /// Their names.
        topics: Vec<String>,
    },
}

/// The answer to the request of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicRestoreAnswer {
    /// The topic is back.
    Restored(Restored),
    /// The offsets of groups.
    GroupOffsets(GroupOffsets),
    /// The offsets of one group.
    OffsetsOfGroup(OffsetsOfGroup),
    /// `None` if the cluster has no backup from which it can restore a topic.
    Coverage(Option<Coverage>),
}

impl Question for TopicRestoreRequest {
    const API: PrivateApi = PrivateApi::TopicRestore;
    type Answer = TopicRestoreAnswer;
}

/// The topic to bring back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreTopic {
    /// Its name in the backup.
    pub name: String,
    /// The backup is the newest of this time or before. By default it is the newest that has a deleted topic of this name.
    pub at_ms: Option<i64>,
    /// Another name for it.
    pub new_name: Option<String>,
    /// Settings that replace those of the backup.
    pub configs: Vec<(String, String)>,
}

impl RestoreTopic {
    /// The name that the topic gets.
    pub fn target(&self) -> &str {
        self.new_name.as_deref().unwrap_or(&self.name)
    }
}

/// The outcome of a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The change that was made.
    pub change: Change,
    /// The time of the backup. Later writes are not in it.
    pub backup_ms: i64,
    /// The offsets that have come back.
    pub offsets: Vec<Offsets>,
    /// The offsets that have not, as far as they are known.
    pub missing: Vec<Offsets>,
    /// The number of transactions that were open at the backup, counted in each partition. They are aborted.
    pub aborted_transactions: u64,
    /// The number of restored offsets that are beyond the topic's retention by now.
    pub expiring_offsets: u64,
    /// The settings that a new topic has got because the brokers' defaults keep less than they did at the backup.
    pub former_defaults: Vec<(String, String)>,
    /// The times of later backups that were skipped because they are damaged.
    pub damaged_ms: Vec<i64>,

    /// Whether the backup has expired during the restore, so that objects may be missing.
    pub has_expired: bool,
}

/// The kinds of restores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// A topic with a new id has the backup's records.
    Created,
    /// An undo has given the topic its earlier records back. It keeps its later ones.
    InPlace,
    /// An earlier request has made the change.
    None,
}

/// Consecutive offsets of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offsets {
    /// The partition.
    pub partition: i32,
    /// The first offset.
    pub start: i64,
    /// The offset after the last.
    pub end: i64,
}

/// The committed offsets of one topic in a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupOffsets {
    /// The groups that the caller may describe, by name.
    pub groups: Vec<(String, Vec<Committed>)>,
    /// The number of other groups.
    pub hidden: usize,
    /// The number of partitions of `__consumer_offsets` whose copy is lost.
    pub unreadable_partitions: usize,
}

/// The committed offsets of one group in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OffsetsOfGroup {
    /// The time of the backup.
    pub backup_ms: i64,
    /// The offsets in each topic that still has the records of that time, and that the caller may describe.
    pub topics: Vec<(String, Vec<Committed>)>,
}

/// A committed offset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Committed {
    /// The partition.
    pub partition: i32,
    /// The next offset to read.
    pub offset: i64,
    /// The consumer's own text.
    pub metadata: String,
}

/// The newest backup, as far as it concerns some topics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// Its time.
    pub backup_ms: i64,
    /// The asked topics of which it has all records up to its time.
    pub topics: Vec<String>,
}
