//! The rules that are checked after each round, when no operation is under way and the load goes on.
//!
//! No rule has a deadline but [`weir_wait::PATIENCE`].

pub(crate) mod deliveries;
mod health;
mod idle;
pub(crate) mod links;
mod replicas;
mod schemas;
pub(crate) mod size;

use std::io;

use weir_tests::queue_load;
use weir_tests::verdict::Verdict;

use crate::crossings::site::held;
use crate::crossings::stage::Stage;

pub(crate) use schemas::after_restore;

/// Texts in a node's log that report a fault.
const COMPLAINTS: [&str; 2] = ["panicked", " ERROR "];
/// Errors that are no fault: a node refuses a bad certificate, and takes a thread that is held or starved for a slow disk.
const EXPECTED: [&str; 3] =
    [queue_load::EXPECTED_ERROR, "the certificates stay as they are", "the disk of a log directory does not answer"];

/// Checks every rule.
pub(crate) fn after_round(stage: &Stage, round: usize, verdict: &mut Verdict) {
    if stage.fleet.is_some() {
        size::check(stage, verdict);
    }
    links::check(stage, verdict);
    health::check(stage, verdict);
    stage.journal.note("checking the replicas");
    replicas::check(stage, verdict);
    schemas::check(stage, verdict);
    idle::check(stage, round, verdict);
}

/// Checks the logs of the nodes, of added brokers and of the source of the links.
pub(crate) fn logs(stage: &Stage, verdict: &mut Verdict) -> io::Result<()> {
    let mut complaints = held(&stage.source.node).complaints(&COMPLAINTS)?;
    for site in &stage.sites {
        complaints.extend(held(&site.node).complaints(&COMPLAINTS)?);
    }
    if let Some(fleet) = &stage.fleet {
        complaints.extend(fleet.complaints(&COMPLAINTS)?);
    }
    complaints.retain(|line| !EXPECTED.iter().any(|text| line.contains(text)));
    verdict.check("no node has anything to complain of", &complaints);
    Ok(())
}

/// The error of `outcome`, as the violations of a rule.
fn violations<T>(outcome: io::Result<T>) -> Vec<String> {
    Vec::from_iter(outcome.err().map(|error| error.to_string()))
}
