//! The effects that an operation returns to the runtime: records to append, and answers to parked requests.

use weir_protocol::records::batch::BatchHeader;
use weir_storage::log::Admission;

use super::{CoordinatorShard, LogRecord};
use crate::transactional::{Producer, Transactional};

/// The most bytes that a record needs in its batch in addition to key and value: lengths, deltas, attributes and header
/// count.
pub(crate) const RECORD_OVERHEAD_BYTES: usize = 40;

/// The effects of operations, in order. The runtime appends the records, replays them at their offsets, and sends the
/// answers once the records are replicated. If the log refuses the records, the answers become refusals, and
/// [`CoordinatorShard::on_refused`] returns the shard to the state in the log.
pub struct Effects<S: CoordinatorShard> {
    /// Records to append and replay. If they need several batches, the log may keep only the first ones.
    pub records: Vec<S::Record>,
    /// Answers to parked requests, including the operation's own.
    pub answers: Vec<S::Answer>,
    /// Set if the operation belongs to a producer's transaction.
    pub(crate) transactional: Option<Transactional>,
    /// The largest batch that the log accepts.
    max_batch_bytes: usize,
}

impl<S: CoordinatorShard> Default for Effects<S> {
    /// No effects yet, for a log without a size limit.
    fn default() -> Self {
        Effects::for_log(usize::MAX)
    }
}

impl<S: CoordinatorShard> Effects<S> {
    /// No effects yet, for a log that accepts batches up to this size.
    pub fn for_log(max_batch_bytes: usize) -> Self {
        Effects { records: Vec::new(), answers: Vec::new(), transactional: None, max_batch_bytes }
    }

    /// Makes all records a part of the producer's transaction.
    pub(crate) fn in_transaction(&mut self, producer: Producer, admission: Admission) {
        self.transactional = Some(Transactional::Records(producer, admission));
    }

    /// Whether there is nothing to append and nothing to answer.
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.answers.is_empty() && self.transactional.is_none()
    }

    /// The largest batch that the log accepts.
    pub(crate) fn max_batch_bytes(&self) -> usize {
        self.max_batch_bytes
    }

    /// Whether the record fits into the log. If it does not, the operation must leave the shard as it was: state that
    /// is only in memory would be lost with the shard.
    pub(crate) fn fits(&self, record: &S::Record) -> bool {
        self.fit([record])
    }

    /// Whether these records would lie in one batch, which every replica has whole or not at all.
    pub(crate) fn fit_one_batch(&self, records: &[S::Record]) -> bool {
        self.fit(self.records.iter().chain(records))
    }

    fn fit<'a>(&self, records: impl IntoIterator<Item = &'a S::Record>) -> bool {
        let sizes = records.into_iter().map(|record| record.size_bound_bytes().saturating_add(RECORD_OVERHEAD_BYTES));
        sizes.fold(BatchHeader::LEN, usize::saturating_add) <= self.max_batch_bytes
    }
}
