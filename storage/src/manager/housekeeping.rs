//! Periodic tasks: retention, expiry of producers, removal of files, `flush.ms`, and requests to the flushers for
//! checkpoints and disk checks. Tells the log cleaner that logs have changed.
//!
//! Owns the schedule. [`Schedule::run`] takes the current time, does the tasks that are due, and returns the time of
//! the next one. That time comes from a monotonic clock; only the ages of records and producers are measured by the
//! wall clock. An idle node wakes only to check retention and producers: the first change after a rest schedules the
//! checkpoints. Never fsyncs, which the flushers do.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_protocol::ids::TopicPartition;

use super::config::{DISK_FULL_CHECK_MS, PRODUCER_EXPIRATION_CHECK_MS};
use super::directory::Directory;
use super::flusher::Waiting;
use super::state::{DueFolder, Shared};
use crate::absent::if_there;
use crate::log::Log;

/// Time after which retention pauses between two logs, so that the other tasks get their turn: it may have to read
/// segments.
const RETENTION_TURN_MS: i64 = 100;

/// Interval of retention while a directory is full: nothing but deletions makes room.
const RETENTION_WHEN_FULL_MS: i64 = 10_000;

/// Delay before a flush is requested again if the queue was full or the log's last request still waits.
const FLUSH_RETRY_MS: i64 = 100;

/// The time at which each task is due, by the monotonic clock; `None` until something changes.
#[derive(Debug)]
pub(super) struct Schedule {
    retention: i64,
    /// The logs that the current retention check has still to visit.
    to_expire: Vec<Arc<Log>>,
    producers: i64,
    checkpoint: Option<i64>,
    high_watermarks: Option<i64>,
    flush: Option<i64>,
    disk: Option<i64>,
    /// The logs with a `flush.ms` and unflushed records.
    aging: HashMap<TopicPartition, Aging>,
}

/// A log with a `flush.ms` and unflushed records.
#[derive(Debug, Default)]
struct Aging {
    /// The time at which the records must be flushed.
    due_ms: i64,
    /// A request to flush the log holds a clone of this until it is answered. No second request is made meanwhile, so
    /// requests do not pile up behind a slow flusher.
    request: Arc<()>,
}

impl Schedule {
    pub(super) fn new(shared: &Shared, now_ms: i64) -> Self {
        Self {
            retention: now_ms.saturating_add(shared.config.initial_task_delay_ms),
            to_expire: Vec::new(),
            producers: now_ms + PRODUCER_EXPIRATION_CHECK_MS,
            checkpoint: None,
            high_watermarks: None,
            flush: None,
            disk: None,
            aging: HashMap::new(),
        }
    }

    /// Does the tasks that are due at `now_ms`; returns the time of the next one.
    pub(super) fn run(&mut self, shared: &Shared, now_ms: i64) -> i64 {
        if shared.directories.iter().any(|directory| directory.context.take_broken_holds()) {
            // The disk could fill before the next regular check.
            self.retention = now_ms;
        }
        if now_ms >= self.retention && self.to_expire.is_empty() {
            self.to_expire = shared.online();
            self.retention = now_ms.saturating_add(shared.config.retention_check_interval_ms);
            // Other programs may use up the space of a node at rest.
            shared.directories.iter().for_each(|directory| directory.flushes.ask(|round| round.look_at_disk = true));
        }
        self.apply_retention(shared, now_ms);
        if now_ms >= self.producers {
            expire_producers(shared);
            self.producers = now_ms + PRODUCER_EXPIRATION_CHECK_MS;
        }
        if due(&mut self.flush, now_ms) {
            self.flush_aged(shared, now_ms);
        }
        self.watch_changes(shared, now_ms);
        if due(&mut self.checkpoint, now_ms) {
            for directory in &shared.directories {
                directory.flushes.ask(|round| (round.complete, round.checkpoint) = (true, true));
            }
        }
        if due(&mut self.high_watermarks, now_ms) {
            for directory in shared.directories.iter().filter(|directory| directory.context.take_activity()) {
                directory.flushes.ask(|round| (round.high_watermarks, round.look_at_disk) = (true, true));
                shared.cleaning.note_change();
            }
        }
        if due(&mut self.disk, now_ms) {
            for directory in shared.directories.iter().filter(|directory| directory.context.is_full()) {
                directory.flushes.ask(|round| round.relieve = true);
                // The cleaner takes logs with fewer dirty bytes on a full disk, so it has to look again.
                shared.cleaning.note_change();
            }
        }
        if shared.directories.iter().any(|directory| directory.context.is_full()) {
            self.disk.get_or_insert(now_ms + DISK_FULL_CHECK_MS);
            self.retention = self.retention.min(now_ms + RETENTION_WHEN_FULL_MS);
        }
        let deletion = remove_due(shared, now_ms);
        for directory in shared.directories.iter().filter(|it| it.context.is_available() && it.context.is_crowded()) {
            super::hidden::make_room(shared, directory, now_ms);
        }
        let unfinished = (!self.to_expire.is_empty()).then_some(now_ms);
        let optional = [self.checkpoint, self.high_watermarks, self.flush, self.disk, deletion, unfinished];
        optional.into_iter().flatten().chain([self.retention, self.producers]).min().unwrap_or(i64::MAX)
    }

