//! The check of a backup or a topic for records that cannot be read from the bucket, and the skipping of their offsets.
//!
//! A task may read for hours. So the client repeats its question, unchanged, until the answer [is done](Answer::is_done). A
//! task ends if it is not asked for any more.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// Starts a task, or asks for its progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostRecords {
    /// A random number that the client has chosen.
    pub job: u64,
    /// The work.
    pub task: Task,
}

impl Question for LostRecords {
    const API: PrivateApi = PrivateApi::LostRecords;
    type Answer = Answer;
}

/// The work of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    /// Reads every object that a backup needs, and writes nothing. Needs Alter on the cluster.
    Verify {
        /// The backup is the last one that is not later than this time; the newest without it.
        at_ms: Option<i64>,
    },
    /// Reads the partitions of a topic that the broker leads, and repairs what it can. Needs Delete on the topic.
    Repair {
        /// The topic.
        topic: String,
    },
    /// Uploads lost records that the broker's followers still have on disk. Needs Delete on the topic.
    Supply {
        /// The topic.
        topic: String,
        /// The offsets that their leaders have not found.
        offsets: Vec<Offsets>,
    },
    /// Replaces offsets by holes, as far as they are still lost. Needs Delete on the topic.
    Skip {
        /// The topic.
        topic: String,
        /// The offsets that the operator has given up.
        offsets: Vec<Offsets>,
    },
}

/// The progress of a job, and at last its outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// Whether the job has ended. Until then, only `read_bytes` is set.
    pub is_done: bool,
    /// The bytes that it has read from the bucket.
    pub read_bytes: u64,
    /// The time of the backup that was verified.
    pub backup_ms: Option<i64>,
    /// The partitions of the topic that were checked.
    pub partitions: Vec<i32>,
    /// The records that exist nowhere in the bucket.
    pub lost: Vec<Offsets>,
    /// The records whose object is missing or corrupt, and that were found elsewhere.
    pub recovered: Vec<Offsets>,
    /// The offsets that were replaced by holes.
    pub skipped: Vec<Offsets>,
}

/// A range of offsets in one partition.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Offsets {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The first offset.
    pub first_offset: i64,
    /// The last offset.
    pub last_offset: i64,
    /// The reason why they cannot be read, for people.
    pub reason: String,
}
