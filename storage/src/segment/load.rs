//! Restores a segment from its files after a restart or a truncation.
//!
//! Finds out how far the batches are whole (`check_batches`) and which index entries can be trusted, and builds an
//! [`ActiveSegment`] over the files (`load`). Trusted index entries are kept. From the last of them on, the batch
//! headers are walked, which yields the end offset and any lost entries. Missing or implausible indexes are rebuilt
//! from the segment's beginning. Never decodes a batch's records, and never removes a batch below the caller's recovery
//! point.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

use weir_protocol::ids::Offset;
use weir_protocol::records::batch::{self, BatchHeader};

use super::active::{ActiveSegment, LastBatch};
use super::locate::Extent;
use super::scan::{BatchScanner, LONG_WALK_BYTES, ScanError, Scanned};
use super::{Segment, SegmentFile, cut_data_file};
use crate::absent::if_there;
use crate::access::Access;
use crate::context::StorageContext;
use crate::data_file::DataFile;
use crate::index_file::{IndexTail, read_entry};
use crate::offset_index::{self, OffsetIndexEntry};
use crate::time_index::{self, TimeIndexEntry};

/// The largest data file that Kafka's formats allow (positions are 31 bits).
const MAX_SEGMENT_BYTES: u64 = i32::MAX as u64;

/// Parameters for loading a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SegmentLoad {
    /// Batches below this offset were fsynced. If one of them cannot be read, nothing is removed and the load fails.
    pub(crate) recovery_point: Offset,
    /// Batches whose last offset is at or above this one are passed to the visitor.
    pub(crate) visit_from: Offset,
    /// Whether the last batch may be cut off or half written, so that its CRC is checked too.
    pub(crate) check_tail: bool,
    /// Whether the files are as a clean stop left them. If not, index entries that are not trusted are removed from the
    /// files, so that no later read takes them for entries.
    pub(crate) trusted: bool,
    /// Whether a power cut may have damaged the indexes. Then every entry is checked, not only the last, and only those
    /// below the recovery point are trusted: beyond it one file may have reached the disk without the other.
    pub(crate) doubt_indexes: bool,
    /// False if the caller knows that an index file is missing.
    pub(crate) has_indexes: bool,
    pub(crate) index_interval_bytes: u32,
    pub(crate) now_ms: i64,
}

/// A loaded segment, and the offset after its last batch.
#[derive(Debug)]
pub(crate) struct LoadedSegment {
    pub(crate) active: ActiveSegment,
    pub(crate) next_offset: Offset,
}

