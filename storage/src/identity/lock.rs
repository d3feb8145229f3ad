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

/// An open lock file that is unlocked on drop. Closing it is not enough: a child process that another thread is starting
/// shares the `flock` until its `exec`.
#[derive(Debug)]
struct LockFile(File);

impl Drop for LockFile {
    fn drop(&mut self) {
        // If this fails, the lock ends with the last descriptor.
        let _ = self.0.unlock();
    }
}

/// The locks on a directory, released on drop.
#[derive(Debug)]
pub(super) struct DirectoryLock {
    _file: LockFile,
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
        let file = LockFile(file);
        match lock_file(&file.0, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Self { _file: file }),
            Err(Errno::WOULDBLOCK | Errno::ACCESS) => Err(LockError::Held(holder(&file.0))),
            Err(errno) => Err(LockError::Io(errno.into())),
        }
    }
}

/// Both locks on a directory, shared: no broker runs on it, and none starts until this is dropped.
#[derive(Debug)]
pub(crate) struct SharedLock {
    _file: LockFile,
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
        let file = LockFile(File::open(dir.join(LOCK_FILE)).map_err(|_| SharedLockError::Unavailable)?);
        lock_file(&file.0, FlockOperation::NonBlockingLockShared).map_err(|errno| match errno {
            Errno::WOULDBLOCK | Errno::ACCESS => SharedLockError::Held,
            _ => SharedLockError::Unavailable,
        })?;
        // Kafka removes the file when it stops, and its next start would lock a new one.
        let is_linked = file.0.metadata().is_ok_and(|metadata| metadata.nlink() > 0);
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A duplicate descriptor is what a child process has between `fork` and `exec`.
    #[test]
    fn a_dropped_lock_is_free_while_a_child_process_still_has_its_descriptor() {
        let dir = tempfile::tempdir().unwrap();
        let Ok(DirectoryLock { _file: file }) = DirectoryLock::acquire(dir.path()) else { panic!("a new directory") };
        let _inherited = file.0.try_clone().unwrap();
        drop(file);

        let Ok(SharedLock { _file: file }) = SharedLock::acquire(dir.path()) else { panic!("the broker's lock stays") };
        let _inherited = file.0.try_clone().unwrap();
        drop(file);
        assert!(DirectoryLock::acquire(dir.path()).is_ok(), "the reader's lock stays");
    }
}
