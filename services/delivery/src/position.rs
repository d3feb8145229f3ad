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

/// Positions by input. An input is the index of a partition, or a negative number for the redriven letters of one.
pub type Positions = BTreeMap<i32, Position>;

/// The input of the letters of `partition`.
pub(crate) fn redrive_input(partition: i32) -> i32 {
    -1 - partition
}

/// The partition that the records of `input` come from.
pub(crate) fn partition_of(input: i32) -> i32 {
    input.max(-1 - input)
}
