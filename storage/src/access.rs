//! Whether a look-up in a log may wait for the disk.

use std::fs::File;
use std::io::{self, ErrorKind, IoSliceMut};
use std::os::unix::fs::FileExt;

use rustix::io::Errno;

/// Whether a look-up may wait for the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It reads what it needs.
    MayWait,
    /// It fails with [`ErrorKind::WouldBlock`] at a byte that is not in the page cache. It still waits to open a file,
    /// and on a file system that does not tell what is cached.
    CachedOnly,
}

impl Access {
    /// Fills `buffer` from `position` on.
    #[inline]
    pub(crate) fn read_exact_at(self, file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
        if self == Self::CachedOnly {
            match weir_os::read_cached_at(file, &mut [IoSliceMut::new(buffer)], position) {
                Ok(read) if read == buffer.len() => return Ok(()),
                // A read that waits finds out whether a short one has met the end of the file.
                Ok(_) | Err(Errno::AGAIN | Errno::INTR) => return Err(ErrorKind::WouldBlock.into()),
                Err(_) => {}
            }
        }
        file.read_exact_at(buffer, position)
    }
}
