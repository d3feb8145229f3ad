//! A partition that a start finds in two log directories.
//!
//! That follows from a crash in the last step of a move, from a directory that was away for a while, or from one that was
//! restored from a backup. Decides which folder is used. The other one is removed only if a completed move has replaced it;
//! otherwise it is set aside and kept. Without clear evidence neither is used.
//!
//! Removing the original of a move is safe because the copy names the directory that it came from, and gets the
//! partition's name only once it has every record. An original that was written to later than its copy has served
//! again, so it is kept.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use weir_protocol::ids::{Offset, TopicPartition};

use super::directory::Directory;
use super::load::{Assignment, Metadata};
use super::state::{DueFolder, Shared};
use super::{futures, partition_dir, partition_metadata};
use crate::segment::SegmentFile;

/// Takes one of the two folders away, and returns the directory of the other. `None` if both stay.
pub(super) fn settle<'a>(
    shared: &Shared,
    [first, second]: [&'a Directory; 2],
    partition: &TopicPartition,
    metadata: Metadata<'_>,
) -> Option<&'a Directory> {
    let folder = |directory: &Directory| directory.path.join(partition_dir::name(partition));
    let is_stray = |directory: &Directory| {
        let topic_id = partition_metadata::read(&folder(directory)).ok().flatten();
        topic_id.is_some_and(|id| matches!((metadata.assign)(partition, Some(id)), Assignment::Stray))
    };
    let is_newer = |here: &Directory, there: &Directory| last_write(&folder(here)) > last_write(&folder(there));
    let came_from = |here: &Directory, there: &Directory| futures::moved_from(&folder(here)) == Some(there.id);
    let is_copy = |here: &Directory, there: &Directory| came_from(here, there) && !came_from(there, here);
    let orders = [(first, second), (second, first)];

    // An original that was written to after the move has served again, while the directory of its copy was away.
    let moved = orders.into_iter().find(|(used, left)| is_copy(used, left) && !is_newer(left, used) && !is_stray(used));
    if let Some((used, left)) = moved {
        let path = rename(left, partition, &partition_dir::deleted_name(partition, (shared.config.new_id)()))?;
        shared.deletions.lock().push(DueFolder { due_ms: i64::MIN, path });
        tracing::info!(%partition, from = %left.path.display(), to = %used.path.display(), "a move between log directories was complete: the old folder is removed");
        return Some(used);
    }
    let is_registered = |directory: &Directory| (metadata.directory_of)(partition) == Some(directory.id);
    let is_current = |(used, left): &(&Directory, &Directory)| {
        is_registered(used) && last_advance(&folder(used)) >= last_write(&folder(left))
    };
    let of_our_topic = orders.into_iter().find(|(_, left)| is_stray(left));
    let (used, left) = of_our_topic.or_else(|| orders.into_iter().find(is_current))?;
    let path = rename(left, partition, &partition_dir::stray_name(partition, (shared.config.new_id)()))?;
    tracing::warn!(%partition, path = %path.display(), used = %used.path.display(), "an older folder of the partition is in another log directory: set aside, and kept");
    shared.metrics.partitions_stray.add(1);
    Some(used)
}

/// Renames the partition's folder, and returns its new path. A failure takes the directory offline.
fn rename(directory: &Directory, partition: &TopicPartition, name: &str) -> Option<PathBuf> {
    let renamed = directory.path.join(name);
    if let Err(error) = fs::rename(directory.path.join(partition_dir::name(partition)), &renamed) {
        directory.context.take_offline("removing the second folder of a partition", &error);
        return None;
    }
    directory.forget(partition);
    Some(renamed)
}

/// The time at which records were last written to a folder; `None` if it has none.
fn last_write(folder: &Path) -> Option<SystemTime> {
    last_modified(folder, |_, size_bytes| size_bytes > 0)
}

/// The time at which a folder's log last advanced; `None` if it never has. A log whose records have all expired, or are
/// only in the bucket, shows that by an empty segment at its end. Copied segments have the times of their originals, so
/// the replica's creation counts too.
fn last_advance(folder: &Path) -> Option<SystemTime> {
    let advanced = last_modified(folder, |base_offset, size_bytes| size_bytes > 0 || base_offset > Offset(0))?;
    let created =
        fs::metadata(folder.join(partition_metadata::PARTITION_METADATA_FILE)).and_then(|file| file.modified());
    Some(created.map_or(advanced, |created| created.max(advanced)))
}

/// The latest modification among the segments that `counts` accepts by their base offset and size.
fn last_modified(folder: &Path, counts: fn(Offset, u64) -> bool) -> Option<SystemTime> {
    let times = fs::read_dir(folder).ok()?.flatten().filter_map(|entry| {
        let (kind, base_offset) = SegmentFile::parse(entry.file_name().to_str()?)?;
        let file = entry.metadata().ok()?;
        file.modified().ok().filter(|_| kind == SegmentFile::Log && counts(base_offset, file.len()))
    });
    times.max()
}
