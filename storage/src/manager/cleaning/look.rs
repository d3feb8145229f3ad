//! Looks at all compacted logs, and prepares those that are due.
//!
//! A look takes a few milliseconds for ten thousand logs. It reads files only of logs that have changed, and only if a
//! lag is configured or a segment was cleaned in part. What it finds is what the status says until the next look.

use std::sync::Arc;

use super::choice::{Choice, Start, choose};
use super::memory::{Basis, Memory};
use crate::log::{Log, ReadError};
use crate::manager::relief;
use crate::manager::state::{Shared, Slot};

/// The most logs that are prepared at once. The others follow when these are clean.
const MAX_DUE: usize = 64;

/// A log that can be cleaned now.
struct Due {
    log: Arc<Log>,
    start: Start,
    dirty_ratio: f64,
}

/// Decides about every compacted log, and queues those that are due: first the urgent ones, then by their dirty ratio.
pub(super) fn look(shared: &Shared) {
    let (now_ms, mut due, mut wake_ms, mut highest_dirty_ratio) = (shared.now_ms(), Vec::new(), None, 0.0_f64);
    for log in compacted(shared) {
        let Some(choice) = consider(shared, &log, now_ms) else { continue };
        wake_ms = wake_ms.into_iter().chain(choice.wake_ms).min();
        highest_dirty_ratio = highest_dirty_ratio.max(choice.dirty_ratio);
        if let Some(start) = choice.start {
            due.push(Due { log, start, dirty_ratio: choice.dirty_ratio });
        }
    }
    due.sort_by(|a, b| a.start.is_urgent.cmp(&b.start.is_urgent).then(a.dirty_ratio.total_cmp(&b.dirty_ratio)));
    let others = due.len().saturating_sub(MAX_DUE);
    due.drain(..others);
    make_replaceable(shared, &due, now_ms);

    let mut work = shared.cleaning.work.lock();
    work.memories.retain(|_, memory| memory.has_log());
    work.due = due.into_iter().map(|due| due.log).collect();
    work.due_since = work.looks;
    work.has_more = others > 0;
    work.highest_dirty_ratio = highest_dirty_ratio;
    // `wake_ms` is a time of the wall clock. Threads sleep by the monotonic clock, so it is converted through the wait.
    let (wait_ms, ended_ms) = (wake_ms.map(|at| at.saturating_sub(now_ms)), shared.monotonic_ms());
    work.agenda.end_look(ended_ms, wait_ms.map(|wait_ms| ended_ms.saturating_add(wait_ms)));
}

/// Decides about one log, and notes the decision for the status. A log that is being cleaned or copied cannot start.
/// `None` if it cannot be read.
pub(super) fn consider(shared: &Shared, log: &Arc<Log>, now_ms: i64) -> Option<Choice> {
    let basis = Basis::of(log);
    let standing = shared.cleaning.work.lock().known(log).and_then(|memory| memory.standing_choice(&basis, now_ms));
    if standing.is_some() {
        return standing;
    }
    let unreadable = |error: &ReadError| {
        tracing::debug!(partition = %log.topic_partition(), %error, "cannot tell how dirty a log is");
    };
    let dirt = log.dirt().inspect_err(unreadable).ok()?;
    let mut work = shared.cleaning.work.lock();
    let nothing = Memory::default();
    let memory = work.known(log).map_or(&nothing, |memory| &*memory);
    let demands = memory.demands(&basis, now_ms);
    let mut choice = choose(&dirt, &basis.config, &demands, now_ms);
    let is_at_rest = choice.start.is_none() && choice.wake_ms.is_none() && dirt.clean_bytes == 0;
    if is_at_rest && work.known(log).is_none() {
        // No memory is kept for such a log: a broker may have very many that are small and were never cleaned.
        return Some(choice);
    }
    let memory = work.memory(log);
    memory.clean_bytes = dirt.clean_bytes;
    memory.decide(choice.clone(), basis, now_ms);
    choice.start.take_if(|_| memory.is_running || log.are_segments_kept());
    Some(choice)
}

/// The compacted logs in directories that are loaded and can be used.
fn compacted(shared: &Shared) -> Vec<Arc<Log>> {
    let logs = shared.logs.read();
    let compacted = logs.values().filter_map(|slot| match slot {
        Slot::Online { directory, log } if log.config().cleanup.compact => {
            (shared.directories[*directory].is_loaded() && log.context().is_available()).then(|| Arc::clone(log))
        }
        _ => None,
    });
    compacted.collect()
}

/// Closes the active segments that are to be cleaned, and makes the logs durable, recovery points included: a start
/// after a crash reads what lies above the recovery point on disk, and would take what is missing there for lost.
fn make_replaceable(shared: &Shared, due: &[Due], now_ms: i64) {
    for directory in &shared.directories {
        let mut unflushed = Vec::new();
        let mut here = due.iter().filter(|due| Arc::ptr_eq(due.log.context(), &directory.context)).peekable();
        if here.peek().is_none() {
            continue;
        }
        for Due { log, start, .. } in here {
            let rolled = if start.rolls { log.roll(now_ms).map(drop) } else { Ok(()) };
            if let Err(error) = rolled {
                // The pass still runs, and ends before the active segment.
                tracing::debug!(partition = %log.topic_partition(), %error, "cannot close a segment to clean it");
            }
            // The last batch of the pass keeps its tombstones unless a later one is durable too.
            let flushed = log.recovery_point();
            if (flushed <= start.up_to && flushed < log.log_end_offset()) || start.rolls {
                unflushed.push(Arc::clone(log));
            }
        }
        relief::flush_all(shared, directory, &unflushed);
        relief::checkpoint(shared, directory);
    }
}
