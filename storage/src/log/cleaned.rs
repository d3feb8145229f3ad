//! How far the log was cleaned, and the sizes and ages of what was not.
//!
//! Owns the mark below which each key has at most one record (Kafka's first dirty offset). A truncation moves it back,
//! in memory at once, and on disk before a follower appends again ([`Log::owes_checkpoint`]). Knows which records can no
//! longer be cut off alone. Decides nothing: the manager chooses what to clean, and when.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use weir_protocol::ids::Offset;
use weir_protocol::records::NO_TIMESTAMP;

use super::retention::spared_until_ms;
use super::state::State;
use super::{Log, ReadError};
use crate::retention_hold::spared_ms;

/// How far a log was cleaned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CleanedMark {
    /// The offset below which each key has at most one record, except in segments that could not be read.
    pub(crate) offset: Offset,
    /// Base offset of the first segment that could not be read.
    pub(crate) unreadable: Option<Offset>,
    /// Earliest time at which a tombstone or a transaction marker below `offset` may go.
    pub(crate) horizon_ms: Option<i64>,
    /// Number of truncations that have removed committed records. What a cleaner learned from the log before such a
    /// truncation is invalid after it: the newest record of a key may be gone.
    pub(crate) cuts: u32,
}

impl CleanedMark {
    /// The offset below which each key has at most one record, without exception.
    pub(crate) fn certain(&self) -> Offset {
        self.unreadable.map_or(self.offset, |unreadable| unreadable.min(self.offset))
    }
}

/// The part of a log that was not cleaned.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Dirt {
    /// Size of the part that was cleaned.
    pub(crate) clean_bytes: u64,
    /// The segments that are not clean to their end, oldest first, without empty ones.
    pub(crate) segments: Vec<DirtySegment>,
    /// Whether the active segment was cleaned in part. It is so after a restart or a move, which leave no empty segment
    /// behind the cleaned ones.
    pub(crate) is_active_cleaned: bool,
    /// The last stable offset. Segments that end above it cannot be cleaned yet.
    pub(crate) last_stable_offset: Offset,
    /// The time until which a hold keeps a sealed segment from being cleaned, by the segment's base offset.
    pub(crate) held_until_ms: BTreeMap<Offset, i64>,
}

/// A segment that was not cleaned to its end. A time is -1 if it is unknown, or if no lag in the configuration
/// depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DirtySegment {
    pub(crate) base_offset: Offset,
    pub(crate) end_offset: Offset,
    /// Size of the part that was not cleaned.
    pub(crate) size_bytes: u32,
    /// Largest timestamp of the first batch in that part.
    pub(crate) first_ms: i64,
    /// Largest timestamp of the segment.
    pub(crate) largest_ms: i64,
    pub(crate) is_active: bool,
}

impl Log {
    /// How far the log was cleaned.
    pub(crate) fn cleaned_mark(&self) -> CleanedMark {
        *self.cleaned.lock()
    }

    /// Changes how far the log was cleaned. Does nothing if committed records were removed since `mark.cuts` was read.
    pub(crate) fn set_cleaned_mark(&self, mark: CleanedMark) {
        let mut current = self.cleaned.lock();
        if current.cuts == mark.cuts {
            *current = mark;
        }
    }

    /// Takes over the offset and the horizon that the directory's checkpoints had at the start. An offset beyond the
    /// log end belongs to records that are gone: the log then counts as never cleaned.
    pub(crate) fn restore_cleaned_mark(&self, offset: Offset, horizon_ms: Option<i64>) {
        self.set_checkpointed_cleaned_offset(offset);
        if offset <= self.log_end_offset() {
            *self.cleaned.lock() = CleanedMark { offset, horizon_ms, ..CleanedMark::default() };
        }
    }

    /// Moves the mark back after a truncation to `log_end`, which removed committed records if `high_watermark` was
    /// above it.
    pub(super) fn cut_cleaned_mark(&self, log_end: Offset, high_watermark: Offset) {
        let mut mark = self.cleaned.lock();
        if log_end < high_watermark || log_end < mark.offset {
            mark.cuts = mark.cuts.wrapping_add(1);
        }
        mark.offset = mark.offset.min(log_end);
        self.compared_to.fetch_min(log_end.0, Ordering::AcqRel);
    }

    /// Moves the mark back to `offset`, because records from there on are exchanged. Running passes become invalid.
    pub(super) fn reopen_for_cleaning(&self, offset: Offset) {
        let mut mark = self.cleaned.lock();
        self.note_comparison(mark.offset);
        (mark.offset, mark.cuts) = (mark.offset.min(offset), mark.cuts.wrapping_add(1));
    }

