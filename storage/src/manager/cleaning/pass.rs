//! One pass over one log, and what follows from its outcome.
//!
//! Tells the pass which segments it may replace, gives it time, memory and room on the disk, and ends it when the log
//! or the thread is needed otherwise. Afterwards the log's mark moves, and with it the checkpoint on disk.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use weir_os::budget;
use weir_protocol::ids::Offset;

use super::choice::{Demands, choose};
use super::look;
use super::memory::{Basis, Memory, Setback};
use super::status::LastPass;
use crate::cleaner::{self, CleanError, Cleaned, Interrupted, Pace, Pass};
use crate::log::{CleanedMark, Log};
use crate::manager::directory::Directory;
use crate::manager::disk_space::{DiskSpace, Reserve};
use crate::manager::state::{Shared, Slot};
use crate::manager::{checkpoints, housekeeping};

/// Free space above the reserve of a disk from which replaced segments wait for `file.delete.delay.ms`. With less, a quick
/// pass would fill the disk with them.
const ROOM_FOR_REPLACED_BYTES: u64 = 8 << 30;

/// The demands on a pass that come from earlier passes and from requests.
struct Task {
    demands: Demands,
    /// Whether segments that could not be read are tried again.
    retries: bool,
    /// The segments to leave alone.
    unreadable: BTreeMap<Offset, String>,
    lagging_replicas: Option<Setback>,
}

enum Outcome {
    /// The pass has cleaned from `from` on, and was to come to `to`.
    Cleaned {
        cleaned: Cleaned,
        from: Offset,
        to: Offset,
    },
    /// There is nothing to do yet.
    Early,
    /// As before, tombstones or markers can go only after other replicas were cleaned.
    Waits,
    /// The pass had to end early; see [`Conditions::must_end`].
    Interrupted,
    /// The records are not durable yet, because something is short, or a marker may not be committed yet, or retention has
    /// deleted segments meanwhile.
    Postponed,
    Failed(String),
}

/// The progress that a pass has made.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Nothing,
    /// There was no room for all keys, or for all new segments.
    Part,
    Whole,
}

impl Progress {
    /// The progress of a pass that was to clean `from..to`.
    fn of(cleaned: &Cleaned, from: Offset, to: Offset) -> Self {
        match cleaned.cleaned_to {
            end if end < to && end > from => Self::Part,
            end if end > from || cleaned.records_removed > 0 => Self::Whole,
            _ => Self::Nothing,
        }
    }
}

/// Cleans a log that was taken from the queue. Returns whether that has changed anything.
pub(super) fn run(shared: &Shared, log: &Arc<Log>, thread: Option<usize>) -> bool {
    let (began, now_ms, basis) = (Instant::now(), shared.now_ms(), Basis::of(log));
    let mark = basis.mark;
    let Some(directory) = shared.directory_of(log) else { return false };
    let task = {
        let mut work = shared.cleaning.work.lock();
        let Some(memory) = work.known(log) else { return false };
        let demands = memory.demands(&basis, now_ms);
        let demands = Demands { is_requested: memory.answers_request, ..demands };
        let retries = demands.is_requested || memory.retry_ms.is_some_and(|retry_ms| retry_ms <= now_ms);
        let unreadable = if retries { BTreeMap::new() } else { memory.unreadable.clone() };
        Task { demands, retries, unreadable, lagging_replicas: memory.lagging_replicas.clone() }
    };
    let conditions = Conditions { shared, directory, log, thread, mark, others: OnceCell::new() };
    let outcome = clean(&conditions, &task, now_ms);
    let is_postponed = matches!(outcome, Outcome::Postponed);
    let progress = conditions.note(&task, outcome, began);
    if log.cleaned_mark() != mark {
        keep_marks(shared, directory);
    }
    if conditions.is_in_service() {
        look::consider(shared, log, shared.now_ms());
    }
    let mut work = shared.cleaning.work.lock();
    let is_requested = work.known(log).is_some_and(|memory| memory.requested.is_some());
    // A postponed pass waits for the backoff, because an immediate retry would meet the same cause.
    if progress == Progress::Part || (is_requested && !is_postponed) {
        work.agenda.ask();
    } else {
        work.agenda.note_change();
    }
    progress != Progress::Nothing
}

