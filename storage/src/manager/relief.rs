//! Keeps a directory within its limits: unflushed bytes, free space, and bytes beyond its written recovery points.
//!
//! Called on the flusher's thread when the directory's budget of appended bytes is spent, and with the checkpoint
//! interval. Flushes the logs with the most bytes beyond their recovery points until a quarter of the limit is left (a
//! flush also takes the producer snapshots that shorten a recovery), writes the recovery points, sets or clears the
//! marks of the disk ([`super::disk_space`]), and sets the next budget. Invariants: a recovery point is written only
//! for records that were fsynced; the bytes beyond the written recovery points are limited, and a start after a crash
//! reads no more than those.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_protocol::ids::TopicPartition;

use super::bulk_flush;
use super::checkpoints;
use super::directory::Directory;
use super::disk_space::{DiskSpace, LEAST_ROOM_BYTES, Reserve};
use super::state::Shared;
use super::{flusher, futures, hidden};
use crate::faults::{self, Operation};
use crate::log::{Depth, Log};

/// Smallest budget, so that a nearly full disk is checked often but not at each append.
const MIN_BUDGET_BYTES: u64 = 1 << 20;

/// Brings the directory back within its limits and sets a new budget. Flushes nothing until all partitions are loaded.
pub(super) fn relieve(shared: &Shared, directory: &Directory) {
    let room = look_at_disk(shared, directory);
    directory.context.set_budget(budget(shared.config.max_unflushed_bytes, room));
    if directory.is_loaded() {
        flush_heaviest(shared, directory);
        // Not earlier: after a kill, whole segments count as unflushed until this first flush.
        directory.context.set_max_unflushed_bytes(shared.config.max_unflushed_bytes);
        checkpoint(shared, directory);
    }
}

/// Flushes the logs with the most bytes beyond their recovery points until a quarter of the allowed bytes is left. With a budget
/// of one half, that leaves a quarter for the appends during the next flush.
fn flush_heaviest(shared: &Shared, directory: &Directory) {
    let kept = shared.config.max_unflushed_bytes / 4;
    let logs = shared.logs_of(directory).into_iter().chain(futures::copies_in(shared, directory));
    let mut logs: Vec<(u64, Arc<Log>)> = logs.map(|log| (log.bytes_to_recover(), log)).collect();
    let mut unflushed: u64 = logs.iter().map(|(bytes, _)| bytes).sum();
    logs.sort_unstable_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
    let heavy = logs.iter().take_while(|(bytes, _)| {
        let take = unflushed > kept;
        unflushed = unflushed.saturating_sub(*bytes);
        take
    });
    let heavy: Vec<_> = heavy.map(|(_, log)| Arc::clone(log)).collect();
    flush_all(shared, directory, &heavy);
}

/// Flushes the records that a killed process has left unflushed in logs with `flush.messages=1`, where readers may see
/// only flushed records.
pub(super) fn flush_promised(shared: &Shared, directory: &Directory) {
    let unflushed = |log: &Arc<Log>| log.config().flush_messages == 1 && log.flushed_offset() < log.log_end_offset();
    let logs: Vec<_> = shared.logs_of(directory).into_iter().filter(unflushed).collect();
    flush_all(shared, directory, &logs);
}

/// Moves the recovery points past the records that were flushed without their indexes. A start then reports corruption in
/// those records, instead of taking it for an incomplete write and truncating the log.
pub(super) fn complete_flushes(shared: &Shared, directory: &Directory) {
    if directory.is_serving() {
        // The flush of a log whose folder is gone would take the whole directory offline.
        let is_incomplete =
            |log: &Arc<Log>| log.recovery_point() < log.flushed_offset() && log.defect(|_| false).is_none();
        let logs: Vec<_> = shared.logs_of(directory).into_iter().filter(is_incomplete).collect();
        flush_all(shared, directory, &logs);
    }
}

/// Flushes logs completely; many of them share one sync of the file system. A failure is only logged: it has taken the directory
/// offline, or comes from a shortage.
pub(super) fn flush_all(shared: &Shared, directory: &Directory, logs: &[Arc<Log>]) {
    let outcome = if bulk_flush::is_used_for(logs.len()) {
        bulk_flush::flush(shared, directory, logs, Depth::Complete)
    } else {
        logs.iter().try_for_each(|log| flusher::flush(shared, directory, log, log.log_end_offset(), Depth::Complete))
    };
    if let Err(error) = outcome {
        tracing::warn!(dir = %directory.path.display(), %error, "flushing in the background failed");
    }
}