/// Error of loading a segment.
#[derive(Debug, thiserror::Error)]
pub enum SegmentLoadError {
    /// A batch that was fsynced cannot be read.
    #[error("segment {base_offset}: {reason}, below the recovery point {recovery_point}: nothing was changed")]
    Corrupt {
        /// Base offset of the segment.
        base_offset: Offset,
        /// The defect and its position.
        reason: String,
        /// The offset below which everything was fsynced.
        recovery_point: Offset,
    },
    /// The data file is larger than its 31-bit positions allow.
    #[error("segment {base_offset} has {bytes} bytes")]
    TooLarge {
        /// Base offset of the segment.
        base_offset: Offset,
        /// Size of the data file.
        bytes: u64,
    },
    /// The files cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A visitor of batches. It gets the data file, and the position and header of a batch.
pub(crate) type Visit<'a> = dyn FnMut(&DataFile, &Scanned) -> Result<(), SegmentLoadError> + 'a;

/// The size of a data file.
pub(crate) fn data_size(file: &DataFile, base_offset: Offset) -> Result<u32, SegmentLoadError> {
    let bytes = file.size()?;
    if bytes > MAX_SEGMENT_BYTES {
        return Err(SegmentLoadError::TooLarge { base_offset, bytes });
    }
    Ok(bytes as u32)
}

/// Loads the segment as the active one. An incomplete or invalid tail is removed and logged, unless it lies below the
/// recovery point: then the load fails.
pub(crate) fn load(
    segment: Segment,
    dir: &Path,
    context: &StorageContext,
    how: &SegmentLoad,
    visit: &mut Visit<'_>,
) -> Result<LoadedSegment, SegmentLoadError> {
    let base_offset = segment.base_offset;
    let file = segment.data(dir, context, false)?;
    let size = data_size(&file, base_offset)?;
    let mut active = ActiveSegment::new(base_offset, how.now_ms);
    active.segment = segment;
    // `folder_synced` stays false: the name was there when the process started, but a crash of the host may still
    // remove it. So the first flush syncs the folder again.
    if size == 0 {
        cut_index_files(&active, dir)?;
        return Ok(LoadedSegment { active, next_offset: base_offset });
    }
    active.begun_ms = file.created_ms().map_or(how.now_ms, |created_ms| created_ms.min(how.now_ms));
    let extent = Extent { file: &file, base_offset, size, access: Access::MayWait };
    let indexed = if how.has_indexes { adopt_indexes(&mut active, dir, extent, how)? } else { None };
    let from = first_position(&active, dir, extent, indexed, how)?;
    active.largest_timestamp = active.time_index.last();
    // Without an index, the walk takes in the first batch.
    if indexed.is_some()
        && let Some(first) = extent.header_at(0)?
    {
        active.set_rolling_timestamp(first.max_timestamp);
    }
    let mut walk = Walk { active, file: &file, how, indexed, next_offset: base_offset };
    let valid = walk.run(from, size, visit)?;
    let Walk { mut active, next_offset, .. } = walk;
    if valid < size {
        assert!(next_offset >= how.recovery_point, "a recovery would remove flushed records at offset {next_offset}");
        tracing::warn!(
            file = %active.segment.path(dir, SegmentFile::Log).display(),
            position = valid, removed_bytes = size - valid, %next_offset,
            "truncating the end of a log that a crash left incomplete"
        );
        cut_data_file(&file, valid, context)?;
    }
    active.size = valid;
    if !how.trusted {
        cut_index_files(&active, dir)?;
        // The process that wrote the entries may not have fsynced them.
        active.index_writes += 1;
    } else if indexed.is_some() && valid == size && !active.offset_index.tail.is_dirty() {
        active.completed_size = size;
    }
    Ok(LoadedSegment { active, next_offset })
}

/// Takes over the trusted entries of both indexes. Returns the last one of the offset index.
fn adopt_indexes(
    active: &mut ActiveSegment,
    dir: &Path,
    extent: Extent<'_>,
    how: &SegmentLoad,
) -> Result<Option<OffsetIndexEntry>, SegmentLoadError> {
    let base_offset = active.base_offset();
    let all = how.doubt_indexes;
    let open = |kind| if_there(File::open(active.segment.path(dir, kind)));
    let (Some(offsets), Some(times)) = (open(SegmentFile::OffsetIndex)?, open(SegmentFile::TimeIndex)?) else {
        return Ok(None);
    };
    let Some(mut len) = offset_index::believable_entries(&offsets, extent.size, all)? else {
        tracing::warn!(dir = %dir.display(), %base_offset, "offset index is not plausible, rebuilding it");
        return Ok(None);
    };
    if all {
        len = offset_index::entries_below(&offsets, len, how.recovery_point - base_offset)?;
    }
    if len == 0 {
        return Ok(None);
    }
    let last_bytes = read_entry(&offsets, len - 1)?;
    let last = OffsetIndexEntry::decode(last_bytes);
    let leads_to_batch = match extent.named_batch(last)? {
        Some(batch) if how.check_tail => check_crc(extent.file, &batch, &mut Vec::new())?.is_none(),
        found => found.is_some(),
    };
    if !leads_to_batch {
        // The index is dropped, and the walk begins at the start of the segment. A walk that began within a batch would
        // mistake the rest of the file for a torn tail, and cut off good batches.
        tracing::warn!(dir = %dir.display(), %base_offset, "offset index does not lead to a batch, rebuilding it");
        return Ok(None);
    }
    let end = base_offset + i64::from(last.relative_offset) + 1;
    let Some(times_len) = time_index::believable_entries(&times, base_offset, end, all)? else {
        tracing::warn!(dir = %dir.display(), %base_offset, "time index is not plausible, rebuilding it");
        return Ok(None);
    };
    if all && times_len == 0 {
        // Either no record has a timestamp, or the file was lost.
        return Ok(None);
    }
    let last_time: Option<[u8; TimeIndexEntry::BYTES]> =
        times_len.checked_sub(1).map(|last| read_entry(&times, last)).transpose()?;
    active.offset_index.tail = IndexTail::from_file(len, Some(last_bytes));
    active.time_index.tail = IndexTail::from_file(times_len, last_time);
    Ok(Some(last))
}

/// Truncates the index files to the trusted entries.
fn cut_index_files(active: &ActiveSegment, dir: &Path) -> io::Result<()> {
    let offsets = u64::from(active.offset_index.tail.len_in_file()) * OffsetIndexEntry::BYTES as u64;
    let times = u64::from(active.time_index.tail.len_in_file()) * TimeIndexEntry::BYTES as u64;
    for (kind, len) in [(SegmentFile::OffsetIndex, offsets), (SegmentFile::TimeIndex, times)] {
        let path = active.segment.path(dir, kind);
        if if_there(std::fs::metadata(&path))?.is_some_and(|metadata| metadata.len() > len) {
            OpenOptions::new().write(true).open(&path)?.set_len(len)?;
        }
    }
    Ok(())
}

/// The position at which the walk begins: at the last index entry, or earlier if batches before it are to be visited.
fn first_position(
    active: &ActiveSegment,
    dir: &Path,
    extent: Extent<'_>,
    indexed: Option<OffsetIndexEntry>,
    how: &SegmentLoad,
) -> Result<u32, SegmentLoadError> {
    let base_offset = active.base_offset();
    let len = active.offset_index.tail.len();
    let Some(indexed) = indexed.filter(|_| how.visit_from > base_offset) else { return Ok(0) };
    if how.visit_from - base_offset > i64::from(indexed.relative_offset) {
        return Ok(indexed.position);
    }
    let index = File::open(active.segment.path(dir, SegmentFile::OffsetIndex))?;
    let around =
        offset_index::lookup_in_file(&index, Access::MayWait, len, base_offset, how.visit_from, how.visit_from)?;
    let Some(lower) = around.lower else { return Ok(0) };
    let leads_to_batch = extent.named_batch(lower)?.is_some();
    Ok(if leads_to_batch { lower.position.min(indexed.position) } else { 0 })
}

/// The walk from the last trusted index entry to the end.
struct Walk<'a> {
    active: ActiveSegment,
    file: &'a DataFile,
    how: &'a SegmentLoad,
    indexed: Option<OffsetIndexEntry>,
    next_offset: Offset,
}

