//! The bytes of a file that is inspected: mapped if no broker can change the file, and read otherwise.
//!
//! A map spares the copy of every byte, but a process that touches a page beyond the end of a truncated file gets
//! SIGBUS. So a file is mapped only while this process holds the lock of its log directory, shared. The files of a
//! running broker, and files outside a log directory, are read into a buffer, where a truncation is an ordinary error.
//! So are encrypted files.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use memmap2::Mmap;

use crate::data_file::DataFile;
use crate::encryption::{Keyring, Salt};
use crate::identity::{SharedLock, SharedLockError};

/// Bytes that are fetched from the disk at once, unless the caller asks for more.
const WINDOW_BYTES: u64 = 1 << 20;

/// Access to the files of one log directory. While it exists, no broker can start on a directory that it has locked.
#[derive(Debug)]
pub struct Access {
    lock: Lock,
    /// The keys of the directory, if it is encrypted and they are known.
    keyring: Option<Arc<Keyring>>,
}

#[derive(Debug)]
enum Lock {
    /// This process holds the lock of the directory with this canonical path.
    Shared { directory: PathBuf, _lock: SharedLock },
    /// A broker holds the lock.
    InUse,
    /// There is no lock file, or it cannot be read. Kafka removes the file when it stops.
    Missing,
}

impl Access {
    /// Takes the lock of the log directory at the canonical path `directory`, if that is possible without waiting.
    pub(super) fn to(directory: &Path, keyring: Option<Arc<Keyring>>) -> Self {
        let lock = match SharedLock::acquire(directory) {
            Ok(lock) => Lock::Shared { directory: directory.to_owned(), _lock: lock },
            Err(SharedLockError::Held) => Lock::InUse,
            Err(SharedLockError::Unavailable) => Lock::Missing,
        };
        Self { lock, keyring }
    }

    /// Whether a broker runs on the directory, so that its files may change while they are read.
    pub fn is_in_use(&self) -> bool {
        matches!(self.lock, Lock::InUse)
    }

    /// Opens a file for reading.
    pub fn open(&self, path: &Path) -> io::Result<Contents<'_>> {
        // Opening a named pipe would block.
        if !fs::metadata(path)?.is_file() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
        }
        let (map, file) = if Salt::of_file(path).is_some() {
            (None, DataFile::open(path, self.keyring.as_deref())?)
        } else {
            let file = File::open(path)?;
            (self.map(path, &file), DataFile::from(file))
        };
        let size = map.as_ref().map_or_else(|| file.size(), |map| Ok(map.len() as u64))?;
        Ok(Contents { file, size, map, window: 0..0, buffer: Vec::new(), _access: self })
    }

    /// Maps the file if the lock protects it.
    #[allow(unsafe_code)]
    fn map(&self, path: &Path, file: &File) -> Option<Mmap> {
        let Lock::Shared { directory, .. } = &self.lock else { return None };
        // A link may lead to a file of another directory, whose broker runs.
        let is_ours = fs::canonicalize(path).ok()?.starts_with(directory) && file.metadata().ok()?.nlink() == 1;
        if !is_ours {
            return None;
        }
        // SAFETY: the file must be neither changed nor truncated while the map exists. It lies in `directory` and has
        // no second name. Weir and Kafka change the files of a directory only while they hold its lock exclusively,
        // which the shared lock in `self` rules out. The map goes into a `Contents`, which borrows `self`, so the lock
        // outlives the map. A program that ignores the lock is outside this contract, as it is for a broker.
        unsafe { Mmap::map(file) }.ok()
    }
}

/// An open file. Its size is fixed when it is opened: later appends are not seen.
#[derive(Debug)]
pub struct Contents<'a> {
    file: DataFile,
    size: u64,
    map: Option<Mmap>,
    /// The range of the file that is in memory: in the map if there is one, and otherwise in `buffer`.
    window: Range<u64>,
    buffer: Vec<u8>,
    _access: &'a Access,
}

impl Contents<'_> {
    /// The size in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The `len` bytes at `position`. The caller bounds `len`, and keeps the range within [`Self::size`].
    pub(super) fn get(&mut self, position: u64, len: usize) -> io::Result<&[u8]> {
        let end = position + len as u64;
        assert!(end <= self.size, "bytes up to {end} wanted of a file of {}", self.size);
        if position < self.window.start || end > self.window.end {
            let ahead = end.max(position + WINDOW_BYTES).min(self.size);
            // A bad sector further ahead must not hide the bytes before it.
            self.fetch(position..ahead).or_else(|_| self.fetch(position..end))?;
        }
        Ok(match &self.map {
            Some(map) => &map[position as usize..][..len],
            None => &self.buffer[(position - self.window.start) as usize..][..len],
        })
    }

    /// The bytes from `position` on, as many as are fetched at once. `position` must be below [`Self::size`].
    pub fn piece_at(&mut self, position: u64) -> io::Result<&[u8]> {
        self.get(position, (self.size - position).min(WINDOW_BYTES) as usize)
    }

    /// The position after the last byte that is not zero.
    pub(super) fn end_of_data(&mut self) -> io::Result<u64> {
        let mut end = self.size;
        while end > 0 {
            let start = end.saturating_sub(WINDOW_BYTES);
            if let Some(last) = self.get(start, (end - start) as usize)?.iter().rposition(|byte| *byte != 0) {
                return Ok(start + last as u64 + 1);
            }
            end = start;
        }
        Ok(0)
    }

    /// Brings a range into memory.
    fn fetch(&mut self, range: Range<u64>) -> io::Result<()> {
        let len = (range.end - range.start) as usize;
        self.window = 0..0;
        // A page that the disk cannot read would cause SIGBUS too. Populating it first gives an error instead, and the
        // read below then names the cause. Kernels before 5.14 cannot populate, so their files are always read.
        self.map.take_if(|map| weir_os::populate(map, range.start as usize, len).is_err());
        if self.map.is_none() {
            self.buffer.resize(len, 0);
            self.file.read_exact_at(&mut self.buffer, range.start)?;
        }
        self.window = range;
        Ok(())
    }

    #[cfg(test)]
    pub(super) fn is_mapped(&self) -> bool {
        self.map.is_some()
    }
}
