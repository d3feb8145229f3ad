//! Decides whether a producer may append a batch, and computes the state that follows if the write succeeds.
//!
//! Owns the rules of sequences, epochs and markers (Kafka's `ProducerAppendInfo`; KIP-98, KIP-360, KIP-890). Pure: the
//! state changes only when the log hands a [`PendingProducers`] back to [`ProducerState::commit`] after its write; a
//! failed write drops it. Each batch of an append is checked against the earlier ones too.

use weir_protocol::ids::{Offset, ProducerEpoch, ProducerId};
use weir_protocol::marker_attempt::AttemptNumber;

use super::ProducerState;
use super::entry::{BatchMetadata, ProducerStateEntry};

/// The coordinator epoch of the marker by which a promotion aborts a transaction of another cluster. No coordinator has it.
pub const LAST_COORDINATOR_EPOCH: i32 = i32::MAX;

/// The checks for a batch, which depend on its origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Validation {
    /// A client's batch: its epoch and sequence are checked.
    Client,
    /// A coordinator's batch, which carries no sequences: only its epoch is checked.
    Coordinator,
    /// A batch that a leader has checked already (replication, recovery): nothing is refused.
    Replication,
}

/// The producer's fields of a data batch, with the batch's offsets and times.
#[derive(Clone, Copy, Debug)]
pub struct ProducerBatch {
    /// The producer's id, never -1.
    pub producer_id: ProducerId,
    /// The producer's epoch.
    pub producer_epoch: ProducerEpoch,
    /// The sequence of the first record, -1 if none.
    pub first_sequence: i32,
    /// The sequence of the last record (see [`super::increment_sequence`]), -1 if none.
    pub last_sequence: i32,
    /// The offset given to the first record.
    pub first_offset: Offset,
    /// The offset given to the last record.
    pub last_offset: Offset,
    /// The batch's max timestamp, in milliseconds.
    pub max_timestamp: i64,
    /// The time of the append on this broker, in milliseconds; -1 if the producer's time of writing is `max_timestamp`
    /// alone.
    pub appended_ms: i64,
    /// Whether the batch belongs to a transaction.
    pub transactional: bool,
}

/// A marker that ends a transaction.
#[derive(Clone, Copy, Debug)]
pub struct EndTransaction {
    /// The id of the producer whose transaction ends.
    pub producer_id: ProducerId,
    /// The epoch in the marker's batch.
    pub producer_epoch: ProducerEpoch,
    /// The epoch of the coordinator that wrote it.
    pub coordinator_epoch: i32,
    /// Whether the transaction was aborted rather than committed.
    pub aborted: bool,
    /// The marker's offset.
    pub offset: Offset,
    /// The marker's timestamp, in milliseconds.
    pub timestamp: i64,
    /// Whether the marker's epoch must be above that of the transaction's batches (KIP-890).
    pub raises_epoch: bool,
    /// The number of the coordinator's attempt to send it, if that is known.
    pub attempt: Option<AttemptNumber>,
    /// Whether the producer is of another cluster. It is forgotten with this marker, because one here may have its id.
    pub is_foreign: bool,
}

/// A transaction that an append decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedTransaction {
    /// The id of the transaction's producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
    /// Whether it was aborted rather than committed. An aborted transaction goes into the transaction index.
    pub aborted: bool,
}

