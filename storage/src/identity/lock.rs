//! `.lock`: restricts a log directory to one process.
//!
//! Owns two locks on the file: `flock`, which also conflicts between two opens in one process, and the POSIX record
//! lock that Kafka takes, so that neither Weir nor Kafka starts on a directory that the other one uses. The operating
//! system releases both when the process ends, however it ends. Offline readers take both locks shared.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::FlockOperation;
use rustix::io::Errno;
use weir_os::{KernelTable, kernel_table, lock_file};

/// The file's name in a log directory.
pub const LOCK_FILE: &str = ".lock";

/// The locks on a directory, released on drop.
#[derive(Debug)]
pub(super) struct DirectoryLock {
    _file: File,
}

pub(super) enum LockError {
    /// The process with this id holds a lock; `None` if its id is unknown.
    Held(Option<u32>),
    Io(io::Error),
}

impl DirectoryLock {
    pub(super) fn acquire(dir: &Path) -> Result<Self, LockError> {
        let path = dir.join(LOCK_FILE);
        let file = File::options().create(true).truncate(false).write(true).open(path).map_err(LockError::Io)?;
        match lock_file(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Self { _file: file }),
            Err(Errno::WOULDBLOCK | Errno::ACCESS) => Err(LockError::Held(holder(&file))),
            Err(errno) => Err(LockError::Io(errno.into())),
        }
    }
}

/// Both locks on a directory, shared: no broker runs on it, and none starts until this is dropped.
#[derive(Debug)]
pub(crate) struct SharedLock {
    _file: File,
}

pub(crate) enum SharedLockError {
    /// A broker holds a lock.
    Held,
    /// The directory has no lock file that this process can open and lock.
    Unavailable,
}

impl SharedLock {
    /// Never waits, and never creates the file.
    pub(crate) fn acquire(dir: &Path) -> Result<Self, SharedLockError> {
        let file = File::open(dir.join(LOCK_FILE)).map_err(|_| SharedLockError::Unavailable)?;
        lock_file(&file, FlockOperation::NonBlockingLockShared).map_err(|errno| match errno {
            Errno::WOULDBLOCK | Errno::ACCESS => SharedLockError::Held,
            _ => SharedLockError::Unavailable,
        })?;
        // Kafka removes the file when it stops, and its next start would lock a new one.
        let is_linked = file.metadata().is_ok_and(|metadata| metadata.nlink() > 0);
        if is_linked { Ok(Self { _file: file }) } else { Err(SharedLockError::Unavailable) }
    }
}

/// The id of the process that holds a lock on this file, from `/proc/locks`. A line reads
/// `1: FLOCK  ADVISORY  WRITE 708 00:13:1234 0 EOF`, where 708 is the process and 1234 the inode.
fn holder(file: &File) -> Option<u32> {
    let inode = format!(":{}", file.metadata().ok()?.ino());
    kernel_table(KernelTable::Locks).lines().find_map(|line| {
        let words: Vec<_> = line.split_whitespace().collect();
        let at = words.iter().position(|word| word.ends_with(&inode))?;
        words.get(at.checked_sub(1)?)?.parse().ok()
    })
}
