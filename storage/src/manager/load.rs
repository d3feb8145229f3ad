//! Opens the partitions that a start finds on disk.
//!
//! Owns the order: folders are classified by name, every partition is registered as loading, checkpoints are read, and
//! then a bounded number of threads per directory opens the partitions. Each is in service as soon as it is open. A
//! partition that does not belong to this node (its topic id is not in the metadata image) is renamed to `-stray` and
//! left for the operator. Leftovers of deletions are removed in the background; moves between directories (`-future`)
//! start over. A partition that cannot be opened is reported and does not delay the others.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io;
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use uuid::Uuid;
use weir_protocol::ids::{Offset, TopicId, TopicPartition};

use super::checkpoints::FoundOffsets;
use super::directory::Directory;
use super::disk_space::{DiskSpace, Reserve};
use super::hidden::{self, HiddenFolder};
use super::partition_dir::{self, Folder};
use super::partition_metadata;
use super::state::{DueFolder, Shared, Slot};
use super::{duplicates, futures};
use crate::checkpoint::{
    self, CLEANER_HORIZON_FILE, CLEANER_OFFSET_FILE, HIGH_WATERMARK_FILE, LOG_START_FILE, RECOVERY_POINT_FILE,
};
use crate::config::LogConfig;
use crate::identity::LastStop;
use crate::log::{DeletedFiles, Log, LogLoad, Shutdown};
use crate::shortage::Shortage;

/// Topic of the controller's Raft log, which is in a log directory but belongs to the controller.
pub(super) const CLUSTER_METADATA_TOPIC: &str = "__cluster_metadata";

/// Whether a partition that was found belongs to this node.
#[derive(Clone, Debug)]
pub enum Assignment {
    /// The partition belongs to this node.
    Ours {
        /// The topic's id in the metadata image.
        topic_id: TopicId,
        /// The topic's settings.
        config: Arc<LogConfig>,
    },
    /// The topic was deleted or replaced by another of the same name, or the partition is no longer assigned to this
    /// node.
    Stray,
    /// The topic with this id was deleted, and can be brought back. It may be back already, under another name.
    Hidden(TopicId),
}

/// Numbers of partitions after a load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoadSummary {
    /// In service.
    pub online: usize,
    /// Set aside.
    pub stray: usize,
    /// Not opened; the reasons are in the log and in [`super::LogStatus::Failed`].
    pub failed: usize,
}

/// The partitions found in one directory.
struct Found {
    directory: Arc<Directory>,
    partitions: Vec<TopicPartition>,
    /// Copies of partitions that were being moved here.
    copies: Vec<(TopicPartition, PathBuf)>,
    next: AtomicUsize,
}

/// Decides whether a partition belongs to this node, given the topic id in its folder.
pub(super) type Assign<'a> = &'a (dyn Fn(&TopicPartition, Option<TopicId>) -> Assignment + Sync);
/// Looks up a partition that was found on disk in the cluster's metadata.
#[derive(Clone, Copy)]
pub(super) struct Metadata<'a> {
    pub(super) assign: Assign<'a>,
    /// The id of the directory that is registered for this node's replica.
    pub(super) directory_of: &'a dyn Fn(&TopicPartition) -> Option<Uuid>,
}

/// Called with each log as it comes into service.
pub(super) type OnReady<'a> = &'a (dyn Fn(&Arc<Log>) + Sync);

