//! Snapshots of the metadata as files: Kafka's `<end offset>-<epoch>.checkpoint` beside the metadata log (KIP-630).
//!
//! Owns their names, their life (written to `.checkpoint.part`, fsynced, renamed, directory fsynced, older ones removed)
//! and their layout, a run of v2 batches:
//!
//! ```text
//! control batch   SnapshotHeader   version 0, time of the snapshot (nothing reads it)
//! control batch   membership       log id of the membership entry, the membership (ours, see `membership_codec`)
//! data batches    one record each  a counted list of metadata records, as in a log entry
//! control batch   SnapshotFooter   version 0; a file without it is incomplete
//! ```
//!
//! The end offset is exclusive: a snapshot named `…42-0000000003` holds the result of entries 0..=41, and entry 41 is
//! of epoch 3. An encrypted snapshot has its salt before the suffix, so one id can have several files, which are kept and
//! removed together. Invariant: a file under its final name is complete, unless the disk lost bytes; reading it then fails.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use weir_storage::data_file::DataFile;
use weir_storage::encryption::{Keyring, Salt};

use super::entry_batch::{self, BatchContent, EntryError};
use super::file_stream::FileStream;
use super::readable::{OfNewerBuild, check_error};
use crate::raft::types::{CommittedLeaderId, LogId, StoredMembership};

const SUFFIX: &str = ".checkpoint";
const PART_SUFFIX: &str = ".checkpoint.part";
const RECEIVED_SUFFIX: &str = ".checkpoint.received";

/// Snapshots that are kept: the newest, and the one before it in case the newest turns out damaged.
const RETAINED_SNAPSHOTS: usize = 2;

/// Buffer size of a snapshot's reader and writer.
const BUFFER_BYTES: usize = 64 * 1024;

/// The part of the log that a snapshot covers: all entries below `end_offset`, the last of them of `epoch` (Kafka's
/// `OffsetAndEpoch`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SnapshotId {
    pub(crate) end_offset: u64,
    pub(crate) epoch: u64,
}

impl SnapshotId {
    pub(crate) fn after(last: Option<LogId>) -> Self {
        match last {
            Some(last) => Self { end_offset: last.index() + 1, epoch: last.committed_leader_id().term },
            None => Self { end_offset: 0, epoch: 0 },
        }
    }

    pub(crate) fn last_log_id(self) -> Option<LogId> {
        let index = self.end_offset.checked_sub(1)?;
        Some(LogId::new(CommittedLeaderId::new(self.epoch), index))
    }

    /// Name of the file that receives this snapshot. `transfer` numbers the transfers of this process.
    pub(crate) fn received_name(self, transfer: u64, salt: Option<Salt>) -> String {
        self.file_name(None, &format!("-{transfer}{}{RECEIVED_SUFFIX}", Salt::infix(salt)))
    }

    fn file_name(self, salt: Option<Salt>, suffix: &str) -> String {
        format!("{:020}-{:010}{}{suffix}", self.end_offset, self.epoch, Salt::infix(salt))
    }

    fn parse(name: &str) -> Option<Self> {
        let (end_offset, epoch) = Salt::split(name.strip_suffix(SUFFIX)?).0.split_once('-')?;
        let digits = |text: &str, length: usize| text.len() == length && text.bytes().all(|byte| byte.is_ascii_digit());
        if !digits(end_offset, 20) || !digits(epoch, 10) {
            return None;
        }
        Some(Self { end_offset: end_offset.parse().ok()?, epoch: epoch.parse().ok()? })
    }
}

impl fmt::Display for SnapshotId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file_name(None, SUFFIX))
    }
}

/// A complete snapshot, ready to be read or sent.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    pub(crate) id: SnapshotId,
    pub(crate) path: PathBuf,
    /// The keys of its directory, if that is encrypted.
    pub(crate) keyring: Option<Arc<Keyring>>,
}

