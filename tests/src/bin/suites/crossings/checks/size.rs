//! A cluster in serverless mode comes to rest at the size that its floor and its topics ask for.

use std::collections::BTreeSet;
use std::io;

use weir_tests::scaling::has_settled;
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::violations;
use crate::crossings::fleet::Fleet;
use crate::crossings::stage::{Stage, require};

pub(super) fn check(stage: &Stage, verdict: &mut Verdict) {
    let rest = come_to_rest(stage);
    verdict.check("the cluster ends with the brokers that it needs, and with no other disk", &violations(rest));
}

/// Waits for that size. Any other cluster has it at once.
pub(crate) fn come_to_rest(stage: &Stage) -> io::Result<()> {
    let Some(fleet) = &stage.fleet else { return Ok(()) };
    // A command that gave up during the round may have been carried out after the one that took it back.
    stage.insist(&fleet.usual_bounds())?;
    try_until(PATIENCE, || is_at_rest(stage, fleet))
}

fn is_at_rest(stage: &Stage, fleet: &Fleet) -> io::Result<()> {
    let (status, partitions) = (fleet.scaling.status()?, stage.watch.all_partitions()?);
    let needed = partitions.iter().map(|(_, state)| state.replicas.len()).fold(fleet.floor, usize::max);
    // A request for a topic that has timed out keeps its brokers for two minutes.
    let is_needed = status.target == needed || status.reason.starts_with("a new topic requests");
    require(is_needed && has_settled(&status), || format!("{needed} brokers are needed: {status:?}"))?;
    let added: BTreeSet<_> = status.brokers.iter().filter(|it| it.stage != "fixed").map(|it| it.broker.get()).collect();
    let folders: BTreeSet<_> = fleet.scaling.folders().into_keys().collect();
    require(added == folders, || format!("brokers {added:?} are added, and {folders:?} have folders"))
}
