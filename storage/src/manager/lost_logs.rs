//! Finds the partitions that have no usable log although their directory works, and the logs without a partition.

use std::collections::HashSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use weir_protocol::ids::{Offset, TopicPartition};

use super::load::folders;
use super::partition_dir::Folder;
use super::state::{Shared, Slot};
use crate::checkpoint::{self, HIGH_WATERMARK_FILE, RECOVERY_POINT_FILE};
use crate::log::Log;

/// Partitions that had records by the checkpoints, and have no folder now. A deletion asks for a checkpoint; until that is
/// written, the renamed folder explains the absence.
pub(super) fn vanished(shared: &Shared) -> Vec<TopicPartition> {
    let files = shared
        .directories
        .iter()
        .flat_map(|it| [RECOVERY_POINT_FILE, HIGH_WATERMARK_FILE].map(|file| it.path.join(file)));
    let offsets = files.filter_map(|file| checkpoint::read_offsets(&file).ok()).flatten();
    let mut expected: HashSet<_> = offsets.filter(|(_, end)| *end > Offset(0)).map(|(name, _)| name).collect();
    for directory in &shared.directories {
        if expected.is_empty() {
            break;
        }
        // The load reports a directory that cannot be listed.
        let Ok(folders) = folders(&directory.path) else { return Vec::new() };
        for (name, folder) in folders {
            // A renamed folder has the partition's name before its last dot.
            let folder = match (folder, name.rsplit_once('.')) {
                (Folder::Deleted | Folder::Hidden | Folder::Stray, Some((partition, _))) => Folder::of(partition),
                (folder, _) => folder,
            };
            if let Folder::Partition(partition) = folder {
                expected.remove(&partition);
            }
        }
    }
    let mut vanished = Vec::from_iter(expected);
    vanished.sort_unstable();
    vanished
}

/// Partitions whose log could not be opened, is closed, or has lost its folder, each with the reason.
pub(super) fn broken(shared: &Shared) -> Vec<(TopicPartition, String)> {
    let slots: Vec<_> = shared.logs.read().iter().map(|(name, slot)| (name.clone(), slot.clone())).collect();
    let listed = listed_folders(shared);
    let is_listed = |folder: &Path| listed.contains(folder.as_os_str());
    let reason = |(partition, slot): (TopicPartition, Slot)| {
        if shared.is_closed() || !shared.directories[slot.directory()].context.is_available() {
            return None;
        }
        let reason = match slot {
            Slot::Loading { .. } => return None,
            Slot::Failed { reason, .. } => reason.to_string(),
            // A deletion or a move takes the log out of the map before it closes it.
            Slot::Online { log, .. } => log.defect(is_listed).filter(|_| is_in_service(shared, &log))?,
        };
        Some((partition, reason))
    };
    let mut broken: Vec<_> = slots.into_iter().filter_map(reason).collect();
    broken.sort_unstable();
    broken
}

/// The paths of the folders in the directories that work, as far as those can be listed. One listing saves a system call for each log.
fn listed_folders(shared: &Shared) -> HashSet<OsString> {
    let working = shared.directories.iter().filter(|directory| directory.context.is_available());
    let entries =
        working.filter_map(|directory| fs::read_dir(&directory.path).ok()).flat_map(|it| it.map_while(Result::ok));
    entries.filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir())).map(|it| it.path().into_os_string()).collect()
}

/// The folders that were set aside and may hold records, in the directories that work.
pub(super) fn strays(shared: &Shared) -> io::Result<Vec<PathBuf>> {
    let mut strays = Vec::new();
    for directory in shared.directories.iter().filter(|directory| directory.context.is_available()) {
        let set_aside = folders(&directory.path)?.into_iter().filter(|(_, folder)| *folder == Folder::Stray);
        let paths = set_aside.map(|(name, _)| directory.path.join(name));
        strays.extend(paths.filter(|path| has_records(path).unwrap_or(true)));
    }
    strays.sort_unstable();
    Ok(strays)
}

fn has_records(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "log") && entry.metadata()?.len() > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_in_service(shared: &Shared, log: &Arc<Log>) -> bool {
    let logs = shared.logs.read();
    matches!(logs.get(log.topic_partition()), Some(Slot::Online { log: current, .. }) if Arc::ptr_eq(current, log))
}
