//! Keeps compacted logs small: chooses the next log to clean, and runs the passes over it ([`crate::cleaner`]).
//!
//! Owns the cleaner's threads, its settings, and what is remembered of each log. `choice` decides about one log, `look`
//! asks it about all and prepares those that are due, `pass` cleans one. `agenda` tells when to look again, `throttle`
//! how long to wait for the disk, `status` what is said about a log. Corresponds to
//! Kafka's `LogCleaner` and `LogCleanerManager`.
//!
//! A pass ends within one buffer when the log is deleted, moved or cut below what was committed, when its directory
//! fails, and when the node stops. It leaves nothing to repair: the next pass repeats what is not done. How far a log
//! was cleaned is in Kafka's `cleaner-offset-checkpoint`; what is lost from it is cleaned again.
//!
//! # Compaction
//!
//! 1. After a change, a thread of the cleaner asks `choice.rs` about each compacted log. For those that are due,
//!    `look.rs` closes the active segment and makes everything durable, recovery points included.
//! 2. `pass.rs` runs one pass over a log. The pass finds the records that a later one replaces, and writes segments
//!    without them.
//! 3. `log/replace.rs` puts each new segment in the place of the old ones, in one step for readers, followers and a
//!    start.
//! 4. The offset up to which the log is clean goes to the checkpoint. Other replicas ask for it before they remove a
//!    tombstone.

mod agenda;
mod choice;
mod look;
mod memory;
mod pass;
mod status;
mod throttle;

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard, RwLock};
use weir_os::budget::{self, Kind};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::NO_TIMESTAMP;

pub use status::{CleaningStatus, LastPass, NextPass};

use super::config::{CleanerConfig, MAX_CLEANER_THREADS};
use super::state::Shared;
use crate::config::LogConfig;
use crate::log::{Dirt, DirtySegment, Log};
use agenda::Agenda;
use choice::{Demands, choose};
use memory::Memory;
use throttle::Throttle;

/// The shortest time between two looks, whatever `log.cleaner.backoff.ms` says.
const LEAST_BACKOFF_MS: i64 = 100;

/// The cleaner's state. No lock is held while a disk works.
pub(super) struct Cleaning {
    config: RwLock<CleanerConfig>,
    throttle: Mutex<Throttle>,
    work: Mutex<Work>,
    /// Wakes the threads when there may be something to do.
    wake: Condvar,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

#[derive(Default)]
struct Work {
    agenda: Agenda,
    /// Number of looks that have begun.
    looks: u64,
    /// The logs that are due, the most urgent one last.
    due: Vec<Arc<Log>>,
    /// Number of the look that has found and prepared them.
    due_since: u64,
    /// Whether the last look has found more than `due` held.
    has_more: bool,
    is_looking: bool,
    /// Whether the node has had a compacted log since its start. No thread runs before.
    is_needed: bool,
    /// The indexes of the threads that run.
    threads: BTreeSet<usize>,
    memories: HashMap<TopicPartition, Memory>,
    highest_dirty_ratio: f64,
}

/// State of the log cleaner, for metrics.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CleanerState {
    /// The highest share of dirty bytes that any compacted log had at the last look.
    pub highest_dirty_ratio: f64,
    /// Time since the logs were last looked at, 0 while there is no reason to look again.
    pub since_look_ms: i64,
}

impl Cleaning {
    pub(super) fn new(config: CleanerConfig) -> Self {
        Self {
            config: RwLock::new(config),
            throttle: Mutex::default(),
            work: Mutex::default(),
            wake: Condvar::new(),
            threads: Mutex::default(),
        }
    }

    /// Changes the settings. The caller starts the threads that are missing; those that are too many end by themselves.
    pub(super) fn set_config(&self, config: CleanerConfig) {
        if std::mem::replace(&mut *self.config.write(), config.clone()) != config {
            self.look_soon();
        }
    }

    /// Number of threads that the settings ask for.
    fn threads_count(&self) -> usize {
        let config = self.config.read();
        if config.enable { config.threads.min(MAX_CLEANER_THREADS) } else { 0 }
    }

    fn backoff_ms(&self) -> i64 {
        self.config.read().backoff_ms.max(LEAST_BACKOFF_MS)
    }

    /// Notes that something has changed that may make a log due.
    pub(super) fn note_change(&self) {
        self.work.lock().agenda.note_change();
        self.wake.notify_all();
    }