/// Reason why a snapshot could not be read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The file could not be read.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The file ends before its footer, or holds bytes that do not belong in a snapshot.
    #[error("snapshot {path} is damaged at byte {position}: {reason}")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Byte position of the batch that cannot be read.
        position: u64,
        /// Description of the damage.
        reason: String,
    },
    /// The file holds a record that only a newer build can read.
    #[error("snapshot {path}: {found}; this node does not start, and its metadata stay as they are")]
    OfNewerBuild {
        /// The file.
        path: PathBuf,
        /// The unreadable record or feature level.
        found: OfNewerBuild,
    },
}

impl SnapshotFile {
    /// Removes the half-written and half-received snapshots that a stopped process left in `directory`. Only a start
    /// may call this.
    pub(crate) fn remove_unfinished(directory: &Path) -> io::Result<()> {
        for file in fs::read_dir(directory)? {
            let path = file?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if name.ends_with(PART_SUFFIX) || name.ends_with(RECEIVED_SUFFIX) {
                tracing::info!(file = %path.display(), "removing a metadata snapshot that was never finished");
                fs::remove_file(&path)?;
            }
        }
        Ok(())
    }

    /// The complete snapshots of `directory`, the newest first.
    pub(crate) fn list(directory: &Path, keyring: Option<&Arc<Keyring>>) -> io::Result<Vec<SnapshotFile>> {
        let mut snapshots = Vec::new();
        for file in fs::read_dir(directory)? {
            let path = file?.path();
            let name = path.file_name().and_then(|name| name.to_str());
            if let Some(id) = name.and_then(SnapshotId::parse) {
                snapshots.push(SnapshotFile { id, path, keyring: keyring.cloned() });
            }
        }
        snapshots.sort_by_key(|found| std::cmp::Reverse(found.id));
        Ok(snapshots)
    }

    /// Opens the file for reading.
    pub(crate) fn open(&self) -> io::Result<DataFile> {
        DataFile::open(&self.path, self.keyring.as_deref())
    }

    /// Reads the whole file: first the membership, then each change in order.
    pub(crate) fn read(
        &self,
        mut on_change: impl FnMut(Bytes) -> Result<(), ReadFailure>,
    ) -> Result<StoredMembership, SnapshotError> {
        let mut position = 0;
        self.read_batches(&mut position, &mut on_change).map_err(|error| match error {
            ReadFailure::Io(source) => SnapshotError::Io { path: self.path.clone(), source },
            ReadFailure::Damaged(reason) => SnapshotError::Damaged { path: self.path.clone(), position, reason },
            ReadFailure::OfNewerBuild(found) => SnapshotError::OfNewerBuild { path: self.path.clone(), found },
        })
    }

    fn read_batches(
        &self,
        position: &mut u64,
        on_change: &mut impl FnMut(Bytes) -> Result<(), ReadFailure>,
    ) -> Result<StoredMembership, ReadFailure> {
        let mut file = BufReader::with_capacity(BUFFER_BYTES, FileStream::new(self.open()?));
        let mut membership = None;
        let mut header = false;
        loop {
            let batch = read_batch(&mut file)?;
            let length = batch.len() as u64;
            match entry_batch::decode_batch(&batch)?.content {
                BatchContent::SnapshotHeader if !header => header = true,
                _ if !header => return Err(ReadFailure::Damaged("it does not start with a snapshot header".into())),
                BatchContent::SnapshotMembership(stored) => membership = Some(stored),
                BatchContent::Change(change) => on_change(change)?,
                BatchContent::SnapshotFooter => {
                    return membership.ok_or_else(|| ReadFailure::Damaged("it names no members".into()));
                }
                other => return Err(ReadFailure::Damaged(format!("unexpected {}", other.name()))),
            }
            *position += length;
        }
    }

