//! Records that clients no longer see, and that stay so that their deletion can be undone.
//!
//! The owner sets the visible start, and sets it again after a restart. Everything else in the log goes by the stored start.

use std::io;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::encrypt::COPIED_PIECE_BYTES;
use super::state::State;
use super::{Log, StorageError};
use crate::segment::{Segment, SegmentFile};

/// The first records of a log, which are hidden.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hidden {
    /// The offset after them.
    pub end: Offset,
    /// Records of later leader epochs are not hidden, whatever their offsets are.
    pub epoch: LeaderEpoch,
    /// The end and the time of each deletion that has hidden some of them, the oldest first.
    pub steps: Vec<(Offset, i64)>,
}

/// Empty for a log that has never hidden a record.
#[derive(Debug, Default)]
pub(super) struct Hiding(OnceLock<Box<Front>>);

#[derive(Debug, Default)]
struct Front {
    /// May be locked while the log's state is locked, not the other way round.
    hidden: Mutex<Option<Hidden>>,
    /// [`Hidden::end`], or the start of a later epoch if that is lower.
    end: AtomicI64,
}

impl Hiding {
    /// Follows a change of the leader epochs.
    #[inline]
    pub(super) fn publish(&self, state: &State) {
        if let Some(front) = self.0.get() {
            front.update(Some(state), |_| {});
        }
    }
}

impl Front {
    /// Without the `state`, the log must have no later epoch.
    fn update(&self, state: Option<&State>, change: impl FnOnce(&mut Option<Hidden>)) {
        let mut hidden = self.hidden.lock();
        change(&mut hidden);
        let end = hidden.as_ref().map_or(Offset(0), |hidden| {
            let epochs = state.map_or(&[][..], |state| state.epochs.entries());
            let later = epochs.get(epochs.partition_point(|entry| entry.epoch <= hidden.epoch));
            later.map_or(hidden.end, |later| later.start_offset.min(hidden.end))
        });
        self.end.store(end.get(), Ordering::Release);
    }
}

impl Log {
    /// Hides records, or shows them again. Waits for an append only if the log has a later leader epoch.
    pub fn set_hidden(&self, hidden: Option<Hidden>) {
        let has_later_epoch = hidden.as_ref().is_some_and(|hidden| self.latest_epoch() > Some(hidden.epoch));
        // A log whose disk does not answer serves no reader, and its next change corrects the end.
        let state = has_later_epoch.then(|| self.lock_as_it_is().ok()).flatten();
        self.hiding.0.get_or_init(Box::default).update(state.as_deref(), |own| *own = hidden);
    }

    /// The offset below which clients see no record, on this disk or elsewhere; 0 if none is hidden.
    #[inline]
    pub fn hidden_end(&self) -> Offset {
        match self.hiding.0.get().map_or(0, |front| front.end.load(Ordering::Acquire)) {
            0 => Offset(0),
            end => Offset(end).min(self.log_end_offset()),
        }
    }

    /// The first offset on this disk that clients can read.
    pub fn visible_start_offset(&self) -> Offset {
        self.log_start_offset().max(self.hidden_end())
    }

    /// The segments that have only hidden records, by the deletion that has hidden their last record: its time, their size
    /// and its end. A tiered log has none: its segments leave the disk once they are uploaded.
    pub(crate) fn hidden_segments(&self) -> Vec<(i64, u64, Offset)> {
        let hidden = self.hiding.0.get().and_then(|front| front.hidden.lock().clone());
        let Some(hidden) = hidden.filter(|_| self.config().local_retention.is_none()) else { return Vec::new() };
        let Ok(state) = self.lock_as_it_is() else { return Vec::new() };
        let mut found = Vec::new();
        let mut passed_bytes = 0;
        // The deletion of the records after the last step is final.
        let rest = (hidden.end, hidden.steps.last().map_or(0, |(_, since_ms)| *since_ms));
        for (end, since_ms) in hidden.steps.into_iter().chain([rest]) {
            let (_, bytes) = self.hidden_front(&state, end);
            if bytes > passed_bytes {
                found.push((since_ms, bytes - passed_bytes, end));
                passed_bytes = bytes;
            }
        }
        found
    }

    /// Deletes those segments below `before`. Hidden records in the next one stay, because their removal would free nothing.
    pub(crate) fn delete_hidden_segments(&self, before: Offset, now_ms: i64) -> Result<usize, StorageError> {
        let (end, _) = self.hidden_front(&*self.lock_answering()?, before);
        // It fails only after a truncation.
        let _ = self.advance_log_start_offset(end);
        self.delete_expired_segments(now_ms)
    }

    fn hidden_front(&self, state: &State, before: Offset) -> (Offset, u64) {
        let end = self.hidden_end().min(before).min(state.high_watermark);
        if end == state.log_end {
            return (end, state.size_bytes());
        }
        let count = state.segment_index(end);
        (state.base_offset_at(count), state.sealed[..count].iter().map(|sealed| u64::from(sealed.size)).sum())
    }

    /// Gives the records of each segment a second name in `folder`.
    pub(crate) fn link_segments(&self, folder: &Path) -> io::Result<()> {
        let _segments = self.lock_segments()?;
        let state = self.lock_answering()?;
        let mut filled = (0..=state.sealed.len()).map(|index| state.view(index)).filter(|view| view.size > 0);
        filled.try_for_each(|view| {
            let [from, to] = [&*state.dir, folder].map(|dir| view.segment.path(dir, SegmentFile::Log));
            std::fs::hard_link(from, to)
        })
    }

    /// Copies the batches from the one that holds `offset` on into `folder`, a file for each segment.
    pub(crate) fn copy_tail(&self, offset: Offset, folder: &Path) -> io::Result<()> {
        let _segments = self.lock_segments()?;
        let views = {
            let state = self.lock_answering()?;
            Vec::from_iter((state.segment_index(offset)..=state.sealed.len()).map(|index| state.view(index)))
        };
        let keyring = self.context.keyring();
        for view in views {
            let Some(first) = self.locate(&view, offset.max(view.segment.base_offset))? else { continue };
            let from = view.data(self)?;
            let copy = Segment::salted(Offset(first.header.base_offset), keyring.map(|keyring| keyring.new_salt()));
            let to = copy.data(folder, &self.context, true)?;
            let mut buffer = vec![0; COPIED_PIECE_BYTES.min(view.size - first.position) as usize];
            for position in (first.position..view.size).step_by(COPIED_PIECE_BYTES as usize) {
                let piece = &mut buffer[..(view.size - position).min(COPIED_PIECE_BYTES) as usize];
                from.read_exact_at(piece, u64::from(position))?;
                to.write_all_at(piece, u64::from(position - first.position))?;
            }
            copy.close();
        }
        Ok(())
    }
}
