//! Moves of replicas between brokers, and elections.

use std::io;
use std::sync::PoisonError;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, cleaning, effect, linger, one_of};
use crate::crossings::loads::{PLAIN, WINDOW};
use crate::crossings::site::held;
use crate::crossings::stage::{Drawn, Stage, require};

/// How long a move or an election may take before it counts as missed: another operation may have replaced it.
const STEP_PATIENCE: Duration = Duration::from_secs(5);

/// How long a broker stays down while the others are cleaned, at most.
const AWAY_MAX: Duration = Duration::from_secs(8);

/// The command that gives a partition these replicas.
pub(super) fn command(partition: &Drawn, replicas: &[i32]) -> String {
    let replicas: Vec<String> = replicas.iter().map(i32::to_string).collect();
    format!("partition move {}={}", partition.name(), replicas.join(","))
}

/// Whether the partition soon has exactly these replicas.
pub(super) fn arrives(stage: &Stage, partition: &Drawn, replicas: &[i32]) -> bool {
    let present = || stage.partition(&partition.topic, partition.state.partition).map(|state| state.replicas);
    try_until(STEP_PATIENCE, || require(present()? == replicas, String::new)).is_ok()
}

/// All brokers but one.
pub(super) fn without(stage: &Stage, broker: i32) -> Vec<i32> {
    stage.sites.iter().map(|site| site.id).filter(|id| *id != broker).collect()
}

/// Moves a partition away from a broker. Returns whether that was accepted.
pub(super) fn take_away(stage: &Stage, partition: &Drawn, broker: i32) -> io::Result<bool> {
    stage.attempt(&command(partition, &without(stage, broker)))
}

/// Gives any partition two or three replicas anywhere, and asks for the same again.
pub(super) fn repeated(stage: &Stage, random: &mut StdRng) -> Outcome {
    let Some(partition) = stage.any_partition(random, |_, _| true)? else { return Ok(Effect::Missed) };
    let mut replicas: Vec<i32> = stage.sites.iter().map(|site| site.id).collect();
    replicas.shuffle(random);
    replicas.truncate(random.random_range(2..=3));
    let line = command(&partition, &replicas);
    effect(stage.attempt(&line)? && stage.attempt(&line)? && arrives(stage, &partition, &replicas))
}

/// Gives a topic two replicas, interrupts the throttled way back to three, and repeats that without the throttle.
pub(super) fn replication_factor(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [PLAIN.name, WINDOW.name]);
    let line = |factor: usize| format!("topic alter {topic} --replication-factor {factor}");
    // The command waits for its moves, which another operation may stall. So the topic is watched instead.
    let reaches = |factor: usize| -> io::Result<bool> {
        let _command = stage.launch(&line(factor))?;
        let has_factor = || {
            let all = stage.watch.partitions(topic)?;
            require(all.iter().all(|it| it.replicas.len() == factor && it.in_sync.len() == factor), String::new)
        };
        Ok(try_until(STEP_PATIENCE, has_factor).is_ok())
    };
    let is_lowered = reaches(2)?;
    let throttled = stage.launch(&format!("{} --throttle 1KiB", line(3)))?;
    linger(random, 1000);
    drop(throttled);
    let is_raised = reaches(3)?;
    stage.insist("partition unthrottle")?;
    effect(is_lowered || is_raised)
}

/// Cancels a move that is under way.
pub(super) fn cancelled(stage: &Stage, random: &mut StdRng) -> Outcome {
    during_slow_move(stage, random, |partition, _| stage.attempt(&format!("partition cancel {}", partition.name())))
}

/// Gives a move that is under way other targets: the replica that was to go stays, and the one that was to stay goes.
pub(super) fn redirected(stage: &Stage, random: &mut StdRng) -> Outcome {
    during_slow_move(stage, random, |partition, stays| take_away(stage, partition, stays))
}

