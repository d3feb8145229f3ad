//! Finds the batches that a snapshot does not hold.
//!
//! Kafka's snapshot file holds only the last batch of each producer, but a client may repeat any of its last five.
//! After a restart, a repeated batch whose response was lost would be refused as out of order although the log has it.
//! So the log is searched for the other batches. This happens only when a batch would be refused, and at most once
//! after each load of the producers.

use std::collections::HashMap;

use weir_protocol::ids::{Offset, ProducerId};

use super::ProducerState;
use super::append::ProducerBatch;
use super::entry::{BatchMetadata, ProducerStateEntry};

/// The batches found below the snapshot from which the producers were loaded.
#[derive(Debug)]
pub(crate) struct Recall {
    before: Offset,
    found: HashMap<ProducerId, ProducerStateEntry>,
}

impl Recall {
    /// The offset of the snapshot. Batches below it are searched for.
    pub(crate) fn before(&self) -> Offset {
        self.before
    }

    /// Takes in a batch below the snapshot. Batches must come in offset order. Only batches of known producers in their
    /// current epoch are kept.
    pub(crate) fn take_in(&mut self, state: &ProducerState, batch: &ProducerBatch) {
        let Some(entry) = state.entry(batch.producer_id) else { return };
        let Some(oldest) = entry.batches().first() else { return };
        if entry.producer_epoch() == batch.producer_epoch && batch.last_offset < oldest.first_offset() {
            let found = self.found.entry(batch.producer_id).or_insert_with_key(|id| ProducerStateEntry::empty(*id));
            found.add_batch(batch.producer_epoch, BatchMetadata::of(batch));
        }
    }
}

impl ProducerState {
    /// Begins the search for the batches that the snapshot does not hold. `None` if the producers were not loaded from
    /// a snapshot, or the search was done before.
    pub(crate) fn begin_recall(&mut self) -> Option<Recall> {
        let before = self.table.as_mut()?.told_by_snapshot.take()?;
        Some(Recall { before, found: HashMap::new() })
    }

    /// Adds the batches that were found to the known producers, before the batches that they have.
    pub(crate) fn finish_recall(&mut self, recall: Recall) {
        let Some(table) = self.table.as_mut() else { return };
        for (producer_id, found) in recall.found {
            if let Some(entry) = table.producers.get_mut(&producer_id) {
                entry.prepend(&found);
            }
        }
    }
}
