//! Recognises the late requests of protocol 1 by their connection (KAFKA-17754).
//!
//! A producer's transactions share one epoch, so a delayed EndTxn would end the next transaction. But a client closes the
//! connection of a request that has timed out, and repeats the request on a new one. So a request is late if the same
//! producer has already used a connection that the broker accepted later.
//!
//! Only the producer's own AddPartitionsToTxn, AddOffsetsToTxn and EndTxn count: some clients send Produce on another
//! connection. Nothing here is stored or replicated, because a connection belongs to one process. It is not part of a
//! shard either, because each new leader epoch replaces the shard.

use ahash::AHashMap;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{ProducerEpoch, ProducerId};

use super::Transaction;
use crate::Producer;

/// The result of a late request. The caller closes the connection and sends no answer: a client that still uses the
/// connection then repeats the request on a new one.
pub const LATE_REQUEST: ErrorCode = ErrorCode::NetworkException;
/// Number of producers below which none is forgotten.
const MIN_PRODUCERS_TO_SWEEP: usize = 1_024;

/// The newest connection of each producer that has used protocol 1 lately.
#[derive(Debug, Default)]
pub(super) struct Connections {
    newest: AHashMap<ProducerId, Newest>,
    /// Twice the number of producers that the last sweep has kept.
    sweep_at_len: usize,
}

#[derive(Debug)]
struct Newest {
    epoch: ProducerEpoch,
    connection: u64,
    /// The time by which the transaction of the last request has timed out, monotonic.
    needed_until_ms: i64,
}

impl Connections {
    /// Notes a request of `producer` for the id with this `transaction`, or fails with [`LATE_REQUEST`]. Connection ids
    /// must rise in the order of acceptance. A producer that does not hold the id is left to the shard, which rejects it.
    pub(super) fn on_request(
        &mut self,
        now_ms: i64,
        transaction: &Transaction,
        producer: Producer,
        connection: u64,
    ) -> Result<(), ErrorCode> {
        if transaction.producer != producer {
            return Ok(());
        }
        if self.newest.get(&producer.id).is_some_and(|it| it.epoch == producer.epoch && connection < it.connection) {
            return Err(LATE_REQUEST);
        }
        if self.newest.len() >= self.sweep_at_len.max(MIN_PRODUCERS_TO_SWEEP) {
            self.newest.retain(|_, newest| now_ms <= newest.needed_until_ms);
            self.sweep_at_len = 2 * self.newest.len();
        }
        let needed_until_ms = now_ms + i64::from(transaction.timeout_ms);
        self.newest.insert(producer.id, Newest { epoch: producer.epoch, connection, needed_until_ms });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transaction::{Partitions, TransactionState, TransactionVersion};

    const TIMEOUT_MS: i32 = 1_000;
    const LATE: Result<(), ErrorCode> = Err(LATE_REQUEST);

    fn held_by(producer: Producer) -> Transaction {
        Transaction {
            producer,
            previous_id: None,
            next_id: None,
            last_epoch: None,
            timeout_ms: TIMEOUT_MS,
            state: TransactionState::Ongoing,
            partitions: Partitions::default(),
            updated_ms: 0,
            started_ms: 0,
            version: TransactionVersion::One,
            client: None,
        }
    }

    fn request(connections: &mut Connections, now_ms: i64, producer: Producer, on: u64) -> Result<(), ErrorCode> {
        connections.on_request(now_ms, &held_by(producer), producer, on)
    }

    #[test]
    fn a_request_is_late_once_its_producer_has_used_a_newer_connection() {
        let mut connections = Connections::default();
        let producer = Producer::new(1, 0);
        let results = [5, 5, 7, 5, 6, 7].map(|connection| request(&mut connections, 0, producer, connection));
        assert_eq!(results, [Ok(()), Ok(()), Ok(()), LATE, LATE, Ok(())]);
    }

    #[test]
    fn another_producer_and_a_successor_may_use_an_older_connection() {
        let mut connections = Connections::default();
        for (producer, connection) in [(Producer::new(1, 0), 7), (Producer::new(2, 0), 6), (Producer::new(1, 1), 5)] {
            assert_eq!(request(&mut connections, 0, producer, connection), Ok(()));
        }
    }

    #[test]
    fn a_zombie_changes_nothing_for_the_holder() {
        let mut connections = Connections::default();
        let holder = Producer::new(1, 1);
        request(&mut connections, 0, holder, 5).unwrap();
        assert_eq!(connections.on_request(0, &held_by(holder), Producer::new(1, 0), 9), Ok(()));
        assert_eq!([4, 5].map(|connection| request(&mut connections, 0, holder, connection)), [LATE, Ok(())]);
    }

    #[test]
    fn a_producer_is_forgotten_only_after_its_transaction_timeout() {
        let mut connections = Connections::default();
        for now_ms in 0..100 * i64::from(TIMEOUT_MS) {
            request(&mut connections, now_ms, Producer::new(now_ms, 0), 2).unwrap();
            let oldest = Producer::new((now_ms - i64::from(TIMEOUT_MS)).max(0), 0);
            assert_eq!(request(&mut connections, now_ms, oldest, 1), LATE);
            assert!(connections.newest.len() <= 2 * MIN_PRODUCERS_TO_SWEEP);
        }
    }
}
