//! Writes the checkpoint files of one directory.
//!
//! Owns the content of each file: offsets of the logs in service, and earlier offsets of partitions that are not in
//! service. Does not write an unchanged file again. Each function returns the number of files written.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use weir_protocol::ids::{Offset, TopicPartition};

use super::directory::Directory;
use crate::checkpoint::{
    self, CLEANER_HORIZON_FILE, CLEANER_OFFSET_FILE, HIGH_WATERMARK_FILE, LOG_START_FILE, PartitionOffset,
    RECOVERY_POINT_FILE,
};
use crate::log::Log;

/// Length and checksum of a checkpoint file's content, so that the same content is not written twice.
#[derive(Debug, Default)]
pub(super) struct LastWritten(Mutex<Option<(usize, u32)>>);

impl LastWritten {
    fn write(&self, directory: &Directory, file: &str, entries: &[PartitionOffset]) -> io::Result<u64> {
        let text = checkpoint::encode(entries);
        let content = (text.len(), crc32c::crc32c(text.as_bytes()));
        let mut last = self.0.lock();
        if *last == Some(content) {
            return Ok(0);
        }
        // After an error the file may have the old content or the new one.
        *last = None;
        directory.context.syncs.run(|| checkpoint::write_atomically(&directory.path.join(file), text.as_bytes()))?;
        *last = Some(content);
        Ok(1)
    }
}

/// Offsets of one partition in the checkpoint files.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FoundOffsets {
    pub(super) recovery_point: Option<Offset>,
    pub(super) log_start: Option<Offset>,
    pub(super) high_watermark: Option<Offset>,
    pub(super) cleaned: Option<Offset>,
    /// A time in milliseconds, which stands in its file where the others have an offset.
    pub(super) horizon: Option<Offset>,
    /// Whether they are those of a hidden folder, whose log was never closed.
    pub(super) was_hidden: bool,
}

impl FoundOffsets {
    /// The offsets that the next start needs of a log that goes out of service. It then counts as never cleaned.
    pub(super) fn of(log: &Log) -> Self {
        let (recovery_point, log_start) = (Some(log.recovery_point()), Some(log.log_start_offset()));
        Self { recovery_point, log_start, high_watermark: Some(log.high_watermark()), ..Self::default() }
    }
}

