//! Moves of replicas to another log directory of this node, from the creation of the `-future` folder until it replaces
//! the original folder (KIP-113).
//!
//! Owns the folders, and their recovery after a crash. The caller copies the records and decides when the copy is
//! complete. One rename completes the move. Before it the copy is durable and contains [`MOVED_FROM_FILE`], the id of
//! the original's directory. If a start finds two folders of one partition, it uses the one with this file. A move that
//! was interrupted earlier starts over: the copy does not show whether the original has since been truncated, or lost
//! its end in a power cut, and then grown again. Only one replica at a time is copied into a directory, so no more than
//! that is copied twice.
//!
//! Invariant: the original is given up only after its copy is durable under its final name, and in service.
//!
//! ```text
//! current     orders-0                      orders-0                      orders-0.{id}-delete
//! future      orders-0.{id}-future   -->    orders-0 with moved-from  --> orders-0
//!             is copied to                  the rename is the move
//! ```

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use uuid::Uuid;
use weir_protocol::ids::{Offset, TopicPartition};

use super::checkpoints::FoundOffsets;
use super::directory::Directory;
use super::error::MoveError;
use super::state::{DueFolder, Shared, Slot};
use super::{partition_dir, partition_metadata};
use crate::absent::if_there;
use crate::checkpoint::sync_dir;
use crate::faults::{self, Operation};
use crate::hold_point;
use crate::identity::{format_uuid, parse_uuid};
use crate::log::{CleanedMark, Log, SegmentsKept};

/// Name of the file in a folder that replaced another one. It holds the id of the directory of the replaced folder.
pub(super) const MOVED_FROM_FILE: &str = "moved-from";

/// A copy of a partition that is to replace the original.
pub(super) struct FutureReplica {
    pub(super) directory: usize,
    pub(super) copy: Copy,
    /// The original is not cleaned while it is copied.
    original: SegmentsKept,
    /// The lowest offset at which the original was truncated, until the copy is truncated too.
    truncated_to: Option<Offset>,
}

impl FutureReplica {
    fn has_copy(&self, future: &Arc<Log>) -> bool {
        matches!(&self.copy, Copy::Open(log) if Arc::ptr_eq(log, future))
    }
}

/// The open copies in a directory.
pub(super) fn copies_in(shared: &Shared, directory: &Directory) -> Vec<Arc<Log>> {
    let futures = shared.futures.lock();
    let here = futures.values().filter(|future| future.directory == directory.index);
    here.filter_map(|future| if let Copy::Open(log) = &future.copy { Some(Arc::clone(log)) } else { None }).collect()
}

/// State of a copy.
pub(super) enum Copy {
    /// A folder that a start found. It shows that the partition is being moved; its content is not used.
    Found(PathBuf),
    /// The log that the caller fills.
    Open(Arc<Log>),
}

/// Result of a request to move a partition.
#[derive(Clone, Debug)]
pub enum Moving {
    /// The partition is already in that directory; a move to another one is cancelled.
    Stays,
    /// The partition is being moved. The caller copies its records to this log, which then replaces the original.
    To(Arc<Log>),
}

/// Starts or continues the move of a partition to a directory. Cancels a move to any other directory.
pub(super) fn begin(shared: &Shared, partition: &TopicPartition, to: Uuid) -> Result<Moving, MoveError> {
    let directory = shared.directories.iter().find(|directory| directory.id == to);
    let directory = directory.filter(|directory| directory.context.is_available());
    let directory = directory.ok_or(MoveError::DirectoryNotOnline(to))?;
    let (lies_in, log) = current(shared, partition)?;
    let is_elsewhere = shared.futures.lock().get(partition).is_some_and(|future| future.directory != directory.index);
    if is_elsewhere || lies_in == directory.index {
        cancel(shared, partition);
    }
    if lies_in == directory.index {
        return Ok(Moving::Stays);
    }
    if let Some(future) = open(shared, partition)? {
        return Ok(Moving::To(future));
    }
    let original = log.keep_segments();
    let future = make(shared, partition, directory, &log)?;
    let copy = Copy::Open(Arc::clone(&future));
    let copy = FutureReplica { directory: directory.index, copy, original, truncated_to: None };
    shared.futures.lock().insert(partition.clone(), copy);
    directory.partitions.fetch_add(1, Ordering::Relaxed);
    Ok(Moving::To(future))
}