pub(super) fn load(shared: &Shared, metadata: Metadata<'_>, on_ready: OnReady<'_>) -> LoadSummary {
    let assign = metadata.assign;
    let found: Vec<_> = shared.directories.iter().filter_map(|directory| survey(shared, directory, metadata)).collect();
    // A deleted topic may be back under another name, whose first request must find these folders.
    for found in &found {
        for partition in found.partitions.iter().filter(|it| (metadata.directory_of)(it).is_none()) {
            let dir = found.directory.path.join(partition_dir::name(partition));
            if partition_metadata::read(&dir).is_ok_and(|id| matches!(assign(partition, id), Assignment::Hidden(_))) {
                load_one(shared, &found.directory, partition, assign, on_ready);
            }
        }
    }
    shared.surveyed.store(true, Ordering::Release);
    let threads = shared.config.recovery_threads_per_dir.max(1);
    std::thread::scope(|scope| {
        for found in &found {
            for _ in 0..threads.min(found.partitions.len()) {
                scope.spawn(move || work(shared, found, assign, on_ready));
            }
        }
    });
    fail_unreachable(shared);
    let copies = found.iter().flat_map(|found| {
        found.copies.iter().cloned().map(|(partition, path)| (Arc::clone(&found.directory), partition, path))
    });
    futures::settle_found(shared, copies.collect());
    let mut summary = LoadSummary::default();
    for slot in shared.logs.read().values() {
        match slot {
            Slot::Online { .. } => summary.online += 1,
            Slot::Failed { .. } => summary.failed += 1,
            Slot::Loading { .. } => {}
        }
    }
    let all: usize = found.iter().map(|found| found.partitions.len()).sum();
    let metrics = &shared.metrics;
    summary.stray = metrics.partitions_stray.get() as usize;
    if all > 0 {
        tracing::info!(partitions = all, stray = summary.stray, failed = summary.failed, "loaded the log directories");
    }
    if !shared.is_closed() {
        for directory in shared.directories.iter().filter(|directory| !directory.context.is_offline()) {
            directory.set_loaded();
            super::relief::flush_promised(shared, directory);
            if shared.logs_of(directory).iter().any(|log| log.unflushed_bytes() > 0) {
                // `flush.ms` also applies to records that the previous process left unflushed.
                directory.context.on_activity();
            }
            directory.flushes.ask(|round| round.relieve = true);
        }
        shared.cleaning.look_soon();
        // The housekeeper removes the files that the logs have queued.
        shared.alarm.ring();
    }
    summary
}

/// Registers a directory's partitions by the names of their folders, and reads its checkpoints. An unreadable directory
/// goes offline.
fn survey(shared: &Shared, directory: &Arc<Directory>, metadata: Metadata<'_>) -> Option<Found> {
    let prepared = directory.identity.lock().clear_clean_shutdown().and_then(|()| folders(&directory.path));
    if directory.context.is_offline() {
        // The directory failed after it was opened, so the boot id that was just written must not stay.
        directory.context.disown_boot();
    }
    let folders = match prepared {
        Ok(folders) => folders,
        Err(error) => {
            directory.context.take_offline("listing the directory", &error);
            return None;
        }
    };
    let (mut partitions, mut copies) = (Vec::new(), Vec::new());
    for (name, folder) in folders {
        let path = directory.path.join(&name);
        match folder {
            Folder::Partition(partition) if &*partition.topic == CLUSTER_METADATA_TOPIC => {}
            Folder::Partition(partition) => {
                if register(shared, directory, &partition, metadata) {
                    partitions.push(partition);
                }
            }
            Folder::Deleted => {
                shared.deletions.lock().push(DueFolder { due_ms: i64::MIN, path });
            }
            Folder::Hidden => hidden::on_found(shared, directory, path),
            Folder::Stray => {
                tracing::warn!(path = %path.display(), "a partition that was set aside is still here: nothing reads it, and it may be the only copy of its records")
            }
            Folder::Future(Some(partition)) => {
                // The checkpoint may already have the copy's log start, which a new partition of this name must not
                // get.
                directory.retired.lock().insert(partition.clone());
                copies.push((partition, path));
            }
            Folder::Future(None) => {
                tracing::warn!(path = %path.display(), "cannot tell which partition this folder is a copy of: it is left alone")
            }
            Folder::Other => {}
        }
    }
    shared.alarm.ring();
    let recovery_points = offsets(directory, RECOVERY_POINT_FILE);
    directory.set_recovery_points_known(recovery_points.is_some());
    let recovery_points = recovery_points.unwrap_or_default();
    let log_starts = offsets(directory, LOG_START_FILE).unwrap_or_default();
    let high_watermarks = offsets(directory, HIGH_WATERMARK_FILE).unwrap_or_default();
    let horizons = offsets(directory, CLEANER_HORIZON_FILE);
    // Only Weir writes the file of horizons. Without it, the cleaned offsets are Apache Kafka's, whose cleaner has other
    // rules, so every log is cleaned from its beginning. See also `write_cleaned_marks`.
    let mut cleaned = horizons.as_ref().and_then(|_| offsets(directory, CLEANER_OFFSET_FILE)).unwrap_or_default();
    cleaned.retain(|partition, _| log_starts.contains_key(partition));
    let horizons = horizons.unwrap_or_default();
    let found_of = |partition: &TopicPartition| FoundOffsets {
        recovery_point: recovery_points.get(partition).copied(),
        log_start: log_starts.get(partition).copied(),
        high_watermark: high_watermarks.get(partition).copied(),
        cleaned: cleaned.get(partition).copied(),
        horizon: horizons.get(partition).copied(),
        was_hidden: false,
    };
    // A new partition must not get the offsets of a folder that was removed.
    let present: HashSet<_> = partitions.iter().collect();
    directory.retired.lock().extend(recovery_points.keys().filter(|partition| !present.contains(partition)).cloned());
    directory.stop_entries.read(&directory.path, |partition| present.contains(partition));
    let entries = partitions.iter().map(|partition| (partition.clone(), found_of(partition)));
    directory.found.lock().extend(entries);
    Some(Found { directory: Arc::clone(directory), partitions, copies, next: AtomicUsize::new(0) })
}

