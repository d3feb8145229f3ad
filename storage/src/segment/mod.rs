//! One segment of a log: a file of batches, and its indexes.
//!
//! Owns the file names, the handles, which are opened through the cache, and the state of a sealed segment. `active`
//! appends to the last segment, `scan` walks batch headers, `locate` finds the batch of an offset, `load` restores a
//! segment from its files, `data_files` lists those of a folder. Knows nothing of a log's high watermark or retention.

pub(crate) mod active;
pub(crate) mod data_files;
pub(crate) mod load;
pub(crate) mod locate;
pub(crate) mod scan;

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use weir_protocol::ids::Offset;

use crate::absent::if_there;
use crate::context::StorageContext;
use crate::data_file::{DataFile, ms_of};
use crate::encryption::Salt;
use crate::faults::{self, Operation};
use crate::file_cache::HandleSlots;
use crate::time_index::{self, TimeIndexEntry, TimestampOffset};

pub use data_files::data_files;

/// Suffix of a file that waits to be removed.
pub const DELETED_SUFFIX: &str = ".deleted";

/// Suffix of the files of a segment that is being written to replace others.
pub(crate) const CLEANED_SUFFIX: &str = ".cleaned";

/// Suffix of the files of a segment that is complete and takes the place of others.
pub(crate) const SWAP_SUFFIX: &str = ".swap";

/// A kind of file that belongs to a segment. A file's name is the segment's base offset in 20 digits, followed by
/// [`Self::suffix`]. An encrypted data file has its [`Salt`] between the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SegmentFile {
    /// The batches.
    Log,
    /// The index from offset to position.
    OffsetIndex,
    /// The index from timestamp to offset.
    TimeIndex,
    /// The index of aborted transactions.
    TransactionIndex,
}

impl SegmentFile {
    /// Every kind.
    pub const ALL: [Self; 4] = [Self::Log, Self::OffsetIndex, Self::TimeIndex, Self::TransactionIndex];

    /// The part of the name after the base offset.
    pub const fn suffix(self) -> &'static str {
        match self {
            Self::Log => ".log",
            Self::OffsetIndex => ".index",
            Self::TimeIndex => ".timeindex",
            Self::TransactionIndex => ".txnindex",
        }
    }

    /// Path of this file for the segment at `base_offset`, in the partition's folder `dir`, unless it is encrypted.
    pub fn path(self, dir: &Path, base_offset: Offset) -> PathBuf {
        dir.join(format!("{:020}{}", base_offset.0, self.suffix()))
    }

    /// Reads the kind and the base offset from a file name; `None` for any other file.
    pub fn parse(name: &str) -> Option<(Self, Offset)> {
        let (stem, suffix) = name.split_at(name.rfind('.')?);
        let (digits, salt) = Salt::split(stem);
        // A sign would also parse.
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let kind = Self::ALL.into_iter().find(|kind| suffix == kind.suffix())?;
        (salt.is_none() || kind == Self::Log).then_some((kind, Offset(digits.parse().ok()?)))
    }
}

/// The base offset of a segment, and its open file handles.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) base_offset: Offset,
    /// In the name of the data file, if that is encrypted.
    salt: Option<Salt>,
    /// Follows the normal names of the files: [`CLEANED_SUFFIX`], [`SWAP_SUFFIX`] or nothing.
    suffix: &'static str,
    handles: Arc<HandleSlots>,
}

impl Segment {
    pub(crate) fn new(base_offset: Offset) -> Self {
        Self::salted(base_offset, None)
    }

    /// A segment whose data file is encrypted if it has a `salt`.
    pub(crate) fn salted(base_offset: Offset, salt: Option<Salt>) -> Self {
        Self { base_offset, salt, suffix: "", handles: Arc::default() }
    }

    /// This segment with another suffix after the normal names of its files. It counts as a different segment.
    pub(crate) fn with_suffix(&self, suffix: &'static str) -> Self {
        Self { suffix, ..Self::salted(self.base_offset, self.salt) }
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.salt.is_some()
    }

