//! The thread that copies into one directory.
//!
//! A copy follows its original, truncations included, until both end at the same offset. Most of it is made while the
//! original is written to. The rest is copied, and the log replaced, while nothing can be appended
//! (`Partition::replace_log`), which takes as long as a small append and an fsync.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use uuid::Uuid;
use weir_os::budget::{self, Backlog, Kind, SLICE_BYTES};
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::{AppendError, Log, ReadError, ReadUpperBound, StorageError};
use weir_storage::manager::MoveError;

use super::rate::Rate;
use super::{Queue, Shared, TURN_PATIENCE};
use crate::partition::Partition;

/// Bytes copied at a time. A batch that the end of a chunk divides is read again, so a chunk has room for several.
const CHUNK_BYTES: u32 = 2 * SLICE_BYTES as u32;
/// Bytes copied before a flush. It bounds the unflushed data that a move adds to a directory.
const FLUSH_BYTES: u64 = 64 << 20;
/// The most bytes that may be copied while appends are blocked.
const LAST_STRETCH_BYTES: u64 = 1 << 20;
/// Delay before a failed move is tried again. It doubles up to `LONGEST_RETRY`.
const FIRST_RETRY: Duration = Duration::from_millis(100);
const LONGEST_RETRY: Duration = Duration::from_secs(10);
/// Interval at which a throttled copy looks whether it still has to wait.
const THROTTLE_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Time that the replacement waits for running appends before it is tried again later.
const REPLACE_PATIENCE: Duration = Duration::from_millis(200);

