//! Replaces consecutive sealed segments by one with fewer records, in the middle of the log (Kafka's
//! `UnifiedLog.replaceSegments`). Log compaction stands on it.
//!
//! [`Log::begin_replacement`] names the old segments. The caller reads them like any client ([`Log::read`]), and gives
//! the batches that stay to the [`Replacement`], with their offsets. Neither holds the log's mutex. Then
//! [`Replacement::swap`] puts the new segment in the place of the old ones: readers, followers and a start see all of
//! the old content or all of the new.
//!
//! Only segments below the last stable offset and below the recovery point *on disk* can be replaced. Above the latter
//! a start reads leader epochs and producers from the batches, and may take a missing offset for a lost batch.
//!
//! The new segment ends with the last batch of the old ones, without its records if they are gone. So no reader waits at
//! an offset with no batch after it, and a start sees from the new segment alone which segments it replaces. A caller that
//! knows of a later batch may let it end earlier (`Replacement::allow_earlier_end`).
//!
//! # The swap
//!
//! A rename is atomic, but several are not, and a power cut may keep any of those that no fsync of the folder follows.
//! So the folder is fsynced after each step that renames. `N` stands for the new segment's files, `O` for those of the
//! old segments.
//!
//! 1. `N.cleaned` is written and fsynced, with its names: no name may outlive its content.
//!    After a crash, a start keeps `O` and removes `N.cleaned`.
//! 2. `N.cleaned` becomes `N.swap`, which tells a start to finish the swap.
//!    After a crash, a start does as in 1 if any `.cleaned` is left, and otherwise removes `O` and renames `N.swap`.
//! 3. In memory, `N.swap` takes the place of `O`: no reader may begin with a file that is about to go.
//!    Nothing changes on the disk.
//! 4. `O` becomes `O.deleted`, which frees the names. Without `N.swap`, a start would keep what is left of `O`.
//!    After a crash, a start removes the rest of `O` and renames `N.swap`.
//! 5. `N.swap` becomes `N`, the data file first: a start takes indexes beside an `N.log.swap` for old ones.
//!    After a crash, a start renames the indexes that are still `.swap`.
//!
//! No other change of the segments or of the folder's name comes between steps 2 and 5 (`Log::segments`). Before step 2
//! the segments are compared with those that were named: if one was deleted, cut or replaced, the swap is refused. It
//! is also refused if committed records were cut off elsewhere: they may be the reason why others were left out. The
//! mutex that appends and reads need is held only to change the state in steps 3 and 5, and for the renames in 5. An
//! fsync falls under it only if the new segment has aborted transactions.
//!
//! A reader that began before keeps its open file, which lives on until the reader is done. A reader that opens a file
//! by a name that has changed its meaning begins again (`Log::with_stable_segments`). High watermark, log start, log
//! end, epochs, producers and recovery point do not change.
//!
//! A shortage of disk space, handles or memory from step 2 on leaves the folder as a crash would, and the log is read
//! again before its next use (`State::torn`). An earlier error, or a [`Replacement`] that is dropped, changes nothing.

mod cleaned;
pub(super) mod direct_writer;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use weir_protocol::ids::Offset;
use weir_protocol::records::batch::BatchHeader;
use weir_protocol::records::emptied;

use super::load::swap::remove_cleaned;
use super::read::View;
use super::state::{State, Torn};
use super::{Log, ReadError, ReplaceError, StorageError};
use crate::checkpoint::sync_dir;
use crate::encryption::Keyring;
use crate::segment::{SWAP_SUFFIX, SealedSegment, Segment, SegmentFile};
use cleaned::{CleanedSegment, MAX_IN_SEGMENT};

/// A sealed segment that can be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplaceableSegment {
    /// Its base offset.
    pub base_offset: Offset,
    /// The base offset of the next segment.
    pub end_offset: Offset,
    /// Size of its batches in bytes.
    pub size_bytes: u32,
}

