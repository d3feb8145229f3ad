//! Replaces a damaged segment by one with its sound batches and the copies of the others.
//!
//! Nothing is written into the old file: a copy may have other bytes, and one key must never cover two contents.
//!
//! A copy may hold records that compaction had removed here. So the segment counts as not cleaned, on disk before the
//! swap, and the next pass removes them again before any tombstone goes. A tombstone that went between the reading of the
//! copy and the swap would leave such a record behind, so any replacement since the examination ends the attempt.

use std::ops::Range;

use weir_protocol::ids::Offset;

use super::walk::{Found, Walk};
use super::window::WINDOW_BYTES;
use super::{DamagedSegment, Pace, SoundCopy, keep_pace};
use crate::log::{Log, ReadError, ReplaceError, StorageError};

impl Log {
    /// Seals and flushes the segment. It can be mended once the directory's checkpoints were written, and all its records
    /// are committed and decided ([`Self::can_mend`]).
    pub fn prepare_mending(&self, found: &DamagedSegment, now_ms: i64) -> Result<(), StorageError> {
        let base_offset = found.base_offset();
        let is_active = self.lock_answering()?.active.base_offset() == base_offset;
        if is_active {
            self.roll(now_ms)?;
        }
        self.flush(self.offsets_of(found)?.end)?;
        if self.cleaned_mark().certain() > base_offset {
            self.reopen_for_cleaning(base_offset);
        }
        Ok(())
    }

    /// Whether [`Self::prepare_mending`] has taken effect.
    pub fn can_mend(&self, found: &DamagedSegment) -> bool {
        let (Ok(offsets), Ok(replaceable_end)) = (self.offsets_of(found), self.replaceable_end()) else { return false };
        offsets.end <= replaceable_end && self.checkpointed.cleaned.highest() <= offsets.start
    }

    /// Replaces the segment, with one of `copies` for each of its damages. Fails with [`ReplaceError::NoSuchSegments`] if
    /// the log or its damage has changed. After an error the log has either the old segment or the new one.
    pub fn mend_segment(
        &self,
        found: &DamagedSegment,
        copies: &[SoundCopy],
        now_ms: i64,
        pace: Pace<'_>,
    ) -> Result<(), ReplaceError> {
        let offsets = self.offsets_of(found)?;
        let changed = || ReplaceError::NoSuchSegments { start: offsets.start, end: offsets.end };
        let mut replacement = self.begin_replacement_of_damaged(offsets.clone(), now_ms)?;
        if !self.is_as_examined(found) || !self.can_mend(found) {
            return Err(changed());
        }
        let (mut walk, mut waiting) = (Walk::new(self, offsets.start, found.reading)?, Vec::new());
        while let Some(piece) = walk.next_piece()? {
            match piece {
                Found::Batch(batch) => waiting.extend_from_slice(batch),
                Found::Damage(damage) => {
                    let copy = copies.iter().find(|copy| copy.offsets == damage.offsets).ok_or_else(changed)?;
                    waiting.extend_from_slice(&copy.batches);
                }
            }
            if waiting.len() >= WINDOW_BYTES {
                replacement.append(&waiting)?;
                waiting.clear();
            }
            keep_pace(&mut walk, pace).map_err(ReadError::Io)?;
        }
        walk.finish()?;
        replacement.append(&waiting)?;
        // The copies may lack records because of any later one.
        if self.config().cleanup.compact {
            self.note_comparison(self.log_end_offset());
        }
        let swapped = replacement.swap();
        // A pass that has read the old segment may have moved the mark again.
        self.reopen_for_cleaning(offsets.start);
        swapped
    }

    /// The offsets of the segment, up to the next one.
    fn offsets_of(&self, found: &DamagedSegment) -> Result<Range<Offset>, StorageError> {
        let state = self.lock_answering()?;
        Ok(found.base_offset()..state.end_offset_at(state.segment_index(found.base_offset())))
    }
}
