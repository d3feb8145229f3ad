//! The state machine of one partition of `__transaction_state` (Kafka's `TransactionCoordinator` and
//! `TransactionMetadata`).
//!
//! ```text
//!  Empty ─ add ─► Ongoing ─ end, timeout, init ─► Prepare… ─ markers ─► Complete… ─ add ─► Ongoing
//!    ▲──────────────────────────────── init ──────────────────────────────┘
//! ```
//!
//! One file for each transition: `init`, `add`, `end`, `timeout`. The runtime replays a record as soon as it is appended
//! and holds the answer back, so there is no pending state as in Kafka.

mod add;
mod claim;
mod end;
mod init;
#[cfg(test)]
mod tests;
mod timeout;

use std::collections::BTreeSet;

use ahash::AHashMap;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId};
use weir_protocol::messages::StrBytes;

pub use claim::{Claims, OpenTransaction, Question, Search};
pub use end::End;
pub use init::Init;

use super::{Partitions, Transaction, TransactionRecord, TransactionState, TransactionVersion};
pub use crate::clock::Now;
use crate::{CoordinatorShard, InternalTopic, Marker, ParkedAnswer, Producer, TRANSACTION_STATE, Ticket};

/// The effects that an operation returns to the runtime.
pub type Effects = crate::Effects<TransactionShard>;

/// The highest epoch that a producer is given. The one above is kept for the marker that fences it.
pub const LAST_EPOCH: i16 = i16::MAX - 1;

