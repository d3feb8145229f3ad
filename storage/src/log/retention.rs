//! Deletes segments because of their age (`age.rs`), the log's size, or the log start (Kafka's `deleteOldSegments`).
//!
//! Segments are deleted whole, from the front, and never beyond the high watermark. Their files are renamed to
//! `.deleted` and queued at the directory's context. A log that is only compacted loses only the segments below its log
//! start. Retention waits for the log's holds ([`crate::retention_hold`]).
//!
//! A deletion needs one of two reasons: the log start has passed the segment, or `cleanup.policy` includes `delete` and
//! the segment is beyond a retention limit. Deleting from the front leaves no gap. Stopping at the high watermark keeps
//! every record that an in-sync follower has yet to fetch, and every record of a pending `acks=all` write. The rule is
//! evaluated without the lock, because it may read the disk, so the segment is compared again under the lock. If an
//! append, a truncation or a replacement has changed it meanwhile, it stays until the next check.

use std::sync::atomic::Ordering;

use weir_protocol::ids::Offset;

use super::state::State;
use super::{Log, LogStartError, StorageError, Uploaded};
use crate::config::LogConfig;
use crate::context::PendingDeletion;
use crate::faults::{self, Operation};
use crate::retention_hold::{RetentionHold, extra_ms, spared_ms, without_firm};
use crate::segment::SealedSegment;

/// The size from which an active segment is sealed to make room on its disk.
const LEAST_ROLLED_BYTES: u32 = 1 << 20;

impl Log {
    /// Moves the log start up to `offset`, for DeleteRecords or on a follower that learns it from its leader. The next
    /// retention deletes the segments below. Fails if `offset` is above the high watermark; the log start never moves
    /// back. Returns the current log start.
    pub fn advance_log_start_offset(&self, offset: Offset) -> Result<Offset, LogStartError> {
        let mut state = self.lock_answering()?;
        if offset > state.high_watermark {
            return Err(LogStartError::BeyondHighWatermark { offset, high_watermark: state.high_watermark });
        }
        if offset > state.log_start {
            state.move_log_start(offset);
            self.publish_checked(&state);
            self.context.on_activity();
        }
        Ok(state.log_start)
    }

    /// Deletes the segments that have expired at `now_ms` by the log's configuration, and moves the log start. Returns
    /// their number.
    pub fn delete_expired_segments(&self, now_ms: i64) -> Result<usize, StorageError> {
        let config = self.config();
        self.check_online()?;
        let mut deleted =
            self.delete_front(&config, now_ms, |front, log_start, _| Ok(front.end_offset <= log_start))?;
        if config.local_retention.is_none() {
            deleted += self.delete_front(&config, now_ms, |front, _, log_bytes| {
                Ok(self.has_expired(front, log_bytes, &config, now_ms, i64::MIN))
            })?;
        }
        Ok(deleted)
    }

