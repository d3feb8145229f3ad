//! State that all machines of a world share: a counter, and the content of the records. Replicas hold only numbers.

use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use weir_coordinator::Marker;
use weir_coordinator::transaction::{ProducerIdSource, TransactionRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::ProducerId;

use super::wire::Write;
use crate::coordination::records::Records;

/// The content of a batch in a partition that producers write to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Content {
    Write(Write),
    Marker(Marker),
}

#[derive(Clone, Default)]
pub(crate) struct Ledger {
    /// The records of the coordinator's partition.
    pub(super) states: Records<TransactionRecord>,
    rest: Arc<Mutex<Rest>>,
}

#[derive(Default)]
struct Rest {
    /// The batches of the other partitions, each as its leader has stored it.
    batches: Vec<(Content, Bytes)>,
    last_number: u64,
}

impl Ledger {
    fn rest(&self) -> MutexGuard<'_, Rest> {
        self.rest.lock().expect("no holder panics")
    }

    /// A number that nothing else has.
    pub(super) fn number(&self) -> u64 {
        let mut rest = self.rest();
        rest.last_number += 1;
        rest.last_number
    }

    /// Keeps a batch, and returns the value of its entry in the replicas.
    pub(super) fn keep(&self, content: Content, bytes: Bytes) -> u64 {
        let mut rest = self.rest();
        rest.batches.push((content, bytes));
        rest.batches.len() as u64 - 1
    }

    pub(super) fn batch(&self, value: u64) -> (Content, Bytes) {
        self.rest().batches[value as usize].clone()
    }
}

impl ProducerIdSource for Ledger {
    async fn unused_id(&self) -> Result<ProducerId, ErrorCode> {
        Ok(ProducerId(self.number() as i64))
    }
}