/// Writes all files.
pub(super) fn write_all(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<u64> {
    Ok(write_flushed(directory, logs)? + write_high_watermarks(directory, logs)?)
}

/// Writes all files but the high watermarks.
pub(super) fn write_flushed(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<u64> {
    Ok(write_recovery_points(directory, logs)? + write_cleaned_marks(directory, logs)?)
}

/// The entries of a file: `offsets` of the logs in service, and earlier offsets of partitions that are not in service.
fn entries(
    directory: &Directory,
    offsets: impl Iterator<Item = (TopicPartition, Offset)>,
    found_of: impl Fn(&FoundOffsets) -> Option<Offset>,
) -> Vec<PartitionOffset> {
    let entry = |(partition, offset)| PartitionOffset { partition, offset };
    let mut entries: Vec<_> = offsets.filter(|(_, offset)| offset.0 >= 0).map(entry).collect();
    let found = directory.found.lock();
    if !found.is_empty() {
        // A log comes into service before its entry is removed from `found`, and its own offset is newer.
        let in_service: HashSet<_> = entries.iter().map(|entry| entry.partition.clone()).collect();
        let others = found.iter().filter(|(partition, _)| !in_service.contains(*partition));
        entries.extend(others.filter_map(|(partition, offsets)| {
            Some(PartitionOffset { partition: partition.clone(), offset: found_of(offsets)? })
        }));
    }
    entries
}

/// Writes the recovery point of each log.
pub(super) fn write_recovery_points(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<u64> {
    let points: Vec<_> = logs.iter().map(|log| log.recovery_point_to_checkpoint()).collect();
    let told = logs.iter().zip(&points).map(|(log, point)| (log.topic_partition().clone(), *point));
    let entries = entries(directory, told, |found| found.recovery_point);
    // After the points were read: a truncation voids its entry before it lowers its recovery point.
    directory.context.syncs.run(|| directory.stop_entries.remove_void(&directory.path))?;
    let files = directory.recovery_points.write(directory, RECOVERY_POINT_FILE, &entries)?;
    logs.iter().zip(points).for_each(|(log, point)| log.set_checkpointed_recovery_point(point));
    Ok(files)
}

/// Writes the start of each log that starts after the beginning of its first segment (DeleteRecords); for the others
/// the first segment is enough. A start that has moved since the last file is always written once: the segments below
/// it were deleted a moment ago, and a power cut may bring them back. The start of a log that was cleaned is written too:
/// see [`write_cleaned_marks`].
pub(super) fn write_log_starts(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<u64> {
    let starts: Vec<_> = logs.iter().map(|log| log.start_to_checkpoint()).collect();
    let is_told = |log: &Log, start: Offset| {
        start > log.first_segment_base_offset() || start > log.kept_log_start_offset() || is_cleaned(log)
    };
    let told = logs.iter().zip(&starts).filter(|(log, start)| is_told(log, **start));
    let told = told.map(|(log, start)| (log.topic_partition().clone(), *start));
    let entries = entries(directory, told, |found| found.log_start);
    let files = directory.log_starts.write(directory, LOG_START_FILE, &entries)?;
    logs.iter().zip(starts).for_each(|(log, start)| log.set_checkpointed_start(start));
    Ok(files)
}

fn is_cleaned(log: &Log) -> bool {
    log.cleaned_mark().offset > Offset(0)
}

/// Writes how far each log was cleaned, when its next tombstone or transaction marker may go, and the log starts. A
/// directory without cleaned logs gets no files for the first two.
///
/// A start believes the offset of a log only if the file with the log starts names the log too. A program that does
/// not know of the offsets, such as Apache Kafka, writes no log start that is that of the first segment. So if one
/// has used the directory meanwhile, and may have truncated a log or created another of its name, the log is cleaned
/// from its beginning. That file is therefore written last.
pub(super) fn write_cleaned_marks(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<u64> {
    let marks: Vec<_> = logs.iter().map(|log| log.cleaned_mark_to_checkpoint()).collect();
    let cleaned = || logs.iter().zip(&marks).filter(|(_, mark)| mark.offset > Offset(0));
    let offsets = cleaned().map(|(log, mark)| (log.topic_partition().clone(), mark.certain()));
    let horizons = cleaned().filter_map(|(log, mark)| Some((log.topic_partition().clone(), Offset(mark.horizon_ms?))));
    let offsets = entries(directory, offsets, |found| found.cleaned);
    let horizons = entries(directory, horizons, |found| found.horizon);
    let mut files = 0;
    if !offsets.is_empty() || directory.path.join(CLEANER_OFFSET_FILE).exists() {
        // The horizons are written first. A crash in between then causes an early pass, and never a missed one.
        files += directory.cleaner_horizons.write(directory, CLEANER_HORIZON_FILE, &horizons)?;
        files += directory.cleaned_offsets.write(directory, CLEANER_OFFSET_FILE, &offsets)?;
    }
    logs.iter().zip(marks).for_each(|(log, mark)| log.set_checkpointed_cleaned_offset(mark.certain()));
    Ok(files + write_log_starts(directory, logs)?)
}

/// Writes the high watermark of each partition.
pub(super) fn write_high_watermarks(directory: &Directory, logs: &[Arc<Log>]) -> io::Result<u64> {
    let told = logs.iter().map(|log| (log.topic_partition().clone(), log.high_watermark()));
    let entries = entries(directory, told, |found| found.high_watermark);
    directory.high_watermarks.write(directory, HIGH_WATERMARK_FILE, &entries)
}
