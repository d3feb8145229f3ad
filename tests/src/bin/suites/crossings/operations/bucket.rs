//! Operations on the tiered topics, the master key and the bucket.

use std::sync::PoisonError;

use rand::RngExt;
use rand::rngs::StdRng;

use weir_tests::bucket::Partition;
use weir_wait::PATIENCE;

use super::{Effect, Outcome, effect, linger, one_of};
use crate::crossings::loads::{STREAM, SWITCHED};
use crate::crossings::site::held;
use crate::crossings::stage::Stage;

/// Takes back every change of the local retention. Each of these settings alone may conflict with another operation's.
const AS_BEFORE: &str =
    "--set remote.log.copy.disable=false --set local.retention.ms=500 --set local.retention.bytes=-2";

/// Switches tiering off, which deletes the records that are only in the bucket, and on again.
pub(super) fn off_and_on(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = SWITCHED.name;
    // The model then only demands the records from the log start on.
    (0..SWITCHED.partitions).for_each(|partition| stage.keyed(topic).model().allow_trim(partition, i64::MAX));
    let off = "--set remote.storage.enable=false --set remote.log.delete.on.disable=true";
    let is_off = stage.attempt(&format!("topic alter {topic} {off}"))?;
    linger(random, 1_500);
    stage.insist(&format!("topic alter {topic} --set remote.storage.enable=true {AS_BEFORE}"))?;
    effect(is_off)
}

/// Stops the uploads of a topic for a while.
pub(super) fn stop_copying(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [STREAM, SWITCHED]).name;
    let stop = "--set remote.log.copy.disable=true --set local.retention.ms=-2 --set local.retention.bytes=-2";
    let is_stopped = stage.attempt(&format!("topic alter {topic} {stop}"))?;
    linger(random, 2_000);
    stage.insist(&format!("topic alter {topic} {AS_BEFORE}"))?;
    effect(is_stopped)
}

/// Lets a topic keep nothing on disk that is uploaded, or everything, for a while.
pub(super) fn local_retention(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [STREAM, SWITCHED]).name;
    let change = one_of(random, ["local.retention.ms=1", "local.retention.ms=-2", "local.retention.bytes=0"]);
    let is_changed = stage.attempt(&format!("topic alter {topic} --set {change}"))?;
    linger(random, 2_000);
    stage.insist(&format!("topic alter {topic} {AS_BEFORE}"))?;
    effect(is_changed)
}

/// Trims a partition to an offset that is only in the bucket.
pub(super) fn trim(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (topic, bootstrap) = (STREAM.name, stage.bootstrap());
    let partition = Partition::new(&bootstrap, topic, random.random_range(0..STREAM.partitions));
    linger(random, 2_000);
    let Some(tiers) = partition.tiers().ok().filter(|it| it.start + 1 < it.local_start) else {
        return Ok(Effect::Missed);
    };
    let (index, before) = (partition.index, random.random_range(tiers.start + 1..tiers.local_start));
    stage.keyed(topic).model().allow_trim(index, before);
    effect(stage.attempt(&format!("topic trim {topic} --partition {index} --before {before} --yes"))?)
}

/// Restarts a node with another master key as the current one.
pub(super) fn master_key(stage: &Stage, random: &mut StdRng) -> Outcome {
    let _outage = stage.outage.read().unwrap_or_else(PoisonError::into_inner);
    let mut node = held(&stage.any_site(random).node);
    stage.tiering()?.change_master_key()?;
    stage.journal.note(format!("node {} restarts with another master key", node.options().id));
    node.stop()?;
    node.start(PATIENCE)?;
    Ok(Effect::Taken)
}

/// Keeps the bucket as the loss of every node at this moment would leave it. The cluster's life ends with its restore.
pub(super) fn disaster(stage: &Stage, random: &mut StdRng) -> Outcome {
    let backed_up = stage.tiering()?.wait_for_backup()?;
    linger(random, 1_000);
    let _outage = stage.outage.write().unwrap_or_else(PoisonError::into_inner);
    let nodes: Vec<_> = stage.sites.iter().map(|site| held(&site.node)).collect();
    let disaster = stage.tiering()?.disaster(&Vec::from_iter(nodes.iter().map(|node| &**node)), backed_up)?;
    *held(&stage.disaster) = Some(disaster);
    Ok(Effect::Taken)
}
