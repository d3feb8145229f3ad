//! The rules that hold for every replica at any time, however it and the others were cleaned.
//!
//! | rule | broken when |
//! |---|---|
//! | consumers see the latest values | a consumer of committed data has passed a key's last record and holds something else: an old value, a deleted one, none |
//! | nothing uncommitted is seen | a consumer holds a value of an aborted transaction, or of one that is not decided |
//! | no transaction stays open | the last stable offset stands before a transaction that is decided here |
//! | leader epochs agree | a replica knows another epoch than was written, or misses the beginning of one where replicas may differ |
//! | the last record stays | the log ends in a batch without records |
//! | producers are known | a replica that has everything lacks the last sequence of a producer that is still active |
//! | what can go goes | a tombstone or marker before the last batch stays though every replica was cleaned since, and `delete.retention.ms` is over |
//!
//! The world itself has two more: a leader takes no batch twice and refuses none that follows, and no replica in sync
//! truncates what is committed.

use std::collections::BTreeMap;

use weir_protocol::ids::Offset;
use weir_protocol::records::RecordIter;
use weir_storage::log::Log;
use weir_storage::producer_state::DEFAULT_PRODUCER_ID_EXPIRATION_MS;

use super::committed::Facts;
use super::history::History;
use super::reader::{MAX_BATCH_BYTES, Reader};
use crate::stored::stored;

/// Checks what a consumer holds.
pub(super) fn check_values(reader: &Reader, facts: &Facts) -> Result<(), String> {
    for (key, (offset, number)) in &reader.values {
        let record = facts.records.get(offset).filter(|record| (record.key, record.number) == (*key, Some(*number)));
        if !record.is_some_and(|record| record.is_in_force) {
            return Err(format!("a consumer reads a value of key {key} at offset {offset} that is not committed"));
        }
    }
    for (key, (offset, number)) in &facts.latest {
        let held = reader.values.get(key).map(|(_, number)| *number);
        if *offset < reader.position && held != *number {
            let position = reader.position;
            return Err(format!(
                "a consumer at {position} holds {held:?} for key {key}, which is {number:?} since offset {offset}"
            ));
        }
    }
    Ok(())
}

/// Checks how far consumers of committed data may read.
pub(super) fn check_stable_offset(log: &Log, history: &History) -> Result<(), String> {
    let high_watermark = log.high_watermark();
    let mut open = BTreeMap::new();
    for written in history.below(high_watermark) {
        let producer = written.batch.producer.map(|sequence| sequence.producer);
        if written.batch.is_marker() {
            open.remove(&producer);
        } else if written.batch.is_transactional() {
            open.entry(producer).or_insert(written.base_offset);
        }
    }
    let expected = open.into_values().min().unwrap_or(high_watermark);
    let found = log.last_stable_offset();
    if found < expected {
        return Err(format!("the last stable offset stands at {found}, though all is decided up to {expected}"));
    }
    Ok(())
}

/// Checks the leader epochs of the committed records. A replica that has copied a cleaned log may lack epochs, or know them
/// to begin later, but only below `agreed`: there no replica can have records that were never committed.
pub(super) fn check_epochs(log: &Log, history: &History, agreed: Offset) -> Result<(), String> {
    let committed = history.below(log.high_watermark());
    for entry in log.newest_epochs(usize::MAX).expect("the disk answers") {
        let first = committed.iter().find(|written| written.base_offset == entry.start_offset);
        if entry.start_offset < log.high_watermark() && first.is_none_or(|first| first.leader_epoch != entry.epoch) {
            return Err(format!("leader epoch {} does not have offset {}", entry.epoch, entry.start_offset));
        }
    }
    let mut latest = None;
    for written in committed {
        let begins_epoch = latest.replace(written.leader_epoch) != Some(written.leader_epoch);
        let found = log.epoch_for_offset(written.base_offset).expect("the disk answers");
        if begins_epoch && written.base_offset >= agreed && found != latest {
            return Err(format!(
                "the leader epoch at {} is {found:?}, and {latest:?} was written",
                written.base_offset
            ));
        }
    }
    Ok(())
}

/// Checks the producers of a log that has everything committed.
pub(super) fn check_producers(log: &Log, history: &History, now_ms: i64) -> Result<(), String> {
    let known = log.active_producers().expect("the disk answers");
    let known: BTreeMap<_, _> = known.iter().map(|known| (known.producer_id, known.last_sequence)).collect();
    let last = history.all().iter().filter_map(|written| {
        let (producer, sequence) = written.batch.last_sequence()?;
        Some((producer, (sequence, written.batch.created_ms)))
    });
    for (producer, (sequence, created_ms)) in last.collect::<BTreeMap<_, _>>() {
        let found = known.get(&producer);
        if now_ms - created_ms < DEFAULT_PRODUCER_ID_EXPIRATION_MS && found != Some(&sequence) {
            return Err(format!("the last sequence of producer {producer} is {found:?}, and {sequence} was written"));
        }
    }
    Ok(())
}

/// Checks that the last batch has records, and that no tombstone and no marker is left before it.
pub(super) fn check_remains(log: &Log) -> Result<(), String> {
    let mut batches = stored(log, log.log_start_offset()..log.log_end_offset());
    let last = batches.pop().filter(|(last, _)| last.records_count > 0);
    if last.map_or(0, |(last, _)| last.next_offset()) != log.log_end_offset().get() {
        return Err("the last record is gone".to_owned());
    }
    for (header, bytes) in batches {
        let mut records = RecordIter::new(bytes, MAX_BATCH_BYTES).expect("a batch that consumers can read");
        if records.any(|record| header.is_control() || record.is_ok_and(|record| record.value.is_none())) {
            let what = if header.is_control() { "marker" } else { "tombstone" };
            return Err(format!("the {what} at offset {} stays for ever", header.base_offset));
        }
    }
    Ok(())
}