/// Creates an empty copy, in a folder of its own. The caller keeps the original from being cleaned; a cleaner that is
/// about to replace segments ends first.
fn make(
    shared: &Shared,
    partition: &TopicPartition,
    directory: &Directory,
    original: &Log,
) -> Result<Arc<Log>, MoveError> {
    original.await_swap()?;
    let dir = directory.path.join(partition_dir::future_name(partition, (shared.config.new_id)()));
    let made = {
        let _change = directory.context.changing();
        // With the `moved-from` file of an earlier move, a start could not tell which of the two folders to use.
        clear_moved_from(&original.dir()).and_then(|()| make_folder(&dir, original))
    };
    made.map_err(|source| MoveError::Io { partition: partition.clone(), source })?;
    let future = Log::create(
        dir,
        partition.clone(),
        original.topic_id(),
        Arc::clone(&directory.context),
        original.config(),
        shared.now_ms(),
    );
    future.set_producer_id_expiration_ms(shared.producer_id_expiration_ms.load(Ordering::Relaxed));
    // A copy starts at the log start of its original.
    let start = original.log_start_offset();
    if start > Offset(0) {
        future.truncate_fully_and_start_at(start, shared.now_ms())?;
    }
    Ok(Arc::new(future))
}

fn current(shared: &Shared, partition: &TopicPartition) -> Result<(usize, Arc<Log>), MoveError> {
    match shared.logs.read().get(partition) {
        Some(Slot::Online { directory, log }) if log.context().is_available() => Ok((*directory, Arc::clone(log))),
        Some(Slot::Loading { .. }) => Err(MoveError::Loading(partition.clone())),
        _ => Err(MoveError::Absent(partition.clone())),
    }
}

fn make_folder(dir: &Path, of: &Log) -> io::Result<()> {
    faults::meet(Operation::Open)?;
    fs::create_dir(dir)?;
    partition_metadata::write(dir, of.topic_id()).inspect_err(|_| {
        // If this fails, the next start sets the folder aside.
        let _ = fs::remove_dir_all(dir);
    })
}

/// The copy of a partition that is being moved, or `None`. Creates the copy if a start has found the move unfinished.
/// Gives up a move to a directory that has failed: the original would never be cleaned again.
pub(super) fn open(shared: &Shared, partition: &TopicPartition) -> Result<Option<Arc<Log>>, MoveError> {
    let (directory, copy) = match shared.futures.lock().get(partition) {
        None => return Ok(None),
        Some(FutureReplica { directory, copy, .. }) => {
            let copy = if let Copy::Open(log) = copy { Some(Arc::clone(log)) } else { None };
            (&shared.directories[*directory], copy)
        }
    };
    if directory.context.is_offline() {
        tracing::warn!(%partition, to = %directory.path.display(), "a partition stays where it is, because the log directory that it was moving to has failed");
        cancel(shared, partition);
        return Ok(None);
    }
    if copy.is_some() {
        return Ok(copy);
    }
    let (_, original) = current(shared, partition)?;
    let made = make(shared, partition, directory, &original)?;
    let mut futures = shared.futures.lock();
    let (log, unused) = match futures.get_mut(partition).map(|future| &mut future.copy) {
        Some(copy @ Copy::Found(_)) => {
            let found = std::mem::replace(copy, Copy::Open(Arc::clone(&made)));
            (Some(made), found)
        }
        // Meanwhile another thread has created the copy, or cancelled the move.
        Some(Copy::Open(other)) => (Some(Arc::clone(other)), Copy::Open(made)),
        None => (None, Copy::Open(made)),
    };
    drop(futures);
    discard(shared, directory, partition, &unused);
    Ok(log)
}

/// Notes for the copy of a partition, if it has one, that the original was truncated at `to`.
pub(super) fn note_truncation(shared: &Shared, partition: &TopicPartition, to: Offset) {
    if let Some(future) = shared.futures.lock().get_mut(partition) {
        future.truncated_to = Some(future.truncated_to.map_or(to, |earlier| earlier.min(to)));
    }
}

/// Truncates a copy as its original was truncated.
pub(super) fn follow_truncation(
    shared: &Shared,
    partition: &TopicPartition,
    future: &Arc<Log>,
) -> Result<(), MoveError> {
    let cut = match shared.futures.lock().get_mut(partition) {
        Some(replica) if replica.has_copy(future) => replica.truncated_to.take(),
        _ => return Err(MoveError::Absent(partition.clone())),
    };
    if let Some(cut) = cut.filter(|cut| *cut < future.log_end_offset()) {
        // While its disk does not answer, the copy cannot be truncated: the truncation is noted again for later.
        future.truncate_to(cut, shared.now_ms()).inspect_err(|_| note_truncation(shared, partition, cut))?;
    }
    Ok(())
}