/// Runs the pass, if there is anything to do.
fn clean(conditions: &Conditions<'_>, task: &Task, now_ms: i64) -> Outcome {
    let Conditions { shared, log, mark, .. } = conditions;
    let found = log.dirt().and_then(|dirt| Ok((dirt, log.replaceable_segments()?)));
    let (dirt, segments) = match found {
        Ok(found) => found,
        Err(error) => return conditions.failed(&error),
    };
    let Some(start) = choose(&dirt, &log.config(), &task.demands, now_ms).start else { return Outcome::Early };
    if !log.has_committed_markers() {
        // A truncation may still remove a marker. The records of its transaction would then be hidden until the marker
        // is written again, and readers would find no value for the keys whose older records this pass had removed.
        return Outcome::Postponed;
    }
    let ends = segments.iter().map(|segment| segment.end_offset).take_while(|end| *end <= start.up_to);
    let to = ends.last().unwrap_or_else(|| log.first_segment_base_offset());
    let from = if task.retries { mark.certain() } else { mark.offset };
    let from = from.max(log.log_start_offset()).min(to);
    if from == to {
        if !task.retries && task.demands.due_ms.is_none_or(|due_ms| due_ms > now_ms) {
            return Outcome::Postponed;
        }
        let still_lag = |lagging: &Setback| conditions.cleaned_everywhere() <= lagging.cleaned_to;
        if !task.retries && task.lagging_replicas.as_ref().is_some_and(still_lag) {
            return Outcome::Waits;
        }
    }
    let cleaning = &shared.cleaning;
    let memory_bytes = cleaning.config.read().dedupe_buffer_size / cleaning.threads_count().max(1) as u64;
    let pass = Pass {
        log,
        from,
        to,
        now_ms,
        memory_bytes: usize::try_from(memory_bytes).unwrap_or(usize::MAX),
        unreadable: &task.unreadable,
        pace: conditions,
    };
    match cleaner::clean(&pass) {
        Ok(cleaned) => Outcome::Cleaned { cleaned, from, to },
        Err(CleanError::Interrupted) => Outcome::Interrupted,
        Err(CleanError::Gone) if !conditions.must_end() => Outcome::Postponed,
        Err(error) => conditions.failed(&error),
    }
}

/// Writes how far the logs of a directory were cleaned.
fn keep_marks(shared: &Shared, directory: &Directory) {
    let _checkpointing = directory.checkpointing.lock();
    match checkpoints::write_cleaned_marks(directory, &shared.logs_of(directory)) {
        Ok(files) => shared.metrics.checkpoints.add(files),
        Err(error) => directory.context.fail("writing how far logs were cleaned", &error),
    }
}

/// The manager's side of a pass: it sets the pace, reports the room on the disk, and ends the pass early.
struct Conditions<'a> {
    shared: &'a Shared,
    directory: &'a Directory,
    log: &'a Arc<Log>,
    thread: Option<usize>,
    /// The log's mark before the pass.
    mark: CleanedMark,
    /// The answer about the other replicas, once they were asked.
    others: OnceCell<Result<Offset, String>>,
}

impl Pace for Conditions<'_> {
    fn spend(&self, bytes: usize) -> Result<(), Interrupted> {
        self.give_way();
        let cleaning = &self.shared.cleaning;
        cleaning.throttle.lock().spend(bytes);
        loop {
            if self.must_end() {
                return Err(Interrupted);
            }
            let bytes_per_second = cleaning.config.read().io_max_bytes_per_second;
            let pause = cleaning.throttle.lock().pause(bytes_per_second, Instant::now());
            if pause.is_zero() {
                return Ok(());
            }
            std::thread::sleep(pause);
        }
    }

    fn give_way(&self) {
        budget::give_way();
    }

    fn cleaned_everywhere(&self) -> Offset {
        self.bound(self.ask_others())
    }

    fn others_cleaned_to(&self) -> Offset {
        self.ask_others().as_ref().copied().unwrap_or_default()
    }

    fn room(&self) -> u64 {
        let (reserve, space) = (Reserve::of(&self.shared.config), || DiskSpace::of(&self.directory.path));
        let is_short = space().is_ok_and(|space| space.headroom(reserve) < ROOM_FOR_REPLACED_BYTES);
        housekeeping::remove_files(self.directory, self.shared.monotonic_ms(), is_short);
        let room = space().map_or(0, |space| space.cleaning_room(reserve));
        // The other threads may write to the same disk.
        room / self.shared.cleaning.threads_count().max(1) as u64
    }
}

