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

/// Discards the first letter, and retries others before and during a redrive. The queue must get each of the others once.
pub(super) fn of_queue(stage: &Stage, random: &mut StdRng) -> Outcome {
    let queue = format!("{SHORT_LIVED}{}", random.random::<u32>());
    stage.insist(&create_line(stage, &queue))?;
    let letters = Partition::new(&stage.bootstrap(), &format!("dlq.{queue}"), 0);
    fill(&letters, &queue)?;

    settle(stage, random, &format!("discard 0 --queue {queue} --yes"))?;
    settle(stage, random, &format!("retry 1 --queue {queue}"))?;
    kill_midway(stage, random, &format!("dead-letter retry 2 --queue {queue}"))?;
    let redrive = format!("queue redrive {queue}");
    let overlapping = stage.launch(&redrive)?;
    settle(stage, random, &format!("retry 3 --queue {queue}"))?;
    drop(overlapping);
    stage.insist(&redrive)?;

    let expected = sorted_values(&letters, 1)?;
    let sent = sorted_values(&Partition::new(&stage.bootstrap(), &queue, 0), 0)?;
    require(sent == expected, || format!("queue {queue} has got {sent:?} instead of {expected:?}"))?;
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

/// Writes letters as a broker does. A repeated request may double them.
fn fill(letters: &Partition, queue: &str) -> io::Result<()> {
    let mut batch = BatchBuilder::new(Codec::None);
    for number in (0..LETTERS).map(|number| number.to_string()) {
        let headers = [(GROUP, queue), (TOPIC, queue), (PARTITION, "0"), (OFFSET, number.as_str())];
        let headers = headers.map(|(name, value)| (Bytes::from(name), Some(Bytes::from(value.to_owned()))));
        batch.append(now_ms(), None, Some(number.as_bytes()), &headers).map_err(io::Error::other)?;
    }
    letters.append(&batch.build().map_err(io::Error::other)?.freeze()).map(drop)
}

fn sorted_values(partition: &Partition, from: i64) -> io::Result<Vec<Bytes>> {
    let records = try_until(PATIENCE, || partition.read())?.into_iter();
    let mut values = Vec::from_iter(records.filter(|it| it.offset >= from).filter_map(|it| it.value));
    values.sort();
    Ok(values)
}
