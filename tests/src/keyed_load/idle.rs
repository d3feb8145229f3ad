//! The rules for the batches of a compacted log that went idle and was cleaned. Pure.
//!
//! Clients rely on two habits of Kafka's cleaner. It never touches the last batch, which lies in the active segment.
//! And it keeps a batch without records only for the sake of its producer.

use weir_protocol::records::BatchHeader;
use weir_storage::producer_state::BATCHES_TO_RETAIN;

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

/// The batches without records that neither a retry nor a new replica needs.
///
/// A producer may retry its last five batches. A batch without a producer may begin a leader epoch, by which a new replica
/// learns of that epoch.
pub fn needless_batches(reading: &Reading) -> Vec<String> {
    let is_needed = |index: usize, batch: &BatchHeader| {
        if batch.has_producer_id() {
            let is_same = |later: &&BatchHeader| later.producer_id == batch.producer_id && !later.is_control();
            return reading.batches[index + 1..].iter().filter(is_same).count() < BATCHES_TO_RETAIN;
        }
        reading.batches[..index]
            .last()
            .is_none_or(|before| before.partition_leader_epoch < batch.partition_leader_epoch)
    };
    let empty = reading.batches.iter().enumerate().filter(|(_, batch)| batch.records_count == 0);
    let needless = empty.filter(|(index, batch)| !is_needed(*index, batch));
    needless.map(|(_, batch)| format!("offset {} of producer {}", batch.base_offset, batch.producer_id)).collect()
}
