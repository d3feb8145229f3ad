//! The times of the last transaction markers. They are noted only on a broker that delays batches before their append.
//!
//! Before KIP-890, all transactions of a producer have the same epoch. A batch that has waited beyond an abort
//! would pass for one of the next transaction. Only the time of its arrival tells them apart.

use std::sync::OnceLock;
use std::time::Duration;

use ahash::AHashMap;
use parking_lot::Mutex;
use tokio::time::Instant;
use weir_coordinator::Producer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{ProducerEpoch, ProducerId};

use super::{PartitionError, PartitionKey};

/// Time for which markers are remembered: twice the clients' default `request.timeout.ms`.
const MAX_AGE: Duration = Duration::from_secs(60);

/// The recent markers of the partitions that this broker leads.
#[derive(Debug, Default)]
pub(crate) struct RecentMarkers(OnceLock<Mutex<Times>>);

#[derive(Debug, Default)]
struct Times {
    markers: AHashMap<(PartitionKey, ProducerId, ProducerEpoch), Instant>,
    /// The markers before such a change were appended by another broker.
    leader_changes: AHashMap<PartitionKey, Instant>,
}

impl RecentMarkers {
    /// Notes markers from now on. The caller must call [`Self::expire`] regularly.
    pub(crate) fn enable(&self) {
        self.0.get_or_init(Mutex::default);
    }

    /// Follows the append of a marker, before the coordinator learns of it.
    pub(crate) fn note(&self, partition: PartitionKey, producer: Producer) {
        if let Some(times) = self.0.get() {
            times.lock().markers.insert((partition, producer.id, producer.epoch), Instant::now());
        }
    }

    pub(super) fn on_leader_change(&self, partition: PartitionKey) {
        if let Some(times) = self.0.get() {
            times.lock().leader_changes.insert(partition, Instant::now());
        }
    }

    /// Fails if a transaction of the producer has ended since a batch `arrived`. If that is unknown, the error is retriable:
    /// a client repeats the batch only within its transaction.
    pub(crate) fn check(
        &self,
        arrived: Instant,
        partition: PartitionKey,
        producer: Producer,
    ) -> Result<(), PartitionError> {
        let Some(times) = self.0.get().map(Mutex::lock) else { return Ok(()) };
        let is_later = |time: &Instant| arrived < *time;
        if times.markers.get(&(partition, producer.id, producer.epoch)).is_some_and(is_later) {
            Err(PartitionError::new(
                ErrorCode::InvalidTxnState,
                "The transaction ended before the batch could be appended",
            ))
        } else if arrived.elapsed() >= MAX_AGE || times.leader_changes.get(&partition).is_some_and(is_later) {
            Err(ErrorCode::NotLeaderOrFollower.into())
        } else {
            Ok(())
        }
    }

    pub(crate) fn expire(&self) {
        let Some(mut times) = self.0.get().map(Mutex::lock) else { return };
        let now = Instant::now();
        times.markers.retain(|_, at| now - *at < MAX_AGE);
        times.leader_changes.retain(|_, at| now - *at < MAX_AGE);
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    #[test]
    fn a_batch_fails_after_its_own_marker_and_is_retried_if_markers_are_unknown() {
        let markers = RecentMarkers::default();
        markers.enable();
        let [ended, moved, calm] = [0, 1, 2].map(|index| (Uuid::nil(), PartitionIndex(index)));
        let producer = Producer::new(7, 0);
        let before = Instant::now() - Duration::from_secs(1);
        markers.note(ended, producer);
        markers.on_leader_change(moved);
        let errors =
            |arrived| [ended, moved, calm].map(|it| markers.check(arrived, it, producer).err().map(|it| it.code));
        assert_eq!(errors(before), [Some(ErrorCode::InvalidTxnState), Some(ErrorCode::NotLeaderOrFollower), None]);
        assert_eq!(errors(Instant::now()), [None; 3]);
        assert_eq!(errors(before - MAX_AGE)[2], Some(ErrorCode::NotLeaderOrFollower));
    }
}
