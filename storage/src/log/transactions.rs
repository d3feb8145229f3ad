//! Looks up aborted transactions and known producers.

use std::io;
use std::sync::Arc;

use parking_lot::MutexGuard;
use weir_protocol::ids::{Offset, ProducerEpoch, ProducerId};

use super::read::Wanted;
use super::state::State;
use super::{Log, LogRead, ReadError, ReadUpperBound, StorageError};
use crate::access::Access;
use crate::producer_state::{CompletedTransaction, ProducerStateEntry};
use crate::segment::{SealedSegment, SegmentFile};
use crate::transaction_index::{AbortedTransaction, TransactionIndex, TransactionIndexError};

/// The number of aborted transactions after which a read ends, as soon as it can.
pub(super) const ABORTS_PER_READ: usize = 1_000;

/// An aborted transaction as a Fetch response names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTxn {
    /// The id of the transaction's producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
}

/// A producer as DescribeProducers shows it (KIP-664).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerSnapshotView {
    /// The producer's id.
    pub producer_id: ProducerId,
    /// The highest epoch seen.
    pub producer_epoch: ProducerEpoch,
    /// The last sequence written, -1 if none.
    pub last_sequence: i32,
    /// Time of its last batch or marker, in milliseconds, -1 if none. For a batch that this broker appended, this is
    /// the time of the append if it is later than the batch's timestamp.
    pub last_timestamp: i64,
    /// Epoch of the coordinator that wrote its last marker, -1 if none.
    pub coordinator_epoch: i32,
    /// First offset of its ongoing transaction, -1 if none.
    pub current_transaction_first_offset: Offset,
}

impl ProducerSnapshotView {
    fn of(entry: &ProducerStateEntry) -> Self {
        Self {
            producer_id: entry.producer_id(),
            producer_epoch: entry.producer_epoch(),
            last_sequence: entry.last_sequence(),
            last_timestamp: entry.last_timestamp(),
            coordinator_epoch: entry.coordinator_epoch(),
            current_transaction_first_offset: entry.current_transaction_first_offset().unwrap_or(Offset::NONE),
        }
    }
}

pub(super) fn io_error(error: TransactionIndexError) -> io::Error {
    match error {
        TransactionIndexError::Io(error) => error,
        other => io::Error::new(io::ErrorKind::InvalidData, other),
    }
}

impl Log {
    /// The known producers, in no order. Fails while the disk does not answer.
    pub fn active_producers(&self) -> Result<Vec<ProducerSnapshotView>, ReadError> {
        Ok(self.lock_to_read()?.producers.producers().map(ProducerSnapshotView::of).collect())
    }

    /// The state of one producer, if it is known. Fails while the disk does not answer.
    pub fn producer(&self, id: ProducerId) -> Result<Option<ProducerSnapshotView>, ReadError> {
        Ok(self.lock_to_read()?.producers.entry(id).map(ProducerSnapshotView::of))
    }

    /// The producers whose transaction has no marker yet. Fails while the disk does not answer.
    pub fn open_transactions(&self) -> Result<Vec<ProducerSnapshotView>, ReadError> {
        Ok(self.lock_to_read()?.producers.in_transaction().map(ProducerSnapshotView::of).collect())
    }

    /// The state of `producer`, if its transaction has no marker yet. Fails while the disk does not answer.
    pub fn open_transaction(&self, producer: ProducerId) -> Result<Option<ProducerSnapshotView>, ReadError> {
        let state = self.lock_to_read()?;
        let open = state.producers.entry(producer).filter(|entry| entry.current_transaction_first_offset().is_some());
        Ok(open.map(ProducerSnapshotView::of))
    }

    /// Whether this producer is known. True while the disk does not answer, because it may be.
    pub fn knows_producer(&self, id: ProducerId) -> bool {
        self.lock_answering().map_or(true, |state| state.producers.entry(id).is_some())
    }

    /// Forgets producers that have been silent for `producer.id.expiration.ms`. Returns their number, 0 while the disk
    /// does not answer.
    pub fn remove_expired_producers(&self, now_ms: i64) -> usize {
        let expiration_ms = self.producer_id_expiration_ms.load(std::sync::atomic::Ordering::Relaxed);
        self.lock_answering().map_or(0, |mut state| state.producers.remove_expired(now_ms, expiration_ms))
    }

    /// Takes over the producers of the log that this one is a complete copy of. The batches alone do not show a producer
    /// whose records were deleted, the time when it last wrote, or a transaction that its coordinator is being asked
    /// about. Does nothing unless both logs end at the same offset.
    pub fn take_over_producers(&self, original: &Log) -> Result<(), StorageError> {
        let (producers, verifications, log_end) = {
            let state = original.lock_answering()?;
            (state.producers.clone(), state.verifications.clone(), state.log_end)
        };
        let mut state = self.lock_answering()?;
        if state.log_end != log_end {
            return Ok(());
        }
        let _change = self.context.changing();
        state.verifications = verifications;
        let dir = Arc::clone(&state.dir);
        let stored = state.producers.take_over(producers, log_end, &dir);
        self.publish_checked(&state);
        stored.or_else(|error| self.fail_unless_short("producer snapshot", error))
    }

