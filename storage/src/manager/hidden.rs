//! Folders that are kept for an undo, and the removal of all that is hidden from a disk that fills.
//!
//! A hidden folder is a partition of a deleted topic, or the end of a log that a follower has truncated.
//! It has one more file than a partition, [`NOTE_FILE`]:
//!
//! ```text
//! 0                                          version
//! topic|tail  TOPIC_ID  PARTITION  SINCE_MS  LOG_START  RECOVERY_POINT  HIGH_WATERMARK
//! ```
//!
//! Hiding fsyncs nothing, because a topic may have thousands of partitions. The log is opened again as after a power cut.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use weir_protocol::ids::{Offset, PartitionIndex, TopicId, TopicPartition};

use super::checkpoints::FoundOffsets;
use super::directory::Directory;
use super::disk_space::{DiskSpace, Reserve};
use super::state::{DueFolder, Shared};
use super::{LogManager, housekeeping, partition_dir};
use crate::absent::if_there;
use crate::log::Log;

const NOTE_FILE: &str = "hidden.checkpoint";
const VERSION: &str = "0";

/// A folder that is kept for an undo.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenFolder {
    /// Whether it is the truncated end of a log, and not a partition of a deleted topic.
    pub is_tail: bool,
    /// Its topic.
    pub topic_id: TopicId,
    /// Its partition.
    pub partition: PartitionIndex,
    /// The time at which it was hidden.
    pub since_ms: i64,
    /// The offsets of its committed records.
    pub offsets: std::ops::Range<Offset>,
    recovery_point: Offset,
    pub(super) directory: usize,
    path: PathBuf,
    size_bytes: u64,
}

/// The key of a hidden folder: its topic, its partition, and the time and first offset of a tail.
pub(super) type Key = (TopicId, PartitionIndex, Option<(i64, Offset)>);