/// A new segment that will take the place of consecutive sealed segments. Until [`Self::swap`] the log does not know of
/// it. Dropping it removes its files.
#[derive(Debug)]
pub struct Replacement<'a> {
    log: &'a Log,
    dir: Arc<Path>,
    /// From the base offset of the first old segment to the end offset of the last.
    offsets: Range<Offset>,
    /// The segments to replace, oldest first.
    old: Vec<SealedSegment>,
    /// Header of their last batch; `None` if they are all empty, or if the new segment need not end with it.
    last_batch: Option<BatchHeader>,
    new: CleanedSegment,
    /// `CleanedMark::cuts` when the replacement began.
    cuts: u32,
    now_ms: i64,
    /// Whether the swap has begun, so that the files are no longer this object's to remove.
    swapping: bool,
    _only: MutexGuard<'a, ()>,
}

/// Keeps the segments of a log from being replaced until it is dropped. While a log is copied, a cleaner must not
/// remove a tombstone or a marker that the copy still needs.
#[derive(Debug)]
pub(crate) struct SegmentsKept(Arc<Log>);

impl Drop for SegmentsKept {
    fn drop(&mut self) {
        self.0.segments_kept.fetch_sub(1, Ordering::AcqRel);
        // The cleaner has passed over the log meanwhile, and looks again after a change.
        self.0.context.on_activity();
    }
}

impl Log {
    /// Keeps the segments from being replaced. A swap that has begun still ends, see [`Self::await_swap`].
    pub(crate) fn keep_segments(self: &Arc<Self>) -> SegmentsKept {
        self.segments_kept.fetch_add(1, Ordering::AcqRel);
        SegmentsKept(Arc::clone(self))
    }

    /// Whether a [`SegmentsKept`] exists.
    pub(crate) fn are_segments_kept(&self) -> bool {
        self.segments_kept.load(Ordering::Acquire) > 0
    }

    /// Waits for the end of a swap that has begun. Fails if the directory does not answer.
    pub(crate) fn await_swap(&self) -> Result<(), StorageError> {
        self.lock_segments().map(drop)
    }

    /// The segments that can be replaced, oldest first: sealed, committed, and flushed according to the recovery point
    /// on disk. They follow one another from the log's first segment on.
    pub fn replaceable_segments(&self) -> Result<Vec<ReplaceableSegment>, ReadError> {
        let state = self.lock_to_read()?;
        let segment = |at: usize| ReplaceableSegment {
            base_offset: state.base_offset_at(at),
            end_offset: state.end_offset_at(at),
            size_bytes: state.sealed[at].size,
        };
        let end = self.replaceable_end_in(&state);
        Ok((0..state.sealed.len()).map(segment).take_while(|segment| segment.end_offset <= end).collect())
    }

    /// The offset below which all batches are decided, committed, and flushed according to the recovery point on disk.
    pub(crate) fn replaceable_end(&self) -> Result<Offset, ReadError> {
        Ok(self.replaceable_end_in(&*self.lock_to_read()?))
    }

    fn replaceable_end_in(&self, state: &State) -> Offset {
        let flushed = self.checkpointed.recovery_point.lowest();
        flushed.min(state.recovery_point).min(state.last_stable_offset())
    }

