//! Operations on the size of a cluster in serverless mode, and on the brokers that it has added.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, effect, linger, one_of};
use crate::crossings::fleet::bounds;
use crate::crossings::stage::Stage;

/// Moves the floor and the ceiling, and takes that back at any moment.
pub(super) fn resize(stage: &Stage, random: &mut StdRng) -> Outcome {
    let fleet = stage.fleet()?;
    let floor = one_of(random, [fleet.floor - 1, fleet.floor + 1, fleet.ceiling]);
    let is_set = stage.attempt(&bounds(floor, one_of(random, [floor, fleet.ceiling])))?;
    linger(random, 4_000);
    stage.insist(&fleet.usual_bounds())?;
    effect(is_set)
}

/// Creates a topic with more replicas than there are brokers, and deletes it.
pub(super) fn wide_topic(stage: &Stage, random: &mut StdRng) -> Outcome {
    const TOPIC: &str = "wide";
    let fleet = stage.fleet()?;
    let brokers = try_until(PATIENCE, || stage.watch.brokers())?.len();
    let replicas = brokers + 1;
    if replicas > fleet.ceiling {
        // A topic on all brokers would keep the cluster at its ceiling, for the next attempt too.
        return Ok(Effect::Missed);
    }
    // A resize may lower the ceiling for a while.
    stage.insist(&format!("topic create {TOPIC} -p 1 -r {replicas} --if-not-exists"))?;
    linger(random, 2_000);
    stage.insist(&format!("topic delete {TOPIC} --if-exists --yes"))?;
    Ok(Effect::Taken)
}

/// Drains an added broker, which the cluster then replaces, or interrupts the drain and takes it back.
pub(super) fn drain(stage: &Stage, random: &mut StdRng) -> Outcome {
    let Some(broker) = stage.fleet()?.scaling.pids().into_keys().choose(random) else { return Ok(Effect::Missed) };
    let line = format!("cluster drain {broker}");
    if random.random() {
        return effect(stage.attempt(&line)?);
    }
    let drain = stage.launch(&line)?;
    linger(random, 1_500);
    drop(drain);
    // The broker may be gone by now.
    effect(stage.attempt(&format!("cluster undrain {broker}"))?)
}

/// Kills an added broker. The cluster starts it again, if it still needs it.
pub(super) fn kill(stage: &Stage, random: &mut StdRng) -> Outcome {
    let Some(broker) = stage.fleet()?.scaling.kill_any(random) else { return Ok(Effect::Missed) };
    stage.journal.note(format!("kill -9 of broker {broker}"));
    Ok(Effect::Taken)
}