impl HiddenFolder {
    /// A partition with these offsets, which is about to be renamed.
    pub(super) fn new(
        shared: &Shared,
        directory: &Directory,
        (partition, topic_id): (&TopicPartition, TopicId),
        found: FoundOffsets,
    ) -> Self {
        let start = found.log_start.unwrap_or(Offset(0));
        let recovery_point = found.recovery_point.unwrap_or(Offset(0));
        Self {
            is_tail: false,
            topic_id,
            partition: partition.partition,
            since_ms: shared.now_ms(),
            offsets: start..found.high_watermark.unwrap_or(recovery_point).max(start),
            recovery_point,
            directory: directory.index,
            path: directory.path.join(partition_dir::hidden_name(partition, (shared.config.new_id)())),
            size_bytes: 0,
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes the note into the renamed folder, and begins to keep it. Without room for the note, the folder goes.
    pub(super) fn keep(self, shared: &Shared) {
        match self.write_note() {
            Ok(()) => self.register(shared),
            Err(error) => {
                tracing::warn!(path = %self.path.display(), %error, "cannot keep a deleted partition for an undo");
                remove_soon(shared, self.path);
            }
        }
    }

    fn write_note(&self) -> io::Result<()> {
        let Self { topic_id, partition, since_ms, offsets, recovery_point, .. } = self;
        let kind = if self.is_tail { "tail" } else { "topic" };
        let note = format!(
            "{VERSION}\n{kind} {topic_id} {partition} {since_ms} {} {recovery_point} {}\n",
            offsets.start, offsets.end
        );
        fs::write(self.path.join(NOTE_FILE), note)
    }

    fn register(self, shared: &Shared) {
        let files = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let size_bytes = files.filter_map(|file| Some(file.metadata().ok()?.len())).sum();
        let key = (self.topic_id, self.partition, self.is_tail.then_some((self.since_ms, self.offsets.start)));
        let earlier = shared.hidden.lock().insert(key, Self { size_bytes, ..self });
        earlier.into_iter().for_each(|earlier| remove_soon(shared, earlier.path));
        shared.alarm.ring();
    }

    fn parse(note: &str, directory: &Directory, path: PathBuf) -> Option<Self> {
        let [VERSION, kind, topic_id, partition, since_ms, start, recovery_point, end] =
            Vec::from_iter(note.split_whitespace())[..]
        else {
            return None;
        };
        let offset = |text: &str| text.parse().ok().map(Offset);
        Some(Self {
            is_tail: kind == "tail",
            topic_id: topic_id.parse().ok()?,
            partition: PartitionIndex(partition.parse().ok()?),
            since_ms: since_ms.parse().ok()?,
            offsets: offset(start)?..offset(end)?,
            recovery_point: offset(recovery_point)?,
            directory: directory.index,
            path,
            size_bytes: 0,
        })
    }

    /// Gives the folder the name of `partition` again. Returns the offsets with which its log is opened.
    pub(super) fn bring_back(&self, directory: &Directory, partition: &TopicPartition) -> io::Result<FoundOffsets> {
        let dir = directory.path.join(partition_dir::name(partition));
        fs::rename(&self.path, &dir)?;
        // New records must not be in a folder that a power cut hides again.
        directory.sync()?;
        if_there(fs::remove_file(dir.join(NOTE_FILE)))?;
        Ok(FoundOffsets {
            recovery_point: Some(self.recovery_point),
            log_start: Some(self.offsets.start),
            high_watermark: Some(self.offsets.end),
            was_hidden: true,
            ..FoundOffsets::default()
        })
    }
}

/// Takes over a hidden folder that a start has found. If a crash has taken its note, it is kept as a stray.
pub(super) fn on_found(shared: &Shared, directory: &Directory, path: PathBuf) {
    let note = fs::read_to_string(path.join(NOTE_FILE)).unwrap_or_default();
    match HiddenFolder::parse(&note, directory, path.clone()) {
        Some(folder) => folder.register(shared),
        None => {
            let stray = partition_dir::stray_in_place_of_hidden(&path);
            tracing::warn!(path = %stray.display(), "a deleted partition has no readable {NOTE_FILE}: set aside, and kept");
            // The next start tries again.
            let _ = fs::rename(path, stray);
        }
    }
}

fn remove_soon(shared: &Shared, path: PathBuf) {
    shared.deletions.lock().push(DueFolder { due_ms: i64::MIN, path });
    shared.alarm.ring();
}

enum Removable {
    Folder(Key),
    /// The hidden segments of a log that end at or below this offset.
    Segments(Arc<Log>, Offset),
}

/// All that is hidden in a directory, each with the time since when, and with its size.
fn removables(shared: &Shared, directory: &Directory) -> Vec<(i64, u64, Removable)> {
    let hidden = shared.hidden.lock();
    let folders = hidden.iter().filter(|(_, folder)| folder.directory == directory.index);
    let mut all =
        Vec::from_iter(folders.map(|(key, folder)| (folder.since_ms, folder.size_bytes, Removable::Folder(*key))));
    drop(hidden);
    for log in shared.logs_of(directory) {
        for (since_ms, size_bytes, end) in log.hidden_segments() {
            all.push((since_ms, size_bytes, Removable::Segments(Arc::clone(&log), end)));
        }
    }
    all
}

/// The size of all that is hidden in a directory. It counts as free space.
pub(super) fn size_bytes(shared: &Shared, directory: &Directory) -> u64 {
    removables(shared, directory).iter().map(|(_, size_bytes, _)| size_bytes).sum()
}

/// Removes what is hidden in a crowded directory, the oldest first, until the disk has room again.
pub(super) fn make_room(shared: &Shared, directory: &Directory, now_ms: i64) {
    let mut removables = removables(shared, directory);
    removables.sort_by_key(|(since_ms, ..)| *since_ms);
    for (_, size_bytes, removable) in removables {
        // The directory's own marks lag behind these removals.
        let has_room = |space: DiskSpace| {
            space.room_below(shared.config.max_hidden_disk_percent) > 0 && !space.is_tight(Reserve::of(&shared.config))
        };
        if DiskSpace::of(&directory.path).is_ok_and(has_room) {
            break;
        }
        let path = match removable {
            Removable::Folder(key) => {
                let Some(folder) = shared.hidden.lock().remove(&key) else { continue };
                housekeeping::report_removal(&folder.path, fs::remove_dir_all(&folder.path));
                folder.path
            }
            Removable::Segments(log, end) => {
                if let Err(error) = log.delete_hidden_segments(end, shared.expiry_ms()) {
                    tracing::warn!(partition = %log.topic_partition(), %error, "retention failed");
                }
                housekeeping::remove_files(directory, now_ms, true);
                log.dir()
            }
        };
        tracing::warn!(path = %path.display(), size_bytes, "the disk needs room: deleted records are removed, and no undo brings them back");
        directory.flushes.ask(|round| round.look_at_disk = true);
    }
}

impl LogManager {
    /// The folders that are kept for an undo.
    pub fn hidden_folders(&self) -> Vec<HiddenFolder> {
        self.shared.hidden.lock().values().cloned().collect()
    }

    /// Removes the hidden folders that `is_final`.
    pub fn remove_hidden(&self, is_final: impl Fn(&HiddenFolder) -> bool) {
        let removed: Vec<_> = self.shared.hidden.lock().extract_if(|_, folder| is_final(folder)).collect();
        removed.into_iter().for_each(|(_, folder)| remove_soon(&self.shared, folder.path));
    }

    /// Whether a disk is so full that it keeps no hidden records.
    pub fn has_crowded_directory(&self) -> bool {
        self.shared.directories.iter().any(|directory| directory.context.is_crowded())
    }

    /// Has the housekeeper look for hidden records to remove, if a disk needs room.
    pub fn on_hidden(&self, log: &Log) {
        if log.context().is_crowded() {
            self.shared.alarm.ring();
        }
    }

    /// Copies the records of `log` from `offset` on into a hidden folder, if the disk has room. Returns that folder.
    pub fn set_tail_aside(&self, log: &Log, offset: Offset) -> io::Result<Option<PathBuf>> {
        self.set_aside(log, offset, |folder| log.copy_tail(offset, folder))
    }

    /// The same for all records of a log that is about to start over. Nothing is copied.
    pub fn set_all_aside(&self, log: &Log) -> io::Result<Option<PathBuf>> {
        self.set_aside(log, log.log_start_offset(), |folder| log.link_segments(folder))
    }

    fn set_aside(
        &self,
        log: &Log,
        offset: Offset,
        fill: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<Option<PathBuf>> {
        let shared = &self.shared;
        let Some(directory) = shared.directory_of(log).filter(|_| !log.context().is_crowded()) else { return Ok(None) };
        let found = FoundOffsets { log_start: Some(offset), ..FoundOffsets::of(log) };
        let place = (log.topic_partition(), log.topic_id());
        let folder = HiddenFolder { is_tail: true, ..HiddenFolder::new(shared, directory, place, found) };
        let path = folder.path.clone();
        fs::create_dir(&path)?;
        // Records without a note would become a stray after a crash, and outlive a purge.
        folder.write_note().and_then(|()| fill(&path)).inspect_err(|_| remove_soon(shared, path.clone()))?;
        folder.register(shared);
        Ok(Some(path))
    }
}