    /// The aborted transactions with records in `from..to`, in the order of their first offsets (KIP-98). Fails if the log
    /// starts above `from`, because retention has deleted the transaction index with the records.
    pub fn aborted_transactions(&self, from: Offset, to: Offset) -> Result<Vec<AbortedTxn>, ReadError> {
        Ok(views(&self.indexed_aborts(from, to)?))
    }

    /// [`Self::aborted_transactions`] as the transaction indexes hold them.
    pub(crate) fn indexed_aborts(&self, from: Offset, to: Offset) -> Result<Vec<AbortedTransaction>, ReadError> {
        self.with_stable_segments(|log| log.find_aborted(from, to))
    }

    /// Does [`Self::read_records`] and, if there are batches, [`Self::aborted_transactions`] up to the same bound. No
    /// replacement of segments comes between the two: it may remove aborted records, and with them the transactions
    /// from the index. The batches may end early, so that the list stays short for a reader that is far behind.
    pub fn read_with_aborted(
        &self,
        from: Offset,
        max_bytes: u32,
        upper: ReadUpperBound,
        min_one: bool,
        access: Access,
    ) -> Result<(LogRead, Vec<AbortedTxn>), ReadError> {
        self.with_stable_segments(|log| {
            let read = log.try_read(from, max_bytes, upper.0, min_one, Wanted::Records, access)?;
            if read.slice.is_none() {
                return Ok((read, Vec::new()));
            }
            let (aborted, end) = log.find_some_aborted(from, upper.0, ABORTS_PER_READ, access)?;
            if end == upper.0 {
                return Ok((read, views(&aborted)));
            }
            match log.try_read(from, max_bytes, end, min_one, Wanted::Records, access)? {
                shorter if shorter.slice.is_some() => Ok((LogRead { has_more: true, ..shorter }, views(&aborted))),
                // Compaction has left no batch there.
                _ => Ok((read, views(&log.find_some_aborted(from, upper.0, usize::MAX, access)?.0))),
            }
        })
    }

    pub(super) fn find_aborted(&self, from: Offset, to: Offset) -> Result<Vec<AbortedTransaction>, ReadError> {
        Ok(self.find_some_aborted(from, to, usize::MAX, Access::MayWait)?.0)
    }

    /// The aborted transactions with records in `from..end`, and that `end`: `to`, or less once `enough` are found.
    fn find_some_aborted(
        &self,
        from: Offset,
        to: Offset,
        enough: usize,
        access: Access,
    ) -> Result<(Vec<AbortedTransaction>, Offset), ReadError> {
        let (indexes, is_abandoned) = {
            let state = self.lock_to_read()?;
            let first = state.segment_index(from).min(state.sealed.len());
            let sealed = state.sealed[first..].iter().filter(|sealed| sealed.has_transaction_index);
            let path = |sealed: &SealedSegment| sealed.segment.path(&state.dir, SegmentFile::TransactionIndex);
            let sealed = sealed.map(|sealed| TransactionIndex::sealed(path(sealed)));
            (sealed.chain(state.active.transaction_index.as_deref().cloned()).collect::<Vec<_>>(), state.abandoned)
        };
        if is_abandoned && !indexes.is_empty() {
            // Its files may be removed at any moment, and an index without a file looks empty.
            return Err(io::Error::new(io::ErrorKind::NotFound, "the log was deleted or has moved").into());
        }
        let (mut found, mut end) = (Vec::new(), to);
        let mut is_last = |entry: AbortedTransaction| {
            found.extend((entry.first_offset < to).then_some(entry));
            // No later entry begins below this one's last stable offset.
            if found.len() >= enough && entry.last_stable_offset > from {
                end = end.min(entry.last_stable_offset);
            }
            entry.last_stable_offset >= end
        };
        for index in indexes {
            if index.search(from, access, &mut is_last).map_err(io_error)? {
                break;
            }
        }
        // Retention may have deleted an index meanwhile. It moves the log start before it gives up the lock.
        let (log_start, log_end) = self.lock_to_read().map(|state| (state.log_start, state.log_end))?;
        if from < log_start {
            return Err(ReadError::OffsetOutOfRange { offset: from, log_start, log_end });
        }
        Ok((found, end))
    }

    /// Adds an aborted transaction to the transaction index. Its marker is in the log already, so if the disk is full,
    /// the entry waits in memory.
    pub(super) fn index_transaction(
        &self,
        state: &mut MutexGuard<'_, State>,
        transaction: &CompletedTransaction,
        last_stable_offset: Offset,
    ) -> Result<(), StorageError> {
        if !transaction.aborted {
            return Ok(());
        }
        let entry = AbortedTransaction {
            producer_id: transaction.producer_id,
            first_offset: transaction.first_offset,
            last_offset: transaction.last_offset,
            last_stable_offset,
        };
        let State { active, dir, .. } = &mut **state;
        let indexed = active.transaction_index(dir).push(entry).and_then(|()| active.write_transactions());
        indexed.or_else(|error| self.fail_unless_short("transaction index write", error))
    }
}

/// Sorted by first offset: some clients hand out aborted records otherwise.
fn views(found: &[AbortedTransaction]) -> Vec<AbortedTxn> {
    let views = found.iter().map(|txn| AbortedTxn { producer_id: txn.producer_id, first_offset: txn.first_offset });
    let mut views: Vec<_> = views.collect();
    views.sort_by_key(|txn| txn.first_offset);
    views
}
