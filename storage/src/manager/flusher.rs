//! The flushers of a directory, which do every fsync of its logs that a caller does not do itself.
//!
//! A directory has two queues, each with its thread: one for the acknowledgements that wait for the disk, and one for
//! the rest, so that no acknowledgement waits behind a checkpoint or the flush of another log. A round takes all
//! waiting requests, flushes each log once, up to the highest requested offset, and answers. Requests that arrive
//! meanwhile form the next round, so the busier the disk, the more partitions share an fsync (group commit). When the
//! directory's budget is spent, the round also relieves it ([`super::relief`]). Without work the thread sleeps with no
//! timeout. Invariants: a request gets `Ok` only after an fsync that began after the request; after a failed fsync the
//! directory is offline and nothing is retried. A flush that finds the disk full or the process without handles is
//! repeated in a later round, and its requests wait: the records are stored, and an error would make the producers send
//! them again.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use weir_protocol::ids::Offset;

use super::bulk_flush;
use super::config::{FLUSH_SOON, MAX_WAITING_FLUSHES, SHORTAGE_RETRY};
use super::directory::Directory;
use super::state::Shared;
use crate::hold_point;
use crate::log::{Depth, Log};
use crate::shortage::Shortage;

/// Called with the result of an fsync, on the flusher's thread; must be quick.
pub(super) type FlushWaker = Box<dyn FnOnce(io::Result<()>) + Send>;

/// A request to make a log durable below an offset.
pub(super) struct Waiting {
    pub(super) log: Arc<Log>,
    pub(super) up_to: Offset,
    pub(super) waker: Option<FlushWaker>,
}

/// Work of one round.
#[derive(Default)]
pub(super) struct Round {
    pub(super) waiting: Vec<Waiting>,
    /// Callbacks that wait until the current log start offsets are on disk.
    pub(super) log_starts: Vec<FlushWaker>,
    /// The directory's budget is spent, or room is wanted.
    pub(super) relieve: bool,
    /// Appends wait at the limit of unflushed bytes.
    pub(super) catch_up: bool,
    /// The recovery points are to follow the flushed offsets.
    pub(super) complete: bool,
    /// The free space is to be read.
    pub(super) look_at_disk: bool,
    /// Recovery points and log start offsets are due.
    pub(super) checkpoint: bool,
    /// High watermarks are due.
    pub(super) high_watermarks: bool,
}

impl Round {
    fn is_empty(&self) -> bool {
        let waits = !self.waiting.is_empty() || !self.log_starts.is_empty();
        let flushes = self.relieve || self.catch_up || self.complete;
        !waits && !flushes && !self.look_at_disk && !self.checkpoint && !self.high_watermarks
    }

    /// Adds the requests of an earlier round.
    fn take_up(&mut self, earlier: Round) {
        self.waiting.extend(earlier.waiting);
        self.log_starts.extend(earlier.log_starts);
    }
}

/// The work that waits for a directory's flusher.
#[derive(Default)]
pub(super) struct FlushQueue {
    state: Mutex<State>,
    wake: Condvar,
}

#[derive(Default)]
struct State {
    round: Round,
    /// Work that met a shortage, with the time at which it is repeated.
    postponed: Option<(Instant, Round)>,
    /// Logs that are flushed together at this time.
    planned: Option<(Instant, Vec<Arc<Log>>)>,
    closed: bool,
}

impl State {
    fn take_up_postponed(&mut self) {
        if let Some((_, postponed)) = self.postponed.take() {
            self.round.take_up(postponed);
        }
    }

    fn take_up_planned(&mut self) {
        for log in self.planned.take().into_iter().flat_map(|(_, logs)| logs) {
            log.forget_planned_flush();
            self.round.waiting.push(Waiting { log, up_to: Offset(i64::MAX), waker: None });
        }
    }

    fn waiting_count(&self) -> usize {
        self.round.waiting.len() + self.postponed.as_ref().map_or(0, |(_, postponed)| postponed.waiting.len())
    }
}

