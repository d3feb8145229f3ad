//! The state of the log directories, for DescribeLogDirs, the registration, metrics and `weir health`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use uuid::Uuid;
use weir_protocol::ids::{Offset, TopicPartition};

use super::directory::Directory;
use super::disk_space::{DiskSpace, LEAST_ROOM_BYTES};
use super::state::Slot;
use super::{LogManager, TimeLeft, futures};
use crate::identity::LastStop;
use crate::log::Log;

/// State of a log directory, for DescribeLogDirs and registration.
#[derive(Clone, Debug)]
pub struct LogDirStatus {
    /// The directory.
    pub path: PathBuf,
    /// Its id (KIP-858).
    pub id: Uuid,
    /// The reason why the directory is offline or does not answer, if it is so.
    pub offline: Option<String>,
    /// Whether produce is refused for lack of room.
    pub full: bool,
    /// The time until it is refused, at the present rate. Zero while it is, `None` if it will not be within
    /// [`super::FORECAST_HORIZON`].
    pub full_in: Option<TimeLeft>,
    /// Size of its disk, -1 if unknown.
    pub total_bytes: i64,
    /// Free space of its disk, with that of hidden records; -1 if unknown.
    pub usable_bytes: i64,
    /// State in which the previous process left the directory.
    pub last_stop: LastStop,
    /// The partitions in service in this directory, with their sizes in bytes.
    pub logs: Vec<(TopicPartition, u64)>,
    /// Copies of the partitions that are being moved to this directory.
    pub copies: Vec<CopyStatus>,
}

/// Size and health of a log directory, for metrics.
#[derive(Clone, Debug)]
pub struct LogDirUsage {
    /// Its id.
    pub id: Uuid,
    /// The directory.
    pub path: PathBuf,
    /// Whether the directory has failed or does not answer.
    pub offline: bool,
    /// Whether produce is refused for lack of room.
    pub full: bool,
    /// The time until it is refused, at the present rate. Zero while it is, `None` if it will not be within
    /// [`super::FORECAST_HORIZON`].
    pub full_in: Option<TimeLeft>,
    /// Total size of the logs in service.
    pub size_bytes: u64,
    /// Number of compacted partitions of which a part cannot be cleaned.
    pub uncleanable_partitions: usize,
}

/// Progress of a partition's move to a directory.
#[derive(Clone, Debug)]
pub struct CopyStatus {
    /// The partition.
    pub partition: TopicPartition,
    /// Size of the copied batches.
    pub size_bytes: u64,
    /// Number of offsets that are still to be copied.
    pub lag: i64,
}

impl LogManager {
    /// The state of all directories. Asks the file system for the free space on each disk.
    pub fn dirs(&self) -> Vec<LogDirStatus> {
        self.dirs_with(|_| true)
    }

    /// [`Self::dirs`] with only some of their logs.
    pub fn dirs_with(&self, is_listed: impl Fn(&Log) -> bool) -> Vec<LogDirStatus> {
        self.shared.directories.iter().map(|directory| self.dir_status(directory, &is_listed)).collect()
    }

    /// Has a directory's disk checked if a caller has seen so little free space that it may be full. A node without writes
    /// would not notice that until its next check of retention. Waits for no disk.
    pub fn note_free_bytes(&self, path: &Path, free_bytes: u64) {
        let Some(directory) = self.shared.directories.iter().find(|directory| directory.path == path) else { return };
        if free_bytes < self.shared.config.disk_reserve_bytes.max(LEAST_ROOM_BYTES) && !directory.context.is_full() {
            directory.flushes.ask(|round| round.look_at_disk = true);
        }
    }

    /// The size and health of all directories. Waits for no disk and takes no log's lock, so it may be asked often.
    pub fn usage(&self) -> Vec<LogDirUsage> {
        let usage = |directory: &Arc<Directory>| LogDirUsage {
            id: directory.id,
            path: directory.path.clone(),
            offline: !directory.context.is_available(),
            full: directory.context.is_full(),
            full_in: directory.full_in(),
            size_bytes: 0,
            uncleanable_partitions: 0,
        };
        let mut usage: Vec<_> = self.shared.directories.iter().map(usage).collect();
        for slot in self.shared.logs.read().values() {
            if let Slot::Online { directory, log } = slot {
                usage[*directory].size_bytes += log.size_bytes();
            }
        }
        for log in self.shared.cleaning.uncleanable(self.shared.now_ms()) {
            if let Some(directory) = self.shared.directory_of(&log) {
                usage[directory.index].uncleanable_partitions += 1;
            }
        }
        usage
    }

