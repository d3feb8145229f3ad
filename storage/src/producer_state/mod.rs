//! The state of a partition's producers: the broker's part of idempotence and transactions.
//!
//! Owns the table of producer ids with their last batches, the ongoing transactions, those decided but not yet
//! replicated, and the list of snapshot files (Kafka's `ProducerStateManager`, KIP-98, KIP-360). Never reads the log, a
//! clock or a configuration: the log passes it batches, offsets and time.
//!
//! Invariants: the state describes exactly the batches below `end_offset`; a snapshot file named for an offset
//! describes the batches below that offset; a partition without batches of producers with an id allocates nothing and
//! writes no snapshot, so *no snapshot file* means *no producer known*. The exception is the snapshot of a clean stop,
//! which may be in the directory's [`crate::stop_checkpoint`] instead of a file.

mod append;
mod entry;
mod recall;
mod snapshot;

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::Path;
use std::sync::Arc;

use weir_protocol::ids::{Offset, ProducerId};

use crate::stop_checkpoint::StopEntry;

pub use append::{
    CompletedTransaction, EndTransaction, LAST_COORDINATOR_EPOCH, PendingProducers, ProducerBatch, ProducerStateError,
    Validation,
};
pub use entry::{BATCHES_TO_RETAIN, BatchMetadata, ProducerStateEntry, decrement_sequence, increment_sequence};
pub(crate) use recall::Recall;
pub(crate) use snapshot::read as read_snapshot;
pub use snapshot::{SnapshotError, decode_snapshot, encode_snapshot, snapshot_file_name, snapshot_offset};

/// Time in milliseconds for which a producer id is remembered after its last write: the default of Kafka's
/// `producer.id.expiration.ms`.
pub const DEFAULT_PRODUCER_ID_EXPIRATION_MS: i64 = 86_400_000;

/// The producers of one partition.
#[derive(Clone, Debug)]
pub struct ProducerState {
    /// `None` until a producer with an id writes.
    table: Option<Box<Table>>,
    /// The offsets of the snapshot files beside the log, ascending.
    snapshots: Vec<Offset>,
    /// Holds one more snapshot, which has no file.
    stop_entry: Option<Arc<StopEntry>>,
    end_offset: Offset,
    last_snapshot_offset: Offset,
    /// Whether a snapshot was deleted because it could not be read.
    has_dropped_snapshot: bool,
}

#[derive(Clone, Debug, Default)]
struct Table {
    producers: HashMap<ProducerId, Box<ProducerStateEntry>>,
    /// Undecided transactions by first offset.
    ongoing: BTreeMap<Offset, Transaction>,
    /// Decided transactions whose marker is not yet below the high watermark, by first offset.
    unreplicated: BTreeMap<Offset, Transaction>,
    /// The offset of the snapshot from which the producers were loaded. `None` once the log was searched for the
    /// batches that the snapshot does not hold.
    told_by_snapshot: Option<Offset>,
    /// The offset of the snapshot from which the producers were loaded, 0 if there was none. A snapshot does not hold
    /// `unreplicated`.
    loaded_to: Offset,
}

#[derive(Clone, Copy, Debug)]
struct Transaction {
    producer_id: ProducerId,
    /// The offset of the marker, -1 while undecided.
    last_offset: Offset,
}

impl ProducerState {
    /// An empty state that begins at `start`, given the offsets of the snapshot files that lie beside the log.
    pub fn new(start: Offset, mut snapshots: Vec<Offset>) -> Self {
        snapshots.sort_unstable();
        snapshots.dedup();
        snapshots.shrink_to_fit();
        Self {
            table: None,
            snapshots,
            stop_entry: None,
            end_offset: start,
            last_snapshot_offset: start,
            has_dropped_snapshot: false,
        }
    }

    /// Adds the snapshot of `entry`, if it has one, to those that a reload can start from.
    pub(crate) fn with_stop_entry(self, entry: Option<&Arc<StopEntry>>) -> Self {
        Self { stop_entry: entry.filter(|entry| !entry.snapshot.is_empty()).cloned(), ..self }
    }

    fn has_snapshot(&self) -> bool {
        !self.snapshots.is_empty() || self.stop_entry.is_some()
    }

    /// The offset below which every batch is reflected in this state.
    pub fn end_offset(&self) -> Offset {
        self.end_offset
    }

    /// Notes that the log was appended to or replayed up to `offset` (exclusive).
    pub fn set_end_offset(&mut self, offset: Offset) {
        self.end_offset = offset;
    }

    /// Whether there was no producer when the last snapshot was due: the log has no snapshot, and has lost none.
    pub(crate) fn needed_no_snapshot(&self) -> bool {
        !self.has_snapshot() && !self.has_dropped_snapshot
    }