/// Prepares a complete copy to replace the original, which may still grow. From here on a start knows which of the two
/// folders to use.
pub(super) fn prepare(shared: &Shared, partition: &TopicPartition, future: &Log) -> Result<(), MoveError> {
    let (lies_in, _) = current(shared, partition)?;
    let failed = |source| MoveError::Io { partition: partition.clone(), source };
    let _change = future.context().changing();
    let dir = future.dir();
    let known = partition_metadata::sync(&dir, future.context());
    known.and_then(|()| write_moved_from(&dir, shared.directories[lies_in].id)).map_err(failed)
}

/// Replaces the original by a complete and durable copy. Nothing may append to the original, now or later.
pub(super) fn finish(shared: &Shared, partition: &TopicPartition, future: &Arc<Log>) -> Result<(), MoveError> {
    let (lies_in, original) = current(shared, partition)?;
    let absent = || MoveError::Absent(partition.clone());
    let to = shared.directory_of(future).ok_or_else(absent)?;
    if !shared.futures.lock().get(partition).is_some_and(|replica| replica.has_copy(future)) {
        return Err(absent());
    }
    let from = &shared.directories[lies_in];
    let (cleaned, cuts) = (original.cleaned_mark(), future.cleaned_mark().cuts);
    // The cleaner tries unreadable segments again, because their copies may be readable.
    let cleaned = CleanedMark { offset: cleaned.certain(), unreadable: None, cuts, ..cleaned };
    future.set_cleaned_mark(cleaned);
    future.note_comparison(original.compacted_to());
    let failed = |source| MoveError::Io { partition: partition.clone(), source };
    super::relief::clear_the_name(shared, to, partition).map_err(failed)?;
    super::relief::keep_offsets_of_copy(shared, to, future).map_err(failed)?;
    hold_point::reach("move-dir-before-rename");
    future.rename_to(&to.path.join(partition_dir::name(partition))).map_err(failed)?;
    hold_point::reach("move-dir-after-rename");
    let durable = to.sync();
    {
        let mut logs = shared.logs.write();
        let replica = shared.futures.lock().remove(partition);
        assert!(
            replica.is_some_and(|it| it.has_copy(future)),
            "the move of {partition} was cancelled in its last step"
        );
        // These may have changed while the copy was being created.
        future.set_config(original.config());
        future.set_producer_id_expiration_ms(shared.producer_id_expiration_ms.load(Ordering::Relaxed));
        if durable.is_err() {
            from.found.lock().insert(partition.clone(), FoundOffsets::of(&original));
        }
        logs.insert(partition.clone(), Slot::Online { directory: to.index, log: Arc::clone(future) });
    }
    match durable {
        Ok(()) => give_up(shared, from, partition, &original),
        // The failed disk may or may not have the renamed folder. Neither log serves, and the next start chooses.
        Err(error) => to.context.take_offline("making the move of a partition durable", &error),
    }
    from.partitions.fetch_sub(1, Ordering::Relaxed);
    for directory in [from, to] {
        directory.flushes.ask(|round| round.checkpoint = true);
    }
    shared.metrics.partitions_moved.add(1);
    shared.cleaning.note_change();
    Ok(())
}

/// Renames the original's folder to `-delete`. If that fails, the next start recognises the folder as replaced.
fn give_up(shared: &Shared, from: &Directory, partition: &TopicPartition, original: &Log) {
    let renamed = from.path.join(partition_dir::deleted_name(partition, (shared.config.new_id)()));
    from.forget(partition);
    if let Err(error) = original.abandon_to(&renamed) {
        tracing::warn!(%partition, %error, "a partition has moved, and its old folder is still there");
        return;
    }
    remove_later(shared, renamed);
    let _ = sync_dir(&from.path).and_then(|()| match current(shared, partition) {
        // No lock on the other partitions is held here: the disk may not answer.
        Ok((_, log)) => clear_moved_from(&log.dir()),
        Err(_) => Ok(()),
    });
}