    pub(crate) fn path(&self, dir: &Path, kind: SegmentFile) -> PathBuf {
        let salt = Salt::infix(self.salt.filter(|_| kind == SegmentFile::Log));
        dir.join(format!("{:020}{salt}{}{}", self.base_offset.0, kind.suffix(), self.suffix))
    }

    /// The data file, from the cache or newly opened. Creates it if `create` is set.
    pub(crate) fn data(&self, dir: &Path, context: &StorageContext, create: bool) -> io::Result<Arc<DataFile>> {
        match self.handles.data() {
            Some(file) => Ok(file),
            None => self.open_data(dir, context, create),
        }
    }

    /// The offset index file, from the cache or newly opened.
    pub(crate) fn offset_index(&self, dir: &Path, context: &StorageContext) -> io::Result<Arc<File>> {
        match self.handles.offset_index() {
            Some(file) => Ok(file),
            None => self.open_offset_index(dir, context),
        }
    }

    #[cold]
    fn open_data(&self, dir: &Path, context: &StorageContext, create: bool) -> io::Result<Arc<DataFile>> {
        faults::meet(Operation::Open)?;
        let file = Arc::new(DataFile::open_writable(&self.path(dir, SegmentFile::Log), create, context.keyring())?);
        self.handles.put_data(Arc::clone(&file), context.files());
        Ok(file)
    }

    #[cold]
    fn open_offset_index(&self, dir: &Path, context: &StorageContext) -> io::Result<Arc<File>> {
        faults::meet(Operation::Open)?;
        let file = Arc::new(File::open(self.path(dir, SegmentFile::OffsetIndex))?);
        self.handles.put_offset_index(Arc::clone(&file), context.files());
        Ok(file)
    }

    /// Closes the handles, for example because the files were renamed or replaced.
    pub(crate) fn close(&self) {
        self.handles.close();
    }

    /// Whether its data file is open, and has no name any more.
    pub(crate) fn is_removed(&self) -> bool {
        self.handles.data().is_some_and(|file| file.is_removed().unwrap_or(false))
    }

    /// Whether `dir` has the data file that appends would go to, with at least `size` bytes.
    pub(crate) fn lies_in(&self, dir: &Path, size: u32) -> io::Result<bool> {
        let found = std::fs::metadata(self.path(dir, SegmentFile::Log))?;
        let is_the_open_one = self.handles.data().map_or(Ok(true), |file| file.is(&found))?;
        Ok(is_the_open_one && found.len() >= u64::from(size))
    }

    /// Time of the last write to the data file, according to the file system. No record in it was appended later.
    pub(crate) fn last_write_ms(&self, dir: &Path) -> io::Result<i64> {
        Ok(ms_of(std::fs::metadata(self.path(dir, SegmentFile::Log))?.modified()?))
    }

    /// Opens an index file for writing, and creates it if it is missing. The handle is not cached.
    pub(crate) fn open_index(&self, dir: &Path, kind: SegmentFile) -> io::Result<File> {
        faults::meet(Operation::Open)?;
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(self.path(dir, kind))
    }

    /// Whether both are the same segment. A segment that later took the place of another, with the same base offset, is
    /// a different one.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.handles, &other.handles)
    }

    /// Gives one of the files the name that it has in the segment `to`.
    pub(crate) fn rename_to(&self, to: &Self, dir: &Path, kind: SegmentFile) -> io::Result<()> {
        faults::meet(Operation::Rename)?;
        std::fs::rename(self.path(dir, kind), to.path(dir, kind))
    }

    /// Renames the segment's files out of the way, and returns their new names. Skips files that do not exist. After an
    /// error the segment is unchanged.
    pub(crate) fn rename_deleted(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mut renamed = Vec::with_capacity(SegmentFile::ALL.len());
        // The data file goes first: a start removes indexes without one.
        for kind in SegmentFile::ALL {
            let from = self.path(dir, kind);
            let mut to = from.clone().into_os_string();
            to.push(DELETED_SUFFIX);
            match if_there(faults::meet(Operation::Rename).and_then(|()| std::fs::rename(&from, &to))) {
                Ok(Some(())) => renamed.push(to.into()),
                Ok(None) => {}
                Err(error) if kind == SegmentFile::Log => return Err(error),
                Err(_) => drop(std::fs::remove_file(&from)),
            }
        }
        Ok(renamed)
    }
}