/// The reason why a replica could not be copied for now.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyError {
    #[error("the original cannot be read: {0}")]
    Read(#[from] ReadError),
    #[error("the original cannot be read: {0}")]
    Io(#[from] io::Error),
    #[error("the copy cannot be written: {0}")]
    Append(#[from] AppendError),
    #[error("the copy cannot be written: {0}")]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Move(#[from] MoveError),
    #[error("an append or a request does not end")]
    Busy,
}

/// The progress of a copy.
enum Copied {
    /// The copy has grown by this many bytes.
    Bytes(u64),
    /// The copy ends at the same offset as the original.
    All,
}

/// Copies the queued replicas one after the other, until the queue is empty.
pub(super) fn run(shared: &Shared, to: Uuid, queue: &Mutex<Queue>) {
    budget::join(Kind::Move);
    loop {
        let next = {
            let mut queue = queue.lock();
            let next = queue.partitions.pop_front().filter(|_| !shared.stops());
            queue.ended = next.is_none();
            next
        };
        let Some(next) = next else { return };
        move_replica(shared, &next, to);
    }
}

/// Copies one replica until it has moved, the move is cancelled, or the broker stops.
fn move_replica(shared: &Shared, partition: &Arc<Partition>, to: Uuid) {
    let began = Instant::now();
    let mut rate = Rate::new(began);
    let mut backoff = Backoff::new(FIRST_RETRY, LONGEST_RETRY);
    let copy_here = || -> Result<_, CopyError> {
        let moving = partition.change_move(TURN_PATIENCE, || shared.logs.moving(&partition.topic_partition()));
        // A copy in another directory belongs to the thread of that directory.
        Ok(moving.ok_or(CopyError::Busy)??.filter(|future| shared.logs.directory_id(future) == Some(to)))
    };
    while !shared.stops() && !partition.is_gone() {
        match copy_here().and_then(|future| future.map_or(Ok(true), |it| copy(shared, partition, &it, &mut rate))) {
            Ok(true) => return,
            Ok(false) => backoff.reset(),
            // The move was cancelled, which is no failure.
            Err(_) if matches!(copy_here(), Ok(None)) => return,
            Err(error) => {
                tracing::warn!(partition = %partition.topic_partition(), %error, "a replica cannot be moved yet; retrying");
                shared.pause(backoff.next_pause());
            }
        }
    }
}

/// Copies until it is time to flush, or until everything is copied, which ends the move. Returns true when the move has
/// ended.
fn copy(shared: &Shared, partition: &Arc<Partition>, future: &Arc<Log>, rate: &mut Rate) -> Result<bool, CopyError> {
    let mut unflushed = 0;
    let mut backlog = Backlog::default();
    loop {
        if shared.stops() {
            return Ok(true);
        }
        let bytes_per_second = shared.bytes_per_second.load(Ordering::Relaxed);
        let chunk = u32::try_from(bytes_per_second).unwrap_or(u32::MAX).clamp(1, CHUNK_BYTES);
        match copy_chunk(shared, partition, future, chunk)? {
            Copied::Bytes(bytes) => {
                let left = partition.opened_log().map_or(0, |log| log.log_end_offset() - future.log_end_offset());
                backlog.step(left, || future.write_back(bytes))?;
                unflushed += bytes;
                let now = Instant::now();
                if !throttle(
                    shared,
                    partition,
                    future,
                    bytes_per_second,
                    now + rate.copied(now, bytes, bytes_per_second),
                ) {
                    *rate = Rate::new(Instant::now());
                }
                if unflushed >= FLUSH_BYTES {
                    // Housekeeping does not visit copies.
                    future.remove_expired_producers(now_ms());
                    future.flush(Offset(i64::MAX))?;
                    return Ok(false);
                }
            }
            Copied::All => break,
        }
    }
    future.flush(Offset(i64::MAX))?;
    let name = partition.topic_partition();
    shared.logs.prepare_move(&name, future)?;
    let replaced = partition.replace_log(REPLACE_PATIENCE, |original| {
        let mut left = 0;
        let copy_next = || copy_chunk(shared, partition, future, CHUNK_BYTES);
        while let Copied::Bytes(bytes) = budget::without_giving_way(copy_next)? {
            left += bytes;
            if left > LAST_STRETCH_BYTES {
                // Too many records arrived meanwhile.
                return Ok(None);
            }
        }
        copy_offsets_and_epoch(future, original);
        future.take_over_producers(original)?;
        future.flush(Offset(i64::MAX))?;
        shared.logs.finish_move(&name, future)?;
        Ok(Some(Arc::clone(future)))
    });
    let moved = replaced.unwrap_or(Err(CopyError::Busy))?;
    if moved {
        tracing::info!(partition = %name, dir = %future.context().path().display(), "a replica has moved to another log directory");
    }
    Ok(moved)
}

/// Waits until `until`. Returns false sooner if the rate is changed, or if the move ends: at a low rate, one batch may take
/// hours, and other moves wait behind this one.
fn throttle(shared: &Shared, partition: &Partition, future: &Arc<Log>, bytes_per_second: u64, until: Instant) -> bool {
    while let Some(left) = until.checked_duration_since(Instant::now()) {
        shared.pause(left.min(THROTTLE_CHECK_INTERVAL));
        let goes_on = !shared.stops() && shared.logs.follow_truncation(&partition.topic_partition(), future).is_ok();
        if !goes_on || shared.bytes_per_second.load(Ordering::Relaxed) != bytes_per_second {
            return false;
        }
    }
    true
}

/// Copies the next batches.
fn copy_chunk(shared: &Shared, partition: &Partition, future: &Arc<Log>, max_bytes: u32) -> Result<Copied, CopyError> {
    let Some(original) = partition.opened_log() else { return Ok(Copied::All) };
    // Read before the truncation is, so that it covers no record that the copy has still to lose.
    let high_watermark = original.high_watermark();
    shared.logs.follow_truncation(original.topic_partition(), future)?;
    let start = original.log_start_offset();
    if future.log_end_offset() <= start && future.log_start_offset() < start {
        // All records of the copy, and those up to `start`, have been deleted from the original.
        future.truncate_fully_and_start_at(start, now_ms())?;
    }
    let from = future.log_end_offset();
    if from >= original.log_end_offset() {
        return Ok(Copied::All);
    }
    let read = original.read(from, max_bytes, ReadUpperBound::LOG_END, true)?;
    let Some(slice) = read.slice else { return Ok(Copied::All) };
    let mut batches = vec![0; slice.length as usize];
    slice.file.read_in_slices_at(&mut batches, slice.position)?;
    budget::give_way();
    let append = || future.append_as_follower(&batches, LeaderEpoch(i32::MAX), now_ms());
    let info = append().or_else(|refused| {
        // The original starts in the middle of a batch.
        let start = future.start_that_takes(&refused).ok_or(refused)?;
        future.truncate_fully_and_start_at(start, now_ms())?;
        append()
    })?;
    future.set_arrival(from..info.log_end_offset, slice.arrived_ms()?);
    // A log keeps each transaction in memory until the high watermark has passed its marker.
    future.set_high_watermark(high_watermark);
    Ok(Copied::Bytes(info.bytes))
}

/// Copies the state that batches do not contain: the high watermark, the log start offset, and an epoch that has no
/// record yet.
fn copy_offsets_and_epoch(future: &Log, original: &Log) {
    future.set_high_watermark(original.high_watermark());
    // This can fail only for an offset beyond the high watermark, which the original's log start is not.
    let _ = future.advance_log_start_offset(original.log_start_offset());
    if let Some(epoch) = original.latest_epoch().filter(|epoch| future.latest_epoch() < Some(*epoch)) {
        future.assign_epoch_start(epoch, original.log_end_offset());
    }
}

#[cfg(test)]
#[path = "mover_tests.rs"]
mod tests;