/// Begins a throttled move of one of two replicas, and calls `second` with the broker of the other one.
fn during_slow_move(
    stage: &Stage,
    random: &mut StdRng,
    second: impl FnOnce(&Drawn, i32) -> io::Result<bool>,
) -> Outcome {
    let drawn =
        stage.any_partition(random, |topic, state| topic == PLAIN.name && state.partition < PLAIN.partitions)?;
    let Some(partition) = drawn else { return Ok(Effect::Missed) };
    let (stays, goes) = (partition.state.replicas[0], partition.state.replicas[1]);
    let pair = [stays, goes];
    if partition.state.replicas != pair
        && !(stage.attempt(&command(&partition, &pair))? && arrives(stage, &partition, &pair))
    {
        return Ok(Effect::Missed);
    }
    let mover = stage.launch(&format!("{} --throttle 1KiB", command(&partition, &without(stage, goes))))?;
    let present = || stage.partition(&partition.topic, partition.state.partition).map(|state| state.replicas.len());
    let is_moving = try_until(STEP_PATIENCE, || require(present()? > pair.len(), String::new)).is_ok();
    linger(random, 300);
    let is_crossed = is_moving && second(&partition, stays)?;
    drop(mover);
    stage.insist("partition unthrottle")?;
    effect(is_crossed)
}

/// Takes a compacted replica from a broker that is down and gives it back, while the others are cleaned. The topic may
/// have stopped being compacted when the broker returns.
pub(super) fn away_and_back(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (site, _outage) = (stage.any_site(random), stage.outage.read().unwrap_or_else(PoisonError::into_inner));
    let drawn = stage.any_partition(random, |topic, state| topic == WINDOW.name && state.in_sync.contains(&site.id))?;
    let Some(partition) = drawn else { return Ok(Effect::Missed) };
    let (others, changes_policy) = (without(stage, site.id), random.random());
    let all = [&[site.id][..], &others].concat();
    // With two replicas in sync besides, the partition goes on.
    if !(stage.attempt(&command(&partition, &all))? && arrives(stage, &partition, &all)) {
        return Ok(Effect::Missed);
    }
    let mut node = held(&site.node);
    stage.journal.note(format!("kill -9 of node {}", site.id));
    node.kill()?;
    let meanwhile = || -> io::Result<bool> {
        if !(take_away(stage, &partition, site.id)? && arrives(stage, &partition, &others)) {
            return Ok(false);
        }
        cleaning::outlast_tombstones(stage, WINDOW.name, partition.state.partition, AWAY_MAX)?;
        if changes_policy {
            stage.attempt(&format!("topic alter {} --set cleanup.policy=delete", WINDOW.name))?;
        }
        stage.attempt(&command(&partition, &all))
    };
    let is_given_back = meanwhile();
    node.start(PATIENCE)?;
    drop(node);
    stage.insist(&format!("topic alter {} --set cleanup.policy={}", WINDOW.name, WINDOW.policy))?;
    effect(is_given_back?)
}

/// Has another replica lead a partition.
pub(super) fn elect(stage: &Stage, random: &mut StdRng) -> Outcome {
    let drawn = stage.any_partition(random, |_, state| state.in_sync.len() > 1)?;
    let Some(partition) = drawn else { return Ok(Effect::Missed) };
    let follower = partition.state.in_sync.iter().find(|broker| **broker != partition.state.leader);
    effect(hand_over(stage, &partition, *follower.ok_or("one broker is in sync twice")?)?)
}

/// Makes `broker` the preferred replica of a partition, and elects it. Returns whether it leads.
pub(super) fn hand_over(stage: &Stage, partition: &Drawn, broker: i32) -> io::Result<bool> {
    let mut replicas = partition.state.replicas.clone();
    replicas.sort_by_key(|replica| *replica != broker);
    let is_elected = stage.attempt(&command(partition, &replicas))?
        && stage.attempt(&format!("partition elect {}", partition.name()))?;
    let leader = || stage.partition(&partition.topic, partition.state.partition).map(|state| state.leader);
    Ok(is_elected && try_until(STEP_PATIENCE, || require(leader()? == broker, String::new)).is_ok())
}