    /// Notes that records are about to be removed because of later ones below `end`.
    pub(crate) fn note_comparison(&self, end: Offset) {
        self.compared_to.fetch_max(end.0, Ordering::AcqRel);
        self.emptied_to.fetch_max(end.0, Ordering::AcqRel);
    }

    /// Offset below which any record may be the reason why others were removed. If one of them is cut off, the log has no
    /// record of its key, while its leader still has the older ones.
    pub fn compacted_to(&self) -> Offset {
        self.cleaned_mark().offset.max(Offset(self.compared_to.load(Ordering::Acquire)))
    }

    /// Whether every transaction that counts as decided has a committed marker. After a start or a truncation this is
    /// certain once the high watermark has passed the records that the log had then.
    pub(crate) fn has_committed_markers(&self) -> bool {
        self.lock_to_read().is_ok_and(|state| !state.producers.may_lack_unreplicated(state.high_watermark))
    }

    /// The part of the log that was not cleaned. Reads files only for times that a lag in the configuration depends on,
    /// and for a segment that was cleaned in part.
    pub(crate) fn dirt(&self) -> Result<Dirt, ReadError> {
        self.with_stable_segments(Self::try_dirt)
    }

    fn try_dirt(&self) -> Result<Dirt, ReadError> {
        let (config, cleaned) = (self.config(), self.cleaned_mark().offset);
        let (has_min_lag, has_max_lag) = (config.min_compaction_lag_ms > 0, config.max_compaction_lag_ms < i64::MAX);
        let mut dirt = Dirt::default();
        let (holds, mut held, mut unread) = (self.holds_on_disk(), Vec::new(), Vec::new());
        {
            let state = self.lock_to_read()?;
            dirt.last_stable_offset = state.last_stable_offset();
            for at in 0..=state.sealed.len() {
                let segment = state.dirty_segment(at);
                dirt.is_active_cleaned = segment.is_active && segment.size_bytes > 0 && segment.base_offset < cleaned;
                if segment.size_bytes == 0 || segment.end_offset <= cleaned {
                    dirt.clean_bytes += u64::from(segment.size_bytes);
                    continue;
                }
                let lacks_largest = has_min_lag && !segment.is_active && segment.largest_ms == NO_TIMESTAMP;
                // Times ascend from segment to segment, so the first one has the oldest record.
                let lacks_first = has_max_lag && !segment.is_active && dirt.segments.is_empty();
                if lacks_largest || lacks_first || segment.base_offset < cleaned {
                    unread.push((dirt.segments.len(), state.view(at), state.sealed.get(at).cloned()));
                }
                if let Some((sealed, ms)) = state.sealed.get(at).zip(spared_ms(&holds, segment.end_offset)) {
                    held.push((sealed.clone(), state.dir.clone(), ms));
                }
                dirt.segments.push(segment);
            }
        }
        for (sealed, dir, ms) in held {
            dirt.held_until_ms.insert(sealed.base_offset(), spared_until_ms(&sealed, &dir, ms));
        }
        if config.defers_compaction && !self.context.is_crowded() {
            dirt.held_until_ms.extend(dirt.segments.iter().map(|segment| (segment.base_offset, i64::MAX)));
        }
        for (at, view, sealed) in unread {
            let segment = &mut dirt.segments[at];
            if let Some(sealed) = sealed.filter(|sealed| has_min_lag && sealed.largest_timestamp.is_none()) {
                let largest = sealed.read_largest_timestamp(view.dir())?;
                self.remember_largest_timestamp(&sealed.segment, largest);
                segment.largest_ms = largest.timestamp;
            }
            // A segment that cannot be read counts as a whole: it must not keep the others from being cleaned.
            if let Ok(Some(first)) = self.locate(&view, cleaned.max(segment.base_offset)) {
                segment.first_ms = first.header.max_timestamp;
                segment.size_bytes -= first.position;
                dirt.clean_bytes += u64::from(first.position);
            }
        }
        Ok(dirt)
    }
}

impl State {
    /// The segment at this index, with the times that are in memory.
    fn dirty_segment(&self, at: usize) -> DirtySegment {
        let (size_bytes, first_ms, largest_ms) = match self.sealed.get(at) {
            Some(sealed) => {
                let largest_ms = sealed.largest_timestamp.map_or(NO_TIMESTAMP, |largest| largest.timestamp);
                (sealed.size, NO_TIMESTAMP, largest_ms)
            }
            None => (self.active.size, self.active.first_timestamp(), self.active.largest_timestamp.timestamp),
        };
        let (base_offset, end_offset) = (self.base_offset_at(at), self.end_offset_at(at));
        let is_active = at == self.sealed.len();
        DirtySegment { base_offset, end_offset, size_bytes, first_ms, largest_ms, is_active }
    }
}
