//! State that the manager's threads share.
//!
//! Owns the map of partitions and the folders that wait for removal. Lock order: a thread that holds a log's lock may
//! take the lock of the alarm or of a flush queue, never the other way round. The map's lock is never held across a
//! disk operation. A thread that holds it may take the lock of the moves, not the other way round.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, RwLock};
use weir_protocol::ids::TopicPartition;

use super::cleaning::Cleaning;
use super::config::{Clock, LogManagerConfig};
use super::directory::Directory;
use super::futures::FutureReplica;
use super::hidden::{self, HiddenFolder};
use super::metrics::LogManagerMetrics;
use crate::log::Log;

/// A partition that was found or created on this node.
#[derive(Clone)]
pub(super) enum Slot {
    /// Being opened, created or deleted.
    Loading { directory: usize },
    /// In service.
    Online { directory: usize, log: Arc<Log> },
    /// Found at start, but could not be opened. With `may_open` the cause was a shortage, and the next request for the
    /// partition tries again.
    Failed { directory: usize, reason: Arc<str>, may_open: bool },
}

impl Slot {
    pub(super) fn directory(&self) -> usize {
        match self {
            Self::Loading { directory } | Self::Online { directory, .. } | Self::Failed { directory, .. } => *directory,
        }
    }
}

/// A renamed folder that is removed at `due_ms` of the monotonic clock.
pub(super) struct DueFolder {
    pub(super) due_ms: i64,
    pub(super) path: PathBuf,
}

pub(super) struct Shared {
    pub(super) config: LogManagerConfig,
    pub(super) directories: Vec<Arc<Directory>>,
    pub(super) logs: RwLock<HashMap<TopicPartition, Slot>>,
    /// Copies of the partitions that are being moved to another directory.
    pub(super) futures: Mutex<HashMap<TopicPartition, FutureReplica>>,
    pub(super) deletions: Mutex<Vec<DueFolder>>,
    pub(super) hidden: Mutex<HashMap<hidden::Key, HiddenFolder>>,
    /// See [`super::LogManager::set_expiry_clock`].
    pub(super) expiry_clock: OnceLock<Clock>,
    pub(super) metrics: LogManagerMetrics,
    pub(super) alarm: Arc<Alarm>,
    pub(super) cleaning: Cleaning,
    /// The smallest `flush.ms` that any partition has had, `i64::MAX` if none has set one.
    pub(super) flush_ms: AtomicI64,
    /// The current `producer.id.expiration.ms`; `config` has the value from the start.
    pub(super) producer_id_expiration_ms: AtomicI64,
    /// Whether every partition on disk is in the map. Until then no partition may be created, because it may already
    /// exist on disk.
    pub(super) surveyed: AtomicBool,
    /// See [`super::LogManager::allow_lean_stop`].
    pub(super) may_stop_lean: AtomicBool,
    pub(super) closed: AtomicBool,
}

impl Shared {
    /// The wall clock, for comparison with timestamps.
    pub(super) fn now_ms(&self) -> i64 {
        (self.config.clock)()
    }

    /// The time by which records expire.
    pub(super) fn expiry_ms(&self) -> i64 {
        self.expiry_clock.get().unwrap_or(&self.config.clock)()
    }

    /// The monotonic clock, for delays.
    pub(super) fn monotonic_ms(&self) -> i64 {
        (self.config.monotonic_clock)()
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// The logs in service in one directory.
    pub(super) fn logs_of(&self, directory: &Directory) -> Vec<Arc<Log>> {
        let logs = self.logs.read();
        let of_directory = logs.values().filter_map(|slot| match slot {
            Slot::Online { directory: index, log } if *index == directory.index => Some(Arc::clone(log)),
            _ => None,
        });
        of_directory.collect()
    }

    /// All logs in service.
    pub(super) fn online(&self) -> Vec<Arc<Log>> {
        let online = |slot: &Slot| if let Slot::Online { log, .. } = slot { Some(Arc::clone(log)) } else { None };
        self.logs.read().values().filter_map(online).collect()
    }

    /// The directory that contains a log.
    pub(super) fn directory_of(&self, log: &Log) -> Option<&Arc<Directory>> {
        self.directories.iter().find(|directory| Arc::ptr_eq(&directory.context, log.context()))
    }

    /// Notes the `flush.ms` of a partition.
    pub(super) fn note_flush_ms(&self, flush_ms: i64) {
        let flush_ms = flush_ms.max(1);
        if self.flush_ms.fetch_min(flush_ms, Ordering::Relaxed) > flush_ms {
            // The next scan for unflushed records may have to come earlier.
            self.alarm.ring();
        }
    }
}

/// Longest sleep of the housekeeping thread, whose next task may be due "never".
const LONGEST_WAIT_MS: i64 = 86_400_000;

/// Wakes the housekeeping thread.
#[derive(Debug, Default)]
pub(super) struct Alarm {
    state: Mutex<AlarmState>,
    wake: Condvar,
}

#[derive(Debug, Default)]
struct AlarmState {
    rung: bool,
    closed: bool,
}

impl Alarm {
    /// Wakes the thread, because something has changed.
    pub(super) fn ring(&self) {
        self.state.lock().rung = true;
        self.wake.notify_one();
    }

    /// Ends the housekeeping.
    pub(super) fn close(&self) {
        self.state.lock().closed = true;
        self.wake.notify_one();
    }

    /// Sleeps until the alarm rings or `wait_ms` have passed; `false` once the alarm is closed.
    pub(super) fn wait(&self, wait_ms: i64) -> bool {
        let deadline = Instant::now() + Duration::from_millis(wait_ms.clamp(0, LONGEST_WAIT_MS) as u64);
        let mut state = self.state.lock();
        while !state.rung && !state.closed {
            if self.wake.wait_until(&mut state, deadline).timed_out() {
                break;
            }
        }
        state.rung = false;
        !state.closed
    }
}