    /// Number of known producer ids.
    pub fn producer_count(&self) -> usize {
        self.table.as_ref().map_or(0, |table| table.producers.len())
    }

    /// The known producers, in no order.
    pub fn producers(&self) -> impl Iterator<Item = &ProducerStateEntry> {
        self.table.iter().flat_map(|table| table.producers.values().map(|entry| &**entry))
    }

    /// The state of one producer; `None` if it is unknown.
    pub fn entry(&self, id: ProducerId) -> Option<&ProducerStateEntry> {
        self.table.as_ref()?.producers.get(&id).map(|entry| &**entry)
    }

    /// The retained batch that `batch` repeats, if any: one with the same epoch and the same first and last sequence.
    pub fn find_duplicate(&self, batch: &ProducerBatch) -> Option<BatchMetadata> {
        self.entry(batch.producer_id)?.find_duplicate(batch.producer_epoch, batch.first_sequence, batch.last_sequence)
    }

    /// Applies the outcome of an append, which was checked into `pending`. The caller then completes the transactions
    /// that the append decided, and sets the end offset.
    pub fn commit(&mut self, pending: PendingProducers) {
        if pending.is_empty() {
            return;
        }
        let table = self.table.get_or_insert_default();
        for entry in pending.entries {
            if entry.is_empty() {
                table.producers.remove(&entry.producer_id());
                continue;
            }
            match table.producers.get_mut(&entry.producer_id()) {
                Some(current) => **current = entry,
                None => {
                    table.producers.insert(entry.producer_id(), Box::new(entry));
                }
            }
        }
        for (producer_id, first_offset) in pending.started {
            table.ongoing.insert(first_offset, Transaction { producer_id, last_offset: Offset::NONE });
        }
    }

    /// The last stable offset once `completed` is decided, for its entry in the transaction index. The caller asks for
    /// it before [`Self::complete`], which follows only when the index has the entry.
    ///
    /// A follower appends many batches at once, so transactions that begin after the marker may be known already. They do
    /// not count: a search of the index ends at an entry whose last stable offset covers the read.
    pub fn last_stable_offset(&self, completed: &CompletedTransaction) -> Offset {
        let ongoing = self.table.iter().flat_map(|table| table.ongoing.range(..completed.last_offset));
        let mut others = ongoing.filter(|(_, txn)| txn.producer_id != completed.producer_id);
        others.next().map_or(completed.last_offset + 1, |(first, _)| *first)
    }

    /// Marks a transaction as decided. Its first offset stays unstable until its marker is replicated.
    pub fn complete(&mut self, completed: &CompletedTransaction) {
        let table = self.table.get_or_insert_default();
        table.ongoing.remove(&completed.first_offset);
        let decided = Transaction { producer_id: completed.producer_id, last_offset: completed.last_offset };
        table.unreplicated.insert(completed.first_offset, decided);
    }

    /// The producers that have an undecided transaction.
    pub(crate) fn in_transaction(&self) -> impl Iterator<Item = &ProducerStateEntry> {
        self.table.iter().flat_map(|table| table.ongoing.values()).filter_map(|ongoing| self.entry(ongoing.producer_id))
    }

    /// The first offset of the earliest transaction that is undecided, or decided but not replicated. Readers of
    /// committed data stop here.
    pub fn first_unstable_offset(&self) -> Option<Offset> {
        let table = self.table.as_ref()?;
        let undecided = table.ongoing.keys().next();
        let unreplicated = table.unreplicated.keys().next();
        undecided.into_iter().chain(unreplicated).min().copied()
    }

    /// Whether [`Self::first_unstable_offset`] may lack a transaction whose marker is not below the high watermark, because
    /// the producers were loaded from a snapshot beyond it. Readers of committed data then go on early, as in Kafka: they
    /// see nothing wrong, because the coordinator does not change its decision.
    pub(crate) fn may_lack_unreplicated(&self, high_watermark: Offset) -> bool {
        self.table.as_ref().is_some_and(|table| high_watermark < table.loaded_to)
    }

    /// Releases the transactions whose marker is below the high watermark. They no longer hold back readers of
    /// committed data.
    pub fn on_high_watermark_updated(&mut self, high_watermark: Offset) {
        if let Some(table) = self.table.as_mut().filter(|table| !table.unreplicated.is_empty()) {
            table.unreplicated.retain(|_, txn| txn.last_offset >= high_watermark);
        }
    }

    /// Notes that the log now starts at `log_start`. Drops decided transactions below it, and keeps the producers.
    pub fn on_log_start_offset_incremented(&mut self, log_start: Offset) {
        self.on_high_watermark_updated(log_start);
        self.end_offset = self.end_offset.max(log_start);
        // Without a snapshot, one is due even at the log start: no batch is left that names the producers.
        self.last_snapshot_offset = self.latest_snapshot_offset().unwrap_or(log_start + -1);
    }