/// Marks partitions as failed if their directory went offline before they were opened.
fn fail_unreachable(shared: &Shared) {
    for slot in shared.logs.write().values_mut() {
        if let Slot::Loading { directory } = *slot
            && let Some(reason) = shared.directories[directory].context.offline_reason()
        {
            *slot = Slot::Failed { directory, reason: reason.into(), may_open: false };
        }
    }
}

/// Whether a log directory has the folder of any partition.
pub fn has_partitions(dir: &Path) -> bool {
    folders(dir).is_ok_and(|folders| folders.iter().any(|(_, folder)| matches!(folder, Folder::Partition(_))))
}

/// Lists the folders by their inode numbers, which is roughly their order on the disk. A listing has the order of a hash.
pub(super) fn folders(dir: &Path) -> io::Result<Vec<(String, Folder)>> {
    let mut folders = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir()
            && let Ok(name) = entry.file_name().into_string()
        {
            let folder = Folder::of(&name);
            folders.push((entry.ino(), name, folder));
        }
    }
    folders.sort_unstable_by_key(|(inode, ..)| *inode);
    Ok(folders.into_iter().map(|(_, name, folder)| (name, folder)).collect())
}

/// Puts a found partition into the map; `false` if another directory has the folder that is used. If neither of two folders
/// is used, both directories keep the partition's checkpointed offsets.
fn register(shared: &Shared, directory: &Directory, partition: &TopicPartition, metadata: Metadata<'_>) -> bool {
    let mut logs = shared.logs.write();
    if let Some(slot) = logs.get_mut(partition) {
        let other = Arc::clone(&shared.directories[slot.directory()]);
        if let Some(believed) = duplicates::settle(shared, [&other, directory], partition, metadata) {
            *slot = Slot::Loading { directory: believed.index };
            other.partitions.fetch_sub(1, Ordering::Relaxed);
            believed.partitions.fetch_add(1, Ordering::Relaxed);
            return believed.index == directory.index;
        }
        let (first, second) = (&shared.directories[slot.directory()].path, &directory.path);
        let reason = format!("it is in two log directories, {} and {}", first.display(), second.display());
        tracing::error!(%partition, "{reason}; neither is used: move one of them out of its log directory, and keep it until you have checked that the other has all records");
        *slot = Slot::Failed { directory: slot.directory(), reason: reason.into(), may_open: false };
        return true;
    }
    logs.insert(partition.clone(), Slot::Loading { directory: directory.index });
    directory.partitions.fetch_add(1, Ordering::Relaxed);
    true
}

