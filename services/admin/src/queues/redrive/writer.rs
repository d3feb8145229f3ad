//! Writes the records of dead letters. Each partition gets the first of its records, in order and without a gap.

use std::collections::HashMap;
use std::future::poll_fn;
use std::task::Poll;

use weir_client::{Admin, NewRecord, Producer, ProducerConfig};
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::failure::{Failed, of_producer};
use crate::queues::dead_letters::LetterError;

/// The age of a shipment or a claim at which its command stops writing. The wall clock also counts a machine's sleep.
const MAX_AGE_MS: i64 = 600_000;

/// A letter on its way back.
pub(super) struct Outgoing {
    /// Its offset in the dead-letter topic.
    pub(super) offset: i64,
    pub(super) target: TopicPartition,
    pub(super) record: NewRecord,
}

/// The outcome of a write.
#[derive(Default)]
pub(super) struct Written {
    /// The offsets of the letters whose records are acknowledged.
    pub(super) letters: Vec<i64>,
    /// The reason why the others are not.
    pub(super) failure: Option<Failed>,
    /// Whether some of those may be written all the same.
    pub(super) is_in_doubt: bool,
}

/// Writes as the producer of a shipment, or else as a new one. `began_ms` precedes the shipment or the claim. It becomes the
/// timestamp of the records, by which a leader rejects a batch that arrives after its seal has expired.
pub(super) async fn write(
    admin: &Admin,
    shipment_id: Option<i64>,
    began_ms: i64,
    letters: &[Outgoing],
) -> Result<Written, LetterError> {
    while_fresh(began_ms, produce(admin, shipment_id, began_ms, letters)).await
}

/// Checks the age before each step of `work`.
async fn while_fresh<T>(began_ms: i64, work: impl Future<Output = T>) -> Result<T, LetterError> {
    let mut work = Box::pin(work);
    poll_fn(|context| {
        if now_ms() - began_ms > MAX_AGE_MS {
            Poll::Ready(Err(LetterError::Stale))
        } else {
            work.as_mut().poll(context).map(Ok)
        }
    })
    .await
}

async fn produce(admin: &Admin, shipment_id: Option<i64>, began_ms: i64, letters: &[Outgoing]) -> Written {
    let plain = ProducerConfig { create_topics: false, ..ProducerConfig::default() };
    // For records whose batch was too large: their first producer may have sent them alone, or compressed.
    let small = ProducerConfig { codec: Codec::Zstd, batch_bytes: 0, ..plain.clone() };
    let mut written = Written::default();
    let mut sequences = HashMap::new();
    for topic in letters.iter().map(|letter| &*letter.target.topic).into_set() {
        let mut left = Vec::from_iter(letters.iter().filter(|letter| &*letter.target.topic == topic));
        for config in [&plain, &small] {
            let mut producer = Producer::new(admin.client().clone(), config.clone());
            if let Some(id) = shipment_id {
                producer.continue_as(id, sequences.clone());
            }
            let placed = left.iter().map(|it| NewRecord {
                partition: Some(it.target.partition),
                timestamp: Some(began_ms),
                ..it.record.clone()
            });
            let records = Vec::from_iter(placed);
            let outcomes = producer.send(topic, &records).await;
            written.failure = None;
            for (letter, outcome) in std::mem::take(&mut left).into_iter().zip(outcomes) {
                if let Err(error) = outcome {
                    let failed = || Failed::new(format!("write to topic {topic}"), of_producer(&error, topic));
                    written.failure.get_or_insert_with(failed);
                    left.push(letter);
                } else {
                    *sequences.entry(letter.target.clone()).or_default() += 1;
                    written.letters.push(letter.offset);
                }
            }
            let Some(failed) = &written.failure else { break };
            written.is_in_doubt |= producer.is_in_doubt();
            if !matches!(failed.source.code(), Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge)) {
                break;
            }
        }
        if written.failure.is_some() {
            return written;
        }
    }
    Written { is_in_doubt: false, ..written }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn no_step_is_taken_on_an_old_claim() {
        for (age_ms, is_expected) in [(0, true), (2 * MAX_AGE_MS, false)] {
            let mut has_run = false;
            let outcome = while_fresh(now_ms() - age_ms, async { has_run = true }).now_or_never().unwrap();
            assert_eq!([has_run, outcome.is_ok()], [is_expected; 2]);
        }
    }
}