    /// Deletes the segments of a tiered log that are `uploaded` and beyond its local retention, and those below its log start.
    /// A disk that is nearly full keeps no uploaded segment. Returns their number.
    ///
    /// Such a segment has a second copy only if the bucket holds the same records, and equal offsets do not prove that
    /// after an unclean election. So the log must have the pointer's leader epoch at the pointer's end. A log that ends
    /// before the pointer needs no such check: the uploaded records are final, and replace whatever this replica has at
    /// their offsets.
    pub fn delete_tiered_segments(&self, uploaded: &Uploaded, now_ms: i64) -> Result<usize, StorageError> {
        let config = self.config();
        let Some(local) = config.local_retention else { return Ok(0) };
        self.check_online()?;
        // A log that contradicts the bucket keeps its epochs, which show the contradiction.
        let is_behind = self.log_end_offset() < uploaded.end;
        let end = if is_behind || self.continues(uploaded)? { uploaded.end } else { Offset(0) };
        let oldest_ms = now_ms.saturating_sub(local.ms);
        let is_tight = self.context.is_tight();
        let is_surplus = |front: &Front, log_bytes| {
            // Only the arrival counts, or one record with a future timestamp would pin the disk.
            let is_old =
                || front.segment.segment.last_write_ms(&front.dir).is_ok_and(|written_ms| written_ms < oldest_ms);
            front.is_beyond(local.bytes, log_bytes) || (local.ms >= 0 && is_old())
        };
        let file_delete_delay_ms = if is_tight { 0 } else { config.file_delete_delay_ms };
        let deleting = LogConfig { file_delete_delay_ms, ..LogConfig::clone(&config) };
        let deleted = self.delete_front(&deleting, now_ms, |front, log_start, log_bytes| {
            Ok(front.end_offset <= log_start || (front.end_offset <= end && (is_tight || is_surplus(front, log_bytes))))
        })?;
        // Uploads never reach the end of an active segment that grows steadily. Once sealed, it goes after the next one.
        let state = self.lock_answering()?;
        let active = (state.sealed.is_empty() && state.active.size > 0).then(|| Front::segment(&state, 0));
        drop(state);
        let is_due = |active: Front| {
            let makes_room = is_tight && active.size >= LEAST_ROLLED_BYTES;
            active.segment.base_offset() < end && (makes_room || is_surplus(&active, active.size.into()))
        };
        if active.is_some_and(is_due) {
            self.roll(now_ms)?;
        }
        let size_bytes = self.size_bytes();
        let pending_bytes = if end > self.log_start_offset() { self.bytes_from(end).ok() } else { None };
        self.uploaded_bytes.store(pending_bytes.map_or(0, |bytes| size_bytes.saturating_sub(bytes)), Ordering::Relaxed);
        Ok(deleted)
    }

    /// The bytes on disk that [`Log::delete_tiered_segments`] last found to be uploaded. Takes no lock of the log's state.
    pub fn uploaded_bytes(&self) -> u64 {
        match self.uploaded_bytes.load(Ordering::Relaxed) {
            0 => 0,
            bytes => self.config().local_retention.map_or(0, |_| bytes.min(self.size_bytes())),
        }
    }

    /// The holds for which retention waits at present.
    pub fn retention_holds(&self) -> Vec<RetentionHold> {
        self.context
            .hold_source()
            .map_or_else(Vec::new, |source| source(self.topic_partition(), self.topic_id(), &self.config()))
    }

    /// The holds for which the disk has room.
    pub(super) fn holds_on_disk(&self) -> Vec<RetentionHold> {
        let mut holds = self.retention_holds();
        holds.retain(|hold| !(hold.is_firm && self.context.is_tight()));
        if holds.iter().any(|hold| hold.is_firm) {
            self.context.note_firm_hold();
        }
        holds
    }

    /// The end of the first segments of a tiered log that are beyond its whole retention, uploaded or not. It deletes nothing:
    /// only the controller moves the start of such a log. The newest record before the disk's has the time `earlier_ms`.
    pub fn expired_end(&self, earlier_ms: i64, now_ms: i64) -> Result<Option<Offset>, StorageError> {
        self.expired_end_by(&self.config(), earlier_ms, now_ms)
    }

    /// [`Self::expired_end`] by the retention in `config`, of any log.
    pub fn expired_end_by(
        &self,
        config: &LogConfig,
        earlier_ms: i64,
        now_ms: i64,
    ) -> Result<Option<Offset>, StorageError> {
        let mut end = None;
        let mut passed_bytes = 0;
        for index in 0.. {
            let state = self.lock_answering()?;
            let log_bytes = state.size_bytes().saturating_sub(passed_bytes);
            let front = Front::at(&state, index).filter(|it| end.is_none_or(|end| it.segment.base_offset() == end));
            drop(state);
            let Some(front) = front.filter(|it| self.has_expired(it, log_bytes, config, now_ms, earlier_ms)) else {
                break;
            };
            end = Some(front.end_offset);
            passed_bytes += u64::from(front.size);
        }
        Ok(end)
    }