impl FlushQueue {
    /// Adds a flush request; returns it if the queue is full or closed.
    pub(super) fn push(&self, waiting: Waiting) -> Result<(), Waiting> {
        let mut state = self.state.lock();
        if state.closed || state.waiting_count() >= MAX_WAITING_FLUSHES {
            return Err(waiting);
        }
        state.round.waiting.push(waiting);
        drop(state);
        self.wake.notify_one();
        Ok(())
    }

    /// Has the log flushed within [`FLUSH_SOON`]. The caller plans a log only once.
    pub(super) fn plan(&self, log: Arc<Log>) {
        let mut state = self.state.lock();
        let (_, logs) = state.planned.get_or_insert_with(|| (Instant::now() + FLUSH_SOON, Vec::new()));
        logs.push(log);
        if logs.len() == 1 {
            self.wake.notify_one();
        }
    }

    /// Requests work other than a flush, by changing the next round.
    pub(super) fn ask(&self, what: impl FnOnce(&mut Round)) {
        what(&mut self.state.lock().round);
        self.wake.notify_one();
    }

    /// Takes all work that waits now.
    pub(super) fn take(&self) -> Round {
        let mut state = self.state.lock();
        state.take_up_postponed();
        state.take_up_planned();
        std::mem::take(&mut state.round)
    }

    /// Keeps work that met a shortage for a later round; returns it if the queue is closed, because no round follows.
    fn postpone(&self, round: Round) -> Result<(), Round> {
        let mut state = self.state.lock();
        if state.closed {
            return Err(round);
        }
        let (_, postponed) = state.postponed.get_or_insert_with(|| (Instant::now() + SHORTAGE_RETRY, Round::default()));
        postponed.take_up(round);
        Ok(())
    }

    /// Sleeps until there is work; `None` once the queue is closed and drained.
    fn next(&self) -> Option<Round> {
        let mut state = self.state.lock();
        loop {
            let retry_at = state.postponed.as_ref().map(|(at, _)| *at);
            if state.closed || retry_at.is_some_and(|at| at <= Instant::now()) {
                state.take_up_postponed();
            }
            let planned_at = state.planned.as_ref().map(|(at, _)| *at);
            if planned_at.is_some_and(|at| at <= Instant::now()) {
                state.take_up_planned();
            }
            if !state.round.is_empty() {
                return Some(std::mem::take(&mut state.round));
            }
            if state.closed {
                return None;
            }
            match retry_at.into_iter().chain(planned_at).min() {
                Some(at) => drop(self.wake.wait_until(&mut state, at)),
                None => self.wake.wait(&mut state),
            }
        }
    }

    /// Closes the queue for flushes. The thread ends once it has done the waiting work.
    pub(super) fn close(&self) {
        self.state.lock().closed = true;
        self.wake.notify_one();
    }
}

/// The thread of one of a directory's queues.
pub(super) fn run(shared: &Shared, directory: &Directory, queue: &FlushQueue) {
    while let Some(round) = queue.next() {
        serve(shared, directory, queue, round);
    }
}