    /// Begins to replace the segments from the one that begins at `offsets.start` to the one that ends at
    /// `offsets.end`; see [`Self::replaceable_segments`]. What the caller reads of them from now on is what the new
    /// segment may keep. Fails with [`ReplaceError::TooLarge`] if one segment cannot hold the offsets of all of them.
    pub fn begin_replacement(&self, offsets: Range<Offset>, now_ms: i64) -> Result<Replacement<'_>, ReplaceError> {
        self.begin(offsets, now_ms, |view| self.last_batch(view))
    }

    /// Like [`Self::begin_replacement`] for one segment whose last batch cannot be trusted. The caller adds that batch.
    pub(super) fn begin_replacement_of_damaged(
        &self,
        offsets: Range<Offset>,
        now_ms: i64,
    ) -> Result<Replacement<'_>, ReplaceError> {
        self.begin(offsets, now_ms, |_| Ok(None))
    }

    fn begin(
        &self,
        offsets: Range<Offset>,
        now_ms: i64,
        last_batch_of: impl Fn(&View) -> Result<Option<BatchHeader>, ReadError>,
    ) -> Result<Replacement<'_>, ReplaceError> {
        let only = self.replacement.try_lock().ok_or(ReplaceError::Busy)?;
        let (dir, old, views, cuts) = {
            let mut state = self.lock_answering()?;
            self.check_online()?;
            let first = state.sealed.partition_point(|sealed| sealed.base_offset() < offsets.start);
            let after = (first..=state.sealed.len()).find(|at| state.base_offset_at(*at) >= offsets.end);
            let run = first..after.unwrap_or(first);
            let found = state.base_offset_at(run.start)..state.base_offset_at(run.end);
            let is_replaceable = offsets.end <= self.replaceable_end_in(&state) && !state.closed;
            if run.is_empty() || found != offsets || !is_replaceable {
                return Err(no_such_segments(&offsets));
            }
            self.write_omitted_epochs(&mut state)?;
            let views: Vec<_> = run.clone().rev().map(|at| state.view(at)).collect();
            (Arc::clone(&state.dir), state.sealed[run].to_vec(), views, self.cleaned_mark().cuts)
        };
        let last_batch = views.iter().find_map(|view| last_batch_of(view).transpose()).transpose();
        let last_batch = last_batch.map_err(|error| match error {
            ReadError::Io(error) if error.kind() == io::ErrorKind::NotFound => no_such_segments(&offsets),
            error => error.into(),
        })?;
        if last_batch.is_some_and(|last| last.last_offset() - offsets.start.0 > MAX_IN_SEGMENT) {
            return Err(ReplaceError::TooLarge { base_offset: offsets.start });
        }
        if old.last().is_some_and(|sealed| !sealed.synced) {
            self.sync_snapshot(&dir, offsets.end)?;
        }
        // Beside a swap, the files of an earlier replacement would tell a start that nothing was removed yet.
        remove_cleaned(&dir).map_err(|error| self.fail_to_replace(&offsets, error))?;
        let salt = self.context.keyring().map(Keyring::new_salt);
        let new = CleanedSegment::new(&dir, &old, salt, offsets.end, self.config().index_interval_bytes, now_ms);
        Ok(Replacement { log: self, dir, offsets, old, last_batch, new, cuts, now_ms, swapping: false, _only: only })
    }

    /// The meaning of an error while the new segment is written. Nothing is missing unless the folder was renamed or
    /// the old segments were deleted.
    fn fail_to_replace(&self, offsets: &Range<Offset>, error: io::Error) -> ReplaceError {
        match error.kind() {
            io::ErrorKind::NotFound => no_such_segments(offsets),
            _ => self.fail("writing a segment that replaces others", error).into(),
        }
    }

    /// Makes the names of the folder's files durable.
    pub(super) fn sync_folder(&self, dir: &Path) -> Result<(), StorageError> {
        let _change = self.context.changing();
        sync_dir(dir).map_err(|error| self.fail_fsync(error))
    }
}

fn no_such_segments(offsets: &Range<Offset>) -> ReplaceError {
    ReplaceError::NoSuchSegments { start: offsets.start, end: offsets.end }
}

