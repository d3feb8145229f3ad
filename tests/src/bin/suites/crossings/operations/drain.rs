//! Drains of a broker.

use std::time::Duration;

use rand::rngs::StdRng;
use weir_wait::try_until;

use super::{Outcome, effect, linger};
use crate::crossings::stage::{Stage, require};

/// How long a drain may take to begin before it counts as missed.
const BEGIN_PATIENCE: Duration = Duration::from_secs(5);

/// Begins a drain, interrupts it, runs it again, and takes it back. It never completes: some partitions have a replica
/// on every broker.
pub(super) fn taken_back(stage: &Stage, random: &mut StdRng) -> Outcome {
    let broker = stage.any_site(random).id;
    let mut has_begun = false;
    for _ in 0..2 {
        let drain = stage.launch(&format!("cluster drain {broker}"))?;
        // Either it moves replicas, or it says that the broker is closed to new ones.
        let tells = |output: String| output.contains("replicas left") || output.contains("gets no new replicas");
        has_begun |= try_until(BEGIN_PATIENCE, || require(tells(drain.log_tail(usize::MAX)), String::new)).is_ok();
        linger(random, 700);
    }
    stage.insist(&format!("cluster undrain {broker}"))?;
    effect(has_begun)
}
