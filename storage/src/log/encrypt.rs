//! The two steps that a log takes only in an encrypted directory.
//!
//! **A segment gets its key with its first append.** Any other segment may have had other bytes beyond its present end:
//! before a truncation, a failed write or a crash, or on the disk of which this one is a copy. So it is never appended
//! to, and a new segment follows it.
//!
//! **A plain segment is rewritten.** Its copy has the same positions, so its indexes stay. The copy is durable under its
//! name before the plain file goes; a start that finds both keeps the copy (`segment::data_files`).

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::{fs, io};

use parking_lot::MutexGuard;
use weir_protocol::ids::Offset;

use super::replace::direct_writer::DirectWriter;
use super::state::{State, Torn};
use super::{Log, StorageError};
use crate::absent::if_there;
use crate::checkpoint::sync_dir;
use crate::encryption::Keyring;
use crate::faults::{self, Operation};
use crate::segment::{SealedSegment, Segment, SegmentFile};

/// Suffix of a copy that is being written. A start removes such files.
const COPY_SUFFIX: &str = ".tmp";

/// The bytes that are copied between two calls of a [`Pace`].
pub(crate) const COPIED_PIECE_BYTES: u32 = 1 << 20;

/// Called before each piece of a copy, with the bytes that the segment still lacks. It may wait. Returning `false` ends
/// the work.
type Pace<'a> = &'a dyn Fn(u32) -> bool;

impl Log {
    /// Makes the active segment one whose key has covered nothing yet.
    #[cold]
    pub(super) fn take_fresh_key(
        &self,
        state: &mut MutexGuard<'_, State>,
        keyring: &Keyring,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        if state.active.size > 0 {
            let log_end = state.log_end;
            self.roll_to(state, log_end, now_ms)?;
        }
        let new = Segment::salted(state.active.base_offset(), Some(keyring.new_salt()));
        if let Err(error) = self.replace_empty_file(&state.active.segment, &new, &state.dir) {
            let _ = fs::remove_file(new.path(&state.dir, SegmentFile::Log));
            return Err(self.fail("making a segment", error));
        }
        let active = &mut state.active;
        active.segment.close();
        (active.segment, active.has_fresh_key, active.folder_synced) = (new, true, false);
        Ok(())
    }

    /// Removes the file of an empty segment, if it has one. Its name may be all that preserves the log end, so the name
    /// of the `new` one is made durable first.
    fn replace_empty_file(&self, empty: &Segment, new: &Segment, dir: &Path) -> io::Result<()> {
        let path = empty.path(dir, SegmentFile::Log);
        if fs::exists(&path)? {
            new.data(dir, &self.context, true)?;
            sync_dir(dir)?;
            fs::remove_file(path)?;
        }
        Ok(())
    }

    /// Whether a segment with records is not encrypted.
    pub(crate) fn has_plain_segments(&self) -> Result<bool, StorageError> {
        let state = self.lock_answering()?;
        Ok(state.sealed.iter().chain([&state.active.seal()]).any(is_plain))
    }

