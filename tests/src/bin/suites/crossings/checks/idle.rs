//! A compacted topic goes idle, and is cleaned until its tombstones are gone. Its replicas must then end with their last
//! record or marker, and have no needless batches.

use std::io;
use std::time::Duration;

use weir_tests::keyed_load::{LastWrite, Reading, Writer, idle};
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::violations;
use crate::crossings::loads::TABLE;
use crate::crossings::stage::{Stage, require};

/// The cleaner has a low priority, so on a busy machine it needs longer than anything else.
const CLEANER_PATIENCE: Duration = PATIENCE.saturating_mul(3);
/// The partitions take turns at these.
const LAST_WRITES: [LastWrite; 3] = [LastWrite::Tombstone, LastWrite::Commit, LastWrite::Abort];

pub(super) fn check(stage: &Stage, round: usize, verdict: &mut Verdict) {
    let mut writer = stage.keyed(TABLE.name).pause();
    let readings = go_idle(stage, &mut writer, round);
    let broken = |rule: fn(&Reading) -> Vec<String>| {
        let of_replica = |(name, reading): &(String, Reading)| {
            rule(reading).into_iter().map(|evidence| format!("{name}: {evidence}")).collect::<Vec<_>>()
        };
        readings.iter().flatten().flat_map(of_replica).collect::<Vec<_>>()
    };
    let lost_ends = broken(|reading| Vec::from_iter(idle::lost_end(reading)));
    verdict.check("a compacted log that went idle keeps its last record or marker", &lost_ends);
    verdict.check("compaction leaves no needless empty batches", &broken(idle::needless_batches));
    verdict.check("a compacted log that went idle loses its older tombstones", &violations(readings));
}

/// Returns the name and the reading of each replica.
fn go_idle(stage: &Stage, writer: &mut Writer, round: usize) -> io::Result<Vec<(String, Reading)>> {
    // A command that gave up during the round may have been carried out after the one that took it back.
    stage.insist(&format!("topic alter {} --set cleanup.policy={}", TABLE.name, TABLE.policy))?;
    let mut tombstones = Vec::new();
    for (partition, last) in (0..TABLE.partitions).zip(LAST_WRITES.into_iter().cycle().skip(round)) {
        let conclude = || writer.conclude(partition, last).map_err(|code| io::Error::other(code.name()));
        tombstones.push(try_until(PATIENCE, conclude)?);
    }
    let clean_and_read = || {
        stage.attempt(&format!("topic clean {} --wait", TABLE.name))?;
        read_all(stage, &tombstones)
    };
    try_until(CLEANER_PATIENCE, clean_and_read)?;
    // The last write may have got its delete horizon one pass later than the tombstone before it.
    try_until(CLEANER_PATIENCE, clean_and_read)
}

/// Reads every replica. Fails while one has a transaction open, or has the tombstone of its partition.
fn read_all(stage: &Stage, tombstones: &[i64]) -> io::Result<Vec<(String, Reading)>> {
    let mut readings = Vec::new();
    for (partition, &tombstone) in (0..).zip(tombstones) {
        let state = stage.partition(TABLE.name, partition)?;
        let end = stage.replica(TABLE.name, &state, state.leader)?.offsets()?.high_watermark;
        for &broker in &state.replicas {
            let name = format!("{}-{partition} on broker {broker}", TABLE.name);
            let reading = stage.replica(TABLE.name, &state, broker)?.read()?;
            require(reading.end == end && end > tombstone, || {
                format!("{name} is stable up to {}, not {end}", reading.end)
            })?;
            let is_gone = reading.records.iter().all(|seen| seen.offset != tombstone);
            require(is_gone, || format!("{name} keeps the tombstone at offset {tombstone}"))?;
            readings.push((name, reading));
        }
    }
    Ok(readings)
}