    /// Has the logs looked at without a delay.
    pub(super) fn look_soon(&self) {
        self.work.lock().agenda.ask();
        self.wake.notify_all();
    }

    /// Notes that the node has a compacted log. The caller starts the threads.
    pub(super) fn note_compacted_log(&self) {
        self.work.lock().is_needed = true;
    }

    /// Starts the threads that the settings ask for and that do not run, if there is a compacted log.
    pub(super) fn start_threads(shared: &Arc<Shared>) -> io::Result<()> {
        const STACK_BYTES: usize = 1024 * 1024;
        let cleaning = &shared.cleaning;
        if !cleaning.work.lock().is_needed {
            return Ok(());
        }
        for index in 0..cleaning.threads_count() {
            if !cleaning.work.lock().threads.insert(index) {
                continue;
            }
            let worker = Arc::clone(shared);
            let thread = std::thread::Builder::new().name(format!("weir-clean-{index}")).stack_size(STACK_BYTES);
            let started = thread.spawn(move || worker.cleaning.run(&worker, index)).inspect_err(|_| {
                cleaning.work.lock().threads.remove(&index);
            })?;
            let mut threads = cleaning.threads.lock();
            threads.retain(|thread| !thread.is_finished());
            threads.push(started);
        }
        Ok(())
    }

    /// Wakes all threads after the manager was closed, and returns them.
    pub(super) fn end_threads(&self) -> Vec<JoinHandle<()>> {
        self.look_soon();
        std::mem::take(&mut *self.threads.lock())
    }

    /// A cleaner thread.
    fn run(&self, shared: &Shared, index: usize) {
        budget::join(Kind::Compaction);
        while let Some(log) = self.next(shared, index) {
            pass::run(shared, &log, Some(index));
        }
    }

    /// Whether the thread with this index is to go on.
    fn needs(&self, thread: usize) -> bool {
        thread < self.threads_count()
    }

    /// Waits for a log that is due. `None` when the thread is to end.
    fn next(&self, shared: &Shared, thread: usize) -> Option<Arc<Log>> {
        let mut work = self.work.lock();
        loop {
            if shared.is_closed() || !self.needs(thread) {
                work.threads.remove(&thread);
                // Another thread takes over what this one would have done next.
                self.wake.notify_all();
                return None;
            }
            let now_ms = shared.monotonic_ms();
            let look_ms = work.agenda.next_look_ms(self.backoff_ms()).filter(|_| !work.is_looking);
            if look_ms.is_some_and(|at| at <= now_ms) {
                work.is_looking = true;
                work.begin_look();
                MutexGuard::unlocked(&mut work, || look::look(shared));
                work.is_looking = false;
                self.wake.notify_all();
            } else if let Some(log) = work.take_due() {
                return Some(log);
            } else if let Some(at) = look_ms {
                let wait = Duration::from_millis(at.saturating_sub(now_ms).unsigned_abs());
                self.wake.wait_for(&mut work, wait);
            } else {
                self.wake.wait(&mut work);
            }
        }
    }

    /// Does every pass that is due, on this thread. Returns the time of the next one, by the monotonic clock.
    pub(super) fn clean_due(&self, shared: &Shared, now_ms: i64) -> i64 {
        let take_due = || self.work.lock().take_due();
        let mut has_progress = self.threads_count() > 0;
        while has_progress {
            self.work.lock().begin_look();
            look::look(shared);
            has_progress = false;
            while let Some(log) = take_due() {
                has_progress |= pass::run(shared, &log, None);
            }
        }
        self.work.lock().agenda.next_look_ms(self.backoff_ms()).map_or(i64::MAX, |at| at.max(now_ms))
    }

    /// Requests a pass over a log. Fails with the reason why there can be none.
    pub(super) fn request(&self, log: &Arc<Log>) -> Result<(), String> {
        if !log.config().cleanup.compact {
            return Err("its cleanup.policy is not compact".to_owned());
        }
        if log.config().defers_compaction {
            return Err("its change to compact can still be undone: `weir undo ID --purge` makes it final".to_owned());
        }
        if self.threads_count() == 0 {
            return Err(
                "the log cleaner is off on this broker: set log.cleaner.enable and log.cleaner.threads".to_owned()
            );
        }
        if log.are_segments_kept() {
            return Err("it is being moved to another log directory: try again after that".to_owned());
        }
        if let Some(reason) = log.context().unavailable_reason() {
            return Err(format!("its log directory is out of service: {reason}"));
        }
        let mut work = self.work.lock();
        let next_look = work.looks + 1;
        work.memory(log).requested = Some(next_look);
        drop(work);
        self.look_soon();
        Ok(())
    }

