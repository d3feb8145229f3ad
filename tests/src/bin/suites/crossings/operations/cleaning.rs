//! Forced compaction.

use std::io;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use weir_wait::try_until;

use super::last_step::{BEFORE_REPLACE, cross};
use super::move_dir::Move;
use super::{Outcome, configs, deletion, effect, one_of, trim};
use crate::crossings::loads::{SCRATCH, TABLE, WINDOW};
use crate::crossings::stage::{Stage, require};

/// Offsets after which a partition has lost several of the keys that it had.
const TURNOVER: i64 = 40;

/// Cleans one of the compacted topics.
pub(super) fn forced(stage: &Stage, random: &mut StdRng) -> Outcome {
    force(stage, one_of(random, [TABLE, WINDOW, SCRATCH]).name)
}

pub(super) fn force(stage: &Stage, topic: &str) -> Outcome {
    effect(stage.attempt(&format!("topic clean {topic}"))?)
}

/// Moves, trims or deletes a log, or changes its policy, while the cleaner is about to replace segments. The cleaner
/// may be at another log.
pub(super) fn overtaken(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (site, topic) = (stage.any_site(random), one_of(random, [TABLE, WINDOW, SCRATCH]).name);
    let second = || {
        if random.random() {
            effect(Move::draw(stage, site, random, |name| name == topic)?.is_some_and(|it| it.begin()))
        } else if topic == WINDOW.name {
            let partition = random.random_range(0..WINDOW.partitions);
            trim::partition(stage, random, topic, partition)
        } else if topic == SCRATCH.name {
            deletion::recreate(stage, random)
        } else {
            configs::policy_of(stage, random, &TABLE)
        }
    };
    cross(stage, site, BEFORE_REPLACE, || stage.attempt(&format!("topic clean {topic}")), second)
}

/// Waits until keys of a partition have been deleted from now on, and the leader has lost their tombstones. A replica
/// that has missed all that cannot learn of it any more. Gives up after `patience`: a replica that is away holds
/// the tombstones back.
pub(super) fn outlast_tombstones(stage: &Stage, topic: &str, partition: i32, patience: Duration) -> io::Result<()> {
    let until = stage.keyed(topic).model().acknowledged_end(partition) + TURNOVER;
    let mut cleaner = stage.launch(&format!("topic clean {topic}"))?;
    let outlasted = try_until(patience, || {
        let reading = stage.leader(topic, partition)?.read()?;
        require(reading.end >= until, String::new)?;
        let is_done = !reading.records.iter().any(|seen| seen.is_tombstone && seen.offset < until);
        if !is_done && cleaner.ended()?.is_some() {
            cleaner = stage.launch(&format!("topic clean {topic} --wait"))?;
        }
        require(is_done, String::new)
    });
    stage.journal.note(format!("{topic}-{partition} has lost its tombstones below {until}: {}", outlasted.is_ok()));
    Ok(())
}