    /// Rewrites the plain segments of a log in an encrypted directory, while it is in use. Returns whether none is left;
    /// otherwise `pace` has ended the work, or the log has changed meanwhile. No error changes what the log holds.
    pub fn encrypt_plain_segments(&self, now_ms: i64, pace: Pace<'_>) -> io::Result<bool> {
        let Some(keyring) = self.context.keyring() else { return Ok(false) };
        if !self.has_plain_segments()? {
            return Ok(true);
        }
        if is_plain(&self.lock_answering()?.active.seal()) {
            self.roll(now_ms)?;
        }
        // A flush that misses a segment's file takes it for deleted, and would leave its indexes unsynced.
        self.flush(Offset(i64::MAX))?;
        loop {
            let state = self.lock_answering()?;
            let Some(plain) = state.sealed.iter().find(|sealed| is_plain(sealed)).cloned() else {
                return Ok(!is_plain(&state.active.seal()));
            };
            let dir = Arc::clone(&state.dir);
            drop(state);
            if !plain.synced {
                return Ok(false);
            }
            let copy = Segment::salted(plain.base_offset(), Some(keyring.new_salt())).with_suffix(COPY_SUFFIX);
            let is_rewritten = match self.copy(&plain, &copy, &dir, pace) {
                Ok(true) => self.exchange(&plain.segment, &copy, &dir, now_ms),
                // The segment was deleted or cut meanwhile.
                Err(_) if place_of(&plain.segment, &dir, &self.state.lock()).is_none() => Ok(false),
                other => other,
            };
            if !matches!(is_rewritten, Ok(true)) {
                // If this fails, the next start removes the file.
                let _ = fs::remove_file(copy.path(&self.dir(), SegmentFile::Log));
                return is_rewritten;
            }
        }
    }

    /// Writes the data file of `copy` and makes it durable. Returns `false` if `pace` has ended the work.
    fn copy(&self, plain: &SealedSegment, copy: &Segment, dir: &Path, pace: Pace<'_>) -> io::Result<bool> {
        let from = plain.segment.data(dir, &self.context, false)?;
        let to = copy.data(dir, &self.context, true)?;
        let mut writer = DirectWriter::new(copy.path(dir, SegmentFile::Log));
        let mut buffer = vec![0; COPIED_PIECE_BYTES.min(plain.size) as usize];
        for position in (0..plain.size).step_by(COPIED_PIECE_BYTES as usize) {
            let left = plain.size - position;
            if !pace(left) {
                return Ok(false);
            }
            let piece = &mut buffer[..left.min(COPIED_PIECE_BYTES) as usize];
            from.read_in_slices_at(piece, u64::from(position))?;
            writer.append(&to, piece)?;
        }
        writer.complete(&to)?;
        // Retention judges records without a timestamp by this time.
        to.set_modified(fs::metadata(plain.segment.path(dir, SegmentFile::Log))?.modified()?)?;
        self.fsync(|| to.sync_all())?;
        Ok(true)
    }

    /// Puts the `copy` in the place of the `plain` segment. Returns `false` if the log no longer has that one.
    fn exchange(&self, plain: &Segment, copy: &Segment, dir: &Path, now_ms: i64) -> io::Result<bool> {
        let _segments = self.lock_segments()?;
        let Some(at) = place_of(plain, dir, &*self.lock_answering()?) else { return Ok(false) };
        self.check_online()?;
        let encrypted = copy.with_suffix("");
        copy.rename_to(&encrypted, dir, SegmentFile::Log)?;
        let exchanged = self.sync_folder(dir).and_then(|()| {
            {
                let mut state = self.state.lock();
                state.sealed[at].segment = encrypted;
                self.replacements.fetch_add(1, Ordering::AcqRel);
            }
            plain.close();
            let path = plain.path(dir, SegmentFile::Log);
            let removed = if_there(faults::meet(Operation::Rename).and_then(|()| fs::remove_file(path)));
            removed.map_err(|error| self.fail("removal of a plain segment", error))?;
            self.sync_folder(dir)
        });
        if exchanged.is_err() && !self.context.is_offline() {
            // The folder may have both files, and a deletion would miss one of them.
            let mut state = self.state.lock();
            state.torn = Some(Torn::of(&state, now_ms));
        }
        exchanged?;
        Ok(true)
    }
}

fn is_plain(segment: &SealedSegment) -> bool {
    segment.size > 0 && !segment.segment.is_encrypted()
}

/// The index of `segment` among the sealed ones, if the log is open, still has it, and is still in the folder `dir`.
fn place_of(segment: &Segment, dir: &Path, state: &State) -> Option<usize> {
    let at = state.sealed.iter().position(|sealed| sealed.segment.is_same(segment))?;
    (!state.closed && *state.dir == *dir).then_some(at)
}
