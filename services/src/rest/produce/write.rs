//! Writes records, and gives each an outcome of its own.
//!
//! A broker refuses a whole batch for one bad record, but a caller over HTTP has not chosen its batches. So the other records
//! are sent again. They keep their order, because the producer sends nothing to a partition behind a batch that has failed.

use weir_client::{ClientError, Delivery, NewRecord};
use weir_protocol::error_code::ErrorCode;

use crate::pool::Lease;
use crate::rest::refusals::{UNAVAILABLE, of_client, of_code};
use crate::rest::topics::Topic;
use crate::web::Refusal;

/// The most times that records of one call are sent.
const MAX_SENDS: usize = 100;

pub(super) type Outcome = Result<Delivery, Refusal>;

/// Records, and the places of their outcomes.
type Part = (Vec<usize>, Vec<NewRecord>);

/// Returns an outcome for each record, or an error if none was sent.
pub async fn write(mut lease: Lease, topic: &str, records: Vec<NewRecord>) -> Result<Vec<Outcome>, Refusal> {
    let last_partition = records.iter().filter_map(|record| record.partition).max();
    let topic = Topic::for_writing(lease.client(), topic, last_partition).await?;
    let misplaced = |record: &NewRecord| topic.partition(record.partition?).err().map(Err);
    let mut outcomes: Vec<Option<Outcome>> = records.iter().map(misplaced).collect();
    let mut parts: Vec<Part> = vec![records.into_iter().enumerate().filter(|it| outcomes[it.0].is_none()).collect()];
    for _ in 0..MAX_SENDS {
        parts.retain(|(places, _)| !places.is_empty());
        let Some((places, records)) = parts.pop() else { break };
        let sent = lease.producer().send(topic.name, &records).await;
        let (mut again, mut halves) = (Part::default(), false);
        for (index, (record, outcome)) in records.into_iter().zip(sent).enumerate() {
            match outcome.map_err(|error| verdict(&error, index, places.len())) {
                Ok(delivery) => outcomes[places[index]] = Some(Ok(delivery)),
                Err(RecordFate::Failed(refusal)) => outcomes[places[index]] = Some(Err(refusal)),
                Err(verdict) => {
                    halves |= matches!(verdict, RecordFate::AgainInHalves);
                    again.extend([(places[index], record)]);
                }
            }
        }
        if halves {
            let middle = again.0.len() / 2;
            parts.push((again.0.split_off(middle), again.1.split_off(middle)));
        }
        parts.push(again);
    }
    lease.give_back();
    let unsent = || Err(Refusal::coded(UNAVAILABLE, "Too many other records were rejected: send this one again"));
    Ok(outcomes.into_iter().map(|outcome| outcome.unwrap_or_else(unsent)).collect())
}

enum RecordFate {
    Failed(Refusal),
    Again,
    /// The broker has not told which record is at fault.
    AgainInHalves,
}

/// Decides on the record at `index` among `count` that were sent together.
fn verdict(error: &ClientError, index: usize, count: usize) -> RecordFate {
    match (error, error.code()) {
        (ClientError::RefusedRecords { reasons, .. }, Some(code)) => {
            reasons.get(&index).map_or(RecordFate::Again, |reason| RecordFate::Failed(of_code(code, Some(reason))))
        }
        (_, Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge)) if count > 1 => RecordFate::AgainInHalves,
        // The topic was replaced while the producer lay in the pool. The producer has a new id by the next send.
        (_, Some(ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId)) => RecordFate::Again,
        _ => RecordFate::Failed(of_client(error)),
    }
}
