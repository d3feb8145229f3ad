//! Finds the files behind a path: a file, a partition's folder or a log directory.
//!
//! Knows files by their names alone. A folder's listing leaves out what a broker is still writing or already deleting
//! (`.cleaned`, `.swap`, `.deleted`); such a file is read if it is named itself.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use weir_protocol::ids::Offset;

use super::contents::Access;
use crate::encryption::{KeyError, Keyring, MasterKeys};
use crate::identity::{META_PROPERTIES_FILE, MetaProperties};
use crate::manager::PARTITION_METADATA_FILE;
use crate::producer_state::snapshot_offset;
use crate::segment::data_files::supersedes;
use crate::segment::{CLEANED_SUFFIX, DELETED_SUFFIX, SWAP_SUFFIX, SegmentFile};

/// The folder of the metadata log, in Kafka as in Weir.
const METADATA_FOLDER: &str = "__cluster_metadata-0";
const METADATA_SNAPSHOT_SUFFIX: &str = ".checkpoint";

/// A kind of file that can be inspected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// A segment, or one of its indexes.
    Segment(SegmentFile),
    /// `.snapshot`: the state of the producers.
    ProducerSnapshot,
    /// `.checkpoint`: a snapshot of the metadata (KIP-630).
    MetadataSnapshot,
}

/// A file that can be inspected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogFile {
    /// Its path.
    pub path: PathBuf,
    /// Its kind.
    pub kind: FileKind,
    /// The offset in its name: the base offset of a segment, or the offset below which a snapshot covers the log.
    pub offset: Offset,
}

impl LogFile {
    /// The file at `path`, also if a broker is still writing it or already deleting it.
    pub(super) fn at(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        let mut suffixes = [DELETED_SUFFIX, CLEANED_SUFFIX, SWAP_SUFFIX].into_iter();
        Self::named(path, suffixes.find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name))
    }

    fn named(path: &Path, name: &str) -> Option<Self> {
        let (kind, offset) = if let Some((kind, base_offset)) = SegmentFile::parse(name) {
            (FileKind::Segment(kind), base_offset)
        } else if let Some(offset) = snapshot_offset(name) {
            (FileKind::ProducerSnapshot, offset)
        } else {
            let stem = name.strip_suffix(METADATA_SNAPSHOT_SUFFIX)?;
            // Kafka's `bootstrap.checkpoint` comes before the log's first record.
            let offset = if stem == "bootstrap" { 0 } else { stem.split_once('-')?.0.parse().ok()? };
            (FileKind::MetadataSnapshot, Offset(offset))
        };
        Some(Self { path: path.to_owned(), kind, offset })
    }

    /// The place of the file in a listing: by offset, and snapshots before the segment that begins there.
    fn order(&self) -> (Offset, usize) {
        let after_snapshots = SegmentFile::ALL.iter().position(|kind| self.kind == FileKind::Segment(*kind));
        (self.offset, after_snapshots.map_or(0, |place| place + 1))
    }
}

/// The files of one partition.
#[derive(Clone, Debug)]
pub struct Folder {
    /// Its path, as the caller wrote it.
    pub path: PathBuf,
    /// Its name, also if the path ends with a dot or a link.
    pub(super) name: String,
    /// All its files, in the order of their offsets.
    pub(super) files: Vec<LogFile>,
    /// The one file that the caller has named.
    pub(super) chosen: Option<LogFile>,
}

impl Folder {
    fn list(path: &Path) -> io::Result<Self> {
        let canonical = fs::canonicalize(path)?;
        let name = canonical.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let mut files = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            files.extend(entry.file_name().to_str().and_then(|name| LogFile::named(&entry.path(), name)));
        }
        files.sort_by_key(LogFile::order);
        // Of two data files of one segment, a start keeps one. If it would refuse to choose, both are listed.
        files.dedup_by(|second, first| {
            let are_twins = first.kind == FileKind::Segment(SegmentFile::Log) && first.order() == second.order();
            let is_newer = are_twins.then(|| supersedes(&second.path, &first.path).ok()).flatten();
            if is_newer == Some(true) {
                std::mem::swap(first, second);
            }
            is_newer.is_some()
        });
        Ok(Self { path: path.to_owned(), name, files, chosen: None })
    }

    /// The files that the caller has asked for, in the order of their offsets.
    pub fn files(&self) -> &[LogFile] {
        self.chosen.as_ref().map_or(&self.files, std::slice::from_ref)
    }

    /// The base offset of the first segment that begins above `offset`.
    pub fn segment_after(&self, offset: Offset) -> Option<Offset> {
        let later = &self.files[self.files.partition_point(|file| file.offset <= offset)..];
        later.iter().find(|file| file.kind == FileKind::Segment(SegmentFile::Log)).map(|file| file.offset)
    }

    /// The file of this kind that belongs to the same segment as `file`. A file that is being written or deleted has
    /// none, because the listed files of its offset belong to another segment.
    pub(super) fn sibling(&self, file: &LogFile, kind: SegmentFile) -> Option<&LogFile> {
        let from = &self.files[self.files.partition_point(|other| other.offset < file.offset)..];
        let mut same_offset = from.iter().take_while(|other| other.offset == file.offset);
        let is_listed = same_offset.clone().any(|other| other.path.file_name() == file.path.file_name());
        same_offset.find(|other| is_listed && other.kind == FileKind::Segment(kind))
    }

    /// Whether this is the metadata log, or a renamed copy of it.
    pub fn is_metadata_log(&self) -> bool {
        self.name.starts_with(METADATA_FOLDER)
    }

    /// Whether Apache Kafka wrote this metadata log. Kafka keeps `partition.metadata` beside it, and Weir does not.
    pub fn is_kafkas_metadata_log(&self) -> bool {
        self.is_metadata_log() && self.path.join(PARTITION_METADATA_FILE).exists()
    }
}