/// Writes the directory's recovery points and log start offsets. Does nothing until the partitions on disk have been
/// listed. Partitions that are not loaded yet keep their lines.
pub(super) fn checkpoint(shared: &Shared, directory: &Directory) {
    if !shared.surveyed.load(Ordering::Acquire) || !directory.context.is_available() {
        return;
    }
    let written = {
        let _checkpointing = directory.checkpointing.lock();
        // Taken before the logs are listed: a partition that is retired later stays for the next checkpoint.
        let retired = std::mem::take(&mut *directory.retired.lock());
        let logs = shared.logs_of(directory);
        if retired.is_empty() {
            checkpoints::write_flushed(directory, &logs)
        } else {
            write_all(directory, &logs, retired)
        }
    };
    match written {
        Ok(files) => shared.metrics.checkpoints.add(files),
        Err(error) => directory.context.fail("writing checkpoints", &error),
    }
    directory.record_boot();
}

/// Writes all checkpoints. After a failure the old ones may still name the `retired` partitions, which are kept for the
/// next attempt.
fn write_all(directory: &Directory, logs: &[Arc<Log>], retired: HashSet<TopicPartition>) -> io::Result<u64> {
    checkpoints::write_all(directory, logs).inspect_err(|_| directory.retired.lock().extend(retired))
}

/// Writes the directory's log start offsets, for requests that wait for them. Partitions that are not loaded yet keep
/// their lines.
pub(super) fn keep_log_starts(shared: &Shared, directory: &Directory) -> io::Result<()> {
    let _checkpointing = directory.checkpointing.lock();
    let written = checkpoints::write_log_starts(directory, &shared.logs_of(directory));
    let files = written.inspect_err(|error| directory.context.fail("writing log start offsets", error))?;
    shared.metrics.checkpoints.add(files);
    Ok(())
}

/// Ensures that no checkpoint on disk names an earlier partition of this name. Writes nothing unless such a partition
/// was removed since the last checkpoint.
pub(super) fn clear_the_name(shared: &Shared, directory: &Directory, partition: &TopicPartition) -> io::Result<()> {
    if !directory.retired.lock().contains(partition) {
        return Ok(());
    }
    let _checkpointing = directory.checkpointing.lock();
    let retired = std::mem::take(&mut *directory.retired.lock());
    if retired.is_empty() {
        return Ok(());
    }
    write_all(directory, &shared.logs_of(directory), retired).map(|files| shared.metrics.checkpoints.add(files))
}

/// Writes the recovery point and the log start offset of a copy into its directory's checkpoints, before the copy
/// replaces the original. So a start after a power cut takes no gap that compaction left for missing records, and records
/// that DeleteRecords has deleted stay deleted.
pub(super) fn keep_offsets_of_copy(shared: &Shared, directory: &Directory, copy: &Arc<Log>) -> io::Result<()> {
    let _checkpointing = directory.checkpointing.lock();
    let mut logs = shared.logs_of(directory);
    logs.push(Arc::clone(copy));
    let files = checkpoints::write_recovery_points(directory, &logs)?;
    shared.metrics.checkpoints.add(files + checkpoints::write_log_starts(directory, &logs)?);
    Ok(())
}

/// Writes the directory's high watermarks.
pub(super) fn checkpoint_high_watermarks(shared: &Shared, directory: &Directory) {
    if !directory.is_loaded() || !directory.context.is_available() {
        return;
    }
    let _checkpointing = directory.checkpointing.lock();
    match checkpoints::write_high_watermarks(directory, &shared.logs_of(directory)) {
        Ok(files) => shared.metrics.checkpoints.add(files),
        Err(error) => directory.context.fail("writing high watermarks", &error),
    }
}

