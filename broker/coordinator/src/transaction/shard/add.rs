//! AddPartitionsToTxn and AddOffsetsToTxn: begins a transaction, adds partitions to it, or tells which it has.

use weir_protocol::error_code::ErrorCode;

use super::{Effects, Now, Refusal, TransactionShard, check_producer};
use crate::Producer;
use crate::transaction::{Partitions, Transaction, TransactionRecord, TransactionState, TransactionVersion};

impl TransactionShard {
    /// Adds partitions, which exist, to the producer's transaction. The timeout runs from the first addition.
    pub fn add(
        &mut self,
        now: Now,
        (id, producer): (&str, Producer),
        partitions: &Partitions,
        version: TransactionVersion,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        if version == TransactionVersion::One
            && let Some(entry) = self.entries.get_mut(id.as_bytes())
        {
            entry.is_next_begun |= entry.transaction.state.is_ending() && entry.transaction.producer == producer;
        }
        let (id, before) = self.settled(id)?;
        check_producer(before, producer)?;
        let is_open = before.state == TransactionState::Ongoing;
        if is_open && partitions.iter().all(|(topic, index)| before.partitions.contains(topic, index)) {
            return Ok(());
        }
        let mut after = Transaction {
            state: TransactionState::Ongoing,
            // The producer has shown that it knows its id and its epoch: whoever comes with older ones is a zombie.
            previous_id: None,
            last_epoch: None,
            updated_ms: now.wall_ms,
            started_ms: if is_open { before.started_ms } else { now.wall_ms },
            version,
            ..before.clone()
        };
        after.partitions.extend(partitions.iter());
        super::debug_assert_transition(before, &after);
        let (id, deadline_ms) = (id.clone(), now.monotonic_ms + i64::from(before.timeout_ms));
        let record = TransactionRecord::State(id.clone(), Some(after));
        // The bound is that of every later record of this transaction too, so that it can always be ended.
        if !effects.fits(&record) {
            tracing::warn!(id = id.as_str(), "a transaction has more partitions than one record can name");
            return Err(ErrorCode::UnknownServerError.into());
        }
        effects.records.push(record);
        if !is_open {
            self.set_deadline(&id, Some(deadline_ms));
        }
        Ok(())
    }

    /// Returns the partitions that the producer has not added to its transaction.
    pub fn verify(&self, (id, producer): (&str, Producer), partitions: &Partitions) -> Result<Partitions, Refusal> {
        let transaction = self.get(id).ok_or(ErrorCode::InvalidProducerIdMapping)?;
        check_producer(transaction, producer)?;
        if transaction.state.is_ending() {
            // It must not wait for the markers: a late batch would be confirmed for the next transaction.
            return Err(ErrorCode::ConcurrentTransactions.into());
        }
        Ok(partitions.without(&transaction.partitions))
    }
}