/// Reasons why a path cannot be inspected.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The path cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The name of the file tells neither its kind nor its offset.
    #[error("{} is not named like a segment, an index or a snapshot", .0.display())]
    UnknownFile(PathBuf),
    /// The folder holds no file that can be inspected, and no partition.
    #[error("{} is neither a log directory nor a partition's folder", .0.display())]
    UnknownFolder(PathBuf),
    /// The log directory is encrypted, and the master keys do not open it.
    #[error("cannot read the log directory {}: {source}", path.display())]
    Key {
        /// The log directory.
        path: PathBuf,
        /// The cause.
        source: KeyError,
    },
}

/// A file, a partition's folder or a log directory.
#[derive(Debug)]
pub struct Target {
    /// The canonical path of the log directory, or of whatever holds the partition's folder.
    pub(super) directory: PathBuf,
    folders: Vec<PathBuf>,
    chosen: Option<LogFile>,
}

impl Target {
    /// Finds out what `path` is. Opens no file.
    pub fn find(path: &Path) -> Result<Self, TargetError> {
        let unreadable = |source| TargetError::Io { path: path.to_owned(), source };
        if !fs::metadata(path).map_err(unreadable)?.is_dir() {
            return Self::of_file(path);
        }
        let canonical = fs::canonicalize(path).map_err(unreadable)?;
        let is_directory = path.join(META_PROPERTIES_FILE).exists();
        let is_partition = is_named_like_partition(&canonical);
        if !is_directory && !Folder::list(path).map_err(unreadable)?.files.is_empty() {
            return Ok(Self::of_folder(path, &canonical, None));
        }
        let entries = fs::read_dir(path).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut folders: Vec<PathBuf> = entries.map_err(unreadable)?;
        folders.retain(|folder| is_named_like_partition(folder) && folder.is_dir());
        folders.sort_unstable();
        if is_directory || !folders.is_empty() {
            Ok(Self { directory: canonical, folders, chosen: None })
        } else if is_partition {
            // A partition has no segment before its first record.
            Ok(Self::of_folder(path, &canonical, None))
        } else {
            Err(TargetError::UnknownFolder(path.to_owned()))
        }
    }

    fn of_file(path: &Path) -> Result<Self, TargetError> {
        let file = LogFile::at(path).ok_or_else(|| TargetError::UnknownFile(path.to_owned()))?;
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let canonical =
            fs::canonicalize(folder).map_err(|source| TargetError::Io { path: folder.to_owned(), source })?;
        Ok(Self::of_folder(folder, &canonical, Some(file)))
    }

    fn of_folder(path: &Path, canonical: &Path, chosen: Option<LogFile>) -> Self {
        Self { directory: canonical.parent().unwrap_or(canonical).to_owned(), folders: vec![path.to_owned()], chosen }
    }

    /// Takes the lock of the log directory, shared, unless a broker runs on it. Encrypted files cannot be opened.
    pub fn access(&self) -> Access {
        Access::to(&self.directory, None)
    }

    /// Like [`Self::access`], with the keys of encrypted files. Fails if the log directory is encrypted, and `keys` do
    /// not open it.
    pub fn access_with(&self, keys: Option<&MasterKeys>) -> Result<Access, TargetError> {
        let text = fs::read_to_string(self.directory.join(META_PROPERTIES_FILE)).unwrap_or_default();
        let wrapped = MetaProperties::parse(&text).ok().and_then(|meta| meta.ring_key);
        let ring_key = wrapped.map(|wrapped| MasterKeys::open(keys, &wrapped)).transpose();
        let ring_key = ring_key.map_err(|source| TargetError::Key { path: self.directory.clone(), source })?;
        Ok(Access::to(&self.directory, ring_key.map(|ring_key| Arc::new(Keyring::new(ring_key)))))
    }

    /// The paths of the partitions' folders, sorted.
    pub fn folders(&self) -> &[PathBuf] {
        &self.folders
    }

    /// Lists one of [`Self::folders`].
    pub fn list(&self, path: &Path) -> io::Result<Folder> {
        Ok(Folder { chosen: self.chosen.clone(), ..Folder::list(path)? })
    }
}

/// Whether a broker gives this name to the folder of a partition that it has not deleted.
fn is_named_like_partition(path: &Path) -> bool {
    use crate::manager::partition_dir::Folder as Name;
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    !matches!(Name::of(name), Name::Deleted | Name::Other)
}