impl Walk<'_> {
    /// Walks the batches. Returns the position at which the whole ones end.
    fn run(&mut self, from: u32, size: u32, visit: &mut Visit<'_>) -> Result<u32, SegmentLoadError> {
        let mut buffer = walk_buffer(size);
        let mut scanner = BatchScanner::new(self.file, from, size, &mut buffer);
        // The walk takes in each batch only after it has found the next one, because the last batch must be checked
        // before it counts.
        let mut held: Option<Scanned> = None;
        let stopped = loop {
            match scanner.next() {
                Ok(Some(scanned)) if scanned.header.base_offset < self.next_offset_after(held) => {
                    break Some((scanned.position, format!("offset {} repeats", scanned.header.base_offset)));
                }
                Ok(Some(scanned)) => {
                    if let Some(whole) = held.replace(scanned) {
                        self.take_in(&whole, visit)?;
                    }
                }
                Ok(None) => break None,
                Err(ScanError::Io(error)) => return Err(error.into()),
                Err(ScanError::Torn { position }) => break Some((position, "a batch is truncated".to_owned())),
                Err(ScanError::Corrupt { position, error }) => break Some((position, error.to_string())),
            }
        };
        let mut bad = stopped;
        if let Some(last) = held {
            match self.how.check_tail.then(|| check_crc(self.file, &last, &mut Vec::new())).transpose()?.flatten() {
                Some(reason) => bad = Some((last.position, reason)),
                None => self.take_in(&last, visit)?,
            }
        }
        let Some((position, reason)) = bad else { return Ok(size) };
        let recovery_point = self.how.recovery_point;
        if self.next_offset < recovery_point {
            let base_offset = self.active.base_offset();
            let reason = format!("{reason} at position {position}");
            return Err(SegmentLoadError::Corrupt { base_offset, reason, recovery_point });
        }
        Ok(position)
    }

    fn next_offset_after(&self, held: Option<Scanned>) -> i64 {
        held.map_or(self.next_offset.0, |held| held.header.next_offset())
    }

    fn take_in(&mut self, scanned: &Scanned, visit: &mut Visit<'_>) -> Result<(), SegmentLoadError> {
        self.next_offset = Offset(scanned.header.next_offset());
        self.active.last_batch = Some(LastBatch::of(&scanned.header, scanned.position));
        let interval = self.how.index_interval_bytes;
        match self.indexed {
            Some(last) if scanned.position < last.position => {}
            Some(last) if scanned.position == last.position => self.active.resume_index_at(&scanned.header),
            _ => self.active.index(&scanned.header, scanned.position, interval),
        }
        if scanned.header.last_offset() >= self.how.visit_from.0 {
            visit(self.file, scanned)?;
        }
        Ok(())
    }
}

/// A buffer for a walk over a segment of this size.
fn walk_buffer(size: u32) -> Vec<u8> {
    vec![0; LONG_WALK_BYTES.min((size as usize).max(2 * BatchHeader::LEN))]
}

