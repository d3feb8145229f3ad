//! A delivery as users see it: its definition without secrets, its progress, and the news of all nodes.

use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

use super::{ErasureStatus, Matching, Misfit, PatternTopic, RedriveStatus};
use crate::halt::Halt;
use crate::settings::Options;

/// The most different halts that are reported for one delivery.
const MAX_OBSTACLES: usize = 5;

/// One delivery.
#[derive(Serialize, Deserialize)]
pub struct Description {
    /// Its name.
    pub name: String,
    /// Its topic, or the globs of a pattern.
    pub topic: String,
    /// The user with whose rights it acts.
    pub owner: String,
    /// The time of its creation, in milliseconds since 1970.
    pub created_ms: i64,
    /// The options that were given, with all secrets hidden.
    pub options: Options,
    /// The URL of its table or of its files.
    pub place: Option<String>,
    /// The topic of its dead letters, which may not exist yet.
    pub dead_letter_topic: String,
    /// The dead letters that no redrive has taken yet, by its counts. The topic's retention may have deleted some.
    #[serde(default)]
    pub letters_to_redrive: u64,
    /// The dead letters that are stored without a signature, if only `weir topic redrive` accepts them.
    #[serde(default)]
    pub unsigned_letters: u64,
    /// Its latest redrive.
    #[serde(default)]
    pub redrive: Option<RedriveStatus>,
    /// Its latest erasure.
    #[serde(default)]
    pub erasure: Option<ErasureStatus>,
    /// Its state on all nodes together.
    pub status: Status,
    /// The reasons why it waits or has stopped.
    pub obstacles: Vec<Obstacle>,
    /// The sum of the partitions' lags, if all are known.
    pub lag: Option<u64>,
    /// Its totals since its creation.
    pub counts: Counts,
    /// The counts of its masks and filters.
    #[serde(flatten)]
    pub matching: Matching,
    /// The time at which a position last advanced, in milliseconds since 1970.
    pub advanced_ms: Option<i64>,
    /// The fields with values in the column `_rest`.
    #[serde(default)]
    pub misfits: Vec<Misfit>,
    /// Its partitions, in order.
    pub partitions: Vec<PartitionProgress>,
    /// The nodes that have not answered.
    pub silent_nodes: Vec<i32>,
    /// The topics of a pattern. Its figures are the sums of theirs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topics: Option<Vec<PatternTopic>>,
    /// The pattern that has created it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
}

impl Description {
    /// A sentence about its use of `topic`, for a user who is about to delete that.
    pub fn use_of(&self, topic: &str) -> Option<String> {
        let is_in_pattern = self.topics.iter().flatten().any(|it| it.topic == topic && !it.is_excluded);
        let verb = if self.topic == topic || is_in_pattern {
            "reads"
        } else if self.options.get("to-topic") == Some(topic) {
            "writes to"
        } else if self.dead_letter_topic == topic {
            "keeps its dead letters in"
        } else {
            return None;
        };
        Some(format!("The delivery {} {verb} {topic}.", self.name))
    }
}

/// The state of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// A partition has no node yet.
    Starting,
    /// It delivers records as they come.
    Running,
    /// It tries again, because a service is away or refuses.
    Waiting,
    /// A user has paused it.
    Paused,
    /// It goes on only after a user's command.
    Stopped,
}

impl Status {
    /// The word for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Waiting => "waiting",
            Self::Paused => "paused",
            Self::Stopped => "stopped",
        }
    }
}

/// A halt, with its place and its age.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// The cause and the remedy.
    pub halt: Halt,
    /// The partitions that it holds up. Empty if it concerns none in particular.
    pub partitions: Vec<i32>,
    /// The time of the first failure, in milliseconds since 1970.
    pub since_ms: i64,
}

impl Obstacle {
    /// Joins the obstacles that have the same halt.
    pub(crate) fn joined(obstacles: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut joined: Vec<Self> = Vec::new();
        for obstacle in obstacles {
            if let Some(same) = joined.iter_mut().find(|known| known.halt == obstacle.halt) {
                same.partitions.extend(obstacle.partitions);
                same.since_ms = same.since_ms.min(obstacle.since_ms);
            } else if joined.len() < MAX_OBSTACLES {
                joined.push(obstacle);
            }
        }
        joined.iter_mut().for_each(|obstacle| obstacle.partitions.sort_unstable());
        joined
    }
}

/// A delivery's progress in one partition.
#[derive(Debug, Serialize, Deserialize)]
pub struct PartitionProgress {
    /// The partition's index.
    pub partition: i32,
    /// The node that delivers it.
    pub node: Option<i32>,
    /// The first offset that is not delivered.
    pub offset: i64,
    /// The offsets from there to the last stable offset, if the leader has answered. For a paused or stopped delivery,
    /// deleted offsets count as skipped instead.
    pub lag: Option<u64>,
}

/// Totals of a delivery. They are stored with its positions. A record that is delivered again counts again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Records that were delivered.
    pub records: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Records that matched no filter.
    pub filtered: u64,
    /// Records that were set aside.
    pub dead_letters: u64,
    /// Offsets that were deleted before they were delivered.
    pub skipped: u64,
}

impl AddAssign for Counts {
    fn add_assign(&mut self, more: Self) {
        self.records += more.records;
        self.bytes += more.bytes;
        self.filtered += more.filtered;
        self.dead_letters += more.dead_letters;
        self.skipped += more.skipped;
    }
}