/// Reads a checkpoint; `None` if it is missing or unreadable. As in Kafka, a start goes on without it: it reads more
/// data again and loses none.
fn offsets(directory: &Directory, file: &str) -> Option<HashMap<TopicPartition, Offset>> {
    let path = directory.path.join(file);
    match checkpoint::read_offsets(&path) {
        Ok(offsets) => path.exists().then_some(offsets),
        Err(error) => {
            tracing::warn!(%error, "starting without this checkpoint");
            None
        }
    }
}

/// Runs a recovery thread, which opens the directory's partitions one after the other.
fn work(shared: &Shared, found: &Found, assign: Assign<'_>, on_ready: OnReady<'_>) {
    while !shared.is_closed() && !found.directory.context.is_offline() {
        let index = found.next.fetch_add(1, Ordering::Relaxed);
        let Some(partition) = found.partitions.get(index) else { return };
        let here = found.directory.index;
        if !matches!(shared.logs.read().get(partition), Some(Slot::Loading { directory }) if *directory == here) {
            continue;
        }
        load_one(shared, &found.directory, partition, assign, on_ready);
    }
}

/// Opens a partition that is marked as loading, or records why it cannot be opened.
pub(super) fn load_one(
    shared: &Shared,
    directory: &Arc<Directory>,
    partition: &TopicPartition,
    assign: Assign<'_>,
    on_ready: OnReady<'_>,
) {
    let Err(error) = try_load(shared, directory, partition, assign, on_ready) else { return };
    let may_open = Shortage::of(&error).is_some();
    if may_open {
        directory.context.fail("opening a partition", &error);
        tracing::warn!(%partition, %error, "cannot open a partition yet; it is retried when it is needed");
    } else {
        tracing::error!(%partition, %error, "cannot open a partition");
        shared.metrics.partitions_failed.add(1);
    }
    let slot = Slot::Failed { directory: directory.index, reason: error.to_string().into(), may_open };
    shared.logs.write().insert(partition.clone(), slot);
}

fn try_load(
    shared: &Shared,
    directory: &Arc<Directory>,
    partition: &TopicPartition,
    assign: Assign<'_>,
    on_ready: OnReady<'_>,
) -> io::Result<()> {
    let dir = directory.path.join(partition_dir::name(partition));
    let topic_id = partition_metadata::read(&dir)?;
    forget_move(shared, &dir)?;
    let (topic_id, config) = match assign(partition, topic_id) {
        Assignment::Ours { topic_id: wanted, config } if topic_id == Some(wanted) => (wanted, config),
        Assignment::Hidden(topic_id) => return hide(shared, directory, (partition, topic_id), &dir),
        _ => return set_aside(shared, directory, partition, &dir),
    };
    let offsets = directory.found.lock().get(partition).copied().unwrap_or_default();
    // If the file with the recovery points was readable, a partition that it lacks was created after it was written:
    // its recovery point is 0.
    let younger = directory.are_recovery_points_known().then_some(Offset(0));
    shared.note_flush_ms(config.flush_ms);
    let how = LogLoad {
        dir,
        topic_partition: partition.clone(),
        topic_id,
        context: Arc::clone(&directory.context),
        config,
        recovery_point: offsets.recovery_point.or(younger),
        log_start: offsets.log_start.unwrap_or(Offset(0)),
        shutdown: if offsets.was_hidden { Shutdown::Unclean } else { shutdown(directory.last_stop) },
        producer_id_expiration_ms: shared.producer_id_expiration_ms.load(Ordering::Relaxed),
        now_ms: shared.now_ms(),
    };
    let log =
        Arc::new(Log::open_with(how, directory.stop_entries.get(partition), &|| deleted_files(shared, directory))?);
    if let Some(high_watermark) = offsets.high_watermark {
        log.set_high_watermark(high_watermark);
    }
    if let Some(cleaned) = offsets.cleaned {
        log.restore_cleaned_mark(cleaned, offsets.horizon.map(|horizon| horizon.0));
    }
    let slot = Slot::Online { directory: directory.index, log: Arc::clone(&log) };
    {
        // With this order, a checkpoint that another thread writes meanwhile never lacks the partition.
        shared.logs.write().insert(partition.clone(), slot);
        directory.found.lock().remove(partition);
    }
    shared.metrics.partitions_loaded.add(1);
    on_ready(&log);
    Ok(())
}