    /// Forgets producers that have been silent for `expiration_ms` and have no ongoing transaction. Returns their
    /// number.
    ///
    /// The state serves to recognise a retry, and a client stops retrying after `delivery.timeout.ms`, by default far
    /// sooner than a producer expires. A forgotten producer may continue at any sequence, so none of its writes is
    /// rejected. A producer with an open transaction stays, because its marker needs the transaction's first offset.
    pub fn remove_expired(&mut self, now_ms: i64, expiration_ms: i64) -> usize {
        let Some(table) = self.table.as_mut() else { return 0 };
        let before = table.producers.len();
        table.producers.retain(|_, entry| !entry.is_expired(now_ms, expiration_ms));
        let removed = before - table.producers.len();
        if removed > 0 && table.producers.is_empty() && table.ongoing.is_empty() && table.unreplicated.is_empty() {
            self.table = None;
        }
        removed
    }

    /// Like [`Self::remove_expired`], for use after a load. A stored snapshot may have too low a timestamp for
    /// a producer. So a producer that seems expired is kept if the file with its last batch was written to since.
    /// `last_write_ms` returns the time of that write for the batch's offset.
    pub(crate) fn remove_expired_after_load(
        &mut self,
        now_ms: i64,
        expiration_ms: i64,
        mut last_write_ms: impl FnMut(Offset) -> i64,
    ) -> usize {
        if let Some(table) = &mut self.table {
            for entry in table.producers.values_mut().filter(|entry| entry.is_expired(now_ms, expiration_ms)) {
                entry.heard_at(last_write_ms(entry.last_data_offset()));
            }
        }
        self.remove_expired(now_ms, expiration_ms)
    }

    /// Adjusts the state to a log that spans `log_start..log_end`. Drops the snapshots outside of that range and,
    /// unless the state already ends at `log_end`, starts again from the newest usable snapshot. The caller replays
    /// batches from [`Self::end_offset`] to `log_end`. Corrupt snapshots are deleted, and the next older one is tried.
    /// Expired producers are loaded too: the caller removes them with `remove_expired_after_load`.
    pub fn truncate_and_reload(&mut self, dir: &Path, log_start: Offset, log_end: Offset) -> io::Result<()> {
        self.retain_snapshots(dir, |offset| offset <= log_end && offset >= log_start)?;
        self.stop_entry.take_if(|entry| !(log_start..=log_end).contains(&entry.end_offset()));
        let awaits_snapshot = log_end == log_start && self.table.is_none() && self.has_snapshot();
        if log_end == self.end_offset && !awaits_snapshot {
            self.on_log_start_offset_incremented(log_start);
            return Ok(());
        }
        self.table = None;
        while let Some((offset, read)) = self.read_latest_snapshot(dir) {
            match read {
                Ok(entries) => {
                    debug_assert!(
                        (log_start..=log_end).contains(&offset),
                        "the snapshot at {offset} is outside the log"
                    );
                    self.load(entries);
                    if let Some(table) = &mut self.table {
                        table.told_by_snapshot = Some(offset);
                        table.loaded_to = offset;
                    }
                    self.last_snapshot_offset = self.latest_snapshot_offset().unwrap_or(log_start + -1);
                    self.end_offset = offset;
                    return Ok(());
                }
                Err(SnapshotError::Io(error)) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Err(error) => {
                    tracing::warn!(dir = %dir.display(), %offset, %error, "dropping a producer snapshot that does not read");
                    self.has_dropped_snapshot = true;
                    if self.latest_snapshot_offset() == Some(offset) {
                        self.remove_snapshot(dir, offset)?;
                    } else {
                        self.stop_entry = None;
                    }
                }
            }
        }
        self.last_snapshot_offset = log_start;
        self.end_offset = log_start;
        Ok(())
    }

    /// The offset and the producers of the newest snapshot. At the same offset, a file is newer than the stop's entry.
    fn read_latest_snapshot(&self, dir: &Path) -> Option<(Offset, Result<Vec<ProducerStateEntry>, SnapshotError>)> {
        let in_file = self.latest_snapshot_offset();
        match self.stop_entry.as_ref().filter(|entry| Some(entry.end_offset()) > in_file) {
            Some(entry) => Some((entry.end_offset(), decode_snapshot(&entry.snapshot))),
            None => in_file.map(|offset| (offset, snapshot::read(dir, offset))),
        }
    }

    /// The state that a snapshot at `offset` describes. It belongs to no folder.
    pub(crate) fn of_snapshot(entries: Vec<ProducerStateEntry>, offset: Offset) -> Self {
        let mut state = Self::new(offset, Vec::new());
        state.load(entries);
        state
    }

