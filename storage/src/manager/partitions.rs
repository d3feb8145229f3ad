//! Creation and deletion of partitions.
//!
//! Owns placement (the online directory with the fewest partitions, as in Kafka), the first content of a partition's
//! folder, and the rename that takes a deleted partition's folder away. Neither operation fsyncs: a new folder that a
//! power cut removes held no record reported as durable, and a deleted one that comes back is set aside as stray.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use uuid::Uuid;
use weir_protocol::ids::{TopicId, TopicPartition};

use super::directory::Directory;
use super::error::{CreateError, DeleteError};
use super::load::Assignment;
use super::state::{DueFolder, Shared, Slot};
use super::{letter_case, load, partition_dir, partition_metadata};
use crate::absent::if_there;
use crate::config::LogConfig;
use crate::faults::{self, Operation};
use crate::log::Log;

pub(super) fn create(
    shared: &Shared,
    partition: &TopicPartition,
    topic_id: TopicId,
    config: Arc<LogConfig>,
    wanted: Option<Uuid>,
) -> Result<Arc<Log>, CreateError> {
    if shared.is_closed() {
        return Err(CreateError::Closed);
    }
    let directory = match reserve(shared, partition, topic_id, wanted)? {
        Reserved::New(directory) => directory,
        Reserved::Exists(log) => return Ok(log),
        Reserved::Found(directory) => {
            let assign = |_: &TopicPartition, _| Assignment::Ours { topic_id, config: Arc::clone(&config) };
            load::load_one(shared, &directory, partition, &assign, &|_| {});
            shared.cleaning.note_change();
            // The slot tells whether it is open now.
            return match shared.logs.read().get(partition) {
                Some(Slot::Online { log, .. }) => Ok(Arc::clone(log)),
                _ => Err(CreateError::Loading(partition.clone())),
            };
        }
    };
    shared.note_flush_ms(config.flush_ms);
    match make(shared, &directory, partition, topic_id, config) {
        Ok(log) => {
            let slot = Slot::Online { directory: directory.index, log: Arc::clone(&log) };
            shared.logs.write().insert(partition.clone(), slot);
            shared.metrics.partitions_created.add(1);
            Ok(log)
        }
        Err(error) => {
            shared.logs.write().remove(partition);
            directory.partitions.fetch_sub(1, Ordering::Relaxed);
            Err(error)
        }
    }
}

enum Reserved {
    New(Arc<Directory>),
    Exists(Arc<Log>),
    /// The partition is in this directory, but could not be opened at the start.
    Found(Arc<Directory>),
}

/// Chooses the directory and reserves the partition's place in the map, so that no other thread creates it.
fn reserve(
    shared: &Shared,
    partition: &TopicPartition,
    topic_id: TopicId,
    wanted: Option<Uuid>,
) -> Result<Reserved, CreateError> {
    let mut logs = shared.logs.write();
    match logs.get(partition) {
        None if !shared.surveyed.load(Ordering::Acquire) => return Err(CreateError::Loading(partition.clone())),
        None if shared.directories.iter().any(|it| it.ignores_case) => letter_case::check(partition, &logs)?,
        None => {}
        Some(Slot::Online { log, .. }) if log.topic_id() == topic_id => return Ok(Reserved::Exists(Arc::clone(log))),
        Some(Slot::Online { log, .. }) => {
            let (partition, found) = (partition.clone(), log.topic_id());
            return Err(CreateError::OtherTopic { partition, found, wanted: topic_id });
        }
        Some(Slot::Loading { .. }) => return Err(CreateError::Loading(partition.clone())),
        Some(Slot::Failed { directory, may_open: true, .. }) => {
            let directory = &shared.directories[*directory];
            if !directory.is_serving() {
                return Err(CreateError::DirectoryNotOnline(directory.id));
            }
            logs.insert(partition.clone(), Slot::Loading { directory: directory.index });
            return Ok(Reserved::Found(Arc::clone(directory)));
        }
        Some(Slot::Failed { reason, .. }) => {
            return Err(CreateError::Failed { partition: partition.clone(), reason: reason.to_string() });
        }
    }
    let directory = place(&shared.directories, wanted)?;
    directory.partitions.fetch_add(1, Ordering::Relaxed);
    logs.insert(partition.clone(), Slot::Loading { directory: directory.index });
    Ok(Reserved::New(Arc::clone(directory)))
}

fn place(directories: &[Arc<Directory>], wanted: Option<Uuid>) -> Result<&Arc<Directory>, CreateError> {
    let mut online = directories.iter().filter(|directory| directory.context.is_available());
    match wanted {
        Some(id) => online.find(|directory| directory.id == id).ok_or(CreateError::DirectoryNotOnline(id)),
        None => online
            .min_by_key(|directory| (!directory.is_serving(), directory.partitions.load(Ordering::Relaxed)))
            .ok_or(CreateError::NoOnlineDirectory),
    }
}

