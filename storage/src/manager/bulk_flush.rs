//! Makes many logs durable with one sync of their file system.
//!
//! An fsync per file costs a commit of the file system's journal each: ten thousand logs would take minutes. Here every
//! log writes its data to the operating system, one `syncfs` makes all of it durable, and every log then notes that. So
//! a clean stop with ten thousand unflushed logs takes half a second. The price is that `syncfs` also writes all other
//! unwritten data of that file system. A busy directory pays it once, because the next round finds little left.
//! `syncfs` reports a write-back that failed since the directory's handle was opened (Linux 5.8), and the manager opens
//! that handle when it starts. An error takes the directory offline, as a failed fsync does.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use super::directory::Directory;
use super::state::Shared;
use crate::hold_point;
use crate::log::{Depth, Log, PendingFlush, StorageError};

/// Number of logs from which one sync of the file system is used. Measured on ext4, 16 KB batches, `flush.messages=1`:
/// with 4 logs it is no slower than an fsync each, with 30 six times as fast, with 100 forty times.
pub(super) const BULK_FLUSH_LOGS: usize = 4;

/// Whether this number of logs share one sync. Where the system has no such call, each log syncs its own files.
pub(super) fn is_used_for(logs: usize) -> bool {
    weir_os::CAN_SYNC_FILE_SYSTEM && logs >= BULK_FLUSH_LOGS
}

/// Makes the appended records of `logs` durable.
pub(super) fn flush(shared: &Shared, directory: &Directory, logs: &[Arc<Log>], depth: Depth) -> io::Result<()> {
    hold_point::reach("before-flush");
    let began = Instant::now();
    let outcome = write_out(logs, |log| log.begin_flush_to_depth(depth))
        .and_then(|pending| if pending.is_empty() { Ok(()) } else { finish(directory, pending) });
    shared.metrics.flushes.add(logs.len() as u64);
    shared.metrics.flush_micros.add(u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX));
    if outcome.is_err() {
        shared.metrics.flush_errors.add(1);
    }
    outcome
}

/// The first half: every log writes its data to the operating system, by beginning a flush or its close.
/// Stops at an error.
pub(super) fn write_out<'a>(
    logs: impl IntoIterator<Item = &'a Arc<Log>>,
    begin: impl Fn(&Log) -> Result<Option<PendingFlush>, StorageError>,
) -> io::Result<Vec<(&'a Arc<Log>, PendingFlush)>> {
    let mut pending = Vec::new();
    for log in logs {
        if let Some(flush) = begin(log)? {
            pending.push((log, flush));
        }
    }
    Ok(pending)
}

/// The second half: one sync of the file system, after which every log notes what is durable.
pub(super) fn finish(directory: &Directory, pending: Vec<(&Arc<Log>, PendingFlush)>) -> io::Result<()> {
    directory.sync_file_system()?;
    pending.into_iter().try_for_each(|(log, flush)| Ok(log.finish_flush(flush)?))
}