    /// Whether the first segment of a log of `log_bytes` is beyond `retention.bytes` or `retention.ms`. It does not expire by
    /// its age before the records in front of it do, of which the newest has the time `earlier_ms`.
    fn has_expired(&self, front: &Front, log_bytes: u64, config: &LogConfig, now_ms: i64, earlier_ms: i64) -> bool {
        let oldest_ms = now_ms.saturating_sub(config.retention_ms);
        let is_older_than = |time_ms| earlier_ms < time_ms && self.is_older_than(time_ms, &front.segment, &front.dir);
        let is_large = || front.is_beyond(config.retention_bytes, log_bytes);
        let is_old = || config.retention_ms >= 0 && is_older_than(oldest_ms);
        if !(config.cleanup.delete && (is_large() || is_old())) {
            return false;
        }
        let has_expired_with = |holds: &[RetentionHold]| {
            let is_spared = spared_ms(holds, front.end_offset)
                .is_some_and(|ms| now_ms < spared_until_ms(&front.segment, &front.dir, ms));
            let is_held = || match extra_ms(holds, front.end_offset) {
                0 => false,
                extra_ms => !is_older_than(oldest_ms.saturating_sub(extra_ms)),
            };
            (is_large() && !is_spared) || (is_old() && !is_held())
        };
        let holds = self.holds_on_disk();
        let has_expired = has_expired_with(&holds);
        if !has_expired && has_expired_with(&without_firm(&holds)) {
            self.note_overdue(front.end_offset);
        }
        has_expired
    }

    /// Notes that only firm holds keep the records before `end`.
    pub fn note_overdue(&self, end: Offset) {
        self.overdue_end.store(end.get(), Ordering::Relaxed);
    }

    /// The end of the records that retention has last left to firm holds, under the present configuration.
    pub fn overdue_end(&self) -> Option<Offset> {
        Some(Offset(self.overdue_end.load(Ordering::Relaxed))).filter(|end| *end > Offset(0))
    }

    /// Deletes the first segment as long as `expired` returns true for it. Returns the number of deleted segments.
    fn delete_front(
        &self,
        config: &LogConfig,
        now_ms: i64,
        expired: impl Fn(&Front, Offset, u64) -> Result<bool, StorageError>,
    ) -> Result<usize, StorageError> {
        let mut deleted = 0;
        loop {
            let (front, log_start, log_bytes) = {
                let state = self.lock_answering()?;
                if state.closed {
                    return Ok(deleted);
                }
                (Front::at(&state, 0), state.log_start, state.size_bytes())
            };
            let Some(front) = front else { return Ok(deleted) };
            if !expired(&front, log_start, log_bytes)? {
                return Ok(deleted);
            }
            if !self.delete_segment(&front, config, now_ms)? {
                return Ok(deleted);
            }
            deleted += 1;
        }
    }

    /// Deletes the first segment if it is still the same as `front`. An active segment is rolled before.
    fn delete_segment(&self, front: &Front, config: &LogConfig, now_ms: i64) -> Result<bool, StorageError> {
        // Housekeeping does not wait for a replacement of segments: the next check deletes the segment.
        let Some(_segments) = self.segments.try_lock() else { return Ok(false) };
        let mut state = self.lock_answering()?;
        let _change = self.context.changing();
        if state.closed || !Front::at(&state, 0).is_some_and(|now| now.is_same(front)) {
            return Ok(false);
        }
        if state.sealed.is_empty() {
            let log_end = state.log_end;
            self.roll_to(&mut state, log_end, now_ms)?;
        }
        assert!(state.end_offset_at(0) <= state.high_watermark, "retention would delete uncommitted records");
        if state.sealed.len() == 1 && state.active.size == 0 {
            // Only the name of the empty file preserves the log end over a restart.
            self.make_active_file(&state)?;
        }
        if !state.sealed[0].synced && front.end_offset <= state.flushed_offset {
            self.sync_snapshot(&state.dir, front.end_offset)?;
        }
        // The files are renamed under the lock, because a truncation may create a new segment with this base offset
        // right afterwards. A segment whose file cannot be renamed stays part of the log.
        let dir = std::sync::Arc::clone(&state.dir);
        self.delete_files(&state.sealed[0], &dir, config)?;
        let _ = faults::meet(Operation::SegmentDeleted);
        let gone = state.sealed.edit(|segments| segments.remove(0));
        let first = state.base_offset_at(0);
        if first > state.log_start {
            state.move_log_start(first);
        }
        if self.overdue_end() <= Some(first) {
            self.note_overdue(Offset(0));
        }
        let snapshots = state.producers.delete_snapshots_before(&dir, first);
        self.publish_checked(&state);
        drop(state);
        // The log start has moved, and a checkpoint must record it.
        self.context.on_activity();
        snapshots.map_err(|error| self.fail("deletion of a producer snapshot", error))?;
        tracing::info!(partition = %self.topic_partition, base_offset = %gone.base_offset(), size_bytes = gone.size, "deleting segment");
        Ok(true)
    }