fn make(
    shared: &Shared,
    directory: &Arc<Directory>,
    partition: &TopicPartition,
    topic_id: TopicId,
    config: Arc<LogConfig>,
) -> Result<Arc<Log>, CreateError> {
    let _change = directory.context.changing();
    let dir = directory.path.join(partition_dir::name(partition));
    let is_free = set_leftover_aside(shared, &dir, directory, partition);
    let cleared = is_free.and_then(|()| super::relief::clear_the_name(shared, directory, partition));
    cleared.and_then(|()| make_folder(&dir, topic_id)).map_err(|source| {
        directory.context.fail("creating a partition", &source);
        CreateError::Io { partition: partition.clone(), source }
    })?;
    let log = Log::create(dir, partition.clone(), topic_id, Arc::clone(&directory.context), config, shared.now_ms());
    log.set_producer_id_expiration_ms(shared.producer_id_expiration_ms.load(Ordering::Relaxed));
    Ok(Arc::new(log))
}

fn make_folder(dir: &Path, topic_id: TopicId) -> io::Result<()> {
    faults::meet(Operation::Open)?;
    fs::create_dir(dir)?;
    partition_metadata::write(dir, topic_id).inspect_err(|_| {
        // Clean up for the next attempt. If this fails too, that attempt sets the folder aside.
        let _ = fs::remove_dir_all(dir);
    })
}

/// Renames a folder that has the name of the new partition: a failed creation has left it, or it belonged to a deleted
/// partition that was in two directories.
fn set_leftover_aside(
    shared: &Shared,
    dir: &Path,
    directory: &Directory,
    partition: &TopicPartition,
) -> io::Result<()> {
    let stray = directory.path.join(partition_dir::stray_name(partition, (shared.config.new_id)()));
    if if_there(fs::rename(dir, &stray))?.is_some() {
        directory.forget(partition);
        tracing::warn!(%partition, path = %stray.display(), "a folder without a partition had the name of a new one: set aside");
    }
    Ok(())
}

pub(super) fn delete(shared: &Shared, partition: &TopicPartition, topic_id: TopicId) -> Result<(), DeleteError> {
    let slot = {
        let mut logs = shared.logs.write();
        let slot = match logs.get(partition) {
            None => return Err(DeleteError::Absent(partition.clone())),
            Some(Slot::Loading { .. }) => return Err(DeleteError::Loading(partition.clone())),
            // A new topic of the same name was created before this deletion.
            Some(Slot::Online { log, .. }) if log.topic_id() != topic_id => {
                return Err(DeleteError::Absent(partition.clone()));
            }
            Some(slot) => slot.clone(),
        };
        if shared.directories[slot.directory()].context.is_stalled() {
            // The next start finds that the partition is not in the metadata, and sets it aside.
            let source = io::Error::from(io::ErrorKind::TimedOut);
            return Err(DeleteError::Io { partition: partition.clone(), source });
        }
        // The name stays reserved until the folder is renamed; otherwise the folder of a new partition could be renamed
        // instead.
        logs.insert(partition.clone(), Slot::Loading { directory: slot.directory() });
        slot
    };
    super::futures::cancel(shared, partition);
    let directory = &shared.directories[slot.directory()];
    crate::hold_point::reach("delete-before-rename");
    let renamed = rename_deleted(shared, directory, partition, &slot);
    directory.forget(partition);
    shared.logs.write().remove(partition);
    directory.partitions.fetch_sub(1, Ordering::Relaxed);
    let renamed = if_there(renamed).map_err(|source| {
        if !directory.context.is_stalled() {
            directory.context.fail("deleting a partition", &source);
        }
        DeleteError::Io { partition: partition.clone(), source }
    })?;
    let Some(path) = renamed else { return Ok(()) };
    let delay_ms = i64::try_from(shared.config.file_delete_delay_ms).unwrap_or(i64::MAX);
    let due_ms = shared.monotonic_ms().saturating_add(delay_ms);
    shared.deletions.lock().push(DueFolder { due_ms, path });
    shared.metrics.partitions_deleted.add(1);
    // A checkpoint that names a partition without a folder would tell the next start of a loss.
    directory.flushes.ask(|round| round.checkpoint = true);
    shared.alarm.ring();
    shared.cleaning.note_change();
    Ok(())
}

/// Renames a partition's folder to `-delete`; returns the new path.
fn rename_deleted(
    shared: &Shared,
    directory: &Directory,
    partition: &TopicPartition,
    slot: &Slot,
) -> io::Result<PathBuf> {
    let renamed = directory.path.join(partition_dir::deleted_name(partition, (shared.config.new_id)()));
    match slot {
        Slot::Online { log, .. } => log.abandon_to(&renamed),
        _ => fs::rename(directory.path.join(partition_dir::name(partition)), &renamed),
    }?;
    Ok(renamed)
}
