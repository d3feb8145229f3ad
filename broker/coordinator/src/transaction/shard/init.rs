//! InitProducerId: gives a transactional id to a new producer, or a new epoch to the producer that has it (KIP-360).

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{ProducerEpoch, ProducerId};
use weir_protocol::messages::StrBytes;

use super::{Effects, LAST_EPOCH, Now, Refusal, TransactionShard, end, store};
use crate::Producer;
use crate::transaction::{Partitions, Transaction, TransactionRecord, TransactionState, TransactionVersion};

/// An InitProducerId request.
#[derive(Clone, Copy, Debug)]
pub struct Init<'a> {
    /// The transactional id.
    pub id: &'a str,
    /// The timeout of the producer's transactions.
    pub timeout_ms: i32,
    /// The id and the epoch that the producer has; `None` if it has just started.
    pub current: Option<Producer>,
    /// Client id and host of the producer.
    pub client: &'a str,
}

impl TransactionShard {
    /// Handles an InitProducerId. An open transaction is aborted first, and the request must then be repeated.
    pub fn init(
        &mut self,
        now: Now,
        request: Init<'_>,
        unused_id: Option<ProducerId>,
        effects: &mut Effects,
    ) -> Result<Producer, Refusal> {
        if !(1..=self.config.max_timeout_ms).contains(&request.timeout_ms) {
            return Err(ErrorCode::InvalidTransactionTimeout.into());
        }
        let first = || unused_id.map(|id| Producer { id, epoch: ProducerEpoch(0) }).ok_or(Refusal::NeedsProducerId);
        let last_epoch = request.current.map(|current| current.epoch);
        if self.get(request.id).is_none() {
            // A producer whose transactional id has expired goes on with a new producer id.
            let producer = first()?;
            let previous_id = request.current.map(|current| current.id);
            let transaction = Transaction { previous_id, last_epoch, ..empty(now, request, producer) };
            let id = StrBytes::from_string(request.id.to_owned());
            effects.records.push(TransactionRecord::State(id, Some(transaction)));
            return Ok(producer);
        }
        let (id, before) = self.settled(request.id)?;
        let is_holder = request.current.is_none_or(|current| current == before.producer);
        // Kafka aborts the open transaction before this check, so that a zombie can abort that of its successor.
        if !is_holder && !request.current.is_some_and(|current| was_holder(before, current)) {
            return Err(ErrorCode::ProducerFenced.into());
        }
        if before.state == TransactionState::Ongoing {
            store(id, before, end::fenced(now, before, request.current.is_some()), effects);
            return Err(Refusal::Ending);
        }
        let (producer, previous_id) = match before.producer.epoch.get() {
            // The producer has missed the last raise.
            _ if !is_holder => (before.producer, before.previous_id),
            LAST_EPOCH.. => (first()?, Some(before.producer.id)),
            epoch => (Producer { epoch: ProducerEpoch(epoch + 1), ..before.producer }, None),
        };
        store(id, before, Transaction { previous_id, last_epoch, ..empty(now, request, producer) }, effects);
        Ok(producer)
    }
}

/// Whether `producer` held the id before the last raise of the epoch, and may go on.
fn was_holder(transaction: &Transaction, producer: Producer) -> bool {
    transaction.last_epoch == Some(producer.epoch)
        && (producer.id == transaction.producer.id || transaction.previous_id == Some(producer.id))
}

fn empty(now: Now, request: Init<'_>, producer: Producer) -> Transaction {
    Transaction {
        producer,
        previous_id: None,
        next_id: None,
        last_epoch: None,
        timeout_ms: request.timeout_ms,
        state: TransactionState::Empty,
        partitions: Partitions::default(),
        updated_ms: now.wall_ms,
        started_ms: -1,
        version: TransactionVersion::One,
        client: Some(StrBytes::from_string(request.client.to_owned())),
    }
}