/// Sets or clears the marks of the disk, and predicts when the first of them is reached. Returns the number of bytes that
/// may still be appended before that.
pub(super) fn look_at_disk(shared: &Shared, directory: &Directory) -> u64 {
    let reserve = Reserve::of(&shared.config);
    let space = match DiskSpace::of(&directory.path) {
        Ok(space) => space,
        Err(error) => {
            directory.context.fail("checking the free space", &error);
            return 0;
        }
    };
    let context = &directory.context;
    context.set_compacted_segment_bytes(space.compacted_segment_bytes());
    context.set_tight(space.is_tight(reserve));
    let room_for_hidden = u64::try_from(space.room_below(shared.config.max_hidden_disk_percent)).unwrap_or(0);
    context.set_crowded(room_for_hidden == 0);
    let hidden_bytes = hidden::size_bytes(shared, directory);
    if hidden_bytes > 0 && context.is_crowded() {
        shared.alarm.ring();
    }
    context.set_nearly_full(space.is_nearly_full(reserve, context.is_nearly_full()));
    if space.has_none() {
        context.run_out_of_room();
    }
    if context.is_out_of_room() {
        // A quota may forbid the use of space that the file system reports as free; only a write shows it.
        if space.has_some(reserve) && can_write(directory) {
            context.set_room();
        } else {
            directory.spare.give_up();
        }
    }
    let (is_out, was_full) = (context.is_out_of_room(), context.is_full());
    let is_full = is_out || space.is_full(reserve, was_full);
    if is_full != was_full {
        context.set_full(is_full);
        report_disk(shared, directory, is_full, &space);
        // The housekeeper looks for room from now on, although a node at rest has nothing else to do.
        shared.alarm.ring();
    }
    let refused_replicas = context.refuses_replicas();
    let refuses_replicas = is_out || space.refuses_replicas(reserve, refused_replicas);
    if refuses_replicas != refused_replicas {
        context.set_refuses_replicas(refuses_replicas);
        report_replicas(directory, refuses_replicas, &space);
    }
    let room = space.headroom(reserve);
    if !is_full {
        directory.spare.keep(room);
    }
    let uploaded: u64 = shared.logs_of(directory).iter().map(|log| log.uploaded_bytes()).sum();
    if let Some(lasts) =
        directory.note_room(shared.monotonic_ms(), room.saturating_add(uploaded + hidden_bytes)).filter(|_| !is_full)
    {
        let (dir, usable_bytes) = (directory.path.display(), space.usable);
        tracing::warn!(%dir, usable_bytes, "at the present rate the disk is full in {lasts}: add space, or keep less of the largest topics");
    }
    if hidden_bytes > 0 { room.min(room_for_hidden) } else { room }
}

/// Whether a file of [`LEAST_ROOM_BYTES`] can be written.
fn can_write(directory: &Directory) -> bool {
    const PROBE_FILE: &str = ".room-probe.tmp";
    let path = directory.path.join(PROBE_FILE);
    let written =
        faults::meet(Operation::Write).and_then(|()| std::fs::write(&path, vec![0; LEAST_ROOM_BYTES as usize]));
    let removed = std::fs::remove_file(&path);
    written.and(removed).is_ok()
}

fn report_disk(shared: &Shared, directory: &Directory, is_full: bool, space: &DiskSpace) {
    let dir = directory.path.display();
    if is_full {
        shared.metrics.disk_full_events.add(1);
        tracing::warn!(%dir, usable_bytes = space.usable, "the disk is at its reserve mark: produce is rejected until there is room");
    } else {
        tracing::info!(%dir, usable_bytes = space.usable, "the disk has room again: produce is accepted");
    }
}

fn report_replicas(directory: &Directory, refuses: bool, space: &DiskSpace) {
    let dir = directory.path.display();
    if refuses {
        tracing::warn!(%dir, usable_bytes = space.usable, "half of the reserve of the disk is used up: replicas here fall behind their leaders until there is room, except those of internal topics");
    } else {
        tracing::info!(%dir, usable_bytes = space.usable, "the disk has room for replicas again");
    }
}

/// Sets the first budget of a directory that was just opened.
pub(super) fn start(shared: &Shared, directory: &Directory) {
    let room = look_at_disk(shared, directory);
    directory.context.set_budget(budget(shared.config.max_unflushed_bytes, room));
}

/// The number of bytes that may be appended before the directory is checked again: half of what may stay unflushed, or
/// of the room that is left.
fn budget(max_unflushed_bytes: u64, room: u64) -> u64 {
    (max_unflushed_bytes.min(room) / 2).max(MIN_BUDGET_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_checked_again_well_before_a_limit_and_not_at_each_append() {
        const MIB: u64 = 1 << 20;
        let budgets = [(100, 10), (10, 100), (100, 0)].map(|(unflushed, room)| budget(unflushed * MIB, room * MIB));
        assert_eq!(budgets, [5 * MIB, 5 * MIB, MIB]);
    }
}
