//! Files, disks and memory maps.

use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use memmap2::{Mmap, MmapMut, MmapOptions};
use rustix::fs::{Advice, FallocateFlags, OFlags, fadvise, fallocate};
use rustix::io::{Errno, ReadWriteFlags};

/// Whether [`sync_file_system`] works.
pub const CAN_SYNC_FILE_SYSTEM: bool = true;

/// Makes everything on the file system of `handle` durable.
pub fn sync_file_system(handle: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(handle)?)
}

/// Opens a file for access that bypasses the page cache, if the file system can do that.
pub fn open_direct(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.custom_flags(OFlags::DIRECT.bits() as i32).open(path)
}

/// Reads from the page cache, and fails with `EAGAIN` instead of waiting for the disk. May be unsupported.
#[inline]
pub fn read_cached_at(file: &File, buffers: &mut [IoSliceMut<'_>], position: u64) -> Result<usize, Errno> {
    rustix::io::preadv2(file, buffers, position, ReadWriteFlags::NOWAIT)
}

/// Whether every page of a range is in the page cache. One that the disk is still reading is not, nor is one beyond the
/// end of the file. Reads nothing. May be unsupported, or forbidden by a sandbox.
#[expect(unsafe_code, reason = "no library in the build has this call")]
pub fn is_cached(file: &File, range: Range<u64>) -> io::Result<bool> {
    let page = rustix::param::page_size();
    let start = range.start - range.start % page as u64;
    let map = MmapOptions::new().offset(start).len((range.end - start) as usize).map_raw_read_only(file)?;
    let mut pages = vec![0_u8; map.len().div_ceil(page)];
    // SAFETY: the map lives, and the kernel writes one byte of `pages` for each of its pages.
    if unsafe { libc::mincore(map.as_mut_ptr().cast(), map.len(), pages.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(pages.iter().all(|page| page & 1 == 1))
}

/// Copies up to `most` bytes from `position` on to `out`. Returns their number; 0 at the end of the file.
#[inline]
pub fn send_file(out: impl AsFd, file: &File, mut position: u64, most: usize) -> Result<usize, Errno> {
    rustix::fs::sendfile(out, file, Some(&mut position), most)
}

/// Extends a file to `bytes`, with disk space for all of them. May fail with `EOPNOTSUPP`.
pub fn allocate(file: &File, bytes: u64) -> Result<(), Errno> {
    fallocate(file, FallocateFlags::empty(), 0, bytes)
}

/// Like [`allocate`], but the file keeps its size.
pub fn preallocate(file: &File, bytes: u64) -> Result<(), Errno> {
    fallocate(file, FallocateFlags::KEEP_SIZE, 0, bytes)
}

/// Advises the kernel to begin writing a range to the disk, and does not wait for that.
pub fn begin_write_back(file: &File, range: Range<u64>) {
    // The kernel begins to write dirty pages when it is told that they are not needed (posix_fadvise(2)). An error
    // only means that the next fsync has more to write.
    let _ = fadvise(file, range.start, NonZeroU64::new(range.end - range.start), Advice::DontNeed);
}

/// Has the disk write the bytes below `end`, and waits for those below `awaited_end`. Makes nothing durable.
///
/// An error is that of a write, and the next fsync of this handle does not repeat it.
pub fn continue_write_back(file: &File, end: u64, awaited_end: u64) -> io::Result<()> {
    sync_below(file, end, libc::SYNC_FILE_RANGE_WRITE)?;
    sync_below(file, awaited_end, libc::SYNC_FILE_RANGE_WAIT_BEFORE)
}

#[expect(unsafe_code, reason = "no library in the build has this call")]
fn sync_below(file: &File, end: u64, flags: libc::c_uint) -> io::Result<()> {
    // To the kernel, a length of zero means the whole file.
    if end == 0 {
        return Ok(());
    }
    // SAFETY: the descriptor is open while `file` lives, and the call takes no memory.
    if unsafe { libc::sync_file_range(file.as_raw_fd(), 0, end as _, flags) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match Errno::from_io_error(&error) {
        // A sandbox lacks or forbids the call. The next fsync writes the bytes.
        Some(Errno::NOSYS | Errno::PERM | Errno::OPNOTSUPP) => Ok(()),
        _ => Err(error),
    }
}

/// The kernel's sequence number of the disk with the device number `MAJOR:MINOR`. A partition has that of its disk.
pub fn disk_sequence(device: &str) -> Option<String> {
    let read = |file| fs::read_to_string(format!("/sys/dev/block/{device}/{file}")).ok();
    ["diskseq", "../diskseq"].into_iter().find_map(read).map(|line| line.trim().to_owned())
}

/// Advises the kernel to use huge pages for a map.
pub fn prefer_huge_pages(map: &MmapMut) {
    // A kernel without transparent huge pages rejects the advice, and uses ordinary pages.
    let _ = map.advise(memmap2::Advice::HugePage);
}

/// Reads a range of a mapped file into memory. Unless this succeeds, an access to the range may cause SIGBUS.
pub fn populate(map: &Mmap, position: usize, length: usize) -> io::Result<()> {
    map.advise_range(memmap2::Advice::PopulateRead, position, length)
}
