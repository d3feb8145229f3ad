//! Closes a log for a clean stop.
//!
//! Indexes, producer snapshots and leader epochs are derived from the batches. With many logs, creating these files is
//! most of the cost of a stop. A start always walks the batches after the last index entry, so [`Closing::Lean`] writes no
//! file that would only repeat those batches.
//!
//! Invariants: every batch is durable, whatever is omitted; the folder alone gives the same producers and epochs after
//! any later kill or power cut, and in any directory; a file is omitted only for batches in the active segment, at or
//! above the log start. Retention and compaction roll that segment first, and sync the snapshot at its end.

use weir_protocol::ids::Offset;

use super::state::State;
use super::{Log, PendingFlush, StorageError};
use crate::checkpoint::{self, Durability};
use crate::producer_state::ProducerStateEntry;

/// The size up to which a segment is read with one call, and needs no index: the default of `index.interval.bytes`.
/// Part of the stored format: a start must replay every segment that an earlier stop took for tiny.
pub(super) const TINY_BYTES: u32 = 4096;

/// The most time by which a producer may expire early for want of a snapshot. A replay knows only the timestamp of its
/// last batch, not the time of the append. A short `producer.id.expiration.ms` lowers it to a thousandth of that.
const MAX_EARLY_EXPIRY_MS: i64 = 60_000;

/// The derived files that a close writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Closing {
    /// All of them, as in Kafka.
    Complete,
    /// All but the indexes of a tiny log. Every release opens such a folder.
    Sparing,
    /// Only those that shorten a start. Earlier releases would miss producers and epochs.
    Lean,
}

impl Log {
    /// Closes the log. Makes everything durable, and leaves the folder as a clean stop does: with complete indexes, a
    /// producer snapshot and the leader epochs. The log takes no appends afterwards. After an error, a second call does
    /// what is left to do.
    pub fn close(&self) -> Result<(), StorageError> {
        self.close_as(Closing::Complete)
    }

    /// [`Self::close`] with a choice of files.
    pub(crate) fn close_as(&self, closing: Closing) -> Result<(), StorageError> {
        self.complete_files(Durability::OwnFsync, closing)?;
        self.flush(Offset(i64::MAX))?;
        self.close_handles();
        Ok(())
    }

    /// First half of closing many logs, otherwise like [`Self::begin_flush`]. The log takes no appends afterwards.
    pub(crate) fn begin_close(&self, closing: Closing) -> Result<Option<PendingFlush>, StorageError> {
        self.complete_files(Durability::FileSystemSync, closing)?;
        let pending = self.begin_flush();
        self.close_handles();
        pending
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
        let mut needs_sync = std::mem::replace(&mut state.closed, true);
        let state = &mut *state;
        let is_lean = closing == Closing::Lean;
        if state.needs_indexes(closing) {
            state.active.complete_indexes(&state.dir).map_err(|error| self.fail("index write", error))?;
        }
        state.producers.set_end_offset(state.log_end);
        needs_sync |= if is_lean && state.can_replay_producers(self.producer_id_expiration_ms()) {
            // A recovery may have written the snapshot from which the next start replays.
            state.producers.latest_snapshot_offset().is_some_and(|offset| offset < state.log_end)
        } else {
            state.producers.take_snapshot(&state.dir).map_err(|error| self.fail("producer snapshot", error))?
        };
        if is_lean {
            // A start drops an epoch without records, so an election alone costs no write.
            state.epochs.truncate_from_end(state.log_end);
            if state.is_tiny() && state.log_start == state.active.base_offset() {
                state.epochs.omit_first_file();
            }
        }
        let epochs_replaced = state.epochs.write_if_dirty(&state.dir, durability);
        needs_sync |= epochs_replaced.map_err(|error| self.fail("leader epoch checkpoint", error))?;
        if durability == Durability::OwnFsync && needs_sync {
            // The flush may find no batch to sync, but the next start trusts these files.
            let synced = state.producers.sync_latest_snapshot(&state.dir);
            synced.and_then(|()| checkpoint::sync_dir(&state.dir)).map_err(|error| self.fail_fsync(error))?;
        }
        Ok(())
    }
}

impl State {
    fn is_tiny(&self) -> bool {
        self.sealed.is_empty() && self.active.size <= TINY_BYTES && self.active.offset_index.tail.len() == 0
    }

    fn needs_indexes(&self, closing: Closing) -> bool {
        let has_none = self.is_tiny() && self.active.transaction_index.is_none();
        let is_unchanged = self.recovery_point == self.log_end && self.active.has_indexes_as_loaded();
        match closing {
            Closing::Complete => true,
            Closing::Sparing => !has_none,
            Closing::Lean => !has_none && !is_unchanged,
        }
    }

    /// Whether a start reads the headers of all batches from `offset` on at no further cost.
    pub(super) fn is_short_tail(&self, offset: Offset) -> bool {
        let active = &self.active;
        offset >= active.base_offset().max(self.log_start)
            && (active.size <= TINY_BYTES || active.last_indexed_offset().is_none_or(|indexed| indexed <= offset))
    }

    /// Whether a short replay gives the next start the present producers.
    fn can_replay_producers(&self, expiration_ms: i64) -> bool {
        let from = match self.producers.latest_snapshot_offset() {
            Some(offset) => offset,
            None if (1..=TINY_BYTES).contains(&self.active.size) => self.active.base_offset(),
            None => return false,
        };
        let expires_on_time = |producer: &ProducerStateEntry| {
            let earliest_ms = producer.last_timestamp().saturating_sub(MAX_EARLY_EXPIRY_MS.min(expiration_ms / 1000));
            producer.last_batch().is_none_or(|batch| batch.timestamp >= earliest_ms)
        };
        // A replay of an abort would rewrite the transaction index. A replay checks no CRC, so a corrupt commit marker
        // would abort its transaction or leave it open.
        let has_transactions = self.active.transaction_index.is_some()
            || self.producers.in_transaction().next().is_some()
            || self.producers.producers().any(|producer| producer.coordinator_epoch() >= 0);
        self.is_short_tail(from) && !has_transactions && self.producers.producers().all(expires_on_time)
    }
}
