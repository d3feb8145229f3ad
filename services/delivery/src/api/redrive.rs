//! A redrive as users see it: the letters that it finds, and their outcome.

use std::fmt;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

/// The effect of the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RedriveAction {
    /// Begins a redrive, or continues an unfinished one.
    Start,
    /// Only counts the letters.
    DryRun,
    /// Suspends the running redrive, so that the delivery goes on with its topic.
    Stop,
}

/// The user's choices.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RedriveOptions {
    /// Whether a topic or an endpoint goes without the records whose key has a later record.
    pub skips_superseded: Option<bool>,
    /// The time from which an appending table also gets the topic's records that it lacks. 0 is the topic's beginning.
    pub from_topic_ms: Option<i64>,
    /// Whether it may deliver the keys of an erasure again.
    pub despite_erasure: bool,
}

/// The answer to the command.
#[derive(Debug, Serialize, Deserialize)]
pub struct RedriveAnswer {
    /// The redrive that was begun, continued or stopped. `None` if there was nothing to redrive. After a dry run, only one that
    /// is unfinished.
    pub redrive: Option<RedriveStatus>,
    /// The letters of a new redrive. `None` if an earlier one is unfinished, and after a stop.
    pub found: Option<FoundLetters>,
    /// Warnings in whole sentences, such as of a node that has not confirmed the change.
    pub notes: Vec<String>,
}

/// The delivery's letters since its last redrive.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct FoundLetters {
    /// The records that the redrive takes.
    pub letters: u64,
    /// Whether the count has ended early. The redrive takes the uncounted letters too.
    pub is_partial: bool,
    /// The letters whose key has a later record. A dry run counts them, if time allows.
    pub superseded: Option<u64>,
    /// The letters for which retention has deleted the records that would tell. A dry run counts them too.
    pub unverifiable: Option<u64>,
    /// Further letters of a record, and letters of records that the delivery has read again.
    pub repeated: u64,
    /// Letters whose commit has not landed. The next redrive takes them.
    pub uncommitted: u64,
    /// Letters that name the delivery, and lack its signature.
    pub unsigned: u64,
    /// Letters that the delivery has counted, and the topic no longer has.
    pub missing: u64,
    /// The offsets of the topic that it checks against the table.
    #[serde(default)]
    pub topic_offsets: u64,
}

impl FoundLetters {
    /// Whether a redrive has nothing to take, and no letter to report.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self { letters: 0, unsigned: 0, missing: 0, topic_offsets: 0, is_partial: false, .. })
    }

    /// A sentence for each kind of letter that is not redriven.
    pub fn remarks(&self) -> Vec<String> {
        let unsigned = "Skipped dead letters without this delivery's signature (unsigned, from an earlier delivery or \
                        topic, or written by another client)";
        let kinds = [
            (self.repeated, "Skipped dead letters that repeat a record"),
            (self.uncommitted, "Dead letters that are not committed yet, and wait for the next redrive"),
            (self.unsigned, unsigned),
            (
                self.missing,
                "Dead letters that have expired, were lost in a restore, or are in a former dead-letter topic",
            ),
        ];
        kinds.iter().filter(|(count, _)| *count > 0).map(|(count, kind)| format!("{kind}: {count}.")).collect()
    }
}

/// A delivery's latest redrive.
#[derive(Debug, Serialize, Deserialize)]
pub struct RedriveStatus {
    /// Its number, from 1.
    pub number: u32,
    /// The time of its start, in milliseconds since 1970.
    pub started_ms: i64,
    /// Its state.
    pub state: RedriveState,
    /// The number of its letters, unless they were too many to count.
    pub letters: Option<u64>,
    /// Their outcome so far.
    pub counts: RedriveCounts,
}

/// The state of a redrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RedriveState {
    /// It has letters left.
    Running,
    /// A user has suspended it.
    Stopped,
    /// All its letters are settled.
    Finished,
}

impl RedriveState {
    /// The word for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Stopped => "stopped",
            Self::Finished => "finished",
        }
    }
}

/// The letters of a redrive by their outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RedriveCounts {
    /// The target has accepted their records.
    pub delivered: u64,
    /// Their records match no filter.
    pub filtered: u64,
    /// Their keys have later records.
    pub superseded: u64,
    /// Retention has deleted the records that would tell whether they are superseded.
    pub unverifiable: u64,
    /// They have no signed copy of their records, which the topic no longer has.
    pub unavailable: u64,
    /// The table has their rows, or is about to read their records from the topic.
    pub present: u64,
    /// An erasure has named their keys, or they are older than `--keep-rows`.
    pub removed: u64,
    /// They have become dead letters again.
    pub failed: u64,
}

impl AddAssign for RedriveCounts {
    fn add_assign(&mut self, more: Self) {
        self.delivered += more.delivered;
        self.filtered += more.filtered;
        self.superseded += more.superseded;
        self.unverifiable += more.unverifiable;
        self.unavailable += more.unavailable;
        self.present += more.present;
        self.removed += more.removed;
        self.failed += more.failed;
    }
}

/// The outcome, such as "7 delivered, 2 failed again".
impl fmt::Display for RedriveStatus {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RedriveCounts { delivered, filtered, superseded, unverifiable, unavailable, present, removed, failed } =
            self.counts;
        let settled = delivered + filtered + superseded + unverifiable + unavailable + present + removed + failed;
        let is_finished = self.state == RedriveState::Finished;
        let rest = if is_finished { "expired meanwhile, or not counted by a failed node" } else { "remaining" };
        let others = [
            (filtered, "filtered out"),
            (superseded, "superseded by a later record of their key"),
            (unverifiable, "skipped because retention hides whether their key has a later record"),
            (unavailable, "skipped because neither a signed letter nor the topic has their record"),
            (present, "skipped because the table has their record, or reads it again"),
            (removed, "skipped because of an erasure or --keep-rows"),
            (failed, "failed again"),
            (self.letters.unwrap_or(0).saturating_sub(settled), rest),
        ];
        write!(to, "{delivered} delivered")?;
        others.iter().filter(|(count, _)| *count > 0).try_for_each(|(count, fate)| write!(to, ", {count} {fate}"))
    }
}