    /// State of a log; `None` if it is not compacted. Reads no file, and waits for no lock that is held meanwhile.
    pub(super) fn status(&self, log: &Arc<Log>) -> Option<CleaningStatus> {
        let config = log.config();
        if !config.cleanup.compact {
            return None;
        }
        let work = self.work.lock();
        let memory = work.memories.get(log.topic_partition()).filter(|memory| memory.is_of(log));
        let next = match memory {
            _ if self.threads_count() == 0 => NextPass::Never,
            Some(memory) if memory.is_running => NextPass::Running,
            Some(memory) if memory.requested.is_some() => NextPass::Now,
            Some(Memory { choice: Some(choice), .. }) => choice.next.clone(),
            _ => next_of_unknown(log, &config),
        };
        let clean_bytes = memory.map_or(0, |memory| memory.clean_bytes).min(log.size_bytes());
        Some(CleaningStatus {
            cleaned_to: log.cleaned_mark().certain().max(log.log_start_offset()),
            clean_bytes,
            dirty_bytes: log.size_bytes().saturating_sub(clean_bytes),
            last: memory.and_then(|memory| memory.last.clone()),
            next,
            unreadable: memory.map_or_else(Vec::new, |memory| memory.unreadable.clone().into_iter().collect()),
        })
    }

    /// The state of the cleaner as a whole.
    pub(super) fn state(&self, now_ms: i64) -> CleanerState {
        let work = self.work.lock();
        let since_look_ms = if work.is_needed { work.agenda.overdue_ms(now_ms) } else { 0 };
        CleanerState { highest_dirty_ratio: work.highest_dirty_ratio, since_look_ms }
    }

    /// The logs of which a part cannot be cleaned until an operator does something.
    pub(super) fn uncleanable(&self, now_ms: i64) -> Vec<Arc<Log>> {
        let work = self.work.lock();
        let uncleanable = work.memories.values().filter(|memory| memory.is_uncleanable(now_ms));
        uncleanable.filter_map(Memory::log).collect()
    }
}

/// The next pass over a log of which nothing is remembered, because it is small and was never cleaned.
fn next_of_unknown(log: &Log, config: &LogConfig) -> NextPass {
    let all = DirtySegment {
        base_offset: log.log_start_offset(),
        end_offset: log.log_end_offset(),
        size_bytes: u32::try_from(log.size_bytes()).unwrap_or(u32::MAX),
        first_ms: NO_TIMESTAMP,
        largest_ms: NO_TIMESTAMP,
        is_active: true,
    };
    let dirt = Dirt { segments: vec![all], last_stable_offset: log.last_stable_offset(), ..Dirt::default() };
    choose(&dirt, config, &Demands::default(), 0).next
}

impl Work {
    fn begin_look(&mut self) {
        self.agenda.begin_look();
        self.looks += 1;
    }

    /// The cleaner's memory of a log in service. Creates it if there is none.
    fn memory(&mut self, log: &Arc<Log>) -> &mut Memory {
        let memory = self.memories.entry(log.topic_partition().clone()).or_default();
        if !memory.is_of(log) {
            *memory = Memory::new(log);
        }
        memory
    }

    /// The cleaner's memory of the log, if it has one.
    fn known(&mut self, log: &Arc<Log>) -> Option<&mut Memory> {
        self.memories.get_mut(log.topic_partition()).filter(|memory| memory.is_of(log))
    }

    /// Takes the most urgent log that no thread cleans, for a pass that begins now.
    fn take_due(&mut self) -> Option<Arc<Log>> {
        let due_since = self.due_since;
        while let Some(log) = self.due.pop() {
            if self.due.is_empty() && std::mem::take(&mut self.has_more) {
                self.agenda.ask();
            }
            if let Some(memory) = self.known(&log).filter(|memory| !memory.is_running) {
                memory.is_running = true;
                memory.answers_request = memory.requested.take_if(|look| *look <= due_since).is_some();
                return Some(log);
            }
        }
        None
    }
}
