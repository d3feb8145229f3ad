//! Changes of a topic: its cleanup policy, its retention, its path between zones and the number of its partitions.

use rand::rngs::StdRng;

use super::{Effect, Outcome, effect, linger, one_of};
use crate::crossings::loads::{PLAIN, SCRATCH, STREAM, TABLE, Topic, WINDOW};
use crate::crossings::site::held;
use crate::crossings::stage::Stage;

const POLICIES: [&str; 3] = ["compact", "delete", "compact,delete"];
const SHORT_RETENTION_MS: i64 = 2_000;
/// A topic with so many partitions gets no more: a load that is spread thin proves little.
const PARTITIONS_MAX: usize = 6;

/// Gives a topic another policy for a while.
pub(super) fn policy(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [TABLE, WINDOW, SCRATCH, PLAIN]);
    policy_of(stage, random, &topic)
}

pub(super) fn policy_of(stage: &Stage, random: &mut StdRng, topic: &Topic) -> Outcome {
    let others: Vec<&str> = POLICIES.into_iter().filter(|policy| *policy != topic.policy).collect();
    let set = |policy| format!("topic alter {} --set cleanup.policy={policy}", topic.name);
    let is_changed = stage.attempt(&set(one_of(random, [others[0], others[1]])))?;
    linger(random, 1_500);
    stage.insist(&set(topic.policy))?;
    effect(is_changed)
}

/// Gives a topic a short retention for a while.
pub(super) fn retention(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [STREAM, WINDOW]).name;
    stage.keyed(topic).model().allow_expiry(SHORT_RETENTION_MS);
    let is_changed = stage.attempt(&format!("topic alter {topic} --set retention.ms={SHORT_RETENTION_MS}"))?;
    linger(random, 3_000);
    stage.insist(&format!("topic alter {topic} --unset retention.ms"))?;
    effect(is_changed)
}

/// Switches a topic's path between zones back and forth. It has taken effect once records have gone through the bucket.
pub(super) fn replication_path(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [PLAIN, TABLE, WINDOW, STREAM]).name;
    let set = |path: &str| format!("topic alter {topic} --set replication.path={path}");
    for path in ["bucket", "direct", "bucket"] {
        stage.attempt(&set(path))?;
        linger(random, 1_500);
    }
    stage.insist(&set(if weir_tests::relay::is_on() { "bucket" } else { "direct" }))?;
    effect(stage.sites.iter().any(|site| held(&site.node).metric("weir_relay_bytes_total").is_ok_and(|it| it > 0.0)))
}

/// Adds a partition to a topic, and asks for the same again. For [`PLAIN`] both groups rebalance.
pub(super) fn more_partitions(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [PLAIN, WINDOW, STREAM, SCRATCH]).name;
    let count = stage.watch.partitions(topic).map_or(0, |partitions| partitions.len());
    if !(1..PARTITIONS_MAX).contains(&count) {
        return Ok(Effect::Missed);
    }
    let line = format!("topic alter {topic} --partitions {}", count + 1);
    effect(stage.attempt(&line)? | stage.attempt(&line)?)
}