/// Does the work of one round.
pub(super) fn serve(shared: &Shared, directory: &Directory, queue: &FlushQueue, round: Round) {
    let mut waiting = round.waiting;
    let mut postponed = Round::default();
    if !waiting.is_empty() {
        let _request = std::ptr::eq(queue, &directory.commits).then(|| directory.disk_request());
        shared.metrics.flush_rounds.add(1);
        waiting.sort_by_key(|flush| Arc::as_ptr(&flush.log));
        let logs = waiting.chunk_by(|a, b| Arc::ptr_eq(&a.log, &b.log)).count();
        if bulk_flush::is_used_for(logs) {
            commit_all(shared, directory, waiting, &mut postponed);
        } else {
            commit_each(shared, directory, waiting, &mut postponed);
        }
    }
    if !round.log_starts.is_empty() {
        let outcome = check_online(directory).and_then(|()| super::relief::keep_log_starts(shared, directory));
        if is_short(&outcome) {
            postponed.log_starts = round.log_starts;
        } else {
            round.log_starts.into_iter().for_each(|waker| waker(repeat(&outcome)));
        }
    }
    if !postponed.is_empty()
        && let Err(refused) = queue.postpone(postponed)
    {
        let stopping = || Err(io::Error::other("the node stops during a shortage of disk space, open files or memory"));
        answer(shared, refused.waiting, &stopping());
        refused.log_starts.into_iter().for_each(|waker| waker(stopping()));
    }
    if round.complete {
        super::relief::complete_flushes(shared, directory);
    }
    // Appends ask for this again and again while they wait, also during the flush that ends their wait.
    if round.relieve || round.catch_up && directory.context.has_max_unflushed_bytes() {
        super::relief::relieve(shared, directory);
    } else if round.look_at_disk && directory.context.is_available() {
        super::relief::look_at_disk(shared, directory);
    }
    if round.checkpoint {
        super::relief::checkpoint(shared, directory);
    }
    if round.high_watermarks {
        super::relief::checkpoint_high_watermarks(shared, directory);
    }
}

/// Flushes the logs one after the other, each up to the highest requested offset, and answers after each. `waiting` is
/// sorted by log.
fn commit_each(shared: &Shared, directory: &Directory, mut waiting: Vec<Waiting>, postponed: &mut Round) {
    while let Some(last) = waiting.last() {
        let log = Arc::clone(&last.log);
        let same = waiting.iter().rev().take_while(|flush| Arc::ptr_eq(&flush.log, &log)).count();
        let group = waiting.split_off(waiting.len() - same);
        let up_to = group.iter().map(|flush| flush.up_to).max().unwrap_or(Offset::NONE);
        let outcome = flush(shared, directory, &log, up_to, Depth::Records);
        if is_short(&outcome) {
            postponed.waiting.extend(group);
        } else {
            let outcome = outcome.and_then(|()| checkpoint_gaps(shared, directory, &[log]));
            answer(shared, group, &outcome);
        }
    }
}

/// Flushes all logs with one sync of the file system, and answers all requests. `waiting` is sorted by log.
fn commit_all(shared: &Shared, directory: &Directory, waiting: Vec<Waiting>, postponed: &mut Round) {
    let logs: Vec<_> =
        waiting.chunk_by(|a, b| Arc::ptr_eq(&a.log, &b.log)).map(|group| Arc::clone(&group[0].log)).collect();
    let outcome = check_online(directory).and_then(|()| bulk_flush::flush(shared, directory, &logs, Depth::Records));
    if is_short(&outcome) {
        // Some of the logs may not need the resource that is short, so each is tried by itself.
        commit_each(shared, directory, waiting, postponed);
    } else {
        answer(shared, waiting, &outcome.and_then(|()| checkpoint_gaps(shared, directory, &logs)));
    }
}

/// Writes the recovery points if a start would otherwise truncate one of these flushed logs at a gap in its offsets.
fn checkpoint_gaps(shared: &Shared, directory: &Directory, logs: &[Arc<Log>]) -> io::Result<()> {
    if !logs.iter().any(|log| log.has_gap_beyond_checkpoint()) {
        return Ok(());
    }
    super::relief::checkpoint(shared, directory);
    check_online(directory)
}

/// Whether the operation failed because of a shortage, and can be repeated.
fn is_short(outcome: &io::Result<()>) -> bool {
    outcome.as_ref().is_err_and(|error| Shortage::of(error).is_some())
}

fn answer(shared: &Shared, group: Vec<Waiting>, outcome: &io::Result<()>) {
    shared.metrics.commits.add(group.len() as u64);
    for waker in group.into_iter().filter_map(|flush| flush.waker) {
        waker(repeat(outcome));
    }
}

