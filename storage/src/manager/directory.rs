//! State of one log directory in the manager.
//!
//! Owns the directory's identity (and so its lock), the state that its logs share, the flushers' queues, the number of
//! partitions, and the checkpoint lines of partitions without an open log. Never looks inside a partition.

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use uuid::Uuid;
use weir_protocol::ids::TopicPartition;

use super::checkpoints::{FoundOffsets, LastWritten};
use super::config::HUNG_FLUSH;
use super::flusher::FlushQueue;
use super::forecast::{Forecast, TimeLeft};
use super::letter_case;
use super::spare_room::SpareRoom;
use super::stop_entries::StopEntries;
use crate::context::StorageContext;
use crate::faults::{self, Operation};
use crate::identity::{DirectoryIdentity, LastStop};
use crate::stall::StallWatch;

/// One of `log.dirs`.
pub(super) struct Directory {
    /// Index in the manager's list of directories.
    pub(super) index: usize,
    pub(super) path: PathBuf,
    pub(super) id: Uuid,
    pub(super) last_stop: LastStop,
    /// Whether names that differ only in case are one file.
    pub(super) ignores_case: bool,
    pub(super) identity: Mutex<DirectoryIdentity>,
    pub(super) context: Arc<StorageContext>,
    /// The flushes that acknowledgements wait for.
    pub(super) commits: FlushQueue,
    /// All other flushes, and checkpoints.
    pub(super) flushes: FlushQueue,
    pub(super) partitions: AtomicUsize,
    pub(super) recovery_points: LastWritten,
    pub(super) log_starts: LastWritten,
    pub(super) high_watermarks: LastWritten,
    pub(super) cleaned_offsets: LastWritten,
    pub(super) cleaner_horizons: LastWritten,
    pub(super) stop_entries: StopEntries,
    /// Checkpointed offsets of partitions that were found at the start but are not in service, because they are not
    /// open yet or failed to open. New checkpoints repeat them; without them a later start would take flushed records
    /// for unflushed ones.
    pub(super) found: Mutex<HashMap<TopicPartition, FoundOffsets>>,
    /// Partitions whose folders are gone, but which the checkpoints on disk may still name. A new partition of the same
    /// name must not get their offsets. Emptied with each checkpoint.
    pub(super) retired: Mutex<HashSet<TopicPartition>>,
    /// Held while the offsets of the logs are read and written to a file, so that older offsets never replace newer
    /// ones.
    pub(super) checkpointing: Mutex<()>,
    /// Whether the file with the recovery points was readable at the start.
    recovery_points_known: AtomicBool,
    loaded: AtomicBool,
    /// Whether the controller knows how the previous process left the directory.
    is_past_told: AtomicBool,
    stall: Mutex<StallWatch>,
    /// The bytes that clients could still write at the last look at the disk.
    pub(super) room_bytes: AtomicU64,
    /// Of the bytes that clients may still write.
    forecast: Mutex<Forecast>,
    pub(super) spare: SpareRoom,
    /// Handle for `syncfs`. It is opened with the directory, so that it reports every write-back that fails from then
    /// on.
    handle: File,
    /// Held during `syncfs`. The kernel reports a failure to only one of two calls on the same handle.
    syncing: Mutex<()>,
}

impl Directory {
    /// Fails if the folder cannot be opened, be it for want of file handles: a handle that is opened later would not be
    /// told of the write-backs that failed before.
    pub(super) fn new(index: usize, identity: DirectoryIdentity, context: Arc<StorageContext>) -> io::Result<Self> {
        let handle = faults::meet(Operation::Open).and_then(|()| File::open(identity.path()))?;
        let spare = SpareRoom::of(identity.path());
        Ok(Self {
            index,
            path: identity.path().to_owned(),
            id: identity.directory_id(),
            last_stop: identity.last_stop(),
            ignores_case: letter_case::is_ignored_in(identity.path()),
            identity: Mutex::new(identity),
            context,
            commits: FlushQueue::default(),
            flushes: FlushQueue::default(),
            partitions: AtomicUsize::new(0),
            recovery_points: LastWritten::default(),
            log_starts: LastWritten::default(),
            high_watermarks: LastWritten::default(),
            cleaned_offsets: LastWritten::default(),
            cleaner_horizons: LastWritten::default(),
            stop_entries: StopEntries::default(),
            found: Mutex::default(),
            retired: Mutex::default(),
            checkpointing: Mutex::default(),
            recovery_points_known: AtomicBool::new(false),
            loaded: AtomicBool::new(false),
            is_past_told: AtomicBool::new(false),
            stall: Mutex::default(),
            room_bytes: AtomicU64::new(0),
            forecast: Mutex::default(),
            spare,
            handle,
            syncing: Mutex::default(),
        })
    }