/// Cuts a data file to `size` bytes.
///
/// In an encrypted directory the cut is durable when this returns. The next records go to a new segment there, so an end
/// that a power cut brought back would overlap them.
pub(crate) fn cut_data_file(file: &DataFile, size: u32, context: &StorageContext) -> io::Result<()> {
    file.truncate(u64::from(size))?;
    if context.keyring().is_none() {
        return Ok(());
    }
    let synced = faults::meet(Operation::Sync).and_then(|()| file.sync_data());
    synced.inspect_err(|error| context.take_offline("fsync of a segment that was truncated", error))
}

/// Makes the deletion of a log's last segments durable, in an encrypted directory. A later segment with the same base
/// offset has another name there, so a power cut could leave both.
pub(crate) fn settle_deletions(dir: &Path, context: &StorageContext) -> io::Result<()> {
    context.keyring().map_or(Ok(()), |_| crate::checkpoint::sync_dir(dir))
}

/// A segment that is no longer appended to.
#[derive(Clone, Debug)]
pub(crate) struct SealedSegment {
    pub(crate) segment: Segment,
    pub(crate) size: u32,
    /// The largest timestamp; `None` until it is first needed. See [`SealedSegment::read_largest_timestamp`].
    pub(crate) largest_timestamp: Option<TimestampOffset>,
    pub(crate) has_transaction_index: bool,
    /// Whether data and indexes were fsynced.
    pub(crate) synced: bool,
}

impl SealedSegment {
    pub(crate) fn base_offset(&self) -> Offset {
        self.segment.base_offset
    }

    /// Reads the largest timestamp in the segment from the last entry of its time index. Without an entry, returns the
    /// time of the file's last write (as Kafka does), with the base offset.
    pub(crate) fn read_largest_timestamp(&self, dir: &Path) -> io::Result<TimestampOffset> {
        let base_offset = self.base_offset();
        if let Some(file) = if_there(File::open(self.segment.path(dir, SegmentFile::TimeIndex)))?
            && let Some(last) = time_index::entries_in_file(&file)?.checked_sub(1)
        {
            let entry = TimeIndexEntry::decode(crate::index_file::read_entry(&file, last)?);
            let offset = base_offset + i64::from(entry.relative_offset);
            return Ok(TimestampOffset { timestamp: entry.timestamp, offset });
        }
        Ok(TimestampOffset { timestamp: self.segment.last_write_ms(dir)?, offset: base_offset })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_kafkas() {
        let path = SegmentFile::TimeIndex.path(Path::new("/d/t-0"), Offset(1234));
        assert_eq!(path, Path::new("/d/t-0/00000000000000001234.timeindex"));
        assert_eq!(SegmentFile::parse("00000000000000001234.timeindex"), Some((SegmentFile::TimeIndex, Offset(1234))));
    }

    #[test]
    fn other_files_are_no_segment_files() {
        let others =
            ["00000000000000000000.log.deleted", "leader-epoch-checkpoint", ".log", "12.snapshot", "x.log", "+1.log"];
        for name in others {
            assert_eq!(SegmentFile::parse(name), None, "{name}");
        }
    }

    #[test]
    fn a_segment_is_deleted_with_its_data_file_or_stays_whole() {
        for (stuck, deleted) in [(SegmentFile::Log, false), (SegmentFile::OffsetIndex, true)] {
            let dir = tempfile::tempdir().unwrap();
            let segment = Segment::new(Offset(0));
            let paths = [SegmentFile::Log, SegmentFile::OffsetIndex].map(|kind| segment.path(dir.path(), kind));
            paths.iter().for_each(|path| std::fs::write(path, b"").unwrap());
            // A file cannot take the name of a folder.
            let name = format!("{:020}{}{DELETED_SUFFIX}", 0, stuck.suffix());
            std::fs::create_dir(dir.path().join(name)).unwrap();
            assert_eq!(segment.rename_deleted(dir.path()).is_ok(), deleted, "{stuck:?}");
            assert!(paths.iter().all(|path| path.exists() != deleted), "{stuck:?}");
        }
    }
}
