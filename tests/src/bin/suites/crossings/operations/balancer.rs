//! The balancer is switched on while it has work, and off again at any moment.

use std::io;
use std::sync::PoisonError;
use std::time::Duration;

use rand::rngs::StdRng;
use weir_wait::{PATIENCE, try_until};

use super::move_replicas::{arrives, command, without};
use super::{Effect, Outcome, effect, linger};
use crate::crossings::loads::{PLAIN, WINDOW};
use crate::crossings::site::held;
use crate::crossings::stage::{Drawn, Stage, require};

const ON: &str = "config set brokers balancer.enable=true balancer.interval.ms=1000 balancer.broker.lost.ms=1000";
const OFF: &str = "config set brokers balancer.enable=false";
/// How long a rebuild may take before it counts as missed: other operations make the balancer pause.
const REBUILD_PATIENCE: Duration = Duration::from_secs(8);
/// The same for levelling, which first waits for ten plans.
const LEVEL_PATIENCE: Duration = Duration::from_secs(20);

/// Kills a broker with one of a partition's two replicas, until the balancer has rebuilt that on the third broker.
pub(super) fn rebuild(stage: &Stage, random: &mut StdRng) -> Outcome {
    let _outage = stage.outage.read().unwrap_or_else(PoisonError::into_inner);
    let site = stage.any_site(random);
    let drawn = stage.any_partition(random, |topic, _| [PLAIN.name, WINDOW.name].contains(&topic))?;
    let Some(partition) = drawn else { return Ok(Effect::Missed) };
    let others = without(stage, site.id);
    let pair = [others[0], site.id];
    if !(stage.attempt(&command(&partition, &pair))? && arrives(stage, &partition, &pair)) {
        return Ok(Effect::Missed);
    }
    stage.insist(ON)?;
    let mut node = held(&site.node);
    stage.journal.note(format!("kill -9 of node {}", site.id));
    node.kill()?;
    let replicas = || stage.partition(&partition.topic, partition.state.partition).map(|state| state.replicas);
    let is_rebuilt = try_until(REBUILD_PATIENCE, || require(replicas()? == others, String::new)).is_ok();
    node.start(PATIENCE)?;
    drop(node);
    linger(random, 2_000);
    stage.insist(OFF)?;
    effect(is_rebuilt)
}

/// Makes one broker the preferred leader of all its partitions, and unpins them.
pub(super) fn level(stage: &Stage, random: &mut StdRng) -> Outcome {
    let broker = stage.any_site(random).id;
    let all = try_until(PATIENCE, || stage.watch.all_partitions())?;
    let moves = all.into_iter().map(|(topic, state)| {
        let mut replicas = state.replicas.clone();
        replicas.sort_by_key(|replica| *replica != broker);
        let replicas: Vec<_> = replicas.iter().map(i32::to_string).collect();
        format!(" {}={}", Drawn { topic, state }.name(), replicas.join(","))
    });
    stage.attempt(&format!("partition move{}", String::from_iter(moves)))?;
    stage.insist("partition unpin --all")?;
    stage.insist(ON)?;
    let is_level = || -> io::Result<()> {
        let all = stage.watch.all_partitions()?;
        let preferring = all.iter().filter(|(_, state)| state.replicas.first() == Some(&broker));
        require(2 * preferring.count() < all.len(), String::new)
    };
    let is_levelled = try_until(LEVEL_PATIENCE, is_level).is_ok();
    stage.insist(OFF)?;
    effect(is_levelled)
}