    /// Renames a segment's files and queues them for removal.
    pub(super) fn delete_files(
        &self,
        gone: &SealedSegment,
        dir: &std::path::Path,
        config: &LogConfig,
    ) -> Result<(), StorageError> {
        debug_assert!(self.segments.is_locked(), "a deletion may race with a replacement of segments");
        let files = gone.segment.rename_deleted(dir).map_err(|error| self.fail("deletion of a segment", error))?;
        gone.segment.close();
        let delay_ms = i64::try_from(config.file_delete_delay_ms).unwrap_or(i64::MAX);
        self.context.defer_deletion(PendingDeletion { delay_ms, files });
        Ok(())
    }
}

/// The end of a firm hold on a segment. It counts from the time of the file, because records may have any timestamp.
pub(super) fn spared_until_ms(sealed: &SealedSegment, dir: &std::path::Path, spared_ms: i64) -> i64 {
    sealed.segment.last_write_ms(dir).map_or(i64::MAX, |written_ms| written_ms.saturating_add(spared_ms))
}

/// The first segment of a log, as a retention rule sees it.
struct Front {
    segment: SealedSegment,
    size: u32,
    end_offset: Offset,
    dir: std::sync::Arc<std::path::Path>,
    generation: u32,
}

impl Front {
    /// The segment that is first once `index` others are gone, unless it is an empty active one or ends above the high
    /// watermark.
    fn at(state: &State, index: usize) -> Option<Self> {
        let exists = index < state.sealed.len() + usize::from(state.active.size > 0);
        (exists && state.end_offset_at(index) <= state.high_watermark).then(|| Self::segment(state, index))
    }

    fn segment(state: &State, index: usize) -> Self {
        let segment = if index < state.sealed.len() { state.sealed[index].clone() } else { state.active.seal() };
        let (end_offset, dir) = (state.end_offset_at(index), std::sync::Arc::clone(&state.dir));
        Self { size: segment.size, segment, end_offset, dir, generation: state.generation }
    }

    /// Whether a log of `log_bytes` keeps `limit_bytes` without this segment. A negative limit is none.
    fn is_beyond(&self, limit_bytes: i64, log_bytes: u64) -> bool {
        u64::try_from(limit_bytes).is_ok_and(|limit| log_bytes.saturating_sub(u64::from(self.size)) >= limit)
    }

    /// Whether this segment holds the records of the one that was `judged`, and no others.
    fn is_same(&self, judged: &Self) -> bool {
        self.generation == judged.generation
            && self.segment.segment.is_same(&judged.segment.segment)
            && self.size == judged.size
    }
}

impl State {
    /// Sets the log start to `offset`, and adjusts epochs and producers.
    pub(super) fn move_log_start(&mut self, offset: Offset) {
        self.log_start = offset;
        self.high_watermark = self.high_watermark.max(offset);
        self.epochs.truncate_from_start(offset);
        self.producers.on_log_start_offset_incremented(offset);
    }
}
