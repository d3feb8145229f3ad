//! Retries and discards single dead letters, in a queue of their own.

use std::io;

use bytes::Bytes;
use rand::RngExt;
use rand::rngs::StdRng;
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_protocol::share::dead_letter::{GROUP, OFFSET, PARTITION, TOPIC};

use weir_tests::bucket::Partition;
use weir_wait::{PATIENCE, try_until};

use super::queues::{delete_queue, kill_midway};
use super::share_groups::create_line;
use super::{Effect, Outcome};
use crate::crossings::stage::{SHORT_LIVED, Stage, require};

const LETTERS: usize = 6;

/// Discards the first letter, and retries others before and during a redrive. The queue must get each of the others once,
/// and a second queue, a consumer group and a delivery no record twice.
pub(super) fn of_queue(stage: &Stage, random: &mut StdRng) -> Outcome {
    let queue = format!("{SHORT_LIVED}{}", random.random::<u32>());
    stage.insist(&create_line(stage, &queue))?;
    let other = format!("{queue}-other");
    stage.insist(&format!("queue create {other} --topic {queue} --no-dead-letters"))?;
    let jobs = Partition::new(&stage.bootstrap(), &queue, 0);
    let letters = Partition::new(&stage.bootstrap(), &format!("dlq.{queue}"), 0);
    fill(&jobs, &queue)?;
    stage.insist(&format!("queue purge {queue} --yes"))?;
    fill(&letters, &queue)?;
    let before = sorted_values(&jobs)?;

    settle(stage, random, &format!("discard 0 --queue {queue} --yes"))?;
    settle(stage, random, &format!("retry 1 --queue {queue}"))?;
    kill_midway(stage, random, &format!("dead-letter retry 2 --queue {queue}"))?;
    let redrive = format!("queue redrive {queue}");
    let overlapping = stage.launch(&redrive)?;
    settle(stage, random, &format!("retry 3 --queue {queue}"))?;
    drop(overlapping);
    stage.insist(&redrive)?;

    // A doubled batch of letters has one for the first record too.
    let revived = LETTERS - usize::from(sorted_values(&letters)?.len() == LETTERS);
    for (queue, expected) in [(&queue, revived), (&other, before.len())] {
        let waiting = stage.insist_and_read(&format!("queue peek {queue} --max 99"))?.matches("-0 at ").count();
        require(waiting == expected, || format!("queue {queue} has {waiting} records instead of {expected}"))?;
    }
    // Groups and deliveries read the log.
    let after = sorted_values(&jobs)?;
    require(after == before, || format!("topic {queue} has {after:?} instead of {before:?}"))?;
    stage.insist(&delete_queue(&other))?;
    stage.insist(&delete_queue(&queue))?;
    Ok(Effect::Taken)
}

/// Runs `weir dead-letter` with these words until the letter is settled, after an attempt that was killed.
pub(super) fn settle(stage: &Stage, random: &mut StdRng, words: &str) -> io::Result<()> {
    let line = format!("dead-letter {words}");
    kill_midway(stage, random, &line)?;
    stage
        .insist_unless(&line, |output| output.contains("retried already") || output.contains("discarded already"))
        .map(drop)
}

/// Writes letters as a broker does. They also serve as their records. A repeated request may double them.
fn fill(letters: &Partition, queue: &str) -> io::Result<()> {
    let mut batch = BatchBuilder::new(Codec::None);
    for number in (0..LETTERS).map(|number| number.to_string()) {
        let headers = [(GROUP, queue), (TOPIC, queue), (PARTITION, "0"), (OFFSET, number.as_str())];
        let headers = headers.map(|(name, value)| (Bytes::from(name), Some(Bytes::from(value.to_owned()))));
        batch.append(now_ms(), None, Some(number.as_bytes()), &headers).map_err(io::Error::other)?;
    }
    letters.append(&batch.build().map_err(io::Error::other)?.freeze()).map(drop)
}

fn sorted_values(partition: &Partition) -> io::Result<Vec<Bytes>> {
    let mut values = Vec::from_iter(try_until(PATIENCE, || partition.read())?.into_iter().filter_map(|it| it.value));
    values.sort();
    Ok(values)
}
