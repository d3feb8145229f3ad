//! `weir health` ends well after a round, and then every partition takes writes and reads.

use std::collections::HashMap;
use std::io;
use std::time::{Duration, SystemTime};

use weir_client::host::SCHEMAS_TOPIC;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::verdict::Verdict;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use super::violations;
use crate::crossings::links::promoted::PROMOTED;
use crate::crossings::loads::{NOTES, PLAIN, RELAYED};
use crate::crossings::stage::{Stage, require};

const ANSWER_PATIENCE: Duration = Duration::from_secs(5);
const FETCH_BYTES: i32 = 1_024;
/// The sequence of the records that checks write. The load never reaches it.
pub(super) const PROBE: u64 = u64::MAX;

pub(super) fn check(stage: &Stage, verdict: &mut Verdict) {
    let health = stage.insist("health");
    let is_well = health.is_ok();
    verdict.check("`weir health` ends well once the operations are over", &violations(health));
    if is_well {
        let mut first_ends = HashMap::new();
        let served = try_until(PATIENCE, || all_serve(stage, &mut first_ends));
        verdict.check("`weir health` ends well only if every partition takes writes and reads", &violations(served));
    }
}

/// Checks that every partition has served a record beyond the end that it had when it was first asked. `first_ends` has
/// those ends, and `None` for the partitions that have passed.
fn all_serve(stage: &Stage, first_ends: &mut HashMap<(String, i32), Option<i64>>) -> io::Result<()> {
    let mut failures = Vec::new();
    for (topic, state) in stage.watch.all_partitions()? {
        let key = (topic.clone(), state.partition);
        if first_ends.get(&key) == Some(&None) {
            continue;
        }
        let served = stage.replica(&topic, &state, state.leader).and_then(|leader| {
            let offsets = leader.offsets()?;
            // Clients cannot write to an internal topic, and no coordinator may use this partition.
            // The check of links writes to a promoted topic, and that of deliveries judges their target topic.
            if topic.starts_with("__") || topic.starts_with(PROMOTED) || topic == RELAYED.name {
                return Ok(());
            }
            let first_end = first_ends.entry(key.clone()).or_insert(Some(offsets.high_watermark)).unwrap_or_default();
            let mut wire = Wire::connect_within(&leader.address, ANSWER_PATIENCE)?;
            if topic == PLAIN.name && state.partition >= stage.plain_partitions {
                probe(&mut wire, state.partition)?;
            } else if [NOTES.name, SCHEMAS_TOPIC].contains(&topic.as_str()) {
                stage.write_note()?;
            }
            let read = wire.fetch(&topic, state.partition, first_end.max(offsets.log_start_offset), FETCH_BYTES)?;
            let has_grown = read.records.is_some_and(|records| !records.is_empty());
            require(has_grown, || format!("nothing follows offset {first_end} (error {})", read.error_code))
        });
        match served {
            Ok(()) => drop(first_ends.insert(key, None)),
            Err(error) => failures.push(format!("{topic}-{}: {error}", state.partition)),
        }
    }
    require(failures.is_empty(), || failures.join("; "))
}

/// Writes a record with the sequence [`PROBE`] to the plain topic, and returns its offset.
pub(super) fn probe(wire: &mut Wire, partition: i32) -> io::Result<i64> {
    let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    let (mut batch, sequence) = (BatchBuilder::new(Codec::None), PROBE.to_be_bytes());
    batch.append(now_ms, Some(&sequence), Some(&sequence), &[]).map_err(io::Error::other)?;
    let answer = wire.produce(PLAIN.name, partition, batch.build().map_err(io::Error::other)?.freeze())?;
    require(answer.error_code == 0, || format!("a write is answered with error {}", answer.error_code))?;
    Ok(answer.base_offset)
}
