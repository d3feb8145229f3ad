//! Closes a log at a clean stop, and decides which of its files the directory's [`crate::stop_checkpoint`] replaces.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use weir_protocol::ids::Offset;

use super::state::State;
use super::{Log, PendingFlush, StorageError};
use crate::checkpoint::{self, Durability};
use crate::producer_state::encode_snapshot;
use crate::stop_checkpoint::StopEntry;

/// The size up to which a log is read with one call, and needs no index: the default of `index.interval.bytes`.
const TINY_BYTES: u32 = 4096;

/// The most producers in an entry of the stop checkpoint, which stays in memory. More get a snapshot file.
const MAX_ENTRY_PRODUCERS: usize = 128;

/// The files that a close leaves in the folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Closing {
    /// All of Kafka's files.
    Complete,
    /// A tiny log gets no index files, because a start reads all of it anyway. An unchanged log keeps its files as they are.
    Sparing,
    /// Like `Sparing`, and producers and leader epochs go into [`Log::stop_entry`] where possible.
    Lean,
}

impl Log {
    /// Closes the log. Makes everything durable, and leaves the folder as a clean stop does: with complete indexes, a
    /// producer snapshot and the leader epochs. The log takes no appends afterwards. After an error, a second call does
    /// what is left to do.
    pub fn close(&self) -> Result<(), StorageError> {
        self.complete_files(Durability::OwnFsync, Closing::Complete)?;
        self.flush(Offset(i64::MAX))?;
        self.close_handles();
        Ok(())
    }

    /// First half of closing many logs, otherwise like [`Self::begin_flush`]. The log takes no appends afterwards.
    pub fn begin_close(&self) -> Result<Option<PendingFlush>, StorageError> {
        self.begin_close_with(Closing::Complete)
    }

    /// [`Self::begin_close`], with a choice of files.
    pub(crate) fn begin_close_with(&self, closing: Closing) -> Result<Option<PendingFlush>, StorageError> {
        self.complete_files(Durability::FileSystemSync, closing)?;
        let pending = self.begin_flush();
        self.close_handles();
        pending
    }

    /// The content of the files that the last close has omitted.
    pub(crate) fn stop_entry(&self) -> Option<Arc<StopEntry>> {
        self.state.lock().stop_entry.clone().filter(|entry| !entry.is_void())
    }

    /// Writes the file of leader epochs if a stop has omitted it. Comes before a change of flushed batches, after which the
    /// stop's entry no longer applies.
    pub(super) fn write_omitted_epochs(&self, state: &mut State) -> Result<(), StorageError> {
        if state.stop_entry.is_none() || state.epochs.has_file() {
            return Ok(());
        }
        match state.epochs.write_if_dirty(&state.dir, Durability::OwnFsync) {
            Ok(_) => self.sync_if_there(&state.dir, File::sync_all),
            // The change may free room, and the batches hold the epochs too.
            Err(error) => self.fail_unless_short("leader epoch checkpoint", error),
        }
    }

    /// Stops appends, and completes the files that a clean stop leaves. Does nothing if the partition was deleted or
    /// moved away.
    fn complete_files(&self, durability: Durability, closing: Closing) -> Result<(), StorageError> {
        let _segments = self.lock_segments()?;
        let mut state = self.state.lock();
        if state.abandoned {
            return Ok(());
        }
        self.check_online()?;
        self.mend(&mut state)?;
        // An earlier attempt may have written files that it could not sync.
        let is_repeated = std::mem::replace(&mut state.closed, true);
        let state = &mut *state;
        if closing == Closing::Complete || state.needs_indexes() {
            state.active.complete_indexes(&state.dir).map_err(|error| self.fail("index write", error))?;
        }
        debug_assert!(!state.active.has_unwritten_aborts(), "a clean stop would lose an abort");
        state.producers.set_end_offset(state.log_end);
        state.stop_entry = if closing == Closing::Lean { self.new_stop_entry(state) } else { None };
        let State { dir, producers, epochs, log_end, stop_entry, .. } = state;
        let snapshot_taken = stop_entry.as_ref().is_none_or(|entry| entry.snapshot.is_empty())
            && producers.take_snapshot(dir).map_err(|error| self.fail("producer snapshot", error))?;
        // A start drops an epoch without records, so a change of leader alone needs no write.
        let is_unchanged = closing != Closing::Complete && !epochs.is_dirty_below(*log_end);
        if is_unchanged || stop_entry.as_ref().is_some_and(|entry| !entry.epochs.is_empty()) {
            epochs.skip_write();
        }
        let epochs_replaced =
            epochs.write_if_dirty(dir, durability).map_err(|error| self.fail("leader epoch checkpoint", error))?;
        if durability == Durability::OwnFsync && (snapshot_taken || epochs_replaced || is_repeated) {
            // The flush may find no batch to sync, but the next start trusts these files.
            let synced = producers.sync_latest_snapshot(dir).and_then(|()| checkpoint::sync_dir(dir));
            synced.map_err(|error| self.fail_fsync(error))?;
        }
        Ok(())
    }

    /// The entry for the files that the folder can do without; `None` if there are none.
    fn new_stop_entry(&self, state: &State) -> Option<Arc<StopEntry>> {
        let last_batch = state.active.last_batch?;
        // An outdated file would pass for a complete one, so only the first file is omitted.
        let epochs = if state.epochs.has_file() { &[] } else { state.epochs.entries() };
        let omits_snapshot = state.can_omit_snapshot(!epochs.is_empty());
        (omits_snapshot || !epochs.is_empty()).then(|| {
            Arc::new(StopEntry {
                partition: self.topic_partition.clone(),
                topic_id: self.topic_id,
                segment: state.active.base_offset(),
                last_batch,
                epochs: epochs.into(),
                snapshot: if omits_snapshot {
                    encode_snapshot(state.producers.producers()).into()
                } else {
                    Box::default()
                },
                is_void: AtomicBool::new(false),
            })
        })
    }
}

impl State {
    /// Voids the entry of the last stop if it describes batches at or above `offset`.
    pub(super) fn void_stop_entry_from(&mut self, offset: Offset) {
        if let Some(entry) = self.stop_entry.take_if(|entry| entry.end_offset() > offset) {
            entry.void();
        }
    }

    fn needs_indexes(&self) -> bool {
        let active = &self.active;
        let is_tiny = self.sealed.is_empty() && active.size <= TINY_BYTES && active.offset_index.tail.len() == 0;
        active.transaction_index.is_some() || !(is_tiny || active.size == active.completed_size)
    }

    /// Whether a snapshot is due, and a start that finds only the folder would replay all that it holds. After a clean stop,
    /// a folder with leader epochs and without any snapshot counts as one without producers.
    ///
    /// Transactions keep their file, so that their outcome never depends on a replay because a folder was moved by hand.
    fn can_omit_snapshot(&self, omits_epochs: bool) -> bool {
        let producers = &self.producers;
        let base_offset = self.active.base_offset();
        let replayed_from = producers.latest_snapshot_offset().or(omits_epochs.then_some(base_offset));
        producers.is_snapshot_due()
            && producers.producer_count() <= MAX_ENTRY_PRODUCERS
            && producers.in_transaction().next().is_none()
            && producers.producers().all(|producer| producer.coordinator_epoch() < 0)
            && replayed_from.is_some_and(|from| from >= self.log_start.max(base_offset))
    }
}
