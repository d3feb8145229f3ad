//! Creation and deletion of partitions.
//!
//! Owns placement (the online directory with the fewest partitions, as in Kafka; by free space for a replica that has
//! records to copy), the first content of a partition's folder, and the rename that takes a deleted partition's folder
//! away. Neither operation fsyncs: a new folder that a power cut removes held no record reported as durable, and a
//! deleted one that comes back is set aside as stray.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use uuid::Uuid;
use weir_protocol::ids::{TopicId, TopicPartition};

use super::checkpoints::FoundOffsets;
use super::directory::Directory;
use super::error::{CreateError, DeleteError};
use super::hidden::{self, HiddenFolder};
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
    let key = (topic_id, partition.partition, None);
    let hidden_in = shared.hidden.lock().get(&key).map(|folder| &shared.directories[folder.directory]);
    let wanted =
        hidden_in.filter(|directory| directory.context.is_available()).map(|directory| directory.id).or(wanted);
    let reserved = match reserve(shared, partition, topic_id, wanted)? {
        Reserved::New(directory) if hidden_in.is_some() => bring_back(shared, directory, partition, key)?,
        reserved => reserved,
    };
    let directory = match reserved {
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

/// Renames a hidden folder to the name that is reserved for it, unless the folder has been removed meanwhile.
fn bring_back(
    shared: &Shared,
    directory: Arc<Directory>,
    partition: &TopicPartition,
    key: hidden::Key,
) -> Result<Reserved, CreateError> {
    let folder = shared.hidden.lock().remove(&key).filter(|folder| folder.directory == directory.index);
    let Some(folder) = folder else { return Ok(Reserved::New(directory)) };
    let dir = directory.path.join(partition_dir::name(partition));
    let is_free = set_leftover_aside(shared, &dir, &directory, partition);
    let cleared = is_free.and_then(|()| super::relief::clear_the_name(shared, &directory, partition));
    match cleared.and_then(|()| folder.bring_back(&directory, partition)) {
        Ok(found) => {
            directory.found.lock().insert(partition.clone(), found);
            directory.flushes.ask(|round| (round.checkpoint, round.high_watermarks) = (true, true));
            Ok(Reserved::Found(directory))
        }
        Err(source) => {
            directory.context.fail("bringing a deleted partition back", &source);
            shared.hidden.lock().insert(key, folder);
            shared.logs.write().remove(partition);
            directory.partitions.fetch_sub(1, Ordering::Relaxed);
            Err(CreateError::Io { partition: partition.clone(), source })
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

/// The serving directory for a replica that has records to copy. `None` if there is no choice.
pub(super) fn place_by_room(directories: &[Arc<Directory>]) -> Option<Uuid> {
    let serving = Vec::from_iter(directories.iter().filter(|directory| directory.is_serving()));
    if serving.len() < 2 {
        return None;
    }
    let load = |it: &&Arc<Directory>| (it.partitions.load(Ordering::Relaxed), it.room_bytes.load(Ordering::Relaxed));
    least_loaded(&Vec::from_iter(serving.iter().map(load))).map(|index| serving[index].id)
}

/// Returns the index of the directory with the fewest partitions per free byte; each is given as these two numbers. The replica's
/// size is not known, so several replicas that arrive together are divided as the room is.
fn least_loaded(directories: &[(usize, u64)]) -> Option<usize> {
    /// Room counts in these parts of the largest, so directories on one disk are equal.
    const STEPS: f64 = 8.0;
    let most_bytes = directories.iter().map(|(_, room_bytes)| *room_bytes).max()?.max(1);
    let load = |index: &usize| {
        let (partitions, room_bytes) = directories[*index];
        (partitions + 1) as f64 / (STEPS * room_bytes as f64 / most_bytes as f64).round()
    };
    (0..directories.len()).min_by(|one, other| load(one).total_cmp(&load(other)))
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

/// The fate of a deleted partition's files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Files {
    Removed,
    Hidden,
}

pub(super) fn delete(
    shared: &Shared,
    partition: &TopicPartition,
    topic_id: TopicId,
    files: Files,
) -> Result<(), DeleteError> {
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
    // A log that could not be opened may be that of another topic, and an empty one has nothing to keep.
    let hidden = match &slot {
        Slot::Online { log, .. } if files == Files::Hidden && log.log_end_offset().get() > 0 => {
            Some(HiddenFolder::new(shared, directory, (partition, topic_id), FoundOffsets::of(log)))
        }
        _ => None,
    };
    let deleted = || directory.path.join(partition_dir::deleted_name(partition, (shared.config.new_id)()));
    let path = hidden.as_ref().map_or_else(deleted, |hidden| hidden.path().to_owned());
    let renamed = match &slot {
        Slot::Online { log, .. } => log.abandon_to(&path),
        _ => fs::rename(directory.path.join(partition_dir::name(partition)), &path),
    };
    directory.forget(partition);
    shared.logs.write().remove(partition);
    directory.partitions.fetch_sub(1, Ordering::Relaxed);
    let renamed = if_there(renamed).map_err(|source| {
        if !directory.context.is_stalled() {
            directory.context.fail("deleting a partition", &source);
        }
        DeleteError::Io { partition: partition.clone(), source }
    })?;
    if renamed.is_none() {
        return Ok(());
    }
    if let Some(hidden) = hidden {
        hidden.keep(shared);
    } else {
        let delay_ms = i64::try_from(shared.config.file_delete_delay_ms).unwrap_or(i64::MAX);
        let due_ms = shared.monotonic_ms().saturating_add(delay_ms);
        shared.deletions.lock().push(DueFolder { due_ms, path });
    }
    shared.metrics.partitions_deleted.add(1);
    // A checkpoint that names a partition without a folder would tell the next start of a loss.
    directory.flushes.ask(|round| round.checkpoint = true);
    shared.alarm.ring();
    shared.cleaning.note_change();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The partitions of each directory after `count` replicas have arrived together.
    fn after(count: usize, mut directories: [(usize, u64); 2]) -> [usize; 2] {
        for _ in 0..count {
            let chosen = least_loaded(&directories).unwrap();
            directories[chosen].0 += 1;
        }
        directories.map(|(partitions, _)| partitions)
    }

    #[test]
    fn replicas_are_divided_as_the_room_is() {
        assert_eq!(after(3, [(0, 40), (0, 200)]), [0, 3]);
        assert_eq!(after(100, [(0, 50), (0, 200)]), [20, 80]);
        assert_eq!(after(100, [(0, 10), (500, 200)]), [0, 600], "a nearly full disk gets none");
    }

    #[test]
    fn directories_with_about_the_same_room_get_as_many_partitions() {
        assert_eq!(after(100, [(0, 990), (10, 1000)]), [55, 55]);
    }
}