/// Reason why a producer's batch or marker is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProducerStateError {
    /// INVALID_PRODUCER_EPOCH: a newer incarnation has written.
    #[error(
        "Epoch of producer {producer_id} at offset {offset} is {epoch}, which is smaller than the last seen epoch {current}"
    )]
    InvalidProducerEpoch {
        /// The id of the batch's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
        /// The epoch it carries.
        epoch: ProducerEpoch,
        /// The highest epoch seen.
        current: ProducerEpoch,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER: a batch is missing in between.
    #[error(
        "Out of order sequence number for producer {producer_id} at offset {offset}: {sequence} (incoming seq. number), \
         {current} (current end sequence number)"
    )]
    OutOfOrderSequence {
        /// The id of the batch's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
        /// The first sequence it carries.
        sequence: i32,
        /// The last sequence written.
        current: i32,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER: the first batch of a new epoch does not have sequence 0.
    #[error(
        "Invalid sequence number for new epoch of producer {producer_id} at offset {offset}: {epoch} (request epoch), \
         {sequence} (seq. number), {current} (current producer epoch)"
    )]
    NewEpochNotAtZero {
        /// The id of the batch's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
        /// The epoch it carries.
        epoch: ProducerEpoch,
        /// The first sequence it carries.
        sequence: i32,
        /// The epoch known so far.
        current: ProducerEpoch,
    },
    /// INVALID_TXN_STATE: a plain batch from a producer with an ongoing transaction.
    #[error("Expected transactional write from producer {producer_id} at offset {offset}")]
    ExpectedTransactional {
        /// The id of the batch's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
    },
    /// INVALID_TXN_STATE: the batch's transaction has ended since its coordinator confirmed it.
    #[error("The transaction of producer {producer_id} has ended before its batch at offset {offset}")]
    TransactionEnded {
        /// The id of the batch's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
    },
    /// CONCURRENT_TRANSACTIONS: a marker has come that may end the batch's transaction or the one before.
    #[error("A transaction of producer {producer_id} has ended before its batch at offset {offset}")]
    OvertakenByMarker {
        /// The id of the batch's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
    },
    /// TRANSACTION_COORDINATOR_FENCED: a marker that was sent to another leader epoch, or before one that is here.
    #[error("The marker of producer {producer_id} at offset {offset} is late, and might end the next transaction")]
    LateMarker {
        /// The id of the transaction's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
    },
    /// TRANSACTION_COORDINATOR_FENCED: a marker of a coordinator that has been replaced.
    #[error(
        "Invalid coordinator epoch for producerId {producer_id} at offset {offset}: {epoch} (zombie), {current} (current)"
    )]
    CoordinatorFenced {
        /// The id of the transaction's producer.
        producer_id: ProducerId,
        /// The offset that the batch would have had.
        offset: Offset,
        /// The marker's coordinator epoch.
        epoch: i32,
        /// The coordinator epoch known so far.
        current: i32,
    },
}

/// The producers' state after an append, if its write succeeds. An empty one allocates nothing.
#[derive(Debug, Default)]
pub struct PendingProducers {
    pub(super) entries: Vec<ProducerStateEntry>,
    /// Ids of the producers in `entries` that were unknown before this append.
    unknown: Vec<ProducerId>,
    pub(super) started: Vec<(ProducerId, Offset)>,
    completed: Vec<CompletedTransaction>,
    /// The markers in the append, whether they decide anything or not.
    markers: Vec<EndTransaction>,
}

impl PendingProducers {
    /// Whether the append holds no batch of a producer with an id.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The transactions that the append decides, in offset order.
    pub fn completed(&self) -> &[CompletedTransaction] {
        &self.completed
    }

    /// The markers in the append.
    pub(crate) fn markers(&self) -> &[EndTransaction] {
        &self.markers
    }

    /// Checks a data batch against the state and this append's earlier batches, and takes it in.
    pub fn append(
        &mut self,
        state: &ProducerState,
        batch: &ProducerBatch,
        validation: Validation,
    ) -> Result<(), ProducerStateError> {
        let index = self.entry_index(state, batch.producer_id);
        let unknown = self.unknown.contains(&batch.producer_id);
        let entry = &mut self.entries[index];
        if validation != Validation::Replication {
            check_epoch(entry, batch.producer_epoch, batch.first_offset)?;
        }
        if validation == Validation::Client {
            check_sequence(entry, unknown, batch)?;
        }
        match entry.current_transaction_first_offset() {
            Some(_) if !batch.transactional && validation != Validation::Replication => {
                let (producer_id, offset) = (batch.producer_id, batch.first_offset);
                return Err(ProducerStateError::ExpectedTransactional { producer_id, offset });
            }
            None if batch.transactional => {
                entry.begin_transaction(batch.first_offset);
                self.started.push((batch.producer_id, batch.first_offset));
            }
            _ => {}
        }
        debug_assert!(
            validation == Validation::Replication || entry.producer_epoch() <= batch.producer_epoch,
            "a fenced producer writes"
        );
        entry.add_batch(batch.producer_epoch, BatchMetadata::of(batch));
        entry.heard_at(batch.appended_ms);
        Ok(())
    }

