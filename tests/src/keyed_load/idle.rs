//! The rules for the batches of a compacted log that went idle and was cleaned. Pure.
//!
//! Clients rely on two habits of Kafka's cleaner. It never touches the last batch, which lies in the active segment.
//! And it keeps a batch without records only if that is the last of its producer.

use std::collections::HashMap;

use weir_protocol::records::BatchHeader;

use super::Reading;

/// The evidence if the log does not end with a record or a marker.
pub fn lost_end(reading: &Reading) -> Option<String> {
    let last = reading.batches.last();
    let ends_with_marker =
        last.is_some_and(|it| it.is_control() && it.records_count > 0 && it.next_offset() == reading.end);
    let last_record = reading.records.last().map(|seen| seen.offset);
    let is_kept = ends_with_marker || last_record == Some(reading.end - 1);
    (!is_kept).then(|| format!("the log ends at {}, and its last record is {last_record:?}", reading.end))
}

/// The batches without records that Kafka would have removed.
///
/// Weir may keep one kind more: a batch without a producer that begins a leader epoch, by which a new replica learns of
/// that epoch.
pub fn needless_batches(reading: &Reading) -> Vec<String> {
    let data = reading.batches.iter().filter(|batch| batch.has_producer_id() && !batch.is_control());
    let last_of_producer: HashMap<i64, i64> = data.map(|batch| (batch.producer_id, batch.base_offset)).collect();
    let is_needed = |index: usize, batch: &BatchHeader| {
        if batch.has_producer_id() {
            return last_of_producer.get(&batch.producer_id).is_none_or(|last| *last == batch.base_offset);
        }
        reading.batches[..index]
            .last()
            .is_none_or(|before| before.partition_leader_epoch < batch.partition_leader_epoch)
    };
    let empty = reading.batches.iter().enumerate().filter(|(_, batch)| batch.records_count == 0);
    let needless = empty.filter(|(index, batch)| !is_needed(*index, batch));
    needless.map(|(_, batch)| format!("offset {} of producer {}", batch.base_offset, batch.producer_id)).collect()
}
