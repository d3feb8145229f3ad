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

use weir_admin::finding::{Finding, Outcome};

/// The finding of a check that is expected to have one. The commands of its next step are checked.
#[track_caller]
fn found(outcome: Outcome) -> Finding {
    let Outcome::Found(finding) = outcome else { panic!("{outcome:?}") };
    crate::tests::check_commands(&finding.next);
    finding
}
