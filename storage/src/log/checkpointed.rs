//! The offsets of a log that the checkpoint files of its directory hold.
//!
//! A file is written without the log's lock, so a truncation may come between the reading of an offset and the end of
//! the write. After a failed write, the file has the old offset or the new one. So an offset counts as possibly on disk
//! from the moment at which the writer reads it.

use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use weir_protocol::ids::Offset;

use super::{CleanedMark, Log};

/// Offsets of one log in the directory's checkpoint files.
#[derive(Debug, Default)]
pub(super) struct Checkpointed {
    pub(super) log_start: Bounds,
    pub(super) recovery_point: Bounds,
    pub(super) cleaned: Bounds,
}

/// The lowest and the highest offset that a start may find in one file. They are equal after a successful write.
#[derive(Debug, Default)]
pub(super) struct Bounds {
    lowest: AtomicI64,
    highest: Mutex<i64>,
}

impl Bounds {
    pub(super) fn lowest(&self) -> Offset {
        Offset(self.lowest.load(Ordering::Acquire))
    }

    pub(super) fn highest(&self) -> Offset {
        Offset(*self.highest.lock())
    }

    /// Includes the offset that `read` returns. The lock covers the read: a thread that truncates and then calls
    /// [`Self::highest`] either sees this offset, or has lowered it before the read.
    fn include(&self, read: impl FnOnce() -> Offset) -> Offset {
        let mut highest = self.highest.lock();
        let offset = read();
        *highest = offset.0.max(*highest);
        self.lowest.fetch_min(offset.0, Ordering::AcqRel);
        offset
    }

    fn set(&self, offset: Offset) {
        *self.highest.lock() = offset.0;
        self.lowest.store(offset.0, Ordering::Release);
    }
}

impl Log {
    /// The log start offset in the checkpoint on disk, but never above the current one. Records that DeleteRecords has
    /// deleted below it stay deleted after a crash.
    pub fn kept_log_start_offset(&self) -> Offset {
        self.checkpointed.log_start.lowest().min(self.log_start_offset())
    }

    /// Whether the checkpoints on disk may hold a log start, a recovery point or a cleaned offset above the log's own,
    /// because a truncation moved it back. A start after a crash would believe them, so a follower appends nothing
    /// until they are written again.
    pub fn owes_checkpoint(&self) -> bool {
        self.checkpointed.log_start.highest() > self.log_start_offset()
            || self.checkpointed.recovery_point.highest() > self.recovery_point()
            || self.checkpointed.cleaned.highest() > self.cleaned_mark().certain()
    }

    /// The log start offset, for a checkpoint that is about to be written.
    pub(crate) fn start_to_checkpoint(&self) -> Offset {
        self.checkpointed.log_start.include(|| self.log_start_offset())
    }

    /// The recovery point, for a checkpoint that is about to be written.
    pub(crate) fn recovery_point_to_checkpoint(&self) -> Offset {
        self.checkpointed.recovery_point.include(|| self.recovery_point())
    }

    /// The cleaned mark, for a checkpoint that is about to be written.
    pub(crate) fn cleaned_mark_to_checkpoint(&self) -> CleanedMark {
        let mut mark = CleanedMark::default();
        self.checkpointed.cleaned.include(|| {
            mark = self.cleaned_mark();
            mark.certain()
        });
        mark
    }

    /// Notes the log start offset that the checkpoint on disk holds.
    pub(crate) fn set_checkpointed_start(&self, log_start: Offset) {
        self.checkpointed.log_start.set(log_start);
    }

    /// Notes the recovery point that the checkpoint on disk holds.
    pub(crate) fn set_checkpointed_recovery_point(&self, recovery_point: Offset) {
        self.checkpointed.recovery_point.set(recovery_point);
    }

    /// Notes the cleaned offset that the checkpoint on disk holds.
    pub(crate) fn set_checkpointed_cleaned_offset(&self, offset: Offset) {
        self.checkpointed.cleaned.set(offset);
    }
}