/// Cancels a move, if there is one.
pub(super) fn cancel(shared: &Shared, partition: &TopicPartition) {
    let Some(future) = shared.futures.lock().remove(partition) else { return };
    let directory = &shared.directories[future.directory];
    directory.partitions.fetch_sub(1, Ordering::Relaxed);
    // The original may be cleaned again, whatever the other disk does.
    let FutureReplica { copy, original, .. } = future;
    drop(original);
    if directory.context.is_available() {
        discard(shared, directory, partition, &copy);
    }
}

/// Removes a copy that no move uses any more.
fn discard(shared: &Shared, directory: &Directory, partition: &TopicPartition, copy: &Copy) {
    let renamed = directory.path.join(partition_dir::deleted_name(partition, (shared.config.new_id)()));
    let outcome = match copy {
        Copy::Found(dir) => fs::rename(dir, &renamed),
        Copy::Open(log) => log.abandon_to(&renamed),
    };
    match outcome {
        Ok(()) => remove_later(shared, renamed),
        Err(error) => tracing::warn!(%partition, %error, "cannot remove a copy that no move uses any more"),
    }
}

fn remove_later(shared: &Shared, path: PathBuf) {
    let delay_ms = i64::try_from(shared.config.file_delete_delay_ms).unwrap_or(i64::MAX);
    shared.deletions.lock().push(DueFolder { due_ms: shared.monotonic_ms().saturating_add(delay_ms), path });
    shared.alarm.ring();
}

/// Handles the copies that a start found. A move whose original is in service starts over; a copy without its original
/// is set aside.
pub(super) fn settle_found(shared: &Shared, found: Vec<(Arc<Directory>, TopicPartition, PathBuf)>) {
    for (directory, partition, dir) in found {
        let original = match shared.logs.read().get(&partition) {
            Some(Slot::Online { directory, log }) => Some((*directory, log.topic_id(), log.keep_segments())),
            _ => None,
        };
        let copy_of = partition_metadata::read(&dir).ok().flatten();
        let mut futures = shared.futures.lock();
        match original {
            Some((lies_in, topic_id, original))
                if lies_in != directory.index && copy_of == Some(topic_id) && !futures.contains_key(&partition) =>
            {
                tracing::info!(%partition, to = %directory.path.display(), "a move between log directories starts over");
                directory.partitions.fetch_add(1, Ordering::Relaxed);
                let copy = Copy::Found(dir);
                futures.insert(
                    partition,
                    FutureReplica { directory: directory.index, copy, original, truncated_to: None },
                );
            }
            // The process ended after it had created a new copy, and before it had removed the one found by an earlier
            // start.
            Some((_, topic_id, _))
                if copy_of == Some(topic_id)
                    && futures.get(&partition).is_some_and(|future| future.directory == directory.index) =>
            {
                drop(futures);
                discard(shared, &directory, &partition, &Copy::Found(dir));
            }
            // The original may be in a directory that is unavailable at the moment.
            None if shared.directories.iter().any(|directory| !directory.context.is_available()) => {
                tracing::warn!(path = %dir.display(), "a copy of a partition that is not in service is left alone");
            }
            _ => {
                drop(futures);
                let stray = directory.path.join(partition_dir::stray_name(&partition, (shared.config.new_id)()));
                match fs::rename(&dir, &stray) {
                    Ok(()) => {
                        tracing::warn!(%partition, path = %stray.display(), "a copy without its original: set aside, and kept");
                    }
                    Err(error) => tracing::warn!(%partition, %error, "a copy without its original cannot be set aside"),
                }
            }
        }
    }
}

/// The id of the directory that a folder's partition was moved from, if the folder has a `moved-from` file.
pub(super) fn moved_from(dir: &Path) -> Option<Uuid> {
    fs::read_to_string(dir.join(MOVED_FROM_FILE)).ok().and_then(|text| parse_uuid(text.trim()))
}

fn write_moved_from(dir: &Path, from: Uuid) -> io::Result<()> {
    faults::meet(Operation::Open)?;
    let mut file = File::create(dir.join(MOVED_FROM_FILE))?;
    faults::meet(Operation::Write)?;
    file.write_all(format_uuid(&from).as_bytes())?;
    file.sync_all()?;
    sync_dir(dir)
}

/// Removes the `moved-from` file of a folder, once nothing is left of the replaced one.
pub(super) fn clear_moved_from(dir: &Path) -> io::Result<()> {
    let removed = if_there(fs::remove_file(dir.join(MOVED_FROM_FILE)))?;
    removed.map_or(Ok(()), |()| sync_dir(dir))
}