    /// Copies this snapshot into `directory` under its final name, or renames it if it was received there.
    pub(crate) fn install_into(&self, directory: &Path) -> io::Result<SnapshotFile> {
        let salt = Salt::of_file(&self.path);
        let target = directory.join(self.id.file_name(salt, SUFFIX));
        if self.path != target {
            let part = directory.join(self.id.file_name(salt, PART_SUFFIX));
            let source = if self.path.parent() == Some(directory) {
                &self.path
            } else {
                fs::copy(&self.path, &part).map(|_| &part)?
            };
            File::open(source)?.sync_all()?;
            fs::rename(source, &target)?;
            File::open(directory)?.sync_all()?;
        }
        Ok(SnapshotFile { path: target, ..self.clone() })
    }

    /// Replaces a plain snapshot in an encrypted `directory` by an encrypted one. Returns any other as it is.
    pub(crate) fn encrypt(&self, directory: &Path) -> io::Result<SnapshotFile> {
        if self.keyring.is_none() || Salt::of_file(&self.path).is_some() {
            return Ok(self.clone());
        }
        let mut part = Part::create(directory, self.keyring.clone(), self.id)?;
        io::copy(&mut FileStream::new(self.open()?), &mut part.file)?;
        let encrypted = part.finish()?;
        fs::remove_file(&self.path)?;
        Ok(encrypted)
    }

    /// Removes a received file that was not installed.
    pub(crate) fn discard_received(&self) {
        // If this fails, the next start removes the file.
        let _ = fs::remove_file(&self.path);
    }
}

/// Removes all but the newest `RETAINED_SNAPSHOTS` snapshots of `directory`.
///
/// A snapshot holds the whole image, so a newer one replaces every older one. A snapshot gets its name only once it is
/// durable. The log is kept from the older of the retained snapshots on, so a start can fall back to that one if the
/// newest is corrupt.
pub(crate) fn remove_older_snapshots(directory: &Path) -> io::Result<()> {
    let snapshots = SnapshotFile::list(directory, None)?;
    for old in snapshots.chunk_by(|one, other| one.id == other.id).skip(RETAINED_SNAPSHOTS).flatten() {
        fs::remove_file(&old.path)?;
    }
    Ok(())
}

/// End offset of the oldest retained snapshot; `None` while there are fewer than `RETAINED_SNAPSHOTS`.
pub(crate) fn oldest_snapshot_end(directory: &Path) -> io::Result<Option<u64>> {
    let mut snapshots = SnapshotFile::list(directory, None)?;
    snapshots.dedup_by_key(|snapshot| snapshot.id);
    Ok(snapshots.get(RETAINED_SNAPSHOTS - 1).map(|oldest| oldest.id.end_offset))
}

/// Reason why reading stopped.
pub(crate) enum ReadFailure {
    Io(io::Error),
    Damaged(String),
    OfNewerBuild(OfNewerBuild),
}

impl From<io::Error> for ReadFailure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::Damaged("it ends before its footer".into()),
            _ => Self::Io(error),
        }
    }
}

impl From<EntryError> for ReadFailure {
    fn from(error: EntryError) -> Self {
        check_error(&error).map_or_else(Self::OfNewerBuild, |()| Self::Damaged(error.to_string()))
    }
}

impl From<OfNewerBuild> for ReadFailure {
    fn from(found: OfNewerBuild) -> Self {
        Self::OfNewerBuild(found)
    }
}

/// Reads one batch. Allocates no more than the largest valid batch.
fn read_batch(file: &mut impl Read) -> Result<Bytes, ReadFailure> {
    let mut overhead = [0; entry_batch::LOG_OVERHEAD];
    file.read_exact(&mut overhead)?;
    let length = entry_batch::batch_size(&overhead)?;
    let mut batch = BytesMut::with_capacity(length);
    batch.extend_from_slice(&overhead);
    batch.resize(length, 0);
    file.read_exact(&mut batch[overhead.len()..])?;
    Ok(batch.freeze())
}

/// A snapshot's file under its provisional name. Dropping it removes the file, unless it is finished.
struct Part {
    /// The snapshot that it becomes.
    finished: SnapshotFile,
    directory: PathBuf,
    path: PathBuf,
    file: BufWriter<FileStream>,
}

