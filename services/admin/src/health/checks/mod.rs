//! The checks: each is a pure function from a survey to an outcome. Causes come before their consequences, and what is
//! merely good to know comes last.
//!
//! Their tests are in `commands/subcommands/health/tests`, because they parse each command that a finding advises.

pub mod brokers;
pub mod compaction;
pub mod consumers;
pub mod disks;
pub mod partitions;
pub mod placement;
pub mod quorum;
pub mod troubles;

use super::survey::Survey;
use crate::finding::Outcome;

/// The name of a check, which `-o json` prints and which therefore stays, and its function.
pub type Check = (&'static str, fn(&Survey) -> Outcome);

/// Every check.
pub const CHECKS: [Check; 13] = [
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

/// Runs every check, and returns the outcomes by name.
pub fn run(survey: &Survey) -> Vec<(&'static str, Outcome)> {
    // A broker's own report names a cause, so it comes before the checks that see the consequences.
    let reported = troubles::reported(survey).into_iter().map(|outcome| ("broker-reports", outcome));
    reported.chain(CHECKS.iter().map(|(name, check)| (*name, check(survey)))).collect()
}
