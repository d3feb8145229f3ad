//! A delivery's place in the partitions of its topic.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The place in one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The first offset that is not delivered.
    pub offset: i64,
    /// The leader epoch of the batch before it, if known. It reveals a log that was cut and written anew.
    pub epoch: Option<i32>,
}

/// Positions by the index of the partition.
pub type Positions = BTreeMap<i32, Position>;
