//! The one type through which the bytes of a segment are read and written.
//!
//! Appends, look-ups, the network, the cleaner and the offline commands all hold a [`DataFile`]. The cleaner's spill
//! files are of this type too, because they hold records and hashes of keys. It never hands out its file descriptor,
//! so the stored form of a segment's bytes is decided here alone. Each read and each write is one system call, or a
//! loop over one. Indexes hold no records and are plain files.
//!
//! A file whose name has a salt is encrypted ([`crate::encryption`]). Callers read and write plain bytes at the same
//! positions either way, but they write each position of an encrypted file only once.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, IoSliceMut};
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::io::Errno;
use weir_os::budget::{self, SLICE_BYTES, disk};

use crate::access::Access;
use crate::encryption::{FileCipher, Keyring};

/// An open file of record batches. Every access names its position, so threads can share the file.
#[derive(Debug)]
pub struct DataFile {
    file: File,
    /// `None` for a plain file.
    cipher: Option<Box<FileCipher>>,
}

/// A plain file.
impl From<File> for DataFile {
    fn from(file: File) -> Self {
        Self { file, cipher: None }
    }
}

impl DataFile {
    /// Opens a file for reading. Fails if it is encrypted, and not with a key of `keyring`.
    pub fn open(path: &Path, keyring: Option<&Keyring>) -> io::Result<Self> {
        Self::open_with(OpenOptions::new().read(true), path, keyring)
    }

    /// Opens a file for reading and writing. Creates it if `create` is set.
    pub(crate) fn open_writable(path: &Path, create: bool, keyring: Option<&Keyring>) -> io::Result<Self> {
        Self::open_with(OpenOptions::new().read(true).write(true).create(create).truncate(false), path, keyring)
    }

    /// Creates a file, or empties it. If its name has a salt, that must be a new one.
    pub fn create(path: &Path, keyring: Option<&Keyring>) -> io::Result<Self> {
        Self::open_with(OpenOptions::new().write(true).create(true).truncate(true), path, keyring)
    }

    fn open_with(options: &OpenOptions, path: &Path, keyring: Option<&Keyring>) -> io::Result<Self> {
        let cipher = Keyring::cipher_of(keyring, path)?.map(Box::new);
        Ok(Self { file: options.open(path)?, cipher })
    }

    /// Opens this file again at its `path`, for writes that bypass the page cache (`O_DIRECT`). Their memory, position
    /// and length must be aligned to the disk's sectors.
    pub(crate) fn open_direct(&self, path: &Path) -> io::Result<Self> {
        self.open_direct_with(OpenOptions::new().write(true), path)
    }

    /// Like [`Self::open_direct`], for reads.
    pub(crate) fn open_direct_to_read(&self, path: &Path) -> io::Result<Self> {
        self.open_direct_with(OpenOptions::new().read(true), path)
    }

    fn open_direct_with(&self, options: &mut OpenOptions, path: &Path) -> io::Result<Self> {
        let file = weir_os::open_direct(options, path)?;
        Ok(Self { file, cipher: self.cipher.as_ref().map(|cipher| Box::new(cipher.for_other_handle())) })
    }

    /// Creates a file without a name in the directory `dir`. Nothing is left of it after a drop or a crash. With a
    /// `keyring` it is encrypted, under a key that ends with it.
    pub(crate) fn temporary_in(dir: &Path, keyring: Option<&Keyring>) -> io::Result<Self> {
        let cipher = keyring.map(|keyring| Box::new(keyring.cipher(keyring.new_salt())));
        Ok(Self { file: tempfile::tempfile_in(dir)?, cipher })
    }

    /// Whether the stored bytes differ from those that are read and written.
    #[inline]
    pub fn is_encrypted(&self) -> bool {
        self.cipher.is_some()
    }

    /// The size in bytes.
    pub fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// The device number of the file system that holds the file.
    pub fn device(&self) -> io::Result<u64> {
        Ok(rustix::fs::fstat(&self.file)?.st_dev as _)
    }

    /// Whether it has no name any more.
    pub(crate) fn is_removed(&self) -> io::Result<bool> {
        Ok(rustix::fs::fstat(&self.file)?.st_nlink == 0)
    }

    /// Whether `other` describes this very file, and not a copy.
    pub(crate) fn is(&self, other: &Metadata) -> io::Result<bool> {
        let own = self.file.metadata()?;
        Ok((own.dev(), own.ino()) == (other.dev(), other.ino()))
    }

