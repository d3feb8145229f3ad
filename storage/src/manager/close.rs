//! A clean stop: flushes all logs, and writes their producer snapshots and checkpoints.
//!
//! Directories are closed in parallel, each by as many threads as recover it. Many logs share one sync of the file
//! system, and a log without unflushed records needs no sync. The clean shutdown marker is written last, and only if
//! all logs of the directory were opened and closed; otherwise the next start recovers them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_protocol::ids::BrokerEpoch;

use super::bulk_flush;
use super::checkpoints;
use super::directory::Directory;
use super::partition_metadata;
use super::state::Shared;
use crate::log::{Closing, Log};

/// Number of logs from which they always share one sync of the file system. Even a log without unflushed records may
/// have a producer snapshot to write, and so many fsyncs would take too long. Fewer logs get all of Kafka's files.
const MANY_LOGS: usize = 256;

/// Closes every directory that can be written.
pub(super) fn write_down(shared: &Shared, broker_epoch: BrokerEpoch) {
    std::thread::scope(|scope| {
        for directory in shared.directories.iter().filter(|directory| directory.context.is_available()) {
            scope.spawn(move || write_down_directory(shared, directory, broker_epoch));
        }
    });
}

fn write_down_directory(shared: &Shared, directory: &Arc<Directory>, broker_epoch: BrokerEpoch) {
    let logs = shared.logs_of(directory);
    let unflushed = logs.iter().filter(|log| log.recovery_point() < log.log_end_offset()).count();
    let to_sync = if logs.len() >= MANY_LOGS { logs.len() } else { unflushed };
    let closed = if bulk_flush::is_used_for(to_sync) {
        close_together(shared, directory, &logs)
    } else {
        in_parallel(shared, &logs, |part| part.iter().try_for_each(close_log)).map(drop)
    };
    if let Err(error) = closed {
        tracing::error!(dir = %directory.path.display(), %error, "cannot close the logs cleanly: the next start recovers them");
        return;
    }
    if !directory.is_loaded() {
        // New checkpoints would lack the partitions that were not loaded, so the directory keeps its old ones.
        return;
    }
    let _checkpointing = directory.checkpointing.lock();
    let written = checkpoints::write_all(directory, &logs).and_then(|_| {
        // After the recovery points: a start ignores an entry above its log's, but can still use the previous entry.
        write_stop_entries(directory, &logs)?;
        // A partition that could not be opened was not closed either, so the stop does not count as clean.
        if directory.is_whole() { directory.identity.lock().write_clean_shutdown(broker_epoch) } else { Ok(()) }
    });
    if let Err(error) = written {
        // The next start recovers, as after a kill.
        directory.context.fail("writing the checkpoints of a clean stop", &error);
    }
}

/// Closes every log with one sync of the file system, which also covers the producer snapshots of logs without
/// unflushed records.
fn close_together(shared: &Shared, directory: &Directory, logs: &[Arc<Log>]) -> io::Result<()> {
    let closing = if logs.len() < MANY_LOGS {
        Closing::Complete
    } else if shared.may_stop_lean.load(Ordering::Acquire) {
        Closing::Lean
    } else {
        Closing::Sparing
    };
    let pending = in_parallel(shared, logs, |part| bulk_flush::write_out(part, |log| log.begin_close_with(closing)))?;
    bulk_flush::finish(directory, pending.into_iter().flatten().collect())
}

/// Partitions that could not be opened keep their earlier entries.
fn write_stop_entries(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<()> {
    let mut entries: Vec<_> = logs.iter().filter_map(|log| log.stop_entry()).collect();
    entries.extend(directory.found.lock().keys().filter_map(|partition| directory.stop_entries.get(partition)));
    directory.stop_entries.replace(&directory.path, &entries)
}

fn close_log(log: &Arc<Log>) -> io::Result<()> {
    if log.recovery_point() < log.log_end_offset() {
        partition_metadata::sync_before_first_flush(log)?;
    }
    log.close().map_err(io::Error::other)
}

/// Does `work` on equal parts of `logs`, one part per thread.
fn in_parallel<'a, T: Send>(
    shared: &Shared,
    logs: &'a [Arc<Log>],
    work: impl Fn(&'a [Arc<Log>]) -> io::Result<T> + Sync,
) -> io::Result<Vec<T>> {
    let part = logs.len().div_ceil(shared.config.recovery_threads_per_dir.max(1)).max(1);
    std::thread::scope(|scope| {
        let threads: Vec<_> = logs.chunks(part).map(|part| scope.spawn(|| work(part))).collect();
        let join = |thread: std::thread::ScopedJoinHandle<'_, io::Result<T>>| {
            thread.join().unwrap_or_else(|_| Err(io::Error::other("a thread that closes logs has panicked")))
        };
        threads.into_iter().map(join).collect()
    })
}
