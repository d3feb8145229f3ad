//! Makes a share group forget its progress, or purges or deletes it. The load's queue must keep its records, so each operation
//! creates queues of its own, and removes them again.

use std::io;

use rand::RngExt;
use rand::rngs::StdRng;

use super::queues::{self, kill_midway};
use super::{Effect, Outcome, effect};
use crate::crossings::stage::{SHORT_LIVED, Stage, require};

/// The value of the queue's record.
const VALUE: &str = "the-errand";
/// A consumer whose last heartbeat is lost stays in the group for so long.
const SESSION_TIMEOUT_MS: u32 = 2_000;

pub(super) fn reset(stage: &Stage, random: &mut StdRng) -> Outcome {
    forget(stage, random, queues::reset)
}

pub(super) fn delete_offsets(stage: &Stage, random: &mut StdRng) -> Outcome {
    forget(stage, random, queues::delete_offsets)
}

pub(super) fn delete(stage: &Stage, random: &mut StdRng) -> Outcome {
    forget(stage, random, queues::delete)
}

/// Purges one of two queues on a topic, after a run that was killed. Only that queue loses its record.
pub(super) fn purge_queue(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (first, second) = two_queues(stage, random)?;
    let line = format!("queue purge {first} --yes");
    kill_midway(stage, random, &line)?;
    stage.insist(&line)?;
    let output = stage.insist_and_read(&format!("consume --queue {first} --exit-at-end"))?;
    require(!output.contains(VALUE), || format!("queue {first} delivers its record after a purge"))?;
    work_off(stage, &second, &format!("after `weir {line}`"))?;
    stage.insist(&queues::delete_queue(&second))?;
    stage.insist(&queues::delete_queue(&first))?;
    Ok(Effect::Taken)
}

/// Deletes the first of two queues on its topic, after a run that was killed. Its dead letters go, and the topic stays.
pub(super) fn delete_queue(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (first, second) = two_queues(stage, random)?;
    let line = queues::delete_queue(&first);
    kill_midway(stage, random, &line)?;
    stage.insist(&line)?;
    work_off(stage, &second, &format!("after `weir {line}`"))?;
    let output = stage.insist_and_read(&format!("topic delete dlq.{first} --if-exists --yes"))?;
    require(output.contains("there was no"), || format!("`weir {line}` has left its dead letters: {output}"))?;
    stage.insist(&queues::delete_queue(&second))?;
    stage.insist(&format!("topic delete {first} --if-exists --yes"))?;
    Ok(Effect::Taken)
}

/// Creates two queues on the topic of the first, which has one record.
fn two_queues(stage: &Stage, random: &mut StdRng) -> io::Result<(String, String)> {
    let first = format!("{SHORT_LIVED}{}", random.random::<u32>());
    let second = format!("{first}-too");
    for queue in [&first, &second] {
        create(stage, queue, &format!("{} --topic {first}", create_line(stage, queue)))?;
    }
    stage.insist(&format!("produce {first} -v {VALUE}"))?;
    Ok((first, second))
}

pub(super) fn create_line(stage: &Stage, queue: &str) -> String {
    format!("queue create {queue} -p 1 -r {}", stage.sites.len().min(2))
}

fn create(stage: &Stage, queue: &str, line: &str) -> io::Result<()> {
    stage.insist(line)?;
    stage.insist(&format!("config set group {queue} share.session.timeout.ms={SESSION_TIMEOUT_MS}"))
}

fn work_off(stage: &Stage, queue: &str, when: &str) -> io::Result<()> {
    let output = stage.insist_and_read(&format!("consume --queue {queue} --exit-at-end"))?;
    require(output.contains(VALUE), || format!("queue {queue} does not deliver its record {when}: {output}"))
}

/// Works a new queue off and runs the `command` twice. The record must then be delivered again.
fn forget(stage: &Stage, random: &mut StdRng, command: fn(&str) -> String) -> Outcome {
    let queue = format!("{SHORT_LIVED}{}", random.random::<u32>());
    let creation = create_line(stage, &queue);
    kill_midway(stage, random, &creation)?;
    create(stage, &queue, &creation)?;
    stage.insist(&format!("produce {queue} -v {VALUE}"))?;
    work_off(stage, &queue, "at first")?;

    let line = command(&queue);
    let has_forgotten = stage.attempt(&line)? | stage.attempt(&line)?;
    if has_forgotten {
        stage.insist(&creation)?;
        work_off(stage, &queue, &format!("after `weir {line}`"))?;
    }
    stage.insist(&format!("topic delete {queue} dlq.{queue} --if-exists --yes"))?;
    stage.insist(&queues::delete(&queue))?;
    effect(has_forgotten)
}