impl Conditions<'_> {
    /// Whether the log or the thread is needed otherwise.
    fn must_end(&self) -> bool {
        let log = self.log;
        !self.is_in_service()
            || self.shared.is_closed()
            || !log.context().is_available()
            || log.are_segments_kept()
            || log.cleaned_mark().cuts != self.mark.cuts
            || !log.config().cleanup.compact
            || self.thread.is_some_and(|thread| !self.shared.cleaning.needs(thread))
    }

    fn is_in_service(&self) -> bool {
        let logs = self.shared.logs.read();
        let found = logs.get(self.log.topic_partition());
        matches!(found, Some(Slot::Online { log, .. }) if Arc::ptr_eq(log, self.log))
    }

    /// The offset up to which the other replicas were cleaned. They are asked once.
    fn ask_others(&self) -> &Result<Offset, String> {
        self.others.get_or_init(|| match &self.shared.config.cleaned_everywhere {
            Some(ask) => ask(self.log.topic_partition()),
            None => Ok(Offset(i64::MAX)),
        })
    }

    /// The offset up to which every replica was cleaned before this pass, this one included: another may have copied an
    /// old record from here a moment ago, and may go on behind the tombstone.
    fn bound(&self, others: &Result<Offset, String>) -> Offset {
        others.as_ref().copied().unwrap_or_default().min(self.mark.certain())
    }

    /// The outcome after an error, which means nothing if the log was deleted or moved meanwhile.
    fn failed(&self, error: &dyn std::fmt::Display) -> Outcome {
        if self.must_end() { Outcome::Interrupted } else { Outcome::Failed(error.to_string()) }
    }

    /// Notes the outcome of a pass that began at `began`.
    fn note(&self, task: &Task, outcome: Outcome, began: Instant) -> Progress {
        let (partition, now_ms) = (self.log.topic_partition(), self.shared.now_ms());
        match &outcome {
            Outcome::Cleaned { cleaned, .. } => self.count(cleaned),
            Outcome::Failed(reason) => {
                tracing::warn!(%partition, %reason, "a log cannot be cleaned for now");
                self.shared.metrics.cleaner_failures.add(1);
            }
            Outcome::Early | Outcome::Waits | Outcome::Interrupted | Outcome::Postponed => {}
        }
        let mut work = self.shared.cleaning.work.lock();
        let Some(memory) = work.known(self.log) else { return Progress::Nothing };
        memory.is_running = false;
        if matches!(outcome, Outcome::Postponed | Outcome::Failed(_)) {
            memory.stuck_at_bytes = None;
        }
        match outcome {
            Outcome::Early => {}
            Outcome::Interrupted => memory.request_again(),
            Outcome::Postponed => {
                memory.request_again();
                memory.failure = Some(Setback::after(memory.failure.as_ref(), None, Offset::NONE, now_ms));
            }
            Outcome::Failed(reason) => {
                memory.failure = Some(Setback::after(memory.failure.as_ref(), Some(reason), Offset::NONE, now_ms));
            }
            Outcome::Waits => {
                let setback = self.lagging_replicas(task, now_ms);
                self.log.set_cleaned_mark(CleanedMark { horizon_ms: Some(setback.until_ms), ..self.mark });
                (memory.lagging_replicas, memory.kept_end) = (Some(setback), None);
            }
            Outcome::Cleaned { cleaned, from, to } => {
                memory.last = Some(LastPass {
                    ended_ms: now_ms,
                    took_ms: u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX),
                    bytes_before: cleaned.bytes_before,
                    bytes_after: cleaned.bytes_after,
                });
                memory.kept_end = cleaned.waits_for_successor.then_some(to);
                let progress = Progress::of(&cleaned, from, to);
                if progress == Progress::Part {
                    memory.request_again();
                }
                let unreadable = self.remember(memory, task, cleaned, from < to && progress == Progress::Nothing);
                drop(work);
                for (base_offset, reason) in unreadable {
                    tracing::error!(%partition, %base_offset, %reason, "a segment cannot be read: it stays as it is, and the rest of the log is cleaned");
                }
                return progress;
            }
        }
        Progress::Nothing
    }

    fn count(&self, cleaned: &Cleaned) {
        let metrics = &self.shared.metrics;
        metrics.cleaner_passes.add(1);
        metrics.cleaner_read_bytes.add(cleaned.bytes_read);
        metrics.cleaner_written_bytes.add(cleaned.bytes_written);
        metrics.cleaner_saved_bytes.add(cleaned.bytes_before.saturating_sub(cleaned.bytes_after));
        metrics.cleaner_removed_records.add(cleaned.records_removed);
    }

    /// Moves the log's mark, and notes what is to be tried again. Returns the segments that turned out to be
    /// unreadable.
    fn remember(&self, memory: &mut Memory, task: &Task, cleaned: Cleaned, is_stuck: bool) -> Vec<(Offset, String)> {
        let now_ms = self.shared.now_ms();
        let earlier = memory.failure.take();
        // Some keys always fit in memory, so only a lack of disk space can keep a pass from any progress.
        let reason = || Some("its disk has no room for the new segments".to_owned());
        memory.failure = is_stuck.then(|| Setback::after(earlier.as_ref(), reason(), Offset::NONE, now_ms));
        memory.stuck_at_bytes = is_stuck.then(|| self.log.size_bytes());
        memory.lagging_replicas = cleaned.waits_for_replicas.then(|| self.lagging_replicas(task, now_ms));
        let not_before_ms = memory.lagging_replicas.as_ref().map(|lagging| lagging.until_ms);
        let unreadable = memory.note_unreadable(cleaned.unreadable, now_ms);
        self.log.set_cleaned_mark(CleanedMark {
            offset: if task.retries { cleaned.cleaned_to } else { cleaned.cleaned_to.max(self.mark.offset) },
            unreadable: memory.unreadable.keys().next().copied(),
            // Tombstones that wait for other replicas are past their horizon, so their retry sets the next pass.
            horizon_ms: not_before_ms.or(cleaned.next_horizon_ms),
            cuts: self.mark.cuts,
        });
        unreadable
    }

    /// The setback of tombstones or markers that wait until other replicas were cleaned.
    fn lagging_replicas(&self, task: &Task, now_ms: i64) -> Setback {
        let others = self.others.get();
        let reason = others.and_then(|others| others.as_ref().err().cloned());
        let cleaned_to = others.map_or(Offset(0), |others| self.bound(others));
        Setback::after(task.lagging_replicas.as_ref(), reason, cleaned_to, now_ms)
    }
}