    /// Deletes expired segments, log after log, for [`RETENTION_TURN_MS`] from `now_ms` on.
    fn apply_retention(&mut self, shared: &Shared, now_ms: i64) {
        while let Some(log) = self.to_expire.pop() {
            if shared.is_closed() {
                return self.to_expire.clear();
            }
            if !log.context().is_available() {
                continue;
            }
            match log.delete_expired_segments(shared.expiry_ms()) {
                Ok(segments) => shared.metrics.segments_deleted.add(segments as u64),
                Err(error) => tracing::warn!(partition = %log.topic_partition(), %error, "retention failed"),
            }
            if shared.monotonic_ms().saturating_sub(now_ms) >= RETENTION_TURN_MS {
                return;
            }
        }
    }

    /// Schedules the checkpoints, and the scan for `flush.ms`, one interval after the first change that follows a rest.
    /// The scans go on while a directory is marked as active, because further appends do not wake this thread.
    fn watch_changes(&mut self, shared: &Shared, now_ms: i64) {
        if !shared.directories.iter().any(|directory| directory.context.is_active()) {
            return;
        }
        let config = &shared.config;
        self.checkpoint.get_or_insert(now_ms.saturating_add(config.checkpoint_interval_ms));
        self.high_watermarks.get_or_insert(now_ms.saturating_add(config.high_watermark_checkpoint_interval_ms));
        let flush_ms = shared.flush_ms.load(Ordering::Relaxed);
        if flush_ms != i64::MAX {
            let scan = now_ms.saturating_add(flush_ms);
            self.flush = Some(self.flush.map_or(scan, |at| at.min(scan)));
        }
    }

    /// Requests a flush of each log whose unflushed records have reached its `flush.ms`. A log stays on the schedule
    /// until its records are flushed, because the request may be refused, and the disk may not answer.
    fn flush_aged(&mut self, shared: &Shared, now_ms: i64) {
        let scan_ms = shared.flush_ms.load(Ordering::Relaxed);
        let mut known = std::mem::take(&mut self.aging);
        for log in shared.online() {
            let flush_ms = log.config().flush_ms.max(1);
            if flush_ms == i64::MAX || log.unflushed_bytes() == 0 || log.context().is_offline() {
                continue;
            }
            // A scan finds records at most one scan interval after they were written, so this interval is subtracted
            // from the wait.
            let found = || Aging { due_ms: now_ms.saturating_add(flush_ms - scan_ms), ..Aging::default() };
            let partition = log.topic_partition().clone();
            let mut aging = known.remove(&partition).unwrap_or_else(found);
            if aging.due_ms <= now_ms {
                let is_requested = Arc::strong_count(&aging.request) == 1 && ask_flush(shared, log, &aging.request);
                let wait_ms = if is_requested { flush_ms } else { flush_ms.min(FLUSH_RETRY_MS) };
                aging.due_ms = now_ms.saturating_add(wait_ms);
            }
            self.aging.insert(partition, aging);
        }
        self.flush = self.aging.values().map(|aging| aging.due_ms).min();
    }
}

/// Whether the task is due; a due task is taken off the schedule.
fn due(task: &mut Option<i64>, now_ms: i64) -> bool {
    task.take_if(|at| *at <= now_ms).is_some()
}

/// Requests a flush, which drops its copy of `request` when it is answered. Returns `false` if the queue is full.
fn ask_flush(shared: &Shared, log: Arc<Log>, request: &Arc<()>) -> bool {
    let Some(directory) = shared.directory_of(&log) else { return false };
    let (up_to, request) = (log.log_end_offset(), Arc::clone(request));
    directory.flushes.push(Waiting { log, up_to, waker: Some(Box::new(move |_| drop(request))) }).is_ok()
}

fn expire_producers(shared: &Shared) {
    let now_ms = shared.now_ms();
    for log in shared.online() {
        shared.metrics.producers_expired.add(log.remove_expired_producers(now_ms) as u64);
    }
}

/// Removes the files and folders that are due. In a full directory all are due. Returns the time of the next removal.
fn remove_due(shared: &Shared, now_ms: i64) -> Option<i64> {
    let mut next: Option<i64> = None;
    for directory in shared.directories.iter().filter(|directory| directory.context.is_available()) {
        remove_files(directory, now_ms, directory.context.is_full());
        next = next.into_iter().chain(directory.context.next_deletion_ms()).min();
    }
    let full = || shared.directories.iter().filter(|directory| directory.context.is_full());
    let lies_in_full = |path: &Path| full().any(|directory| path.starts_with(&directory.path));
    let is_due = |folder: &mut DueFolder| folder.due_ms <= now_ms || lies_in_full(&folder.path);
    let due: Vec<_> = shared.deletions.lock().extract_if(.., is_due).collect();
    for folder in due {
        report_removal(&folder.path, fs::remove_dir_all(&folder.path));
    }
    let folders = shared.deletions.lock().iter().map(|folder| folder.due_ms).min();
    next.into_iter().chain(folders).min()
}

/// Removes the deleted files of a directory that are due, or all of them if room `is_short`. A reader that still uses a
/// file has it open.
pub(super) fn remove_files(directory: &Directory, now_ms: i64, is_short: bool) {
    let context = &directory.context;
    let due = if is_short { context.take_all_deletions() } else { context.take_due_deletions(now_ms) };
    for file in due.into_iter().flat_map(|deletion| deletion.files) {
        report_removal(&file, fs::remove_file(&file));
    }
}

/// Logs a removal that failed. The next start tries again.
pub(super) fn report_removal(path: &Path, outcome: io::Result<()>) {
    if let Err(error) = if_there(outcome) {
        tracing::warn!(path = %path.display(), %error, "cannot remove a deleted file or folder; it stays until the next start");
    }
}