    /// Adds a snapshot's producers to the table, with their ongoing transactions.
    fn load(&mut self, entries: Vec<ProducerStateEntry>) {
        for entry in entries {
            let table = self.table.get_or_insert_default();
            if let Some(first) = entry.current_transaction_first_offset() {
                let transaction = Transaction { producer_id: entry.producer_id(), last_offset: Offset::NONE };
                table.ongoing.insert(first, transaction);
            }
            table.producers.insert(entry.producer_id(), Box::new(entry));
        }
    }

    /// Forgets everything, deletes every snapshot and begins again at `offset`.
    pub fn truncate_fully_and_start_at(&mut self, dir: &Path, offset: Offset) -> io::Result<()> {
        self.table = None;
        self.stop_entry = None;
        self.retain_snapshots(dir, |_| false)?;
        self.end_offset = offset;
        self.last_snapshot_offset = offset;
        Ok(())
    }

    /// Writes a snapshot at the end offset, unless there is one. If no producer is known, writes one only if there is
    /// an older snapshot, which a start would use instead. Returns whether a file was written. The file becomes durable
    /// with the next flush or clean stop. Until then a power cut may damage it, and a start replays from an earlier
    /// offset.
    pub fn take_snapshot(&mut self, dir: &Path) -> io::Result<bool> {
        if !self.is_snapshot_due() {
            return Ok(false);
        }
        let bytes = encode_snapshot(self.producers());
        snapshot::write(dir, self.end_offset, &bytes)?;
        if let Err(at) = self.snapshots.binary_search(&self.end_offset) {
            self.snapshots.insert(at, self.end_offset);
        }
        debug_assert!(self.snapshots.is_sorted_by(|one, next| one < next), "snapshots are out of order");
        self.last_snapshot_offset = self.end_offset;
        Ok(true)
    }

    /// Whether [`Self::take_snapshot`] would write a file.
    pub(crate) fn is_snapshot_due(&self) -> bool {
        self.end_offset > self.last_snapshot_offset && (self.producer_count() > 0 || self.has_snapshot())
    }

    /// Replaces the producers by those of `other`, which describes the same batches up to `log_end`, and writes a
    /// snapshot of them.
    pub(crate) fn take_over(&mut self, other: ProducerState, log_end: Offset, dir: &Path) -> io::Result<()> {
        (self.table, self.end_offset) = (other.table, log_end);
        // An existing snapshot at this offset holds the old producers, so it must be written again.
        self.last_snapshot_offset = self.last_snapshot_offset.min(log_end + -1);
        self.take_snapshot(dir).map(drop)
    }

    /// Makes the newest snapshot durable.
    pub fn sync_latest_snapshot(&self, dir: &Path) -> io::Result<()> {
        self.latest_snapshot_offset().map_or(Ok(()), |offset| snapshot::sync(dir, offset))
    }

    /// The offset of the newest snapshot file.
    pub fn latest_snapshot_offset(&self) -> Option<Offset> {
        self.snapshots.last().copied()
    }

    /// The offsets of all snapshot files, ascending.
    pub fn snapshot_offsets(&self) -> &[Offset] {
        &self.snapshots
    }

    /// Deletes the snapshots below `offset`.
    pub fn delete_snapshots_before(&mut self, dir: &Path, offset: Offset) -> io::Result<()> {
        self.retain_snapshots(dir, |snapshot| snapshot >= offset)
    }

    /// Deletes one snapshot, if it exists.
    pub fn remove_snapshot(&mut self, dir: &Path, offset: Offset) -> io::Result<()> {
        self.retain_snapshots(dir, |snapshot| snapshot != offset)
    }

    /// Deletes the snapshots that are not at the base of a segment. Keeps the newest one if it lies beyond every
    /// segment's base, because a clean stop or a flush wrote it.
    pub fn remove_stray_snapshots(&mut self, dir: &Path, segment_base_offsets: &[Offset]) -> io::Result<()> {
        let latest = self.latest_snapshot_offset();
        let last_base = segment_base_offsets.iter().max().copied();
        self.retain_snapshots(dir, |offset| {
            segment_base_offsets.contains(&offset) || (Some(offset) == latest && Some(offset) >= last_base)
        })
    }

    /// Deletes the snapshots for which `keep` returns false. A file that is already gone counts as deleted.
    fn retain_snapshots(&mut self, dir: &Path, keep: impl Fn(Offset) -> bool) -> io::Result<()> {
        let mut failed = None;
        self.snapshots.retain(|&offset| {
            if keep(offset) || failed.is_some() {
                return true;
            }
            match snapshot::delete(dir, offset) {
                Ok(()) => false,
                Err(error) => {
                    failed = Some(error);
                    true
                }
            }
        });
        failed.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests;