impl Part {
    fn create(directory: &Path, keyring: Option<Arc<Keyring>>, id: SnapshotId) -> io::Result<Self> {
        let salt = keyring.as_deref().map(Keyring::new_salt);
        let path = directory.join(id.file_name(salt, PART_SUFFIX));
        let file = FileStream::new(DataFile::create(&path, keyring.as_deref())?);
        let finished = SnapshotFile { id, path: directory.join(id.file_name(salt, SUFFIX)), keyring };
        Ok(Self { finished, directory: directory.to_owned(), path, file: BufWriter::with_capacity(BUFFER_BYTES, file) })
    }

    /// Makes the file durable under its final name.
    fn finish(mut self) -> io::Result<SnapshotFile> {
        self.file.flush()?;
        self.file.get_ref().file().sync_all()?;
        fs::rename(&self.path, &self.finished.path)?;
        File::open(&self.directory)?.sync_all()?;
        Ok(self.finished.clone())
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        // If this fails, the file is finished, or the next start removes it.
        let _ = fs::remove_file(&self.path);
    }
}

/// Writes one snapshot, from header to footer. Nothing is left of one that is not finished.
pub(crate) struct SnapshotWriter {
    part: Part,
    next_offset: u64,
}

impl SnapshotWriter {
    pub(crate) fn create(
        directory: &Path,
        keyring: Option<Arc<Keyring>>,
        id: SnapshotId,
        membership: &StoredMembership,
    ) -> io::Result<Self> {
        let mut writer = Self { part: Part::create(directory, keyring, id)?, next_offset: 0 };
        writer.write(entry_batch::snapshot_header)?;
        writer.write(|offset, epoch| entry_batch::snapshot_membership(offset, epoch, membership))?;
        Ok(writer)
    }

    /// Adds one change, a counted list of records.
    pub(crate) fn append(&mut self, change: &Bytes) -> io::Result<()> {
        self.write(|offset, epoch| entry_batch::change(offset, epoch, change))
    }

    /// Makes the snapshot durable under its final name.
    pub(crate) fn finish(mut self) -> io::Result<SnapshotFile> {
        self.write(entry_batch::snapshot_footer)?;
        self.part.finish()
    }

    fn write(&mut self, batch: impl FnOnce(u64, u64) -> Result<Bytes, EntryError>) -> io::Result<()> {
        let batch = batch(self.next_offset, self.part.finished.id.epoch).map_err(io::Error::other)?;
        self.next_offset += 1;
        self.part.file.write_all(&batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_that_is_encrypted_twice_counts_once() {
        let (directory, keyring) = (tempfile::tempdir().unwrap(), Arc::new(Keyring::new([1; 32])));
        let (directory, members) = (directory.path(), StoredMembership::default());
        for end_offset in [1, 1, 2, 3, 3] {
            let id = SnapshotId { end_offset, epoch: 1 };
            SnapshotWriter::create(directory, Some(Arc::clone(&keyring)), id, &members).unwrap().finish().unwrap();
        }
        remove_older_snapshots(directory).unwrap();
        let left = SnapshotFile::list(directory, Some(&keyring)).unwrap();
        assert_eq!(left.iter().map(|file| file.id.end_offset).collect::<Vec<_>>(), [3, 3, 2]);
        assert!(left.iter().all(|file| file.read(|_| Ok(())).is_ok()));
        assert_eq!(oldest_snapshot_end(directory).unwrap(), Some(2));
    }

    #[test]
    fn names_are_kafkas_and_nothing_else_is_a_snapshot() {
        let id = SnapshotId { end_offset: 42, epoch: 3 };
        assert_eq!(id.to_string(), "00000000000000000042-0000000003.checkpoint");
        assert_eq!(SnapshotId::parse(&id.to_string()), Some(id));
        for name in [
            "42-3.checkpoint",
            "00000000000000000042-0000000003.checkpoint.part",
            "00000000000000000042.log",
            "+0000000000000000042-0000000003.checkpoint",
        ] {
            assert_eq!(SnapshotId::parse(name), None, "{name}");
        }
    }
}