    /// Makes everything on the directory's file system durable. A failure takes the directory offline.
    pub(super) fn sync_file_system(&self) -> io::Result<()> {
        let _syncing = self.syncing.lock();
        if let Some(reason) = self.context.offline_reason() {
            return Err(io::Error::other(format!("log directory {} is offline: {reason}", self.path.display())));
        }
        faults::meet(Operation::Sync)
            .and_then(|()| self.context.syncs.run(|| weir_os::sync_file_system(&self.handle)))
            .inspect_err(|error| self.context.take_offline("sync of the file system", error))
    }

    /// Has background work on this disk give way, until the result is dropped.
    pub(super) fn disk_request(&self) -> weir_os::budget::disk::Request {
        weir_os::budget::disk::Request::for_device(self.context.device())
    }

    /// Whether the disk works, answers and has room.
    pub(super) fn is_serving(&self) -> bool {
        self.context.is_available() && !self.context.is_out_of_room()
    }

    /// Notes the number of bytes that clients may still write. Returns how long they last if that is news.
    pub(super) fn note_room(&self, now_ms: i64, bytes: u64) -> Option<TimeLeft> {
        self.room_bytes.store(bytes, Ordering::Relaxed);
        self.forecast.lock().note(now_ms, bytes)
    }

    /// The time until produce is refused, at the present rate. Zero while it is refused, `None` if it will not be within
    /// a day.
    pub(super) fn full_in(&self) -> Option<TimeLeft> {
        if self.context.is_full() { Some(TimeLeft(Duration::ZERO)) } else { self.forecast.lock().lasts() }
    }

    /// Checks whether the disk has stopped answering, or answers again; returns whether that changed.
    pub(super) fn look_for_stall(&self, now: Instant, patience: Duration) -> bool {
        // Appends that wait at the limit of unflushed bytes never reach the disk, so only the fsync shows that it hangs.
        let hangs = |began| now.saturating_duration_since(began) >= HUNG_FLUSH;
        let stalled = self.stall.lock().look(now, self.context.progress(), patience)
            || self.context.has_max_unflushed_bytes() && self.context.syncs.earliest_start().is_some_and(hangs);
        if self.context.is_offline() || stalled == self.context.is_stalled() {
            return false;
        }
        self.context.set_stalled(stalled);
        let dir = self.path.display();
        if stalled {
            tracing::error!(%dir, patience_ms = patience.as_millis(), "the disk of a log directory does not answer: other brokers serve its partitions until it does");
        } else {
            tracing::warn!(%dir, "the disk of a log directory answers again: its partitions are served again");
        }
        true
    }

    /// Notes that a partition's folder is gone or has another name.
    pub(super) fn forget(&self, partition: &TopicPartition) {
        self.found.lock().remove(partition);
        if let Some(entry) = self.stop_entries.get(partition) {
            entry.void();
        }
        self.retired.lock().insert(partition.clone());
    }

    /// Makes the names of the folders durable. Opens no file, so no shortage can keep it from that.
    pub(super) fn sync(&self) -> io::Result<()> {
        faults::meet(Operation::Sync)?;
        self.context.syncs.run(|| self.handle.sync_all())
    }

    pub(super) fn set_recovery_points_known(&self, known: bool) {
        self.recovery_points_known.store(known, Ordering::Release);
    }

    pub(super) fn are_recovery_points_known(&self) -> bool {
        self.recovery_points_known.load(Ordering::Acquire)
    }

    /// Whether every partition found at the start is in service, set aside or deleted.
    pub(super) fn is_whole(&self) -> bool {
        self.is_loaded() && self.found.lock().is_empty()
    }

    /// Notes that the controller knows how the previous process left the directory.
    pub(super) fn acknowledge_last_stop(&self) {
        self.is_past_told.store(true, Ordering::Release);
        self.record_boot();
    }

    /// Writes the boot id into the directory, once the next start may trust it. On a full disk the next checkpoint
    /// tries again. If the process dies before that, the next start assumes a power cut and checks more.
    pub(super) fn record_boot(&self) {
        if !self.is_past_told.load(Ordering::Acquire) || !self.is_whole() || self.context.is_offline() {
            return;
        }
        if let Err(error) = self.identity.lock().record_boot_id() {
            self.context.fail("writing the boot id", &error);
        }
        if self.context.is_offline() {
            // The directory may have failed after the check above.
            self.context.disown_boot();
        }
    }

    /// Whether the load has finished: every partition found was opened, was set aside or failed to open.
    pub(super) fn is_loaded(&self) -> bool {
        self.loaded.load(Ordering::Acquire)
    }

    pub(super) fn set_loaded(&self) {
        // The load has emptied the map, which would keep its memory.
        self.found.lock().shrink_to_fit();
        self.loaded.store(true, Ordering::Release);
    }
}
