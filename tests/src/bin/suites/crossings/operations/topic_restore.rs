//! Trims and deletes a tiered topic of its own, and restores it each time: under another name, and under its own.

use std::io;
use std::time::SystemTime;

use rand::RngExt;
use rand::rngs::StdRng;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;

use weir_tests::bucket::Partition;
use weir_wait::{PATIENCE, try_until};

use super::{Outcome, effect, linger};
use crate::crossings::stage::{Stage, require};

const BATCHES: i64 = 4;
const RECORDS_PER_BATCH: i64 = 5;

pub(super) fn trimmed_and_deleted(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = format!("undone-{}", random.random::<u32>());
    let configs = "-c remote.storage.enable=true -c local.retention.ms=500 -c retention.ms=-1";
    let replicas = stage.sites.len().min(3);
    stage.insist(&format!("topic create {topic} -p 1 -r {replicas} {configs} --if-not-exists"))?;
    let copy = format!("{topic}-before");
    let is_restored = lose_and_restore(stage, random, &topic, &copy);
    for name in [&topic, &copy] {
        stage.insist(&format!("topic delete {name} --if-exists --yes"))?;
    }
    effect(is_restored?)
}

/// Returns whether both restores were carried out. The first one creates the topic `copy`.
fn lose_and_restore(stage: &Stage, random: &mut StdRng, topic: &str, copy: &str) -> io::Result<bool> {
    let partition = Partition::new(&stage.bootstrap(), topic, 0);
    for _ in 0..BATCHES {
        let mut batch = BatchBuilder::new(Codec::None);
        for _ in 0..RECORDS_PER_BATCH {
            batch.append(now_ms(), None, Some(&random.random::<[u8; 8]>()), &[]).map_err(io::Error::other)?;
        }
        partition.append(&batch.build().map_err(io::Error::other)?.freeze())?;
        linger(random, 500);
    }
    let written = partition.read()?;
    if stage.tiering()?.wait_for_backup().is_err() {
        return Ok(false);
    }
    // A backup after the trim lacks the first records, so both restores name an earlier one.
    let at = format!("--at @{}", now_ms());
    let before = random.random_range(1..=BATCHES * RECORDS_PER_BATCH);
    let steps = [
        (
            format!("topic trim {topic} --before {before} --purge --yes"),
            format!("topic restore {topic} {at} --as {copy}"),
            copy,
        ),
        (format!("topic delete {topic} --if-exists --yes"), format!("topic restore {topic} {at}"), topic),
    ];
    for (loss, restore, target) in steps {
        stage.insist(&loss)?;
        linger(random, 300);
        if !stage.attempt(&restore)? {
            return Ok(false);
        }
        let restored = Partition::new(&stage.bootstrap(), target, 0);
        try_until(PATIENCE, || {
            let read = restored.read()?;
            require(read == written, || format!("after `{loss}`, {} of {} records are back", read.len(), written.len()))
        })?;
    }
    Ok(true)
}

fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64
}