    /// Fills `buffer` from `position` on. Fails with `UnexpectedEof` if the file ends before.
    #[inline]
    pub fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.read_exact_with(Access::MayWait, buffer, position)
    }

    /// Like [`Self::read_exact_at`], if `access` allows it.
    #[inline]
    pub(crate) fn read_exact_with(&self, access: Access, buffer: &mut [u8], position: u64) -> io::Result<()> {
        access.read_exact_at(&self.file, buffer, position)?;
        if let Some(cipher) = &self.cipher {
            cipher.decrypt(buffer, position);
        }
        Ok(())
    }

    /// Like [`Self::read_exact_at`], for background work: it [gives way](budget::give_way) between slices.
    pub fn read_in_slices_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        for (slice, position) in buffer.chunks_mut(SLICE_BYTES).zip((position..).step_by(SLICE_BYTES)) {
            budget::give_way();
            // The second read reports an error that lasts.
            let cached = self.read_cached_at(&mut [IoSliceMut::new(slice)], position).unwrap_or(0);
            if cached < slice.len() {
                self.disk_slice(|| self.read_exact_at(&mut slice[cached..], position + cached as u64))?;
            }
        }
        Ok(())
    }

    /// Runs an `access` to this file as a [slice](disk::slice) of background work.
    pub(crate) fn disk_slice<T>(&self, access: impl FnOnce() -> T) -> T {
        disk::slice(&self.file, access)
    }

    /// Reads into `buffers` from `position` on, and returns the number of bytes; 0 at the end of the file.
    #[inline]
    pub fn read_at(&self, buffers: &mut [IoSliceMut<'_>], position: u64) -> Result<usize, Errno> {
        rustix::io::preadv(&self.file, buffers, position).inspect(|read| self.decrypt(buffers, *read, position))
    }

    /// Like [`Self::read_at`], but fails with `EAGAIN` instead of waiting for the disk (`RWF_NOWAIT`). Some file
    /// systems do not support this, and fail with `EOPNOTSUPP`, `EINVAL` or `ENOSYS`.
    #[inline]
    pub fn read_cached_at(&self, buffers: &mut [IoSliceMut<'_>], position: u64) -> Result<usize, Errno> {
        let read = weir_os::read_cached_at(&self.file, buffers, position);
        read.inspect(|read| self.decrypt(buffers, *read, position))
    }

    /// Whether all of a range is in the page cache (`mincore`). Fails where the system does not tell.
    pub fn is_cached(&self, range: Range<u64>) -> io::Result<bool> {
        weir_os::is_cached(&self.file, range)
    }

    /// Decrypts the first `length` bytes in `buffers`, which were read at `position`.
    #[inline]
    fn decrypt(&self, buffers: &mut [IoSliceMut<'_>], mut length: usize, mut position: u64) {
        let Some(cipher) = &self.cipher else { return };
        for buffer in buffers {
            let filled = length.min(buffer.len());
            cipher.decrypt(&mut buffer[..filled], position);
            (length, position) = (length - filled, position + filled as u64);
        }
    }

    /// Brings as many bytes as `scratch` holds into the page cache, and returns their number; 0 at the end of the file.
    /// Decrypts nothing, so `scratch` is of no use afterwards.
    pub fn load_at(&self, scratch: &mut [u8], position: u64) -> Result<usize, Errno> {
        rustix::io::pread(&self.file, scratch, position)
    }

    /// Copies up to `most` bytes from `position` on to `out`, inside the kernel (`sendfile`). Returns their number; 0 at
    /// the end of the file. Fails with `EINVAL` for an encrypted file.
    #[inline]
    pub fn send_to(&self, out: impl AsFd, position: u64, most: usize) -> Result<usize, Errno> {
        if self.is_encrypted() {
            return Err(Errno::INVAL);
        }
        weir_os::send_file(out, &self.file, position, most)
    }

    /// Writes all of `bytes` at `position`. After an error, a part of them may be in the file.
    #[inline]
    pub fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        match &self.cipher {
            None => self.file.write_all_at(bytes, position),
            Some(cipher) => cipher.encrypt(bytes, position, |piece, at| self.file.write_all_at(piece, at)),
        }
    }

    /// Cuts the file to `size` bytes.
    pub(crate) fn truncate(&self, size: u64) -> io::Result<()> {
        self.file.set_len(size)
    }

    /// Reserves disk space for the first `bytes` without changing the size, if the file system can do that.
    pub(crate) fn preallocate(&self, bytes: u64) -> io::Result<()> {
        match weir_os::preallocate(&self.file, bytes) {
            Err(Errno::OPNOTSUPP) | Ok(()) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Asks the kernel to begin writing a range to the disk, and does not wait for that.
    pub(crate) fn begin_write_back(&self, range: Range<u64>) {
        weir_os::begin_write_back(&self.file, range);
    }

    /// Makes the bytes and the size durable (`fdatasync`).
    pub(crate) fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Makes the bytes, the size and the times durable (`fsync`).
    pub fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    /// The time of the last write, rounded up to a millisecond.
    pub(crate) fn modified_ms(&self) -> io::Result<i64> {
        Ok(ms_of(self.file.metadata()?.modified()? + Duration::from_nanos(999_999)))
    }

    /// The time of its creation, if the file system tells it.
    pub(crate) fn created_ms(&self) -> Option<i64> {
        self.file.metadata().and_then(|metadata| metadata.created()).ok().map(ms_of).filter(|ms| *ms > 0)
    }

    /// Sets the time of the last write.
    pub(crate) fn set_modified(&self, time: SystemTime) -> io::Result<()> {
        self.file.set_modified(time)
    }
}

/// A file's time in milliseconds since 1970.
pub(crate) fn ms_of(time: SystemTime) -> i64 {
    i64::try_from(time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_in_slices_joins_cached_and_cold_bytes_and_fails_beyond_the_end() {
        let content: Vec<u8> = (0..3 * SLICE_BYTES).map(|at| (at % 251) as u8).collect();
        for keyring in [None, Some(&Keyring::new([1; 32]))] {
            let file = DataFile::temporary_in(&std::env::temp_dir(), keyring).unwrap();
            for (page, position) in content.chunks(4096).zip((0..).step_by(4096)) {
                file.write_all_at(page, position).unwrap();
            }
            file.sync_all().unwrap();
            // Drops these pages, because they are clean.
            file.begin_write_back(SLICE_BYTES as u64 / 2..content.len() as u64);
            let mut read = vec![0; content.len() - 1];
            file.read_in_slices_at(&mut read, 1).unwrap();
            assert!(read == content[1..]);
            assert_eq!(file.read_in_slices_at(&mut read, 2).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        }
    }
}
