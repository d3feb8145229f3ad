//! The checks, on made-up surveys: one file for each of theirs. Each command that a finding advises must parse.

mod brokers;
mod compaction;
mod consumers;
mod disks;
mod partitions;
mod placement;
mod quorum;
pub(super) mod samples;
mod troubles;

use crate::tests::found;