impl Replacement<'_> {
    /// Whether this is the last batch of the old segments, which [`Self::swap`] adds without its records if it is left
    /// out.
    pub(crate) fn ends_with(&self, batch: &BatchHeader) -> bool {
        self.last_batch.is_some_and(|last| last.base_offset == batch.base_offset)
    }

    /// Lets the new segment end before the old ones did, or be empty. The log must have a later batch that is committed and
    /// flushed.
    ///
    /// A start that finishes the swap may then keep old segments that lie beyond the new one's last batch, as in Kafka. So
    /// each of them must be harmless beside the new segment, whichever of the others is gone.
    pub(crate) fn allow_earlier_end(&mut self) {
        self.last_batch = None;
    }

    /// Adds whole batches, which keep their offsets, leader epochs and timestamps. Offsets ascend and may have gaps. An
    /// aborted transaction stays in the transaction index as long as its marker is added.
    ///
    /// After an error the replacement can only be dropped. It fails early if the old segments are no longer there.
    pub fn append(&mut self, batches: &[u8]) -> Result<(), ReplaceError> {
        self.check_old()?;
        // However full the disk is: compaction frees space. The caller asks how much there is.
        self.write(batches)?;
        // The bytes count like appended ones, so that the room on the disk is checked in time.
        self.log.context.on_append(batches.len() as u64);
        Ok(())
    }

    /// Makes the new segment durable and puts it in the place of the old ones, whose files are removed after
    /// `file.delete.delay.ms`. After an error the log has either the old segments or the new one.
    pub fn swap(mut self) -> Result<(), ReplaceError> {
        let log = self.log;
        self.check_old()?;
        if let Some(last) = self.last_batch.filter(|last| last.next_offset() > self.new.next_offset().0) {
            self.write(&emptied(&last))?;
        }
        debug_assert!(
            self.last_batch.is_none_or(|last| last.next_offset() <= self.new.next_offset().0),
            "the new segment ends early"
        );
        let files = self.new.complete(&log.context).map_err(|error| log.fail_to_replace(&self.offsets, error))?;
        files.iter().try_for_each(|file| log.fsync(|| file.sync_all()))?;
        let _segments = log.lock_segments()?;
        self.check_old()?;
        self.keep_sealed()?;
        log.sync_folder(&self.dir)?;
        self.swapping = true;
        let swapped = self.exchange();
        if swapped.is_err() && !log.context.is_offline() {
            let mut state = log.state.lock();
            state.torn = Some(Torn::of(&state, self.now_ms));
        }
        Ok(swapped?)
    }

    /// Gives an empty active segment its file. Otherwise a start would take the new segment for the active one, and a
    /// later replay of it would miss the transaction markers that it has lost.
    fn keep_sealed(&self) -> Result<(), StorageError> {
        let state = self.log.lock_answering()?;
        if state.active.size == 0 && state.active.base_offset() == self.offsets.end {
            self.log.make_active_file(&state)?;
        }
        Ok(())
    }

    /// Steps 2 to 5 of the swap.
    fn exchange(&self) -> Result<(), StorageError> {
        let (log, kinds, new) = (self.log, self.new.files(), self.new.seal());
        let swap = SealedSegment { segment: new.segment.with_suffix(SWAP_SUFFIX), ..new.clone() };
        // Step 2.
        self.rename(&new.segment, &swap.segment, kinds)?;
        log.sync_folder(&self.dir)?;

        // Step 3.
        {
            let mut state = log.state.lock();
            assert!(self.has_old(&state), "a swap would remove other segments than it replaces");
            debug_assert!(self.offsets.end <= state.high_watermark, "a swap replaces uncommitted records");
            let first = self.position(&state);
            state.sealed.edit(|segments| drop(segments.splice(first..first + self.old.len(), [swap.clone()])));
            log.publish_checked(&state);
            // Under the lock: a look-up that finds the new segment must see that the count has changed.
            log.replacements.fetch_add(1, Ordering::AcqRel);
        }

        // Step 4.
        let config = log.config();
        for old in &self.old {
            let _change = log.context.changing();
            log.delete_files(old, &self.dir, &config)?;
        }
        log.sync_folder(&self.dir)?;

        // Step 5.
        self.take_names(&swap, kinds)?;
        log.sync_folder(&self.dir)?;
        tracing::debug!(
            partition = %log.topic_partition, base_offset = %self.offsets.start, end_offset = %self.offsets.end,
            segments = self.old.len(), old_bytes = self.old.iter().map(|old| u64::from(old.size)).sum::<u64>(),
            new_bytes = new.size, "replaced segments"
        );
        Ok(())
    }

    /// Gives the new segment's files their normal names, which are free by now.
    fn take_names(&self, swap: &SealedSegment, kinds: &[SegmentFile]) -> Result<(), StorageError> {
        let log = self.log;
        let mut state = log.state.lock();
        let _change = log.context.changing();
        log.replacements.fetch_add(1, Ordering::AcqRel);
        let taken = self.take_names_locked(&mut state, swap, kinds);
        if taken.is_err() && !log.context.is_offline() {
            // Before another thread takes the lock: the names in memory and on disk may differ.
            state.torn = Some(Torn::of(&state, self.now_ms));
        }
        taken
    }

    fn take_names_locked(
        &self,
        state: &mut State,
        swap: &SealedSegment,
        kinds: &[SegmentFile],
    ) -> Result<(), StorageError> {
        let log = self.log;
        let segment = swap.segment.with_suffix("");
        let (data, indexes) = kinds.split_at(1);
        self.rename(&swap.segment, &segment, data)?;
        let at = self.position(state);
        debug_assert!(state.sealed[at].segment.is_same(&swap.segment), "the segments have changed during a swap");
        state.sealed[at].segment = segment.clone();
        if swap.has_transaction_index {
            // A start makes the other indexes again if it removes them, but not this one.
            log.sync_folder(&self.dir)?;
        }
        self.rename(&swap.segment, &segment, indexes)?;
        for gone in &self.old[1..] {
            let removed = state.producers.remove_snapshot(&self.dir, gone.base_offset());
            removed.or_else(|error| log.fail_unless_short("deletion of a producer snapshot", error))?;
        }
        Ok(())
    }

    fn rename(&self, from: &Segment, to: &Segment, kinds: &[SegmentFile]) -> Result<(), StorageError> {
        let _change = self.log.context.changing();
        let renamed = kinds.iter().try_for_each(|kind| from.rename_to(to, &self.dir, *kind));
        renamed.map_err(|error| self.log.fail("replacement of segments", error))
    }

    /// Index of the first old segment, or of the new one, among the sealed segments.
    fn position(&self, state: &State) -> usize {
        state.sealed.partition_point(|sealed| sealed.base_offset() < self.offsets.start)
    }

    /// Whether the log still has the old segments.
    fn has_old(&self, state: &State) -> bool {
        let now = state.sealed[self.position(state)..].iter().take(self.old.len());
        now.len() == self.old.len() && now.zip(&self.old).all(|(now, old)| now.segment.is_same(&old.segment))
    }

    /// Fails unless the log still has the old segments, in the folder that they were in, and every committed record
    /// that it had.
    fn check_old(&self) -> Result<(), ReplaceError> {
        let state = self.log.lock_answering()?;
        self.log.check_online()?;
        let are_there = self.has_old(&state)
            && state.dir == self.dir
            && !state.closed
            && self.log.cleaned_mark().cuts == self.cuts
            && !self.log.are_segments_kept();
        if are_there { Ok(()) } else { Err(no_such_segments(&self.offsets)) }
    }

    fn write(&mut self, batches: &[u8]) -> Result<(), ReplaceError> {
        let aborted = self.new.check(batches)?;
        let written = self.new.append(batches, aborted, &self.log.context);
        written.map_err(|error| self.log.fail_to_replace(&self.offsets, error))
    }
}

impl Drop for Replacement<'_> {
    fn drop(&mut self) {
        if self.swapping {
            return;
        }
        // The folder may have been renamed. If its disk does not answer, the next replacement or start removes the
        // files.
        let Ok(dir) = self.log.lock_as_it_is().map(|state| Arc::clone(&state.dir)) else { return };
        if let Err(error) = self.new.remove(&dir) {
            tracing::warn!(dir = %dir.display(), %error, "cannot remove an unfinished segment; the next start does it");
        }
    }
}
