//! The checks: each is a pure function from a survey to an outcome. Causes come before their consequences, and what is
//! merely good to know comes last.

mod brokers;
mod compaction;
mod consumers;
mod disks;
mod partitions;
mod placement;
mod quorum;
pub(super) mod troubles;

use super::survey::Survey;
use crate::output::finding::Outcome;

/// The name of a check, which `-o json` prints and which therefore stays, and its function.
pub(super) type Check = (&'static str, fn(&Survey) -> Outcome);

/// Every check.
pub(super) const CHECKS: [Check; 13] = [
    ("brokers-in-service", brokers::in_service),
    ("brokers-reachable", brokers::reachable),
    ("quorum", quorum::quorum),
    ("disks-online", disks::online),
    ("disk-space", disks::space),
    ("partition-leaders", partitions::leaders),
    ("min-insync-replicas", partitions::min_insync_replicas),
    ("replicas-in-sync", partitions::replicas_in_sync),
    ("consumer-groups", consumers::consumer_groups),
    ("zones", placement::zones),
    ("preferred-leaders", placement::preferred_leaders),
    ("moves", placement::moves),
    ("compaction", compaction::compaction),
];
