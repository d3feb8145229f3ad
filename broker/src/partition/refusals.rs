//! Errors for a producer whose earlier batch was just refused.
//!
//! An idempotent producer has several batches in flight. If the first is refused for a temporary reason (the leader has
//! yet to take its role, too few replicas are in sync, the log is being recovered) and the next one arrives when that
//! reason is gone, a sequence is missing between them. Kafka answers OUT_OF_ORDER_SEQUENCE_NUMBER; librdkafka then
//! begins a new epoch for every partition, and resends in it records that may have been written. If it is told to retry
//! instead, it resends both batches in their order.
//!
//! The first batches of a producer need more care. A log that knows nothing of a producer accepts any first sequence,
//! because the producer's earlier records may have been deleted. It would accept the second batch, and the first could
//! never be written any more. So for a while after a refusal, a producer must begin at 0 or is told to retry. Its first
//! batch may also wait at another broker, which has gone silent: see [`Continuations`]. Kafka has neither guard.

use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::batch::BatchHeader;

use super::PartitionError;

/// Time after a refusal during which a missing sequence is attributed to it.
const GRACE_MS: i64 = 5_000;

/// A period that is usually over, and then costs no reading of the clock.
#[derive(Debug, Default)]
struct Period {
    /// 0 once the end has been noticed.
    until_ms: AtomicI64,
}

impl Period {
    fn prolong(&self, until_ms: i64) {
        self.until_ms.store(until_ms, Ordering::Relaxed);
    }

    /// Whether it lasts. The first call after its end runs `on_end`.
    fn lasts(&self, now_ms: impl FnOnce() -> i64, on_end: impl FnOnce()) -> bool {
        let until_ms = self.until_ms.load(Ordering::Relaxed);
        if until_ms == 0 {
            return false;
        }
        if now_ms() < until_ms {
            return true;
        }
        // Another thread may just have prolonged it.
        if self.until_ms.compare_exchange(until_ms, 0, Ordering::Relaxed, Ordering::Relaxed).is_ok() {
            on_end();
        }
        false
    }
}

/// The time after a partition has asked a producer to try again.
#[derive(Debug, Default)]
pub(super) struct Refusals(Period);

impl Refusals {
    /// Notes an error at `now_ms`, and returns the error that the producer gets.
    #[cold]
    pub(super) fn note(&self, error: PartitionError, now_ms: i64) -> PartitionError {
        match error.code {
            ErrorCode::NotLeaderOrFollower | ErrorCode::NotEnoughReplicas | ErrorCode::KafkaStorageError => {
                self.0.prolong(now_ms + GRACE_MS);
                error
            }
            ErrorCode::OutOfOrderSequenceNumber if self.is_recent(|| now_ms) => Self::send_again(),
            _ => error,
        }
    }

    /// Whether a missing batch may be one that was refused. The clock is read only if there was a refusal.
    pub(super) fn is_recent(&self, now_ms: impl FnOnce() -> i64) -> bool {
        self.0.lasts(now_ms, || {})
    }

    /// The error for a batch whose predecessor may have been refused. It does not count as a refusal itself.
    pub(super) fn send_again() -> PartitionError {
        PartitionError::new(ErrorCode::NotLeaderOrFollower, "an earlier batch may have been rejected: send both again")
    }
}

/// The batches that a transaction coordinator has not confirmed lately, the first of each producer. They hold back their
/// own producers alone, because one producer can be refused for a long time (Kafka's `lowestSequence`).
#[derive(Debug, Default)]
pub(super) struct Unconfirmed(Mutex<Vec<(BatchHeader, i64)>>);

impl Unconfirmed {
    pub(super) fn note(&self, batch: &BatchHeader, now_ms: i64) {
        if !self.comes_too_early(batch, now_ms) {
            self.0.lock().push((*batch, now_ms));
        }
    }

    /// Whether an earlier batch of the same producer and epoch is to be sent again. If not, it is forgotten.
    pub(super) fn comes_too_early(&self, batch: &BatchHeader, now_ms: i64) -> bool {
        let mut refused = self.0.lock();
        let is_other = |it: &BatchHeader| it.producer_id != batch.producer_id;
        let is_earlier =
            |it: &BatchHeader| it.producer_epoch == batch.producer_epoch && it.base_sequence < batch.base_sequence;
        refused.retain(|(it, refused_ms)| now_ms - refused_ms < GRACE_MS && (is_other(it) || is_earlier(it)));
        !refused.iter().all(|(it, _)| is_other(it))
    }
}

/// Rejects once each batch that continues the sequence of an unknown producer, for a while after the producers' route to the
/// partition has changed. Clients retry a batch only after all earlier ones have an outcome, so a retry has overtaken nothing.
///
/// At other times no batch is rejected, because KafkaJS mixes up its sequences after a request that has failed in part.
#[derive(Debug, Default)]
pub(super) struct Continuations {
    watch: Period,
    rejected: Mutex<Vec<BatchHeader>>,
}

impl Continuations {
    /// Further batches are accepted at their first attempt.
    const LIMIT: usize = 1_000;
    /// Java's `delivery.timeout.ms`: the longest that it waits for a batch on the old route.
    const WATCH_MS: i64 = 120_000;

    pub(super) fn on_new_route(&self, now_ms: i64) {
        self.watch.prolong(now_ms + Self::WATCH_MS);
    }

    /// Whether the route has changed lately. The clock is read only if it may have.
    pub(super) fn is_watching(&self, now_ms: impl FnOnce() -> i64) -> bool {
        self.watch.lasts(now_ms, || *self.rejected.lock() = Vec::new())
    }

    /// Whether `batch` may be appended. If not, its retry may.
    #[cold]
    pub(super) fn admit(&self, batch: &BatchHeader) -> bool {
        let identity = |it: &BatchHeader| (it.producer_id, it.producer_epoch, it.base_sequence);
        let mut rejected = self.rejected.lock();
        let is_admitted = rejected.len() >= Self::LIMIT || rejected.iter().any(|it| identity(it) == identity(batch));
        if !is_admitted {
            rejected.push(*batch);
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn note(refusals: &Refusals, code: ErrorCode, now_ms: i64) -> ErrorCode {
        refusals.note(code.into(), now_ms).code
    }

    #[test]
    fn a_missing_sequence_is_put_down_to_a_refusal_for_a_while_and_to_nothing_else() {
        let refusals = Refusals::default();
        let missing = ErrorCode::OutOfOrderSequenceNumber;
        assert_eq!(note(&refusals, missing, 10), missing);
        assert_eq!(note(&refusals, ErrorCode::InvalidRecord, 11), ErrorCode::InvalidRecord);
        assert_eq!(note(&refusals, missing, 12), missing);
        assert_eq!(note(&refusals, ErrorCode::NotEnoughReplicas, 13), ErrorCode::NotEnoughReplicas);
        assert_eq!(note(&refusals, missing, 13 + GRACE_MS - 1), ErrorCode::NotLeaderOrFollower);
        assert_eq!(note(&refusals, missing, 13 + GRACE_MS), missing);
    }

    #[test]
    fn the_clock_is_asked_after_a_refusal_alone_until_that_is_over() {
        let refusals = Refusals::default();
        assert!(!refusals.is_recent(|| unreachable!("nothing was refused")));
        note(&refusals, ErrorCode::NotLeaderOrFollower, 1);
        assert!(refusals.is_recent(|| GRACE_MS));
        assert!(!refusals.is_recent(|| 1 + GRACE_MS));
        assert!(!refusals.is_recent(|| unreachable!("it is over")));
    }
}