/// The files of deleted segments delay a partition only where its recovery may need their room.
fn deleted_files(shared: &Shared, directory: &Directory) -> DeletedFiles {
    match DiskSpace::of(&directory.path) {
        Ok(space) if !space.is_full(Reserve::of(&shared.config), true) => DeletedFiles::Queue,
        _ => DeletedFiles::Remove,
    }
}

/// Removes the folder's `moved-from` file, once the directory that it names is available: that directory has no folder
/// of the partition any more.
fn forget_move(shared: &Shared, dir: &Path) -> io::Result<()> {
    if shared.directories.len() == 1 {
        return Ok(());
    }
    let from = futures::moved_from(dir);
    match shared.directories.iter().find(|directory| Some(directory.id) == from) {
        Some(from) if from.context.is_available() => futures::clear_moved_from(dir),
        _ => Ok(()),
    }
}

/// State in which a log's folder was left. A directory that is new to Weir but holds partitions was not closed by Weir,
/// so it counts as unclean.
fn shutdown(last_stop: LastStop) -> Shutdown {
    match last_stop {
        LastStop::Clean(_) => Shutdown::Clean,
        LastStop::SameBoot => Shutdown::SameBoot,
        LastStop::New | LastStop::Unclean => Shutdown::Unclean,
    }
}

/// Hides a partition whose topic was deleted while this node was stopped.
fn hide(
    shared: &Shared,
    directory: &Directory,
    (partition, topic_id): (&TopicPartition, TopicId),
    dir: &Path,
) -> io::Result<()> {
    let found = directory.found.lock().get(partition).copied().unwrap_or_default();
    let folder = HiddenFolder::new(shared, directory, (partition, topic_id), found);
    fs::rename(dir, folder.path())?;
    folder.keep(shared);
    leave(shared, directory, partition);
    Ok(())
}

fn leave(shared: &Shared, directory: &Directory, partition: &TopicPartition) {
    directory.forget(partition);
    shared.logs.write().remove(partition);
    directory.partitions.fetch_sub(1, Ordering::Relaxed);
}

/// Renames a partition that does not belong to this node, so that a new one of its name starts empty and no data is
/// lost.
///
/// The folder is never deleted. A topic that is missing from the metadata proves no deletion: the metadata may be older
/// than the disk, or the disk may be that of another broker. Only an operator can tell.
fn set_aside(shared: &Shared, directory: &Directory, partition: &TopicPartition, dir: &Path) -> io::Result<()> {
    let stray = directory.path.join(partition_dir::stray_name(partition, (shared.config.new_id)()));
    fs::rename(dir, &stray)?;
    tracing::warn!(%partition, path = %stray.display(), "not in the cluster's metadata, or not as a replica of this broker: set aside, and kept");
    leave(shared, directory, partition);
    shared.metrics.partitions_stray.add(1);
    Ok(())
}
