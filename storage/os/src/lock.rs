//! A file lock that conflicts both with `flock` and with POSIX record locks, which Java uses.

use std::fs::File;

use rustix::fs::{FlockOperation, fcntl_lock, flock};
use rustix::io::Errno;

/// Locks the whole file until it is closed. A conflict is `EWOULDBLOCK` or `EACCES`.
pub fn lock_file(file: &File, operation: FlockOperation) -> Result<(), Errno> {
    flock(file, operation)?;
    // Only Linux keeps the two kinds apart. On macOS the first lock excludes record locks, even those of this process.
    if cfg!(target_os = "linux") { fcntl_lock(file, operation) } else { Ok(()) }
}