    /// Checks a marker and takes it in. A marker without a transaction (the producer wrote nothing to this partition)
    /// decides nothing, but sets the epochs.
    pub fn end_transaction(
        &mut self,
        state: &ProducerState,
        marker: &EndTransaction,
        validation: Validation,
    ) -> Result<(), ProducerStateError> {
        let index = self.entry_index(state, marker.producer_id);
        let entry = &mut self.entries[index];
        if validation != Validation::Replication {
            check_marker_epoch(entry, marker)?;
            if entry.coordinator_epoch() > marker.coordinator_epoch {
                return Err(ProducerStateError::CoordinatorFenced {
                    producer_id: marker.producer_id,
                    offset: marker.offset,
                    epoch: marker.coordinator_epoch,
                    current: entry.coordinator_epoch(),
                });
            }
            if entry.is_past(marker) {
                return Err(ProducerStateError::LateMarker { producer_id: marker.producer_id, offset: marker.offset });
            }
        }
        debug_assert!(
            validation == Validation::Replication || entry.producer_epoch() <= marker.producer_epoch,
            "the marker of a fenced producer ends a transaction"
        );
        if let Some(first_offset) = entry.current_transaction_first_offset() {
            self.completed.push(CompletedTransaction {
                producer_id: marker.producer_id,
                first_offset,
                last_offset: marker.offset,
                aborted: marker.aborted,
            });
        }
        if marker.is_foreign {
            *entry = ProducerStateEntry::empty(marker.producer_id);
        } else {
            entry.end_transaction(marker);
        }
        self.markers.push(*marker);
        Ok(())
    }

    /// The index of this producer in `entries`. Its state is copied there on first use.
    fn entry_index(&mut self, state: &ProducerState, id: ProducerId) -> usize {
        if let Some(index) = self.entries.iter().rposition(|entry| entry.producer_id() == id) {
            return index;
        }
        let entry = state.entry(id).cloned().unwrap_or_else(|| ProducerStateEntry::empty(id));
        if entry.producer_epoch() == ProducerEpoch::NONE {
            self.unknown.push(id);
        }
        self.entries.push(entry);
        self.entries.len() - 1
    }
}

fn check_epoch(entry: &ProducerStateEntry, epoch: ProducerEpoch, offset: Offset) -> Result<(), ProducerStateError> {
    let current = entry.producer_epoch();
    if epoch < current {
        let producer_id = entry.producer_id();
        return Err(ProducerStateError::InvalidProducerEpoch { producer_id, offset, epoch, current });
    }
    Ok(())
}

/// Checks the epoch of a marker. From transaction version 2 on, it must be above the epoch of the transaction's
/// batches. An equal epoch is accepted only if no transaction is ongoing: then the marker is a harmless repetition of
/// an earlier one.
fn check_marker_epoch(entry: &ProducerStateEntry, marker: &EndTransaction) -> Result<(), ProducerStateError> {
    let current = entry.producer_epoch();
    let stale =
        marker.raises_epoch && marker.producer_epoch == current && entry.current_transaction_first_offset().is_some();
    if stale {
        return Err(ProducerStateError::InvalidProducerEpoch {
            producer_id: marker.producer_id,
            offset: marker.offset,
            epoch: marker.producer_epoch,
            current,
        });
    }
    check_epoch(entry, marker.producer_epoch, marker.offset)
}

/// Checks the sequence of a batch. It must follow the last sequence, and a new epoch must begin at 0. An unknown
/// producer may begin anywhere, because retention may have deleted its records.
fn check_sequence(entry: &ProducerStateEntry, unknown: bool, batch: &ProducerBatch) -> Result<(), ProducerStateError> {
    let (producer_id, offset, sequence) = (batch.producer_id, batch.first_offset, batch.first_sequence);
    if batch.producer_epoch != entry.producer_epoch() {
        let current = entry.producer_epoch();
        if sequence != 0 && current != ProducerEpoch::NONE {
            let epoch = batch.producer_epoch;
            return Err(ProducerStateError::NewEpochNotAtZero { producer_id, offset, epoch, sequence, current });
        }
        return Ok(());
    }
    let current = entry.last_sequence();
    let in_sequence = i64::from(sequence) == i64::from(current) + 1 || (sequence == 0 && current == i32::MAX);
    if unknown || in_sequence {
        return Ok(());
    }
    Err(ProducerStateError::OutOfOrderSequence { producer_id, offset, sequence, current })
}