    /// The ids of the directories that have not failed and whose disks answer, in the order of the configuration.
    pub fn online_directories(&self) -> Vec<Uuid> {
        let online = self.shared.directories.iter().filter(|directory| directory.context.is_available());
        online.map(|directory| directory.id).collect()
    }

    /// The ids of the directories that refuse produce for lack of room, or are about to.
    pub fn nearly_full_directories(&self) -> Vec<Uuid> {
        let full = self.shared.directories.iter().filter(|directory| directory.context.is_nearly_full());
        full.map(|directory| directory.id).collect()
    }

    /// The reasons why directories do not serve, one sentence per directory.
    pub fn directory_troubles(&self) -> Vec<String> {
        let in_trouble = self.shared.directories.iter().filter(|directory| !directory.is_serving());
        let trouble = |directory: &Arc<Directory>| {
            let reason = directory.context.unavailable_reason().unwrap_or("its disk is full");
            format!("log directory {}: {reason}", directory.path.display())
        };
        in_trouble.map(trouble).collect()
    }

    /// Remarks on directories that are full, or will be at the present rate, one sentence per directory.
    pub fn room_remarks(&self) -> Vec<String> {
        let remark = |directory: &Arc<Directory>| {
            let (path, left) = (directory.path.display(), directory.full_in()?);
            Some(if left.0.is_zero() {
                format!("log directory {path} is full: it accepts no records from clients until there is room")
            } else {
                format!("log directory {path} is full in {left} at the present rate")
            })
        };
        self.shared.directories.iter().filter_map(remark).collect()
    }

    fn dir_status(&self, directory: &Directory, is_listed: &dyn Fn(&Log) -> bool) -> LogDirStatus {
        let space = directory.context.is_available().then(|| DiskSpace::of(&directory.path).ok()).flatten();
        if let Some(space) = space {
            self.note_free_bytes(&directory.path, space.usable);
        }
        let space =
            space.map(|it| DiskSpace { usable: it.usable + super::hidden::size_bytes(&self.shared, directory), ..it });
        let bytes =
            |part: fn(DiskSpace) -> u64| space.map_or(-1, |space| i64::try_from(part(space)).unwrap_or(i64::MAX));
        let logs = self.shared.logs_of(directory).into_iter().filter(|log| is_listed(log));
        LogDirStatus {
            path: directory.path.clone(),
            id: directory.id,
            offline: directory.context.unavailable_reason().map(str::to_owned),
            full: directory.context.is_full(),
            full_in: directory.full_in(),
            total_bytes: bytes(|space| space.total),
            usable_bytes: bytes(|space| space.usable),
            last_stop: directory.last_stop,
            logs: logs.map(|log| (log.topic_partition().clone(), log.size_bytes())).collect(),
            copies: self.copies_in(directory),
        }
    }

    fn copies_in(&self, directory: &Directory) -> Vec<CopyStatus> {
        let copies: Vec<_> = {
            let futures = self.shared.futures.lock();
            let here = futures.iter().filter(|(_, future)| future.directory == directory.index);
            let open = |future: &futures::FutureReplica| match &future.copy {
                futures::Copy::Open(log) => Some(Arc::clone(log)),
                futures::Copy::Found(_) => None,
            };
            here.map(|(partition, future)| (partition.clone(), open(future))).collect()
        };
        let status = |(partition, copy): (TopicPartition, Option<Arc<Log>>)| {
            let end = self.get(&partition).map_or(Offset(0), |log| log.log_end_offset());
            let copied = copy.as_ref().map_or(Offset(0), |copy| copy.log_end_offset());
            let size_bytes = copy.map_or(0, |copy| copy.size_bytes());
            CopyStatus { partition, size_bytes, lag: (end - copied).max(0) }
        };
        copies.into_iter().map(status).collect()
    }
}