/// Visits the batches of a whole segment whose last offset is at or above `from`. Stops without an error at an invalid
/// batch, which the segment's readers report.
pub(crate) fn visit_batches(
    file: &DataFile,
    size: u32,
    from: Offset,
    visit: &mut Visit<'_>,
) -> Result<(), SegmentLoadError> {
    let mut buffer = walk_buffer(size);
    let mut scanner = BatchScanner::new(file, 0, size, &mut buffer);
    loop {
        match scanner.next() {
            Ok(Some(scanned)) if scanned.header.last_offset() < from.0 => {}
            Ok(Some(scanned)) => visit(file, &scanned)?,
            Err(ScanError::Io(error)) => return Err(error.into()),
            Ok(None) | Err(_) => return Ok(()),
        }
    }
}

/// The position and base offset of the batch at which a check from `from` on can begin: the batch that the index names,
/// or the first of the segment if there is none.
pub(crate) fn checked_position(
    segment: &Segment,
    dir: &Path,
    file: &DataFile,
    size: u32,
    from: Offset,
) -> Result<(u32, Offset), SegmentLoadError> {
    let base_offset = segment.base_offset;
    let beginning = (0, base_offset);
    if from <= base_offset {
        return Ok(beginning);
    }
    let index = if_there(File::open(segment.path(dir, SegmentFile::OffsetIndex)))?;
    let Some(index) = index else { return Ok(beginning) };
    let Some(len) = offset_index::believable_entries(&index, size, true)? else { return Ok(beginning) };
    let around = offset_index::lookup_in_file(&index, Access::MayWait, len, base_offset, from, from)?;
    let Some(lower) = around.lower else { return Ok(beginning) };
    let named = Extent { file, base_offset, size, access: Access::MayWait }.named_batch(lower)?;
    Ok(named.map_or(beginning, |batch| (batch.position, Offset(batch.header.base_offset))))
}

/// The result of [`check_batches`].
#[derive(Debug)]
pub(crate) struct Checked {
    /// The offset after the last whole batch.
    pub(crate) next_offset: Offset,
    /// The position of the first bad batch, and its defect.
    pub(crate) bad: Option<(u32, String)>,
}

/// Checks the batches of a file from the position `start` on, where a batch at `start_offset` begins. Every header must
/// be valid, and no offset may repeat. Batches at or above `from` must also match their CRC and, if the log is
/// `gapless`, have no missing offset before them.
pub(crate) fn check_batches(
    file: &DataFile,
    (start, start_offset): (u32, Offset),
    size: u32,
    from: Offset,
    gapless: bool,
) -> Result<Checked, SegmentLoadError> {
    let mut buffer = vec![0; LONG_WALK_BYTES];
    let mut scanner = BatchScanner::new(file, start, size, &mut buffer);
    let mut batch_bytes = Vec::new();
    let mut next_offset = start_offset;
    loop {
        let scanned = match scanner.next() {
            Ok(Some(scanned)) => scanned,
            Ok(None) => return Ok(Checked { next_offset, bad: None }),
            Err(ScanError::Io(error)) => return Err(error.into()),
            Err(ScanError::Torn { position }) => {
                return Ok(Checked { next_offset, bad: Some((position, "a batch is truncated".to_owned())) });
            }
            Err(ScanError::Corrupt { position, error }) => {
                return Ok(Checked { next_offset, bad: Some((position, error.to_string())) });
            }
        };
        let base_offset = scanned.header.base_offset;
        let reason = if base_offset < next_offset.0 {
            Some(format!("offset {base_offset} repeats"))
        } else if base_offset - next_offset.0 > i64::from(i32::MAX) {
            // No CRC covers the offset. A lost page leaves zeros in its first bytes, or noise if the file is encrypted.
            Some(format!("offset {base_offset} is beyond any in this segment"))
        } else if gapless && next_offset >= from && base_offset > next_offset.0 {
            Some(format!("offsets {next_offset} to {} are missing", base_offset - 1))
        } else if scanned.header.last_offset() >= from.0 {
            check_crc(file, &scanned, &mut batch_bytes)?
        } else {
            None
        };
        if let Some(reason) = reason {
            return Ok(Checked { next_offset, bad: Some((scanned.position, reason)) });
        }
        next_offset = Offset(scanned.header.next_offset());
    }
}

/// The error if the batch does not match its CRC.
pub(crate) fn check_crc(file: &DataFile, scanned: &Scanned, bytes: &mut Vec<u8>) -> io::Result<Option<String>> {
    bytes.resize(scanned.size() as usize, 0);
    file.read_exact_at(bytes, u64::from(scanned.position))?;
    Ok(batch::verify_crc(bytes).err().map(|error| error.to_string()))
}
