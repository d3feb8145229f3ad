//! The one type through which the bytes of a segment are read and written.
//!
//! Appends, look-ups, the network, the cleaner and the offline commands all hold a [`DataFile`]. The cleaner's spill
//! files are of this type too, because they hold records and hashes of keys. It never hands out its file descriptor,
//! so the stored form of a segment's bytes is decided here alone. Each read and each write is one system call, or a
//! loop over one. Indexes hold no records and are plain files.

use std::fs::{File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::SystemTime;

use rustix::fs::{Advice, FallocateFlags, OFlags};
use rustix::io::{Errno, ReadWriteFlags};

/// An open file of record batches. Every access names its position, so threads can share the file.
#[derive(Debug)]
pub struct DataFile(File);

impl From<File> for DataFile {
    fn from(file: File) -> Self {
        Self(file)
    }
}

impl DataFile {
    /// Opens a file for reading.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        File::open(path).map(Self)
    }

    /// Opens a file for reading and writing. Creates it if `create` is set.
    pub(crate) fn open_writable(path: &Path, create: bool) -> io::Result<Self> {
        OpenOptions::new().read(true).write(true).create(create).truncate(false).open(path).map(Self)
    }

    /// Opens a file for writes that bypass the page cache (`O_DIRECT`). Their memory, position and length must be
    /// aligned to the disk's sectors.
    pub(crate) fn open_direct(path: &Path) -> io::Result<Self> {
        OpenOptions::new().write(true).custom_flags(OFlags::DIRECT.bits() as i32).open(path).map(Self)
    }

    /// Creates a file without a name in the directory `dir`. Nothing is left of it after a drop or a crash.
    pub(crate) fn temporary_in(dir: &Path) -> io::Result<Self> {
        tempfile::tempfile_in(dir).map(Self)
    }

    /// The size in bytes.
    pub(crate) fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    /// The device number of the file system that holds the file.
    pub fn device(&self) -> io::Result<u64> {
        Ok(rustix::fs::fstat(&self.0)?.st_dev)
    }

    /// Fills `buffer` from `position` on. Fails with `UnexpectedEof` if the file ends before.
    #[inline]
    pub fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, position)
    }

    /// Reads into `buffers` from `position` on, and returns the number of bytes; 0 at the end of the file.
    #[inline]
    pub fn read_at(&self, buffers: &mut [IoSliceMut<'_>], position: u64) -> Result<usize, Errno> {
        rustix::io::preadv(&self.0, buffers, position)
    }

    /// Like [`Self::read_at`], but fails with `EAGAIN` instead of waiting for the disk (`RWF_NOWAIT`). Some file
    /// systems do not support this, and fail with `EOPNOTSUPP`, `EINVAL` or `ENOSYS`.
    #[inline]
    pub fn read_cached_at(&self, buffers: &mut [IoSliceMut<'_>], position: u64) -> Result<usize, Errno> {
        rustix::io::preadv2(&self.0, buffers, position, ReadWriteFlags::NOWAIT)
    }

    /// Copies up to `most` bytes from `position` on to `out`, inside the kernel (`sendfile`). Returns their number; 0 at
    /// the end of the file.
    #[inline]
    pub fn send_to(&self, out: impl AsFd, mut position: u64, most: usize) -> Result<usize, Errno> {
        rustix::fs::sendfile(out, &self.0, Some(&mut position), most)
    }

    /// Writes all of `bytes` at `position`. After an error, a part of them may be in the file.
    #[inline]
    pub(crate) fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, position)
    }

    /// Cuts the file to `size` bytes.
    pub(crate) fn truncate(&self, size: u64) -> io::Result<()> {
        self.0.set_len(size)
    }

    /// Reserves disk space for the first `bytes` without changing the size, if the file system can do that.
    pub(crate) fn preallocate(&self, bytes: u64) -> io::Result<()> {
        match rustix::fs::fallocate(&self.0, FallocateFlags::KEEP_SIZE, 0, bytes) {
            Err(Errno::OPNOTSUPP) | Ok(()) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Asks the kernel to begin writing a range to the disk, and does not wait for that.
    pub(crate) fn begin_write_back(&self, range: Range<u64>) {
        // The kernel begins to write dirty pages when it is told that they are not needed (posix_fadvise(2)). An error
        // only means that the next fsync has more to write.
        let _ = rustix::fs::fadvise(&self.0, range.start, NonZeroU64::new(range.end - range.start), Advice::DontNeed);
    }

    /// Makes the bytes and the size durable (`fdatasync`).
    pub(crate) fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    /// Sets the time of the last write.
    pub(crate) fn set_modified(&self, time: SystemTime) -> io::Result<()> {
        self.0.set_modified(time)
    }
}
