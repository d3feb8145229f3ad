//! The last rebalances of a group. Its coordinator keeps them in memory, so they begin when that broker took the group over.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// Asks a group's coordinator for its rebalances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rebalances {
    /// The group's id.
    pub group: String,
}

impl Question for Rebalances {
    const API: PrivateApi = PrivateApi::Rebalances;
    type Answer = Timeline;
}

/// The answer to [`Rebalances`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The rebalances, newest first.
    pub rebalances: Vec<Rebalance>,
    /// A member that the present rebalance waits for.
    pub awaited: Option<String>,
    /// The time of the group's last commit, in milliseconds since 1970.
    pub last_commit_ms: Option<i64>,
}

/// The way of a group from one settled assignment to the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rebalance {
    /// Its start, in milliseconds since 1970.
    pub began_ms: i64,
    /// The time until the group had settled; `None` while it runs.
    pub took_ms: Option<u64>,
    /// The change that began it, and the last ones that came while it ran.
    pub causes: Vec<Cause>,
    /// The number of causes that are left out.
    pub more_causes: usize,
    /// The first changes of the members' assignments.
    pub shifts: Vec<Shift>,
    /// The number of shifts that are left out.
    pub more_shifts: usize,
}

/// A change that needs a rebalance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The member that made it, if one did.
    pub member: Option<String>,
    /// The change in words, which follow the member's name if there is one: `left`.
    pub event: String,
    /// The client's own words (KIP-800).
    pub reason: Option<String>,
}

/// Partitions of one topic that a member has got or lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shift {
    /// The member's id.
    pub member: String,
    /// Whether it has got them.
    pub is_gain: bool,
    /// The topic; in a streams group, the subtopology.
    pub source: String,
    /// Whether they are the tasks of a streams group.
    pub is_task: bool,
    /// The first of the partitions.
    pub partitions: Vec<i32>,
    /// The number of all.
    pub count: usize,
}
