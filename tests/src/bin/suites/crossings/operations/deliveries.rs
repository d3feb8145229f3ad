//! Operations on deliveries. The lasting ones are judged at the end of the cluster's life.

use std::io;

use rand::RngExt;
use rand::rngs::StdRng;
use weir_wait::{PATIENCE, try_until};

use super::queues::kill_midway;
use super::{Outcome, effect, linger, one_of};
use crate::crossings::deliveries::{MIRROR, RELAY, Target, rules};
use crate::crossings::stage::{Stage, require};

/// Options that change the work of a delivery, and not its records.
const OPTIONS: [(Target, &str, &str); 5] = [
    (Target::Table, "keep-snapshots", "1s"),
    (Target::Files, "file-size", "2KiB"),
    (Target::Files, "prefix", "{partition}"),
    (Target::Http, "batch-records", "3"),
    (Target::Http, "max-calls", "1"),
];

pub(super) fn pause(stage: &Stage, random: &mut StdRng) -> Outcome {
    let target = one_of(random, Target::ALL);
    let is_paused = stage.attempt(&format!("delivery pause {}", target.lasting()))?;
    linger(random, 1_500);
    revive(stage, target)?;
    effect(is_paused)
}

/// The mirror then rebuilds its index, and the copy gets a new producer.
pub(super) fn pause_keyed(stage: &Stage, random: &mut StdRng) -> Outcome {
    let name = one_of(random, [MIRROR, RELAY]);
    let is_paused = stage.attempt(&format!("delivery pause {name}"))?;
    linger(random, 1_500);
    stage.insist(&format!("delivery resume {name}"))?;
    effect(is_paused)
}

/// Sets an option for a while.
pub(super) fn alter(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (target, option, value) = one_of(random, OPTIONS);
    let is_changed = stage.attempt(&format!("delivery alter {} --{option} {value}", target.lasting()))?;
    linger(random, 2_500);
    let unset = format!("delivery alter {} --unset {option}", target.lasting());
    match target {
        // Another operation may have deleted this delivery, and its option does no harm.
        Target::Table => stage.attempt(&unset).map(drop)?,
        // With tiny files or calls, it would not keep up with the load.
        Target::Files | Target::Http => stage.insist(&unset)?,
    }
    effect(is_changed)
}

/// Deletes the delivery of the table. A new one continues where the table ends.
pub(super) fn recreate(stage: &Stage, random: &mut StdRng) -> Outcome {
    let is_deleted = stage.attempt(&format!("delivery delete {} --yes", Target::Table.lasting()))?;
    linger(random, 1_000);
    revive(stage, Target::Table)?;
    effect(is_deleted)
}

/// Creates another delivery, and deletes it while it starts, catches up or runs.
pub(super) fn taken_back(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (target, name) = (one_of(random, Target::ALL), format!("brief_{}", random.random::<u32>()));
    let create = stage.destinations.create(target, &name);
    kill_midway(stage, random, &create)?;
    let is_created = stage.attempt(&create)?;
    linger(random, 3_000);

    let read = || stage.destinations.read(target, &name, stage.registry.any_node());
    let broken = rules::disorder(target, &try_until(PATIENCE, read)?);
    require(broken.is_empty(), || format!("{name}: {}", broken[0]))?;
    let purges = target == Target::Table;
    let delete = format!("delivery delete {name} --if-exists --yes{}", if purges { " --purge" } else { "" });
    kill_midway(stage, random, &delete)?;
    // A `create` that was killed or has given up may be carried out after the `delete`.
    try_until(PATIENCE, || {
        stage.insist(&delete)?;
        require(!purges || read()?.is_empty(), || format!("the purged table {name} has rows"))
    })?;
    effect(is_created)
}

/// Lets a lasting delivery run, whether it was paused or deleted.
fn revive(stage: &Stage, target: Target) -> io::Result<()> {
    let name = target.lasting();
    try_until(PATIENCE, || {
        let runs = stage.attempt(&format!("delivery resume {name}"))?
            || stage.attempt(&stage.destinations.create(target, name))?;
        require(runs, || format!("the delivery {name} can be neither resumed nor created"))
    })
}