/// The settings of the transaction coordinator.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TransactionConfig {
    /// `transaction.max.timeout.ms`.
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`.
    pub id_expiration_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub expiration_interval_ms: i64,
}

/// The reason why an operation was not carried out.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Refusal {
    /// The client gets this code.
    Code(ErrorCode),
    /// The id's last transaction lacks markers. The operation can be repeated once they are written.
    Ending,
    /// The operation must be repeated with an unused producer id.
    NeedsProducerId,
}

impl From<ErrorCode> for Refusal {
    fn from(code: ErrorCode) -> Self {
        Refusal::Code(code)
    }
}

/// A transaction whose outcome is in the log, and whose partitions need markers.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Decision {
    /// The transactional id.
    pub id: StrBytes,
    /// The producer, with the epoch for the markers.
    pub producer: Producer,
    /// Whether the transaction is committed rather than aborted.
    pub committed: bool,
    /// Whether the epoch is above that of the transaction's batches.
    pub raises_epoch: bool,
    /// The partitions.
    pub partitions: Partitions,
    /// The partition of `__transaction_state` that holds the decision, as the shell notes it. It does not follow from the
    /// id if the topic has grown.
    pub home: PartitionIndex,
    /// The number of the shard that has made or found the decision. A later one finds it again.
    shard: u64,
}

impl Decision {
    /// Its marker, as the coordinator of this leader epoch sends it.
    pub fn marker(&self, coordinator_epoch: LeaderEpoch) -> Marker {
        let Decision { producer, committed, raises_epoch, .. } = *self;
        Marker { producer, committed, raises_epoch, coordinator_epoch: coordinator_epoch.get(), attempt: None }
    }

    /// Whether a partition that gives this answer to a marker has it. One that knows a later epoch of the producer has
    /// had it before.
    pub fn is_marked(answer: ErrorCode) -> bool {
        matches!(answer, ErrorCode::None | ErrorCode::InvalidProducerEpoch)
    }
}

/// The transactional ids of one partition.
#[derive(Debug)]
pub struct TransactionShard {
    config: TransactionConfig,
    /// Tells this shard from those before and after it in the same process.
    number: u64,
    entries: AHashMap<StrBytes, Entry>,
    /// The deadlines of the open transactions, monotonic.
    deadlines: BTreeSet<(i64, StrBytes)>,
    /// Time of the next search for idle ids, monotonic; absent until the shard is loaded.
    next_expiration_ms: Option<i64>,
    /// Decisions that the shell has yet to take.
    decided: Vec<Decision>,
}

#[derive(Debug)]
struct Entry {
    transaction: Transaction,
    /// Its key in `deadlines`.
    deadline_ms: Option<i64>,
    /// Whether the producer has tried to begin its next transaction of protocol 1 while the last one was ending.
    is_next_begun: bool,
}

impl TransactionShard {
    /// An empty shard. No other shard of this process may have its `number`.
    pub fn new(config: TransactionConfig, number: u64) -> Self {
        let (entries, deadlines) = Default::default();
        TransactionShard { config, number, entries, deadlines, next_expiration_ms: None, decided: Vec::new() }
    }

    /// The state of a transactional id.
    pub fn get(&self, id: &str) -> Option<&Transaction> {
        self.entries.get(id.as_bytes()).map(|entry| &entry.transaction)
    }

    /// All transactional ids with their states, in no order.
    pub fn transactions(&self) -> impl Iterator<Item = (&StrBytes, &Transaction)> {
        self.entries.iter().map(|(id, entry)| (id, &entry.transaction))
    }

    /// Takes the new decisions. Each is returned once, and the caller must [`complete`](Self::complete) it.
    pub fn take_decided(&mut self) -> Vec<Decision> {
        std::mem::take(&mut self.decided)
    }

    /// The id as this shard keeps it, and its state, unless a transaction is ending there.
    fn settled(&self, id: &str) -> Result<(&StrBytes, &Transaction), Refusal> {
        match self.entries.get_key_value(id.as_bytes()) {
            None => Err(ErrorCode::InvalidProducerIdMapping.into()),
            Some((_, entry)) if entry.transaction.state.is_ending() => Err(Refusal::Ending),
            Some((id, entry)) => Ok((id, &entry.transaction)),
        }
    }

    fn decision(&self, id: &StrBytes, transaction: &Transaction) -> Option<Decision> {
        transaction.state.is_ending().then(|| Decision {
            id: id.clone(),
            producer: transaction.producer,
            committed: transaction.state == TransactionState::PrepareCommit,
            raises_epoch: transaction.version == TransactionVersion::Two,
            partitions: transaction.partitions.clone(),
            home: PartitionIndex(0),
            shard: self.number,
        })
    }

    fn set_deadline(&mut self, id: &StrBytes, deadline_ms: Option<i64>) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        if let Some(before_ms) = std::mem::replace(&mut entry.deadline_ms, deadline_ms) {
            let was_scheduled = self.deadlines.remove(&(before_ms, id.clone()));
            debug_assert!(was_scheduled, "a transaction had a deadline that would never be due");
        }
        self.deadlines.extend(deadline_ms.map(|deadline_ms| (deadline_ms, id.clone())));
    }
}

/// Emits the next state of a transactional id.
fn store(id: &StrBytes, before: &Transaction, after: Transaction, effects: &mut Effects) {
    debug_assert_transition(before, &after);
    effects.records.push(TransactionRecord::State(id.clone(), Some(after)));
}

fn debug_assert_transition(before: &Transaction, after: &Transaction) {
    use TransactionState::{CompleteAbort, CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
    debug_assert_eq!(before.state == PrepareCommit, after.state == CompleteCommit, "a commit is changed or made up");
    debug_assert_eq!(before.state == PrepareAbort, after.state == CompleteAbort, "an abort is changed or made up");
    debug_assert!(
        after.producer.epoch >= before.producer.epoch || after.previous_id == Some(before.producer.id),
        "a fenced producer gets its epoch back"
    );
    if before.state == Ongoing {
        debug_assert!(after.state.is_unfinished(), "an open transaction ends without markers");
        debug_assert!(
            before.partitions.iter().all(|(topic, index)| after.partitions.contains(topic, index)),
            "a partition would get no marker"
        );
    }
}

/// Checks that `producer` is the one that holds the transactional id.
fn check_producer(transaction: &Transaction, producer: Producer) -> Result<(), ErrorCode> {
    if transaction.producer.id != producer.id {
        Err(ErrorCode::InvalidProducerIdMapping)
    } else if transaction.producer.epoch != producer.epoch {
        Err(ErrorCode::ProducerFenced)
    } else {
        Ok(())
    }
}

/// This shard parks no requests.
#[derive(Debug)]
pub enum NoAnswer {}

impl ParkedAnswer for NoAnswer {
    fn ticket(&self) -> Ticket {
        match *self {}
    }

    fn refused(self, _: ErrorCode) -> Self {
        self
    }
}

impl CoordinatorShard for TransactionShard {
    const TOPIC: &'static InternalTopic = TRANSACTION_STATE;

    type Record = TransactionRecord;
    type Answer = NoAnswer;

    fn replay(&mut self, _: Offset, _: Option<ProducerId>, record: TransactionRecord) {
        let TransactionRecord::State(id, transaction) = record else { return };
        if transaction.as_ref().is_none_or(|transaction| transaction.state != TransactionState::Ongoing) {
            self.set_deadline(&id, None);
        }
        let Some(transaction) = transaction else { return drop(self.entries.remove(&id)) };
        if self.next_expiration_ms.is_some() {
            self.decided.extend(self.decision(&id, &transaction));
        }
        match self.entries.get_mut(&id) {
            Some(entry) => {
                entry.is_next_begun &=
                    matches!(transaction.state, TransactionState::CompleteCommit | TransactionState::CompleteAbort);
                entry.transaction = transaction;
            }
            None => drop(self.entries.insert(id, Entry { transaction, deadline_ms: None, is_next_begun: false })),
        }
    }

    fn on_loaded(&mut self, now: Now, _: &mut Effects) {
        self.decided = self.transactions().filter_map(|(id, transaction)| self.decision(id, transaction)).collect();
        self.start_timers(now);
    }

    /// No producer can end such a transaction, and no operator finds it. So it does not wait for its timeout.
    fn on_misplaced(&mut self, now: Now, is_misplaced: &dyn Fn(&str) -> bool) -> usize {
        let misplaced: Vec<_> = self.entries.keys().filter(|id| is_misplaced(id.as_str())).cloned().collect();
        for id in &misplaced {
            if self.get(id).is_some_and(|transaction| transaction.state == TransactionState::Ongoing) {
                self.set_deadline(id, Some(now.monotonic_ms));
            }
        }
        misplaced.len()
    }

    /// Nothing is to be taken back: a deadline without an open transaction is dropped when it is due.
    fn on_refused(&mut self, _: Now, _: ErrorCode, _: Vec<TransactionRecord>, _: &mut Effects) {}

    fn on_unloaded(&mut self, _: Now, _: ErrorCode, _: &mut Effects) {}

    fn next_deadline_ms(&self) -> Option<i64> {
        self.deadlines.first().map(|(deadline_ms, _)| *deadline_ms).into_iter().chain(self.next_expiration_ms).min()
    }

    fn on_timeout(&mut self, now: Now, effects: &mut Effects) {
        self.abort_overdue(now, effects);
        self.expire_idle_ids(now, effects);
    }

    fn key_count(&self) -> usize {
        self.entries.len()
    }
}