fn check_online(directory: &Directory) -> io::Result<()> {
    match directory.context.unavailable_reason() {
        None => Ok(()),
        Some(reason) => {
            Err(io::Error::other(format!("log directory {} is offline: {reason}", directory.path.display())))
        }
    }
}

/// Makes a log durable below `up_to`. A failure other than a shortage takes the directory offline.
pub(super) fn flush(
    shared: &Shared,
    directory: &Directory,
    log: &Arc<Log>,
    up_to: Offset,
    depth: Depth,
) -> io::Result<()> {
    check_online(directory)?;
    hold_point::reach("before-flush");
    let began = Instant::now();
    let outcome = super::partition_metadata::sync_before_first_flush(log)
        .inspect_err(|error| directory.context.fail("opening partition.metadata", error))
        .and_then(|()| Ok(log.flush_to_depth(up_to, depth)?));
    shared.metrics.flushes.add(1);
    shared.metrics.flush_micros.add(u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX));
    if outcome.is_err() && !is_short(&outcome) {
        shared.metrics.flush_errors.add(1);
    }
    outcome
}

/// A copy of the outcome, for another waiting request.
fn repeat(outcome: &io::Result<()>) -> io::Result<()> {
    outcome.as_ref().copied().map_err(|error| io::Error::new(error.kind(), error.to_string()))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use weir_protocol::ids::{TopicId, TopicPartition};

    use super::*;
    use crate::config::LogConfig;
    use crate::context::StorageContext;
    use crate::file_cache::FileCache;

    fn log() -> Arc<Log> {
        let context = StorageContext::new("/nowhere", Arc::new(FileCache::new(16)));
        let config = Arc::new(LogConfig::default());
        Arc::new(Log::create(PathBuf::new(), TopicPartition::new("t", 0), TopicId::nil(), context, config, 0))
    }

    fn flushes(log: &Arc<Log>, count: usize) -> Round {
        let flush = || Waiting { log: Arc::clone(log), up_to: Offset(1), waker: None };
        Round { waiting: (0..count).map(|_| flush()).collect(), ..Round::default() }
    }

    #[test]
    fn work_that_met_a_shortage_is_repeated_together_after_a_pause() {
        let (log, queue, began) = (log(), FlushQueue::default(), Instant::now());
        assert!(queue.postpone(flushes(&log, 2)).is_ok() && queue.postpone(flushes(&log, 1)).is_ok());
        assert_eq!(queue.next().unwrap().waiting.len(), 3);
        assert!(began.elapsed() >= SHORTAGE_RETRY, "a repetition at once would meet the same shortage");
    }

    #[test]
    fn a_queue_that_is_closed_gives_out_what_was_postponed_and_takes_no_more() {
        let (log, queue) = (log(), FlushQueue::default());
        assert!(queue.postpone(flushes(&log, 2)).is_ok());
        queue.close();
        assert_eq!(queue.next().unwrap().waiting.len(), 2);
        assert!(queue.next().is_none());
        assert!(queue.postpone(flushes(&log, 1)).is_err_and(|refused| refused.waiting.len() == 1));
        assert!(flushes(&log, 1).waiting.into_iter().all(|flush| queue.push(flush).is_err()));
    }

    #[test]
    fn what_was_postponed_counts_among_the_flushes_that_may_wait() {
        let (log, queue) = (log(), FlushQueue::default());
        assert!(queue.postpone(flushes(&log, 2)).is_ok());
        let taken = flushes(&log, MAX_WAITING_FLUSHES).waiting.into_iter().filter_map(|flush| queue.push(flush).ok());
        assert_eq!(taken.count(), MAX_WAITING_FLUSHES - 2);
        assert_eq!(queue.take().waiting.len(), MAX_WAITING_FLUSHES);
        assert!(queue.push(flushes(&log, 1).waiting.remove(0)).is_ok());
    }
}
