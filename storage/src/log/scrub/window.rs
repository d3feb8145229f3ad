//! The bytes of a segment for the scrub, a window at a time.
//!
//! A block that the disk cannot read, and an end that the file has lost, read as zeros. So they show as damaged batches.

use std::io::{self, IoSliceMut};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use rustix::io::Errno;

use crate::data_file::DataFile;
use crate::faults::{self, Operation};

/// The bytes that are read at once, unless a batch is larger.
pub(super) const WINDOW_BYTES: usize = 256 << 10;

/// The unit of a direct read, for its memory, position and length: a multiple of the sector size of disks.
const BLOCK_BYTES: usize = 4096;

/// The place from which a segment is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// The disk itself (`O_DIRECT`), where the file system allows that. Pages in memory hide no damage then, and none is
    /// pushed out.
    Disk,
    /// The page cache, as readers of the log do. It may differ from the disk.
    Cache,
}

pub(super) struct Window {
    file: Arc<DataFile>,
    direct: Option<DataFile>,
    size: usize,
    /// Holds the file's `positions`, from the index `aligned` on.
    buffer: Vec<u8>,
    aligned: usize,
    positions: Range<usize>,
    pub(super) read_bytes: u64,
}

impl Window {
    /// A window on the first `size` bytes of `file`, which lies at `path`.
    pub(super) fn new(file: Arc<DataFile>, path: &Path, size: u32, reading: Reading) -> Self {
        // Whatever the reason for an error, the ordinary handle can do the work.
        let direct = (reading == Reading::Disk).then(|| file.open_direct_to_read(path).ok()).flatten();
        Self { file, direct, size: size as usize, buffer: Vec::new(), aligned: 0, positions: 0..0, read_bytes: 0 }
    }

    /// The `length` bytes at `position`, which must lie within the size.
    pub(super) fn get(&mut self, position: usize, length: usize) -> io::Result<&[u8]> {
        if position < self.positions.start || position + length > self.positions.end {
            let start = position - position % BLOCK_BYTES;
            self.fill(start..(position + length).max(start + WINDOW_BYTES).min(self.size))?;
        }
        Ok(&self.buffer[self.aligned + (position - self.positions.start)..][..length])
    }

    fn fill(&mut self, positions: Range<usize>) -> io::Result<()> {
        let (length, mut buffer) = (positions.len().next_multiple_of(BLOCK_BYTES), std::mem::take(&mut self.buffer));
        self.positions = 0..0;
        buffer.resize(length + BLOCK_BYTES, 0);
        let aligned = buffer.as_ptr().addr().wrapping_neg() % BLOCK_BYTES;
        let blocks = &mut buffer[aligned..][..length];
        if !self.read(blocks, positions.start)? {
            for (block, position) in blocks.chunks_mut(BLOCK_BYTES).zip(positions.clone().step_by(BLOCK_BYTES)) {
                if !self.read(block, position)? {
                    block.fill(0);
                }
            }
        }
        self.read_bytes += length as u64;
        (self.buffer, self.aligned, self.positions) = (buffer, aligned, positions);
        Ok(())
    }

    /// Fills `blocks` from `position` on. Returns `false` if the disk cannot read one of them.
    fn read(&mut self, blocks: &mut [u8], position: usize) -> io::Result<bool> {
        let mut filled = 0;
        while filled < blocks.len() && position + filled < self.size {
            let file = self.direct.as_ref().unwrap_or(&self.file);
            let read = faults::meet(Operation::Read).and_then(|()| {
                let buffers = &mut [IoSliceMut::new(&mut blocks[filled..])];
                Ok(file.disk_slice(|| file.read_at(buffers, (position + filled) as u64))?)
            });
            match read {
                Ok(0) => break,
                Ok(bytes) => filled += bytes,
                Err(error) => match Errno::from_io_error(&error) {
                    Some(Errno::IO | Errno::BADMSG) => return Ok(false),
                    Some(Errno::INTR) => {}
                    // The file system needs another alignment.
                    Some(Errno::INVAL) if self.direct.is_some() => self.direct = None,
                    _ => return Err(error),
                },
            }
        }
        blocks[filled..].fill(0);
        Ok(true)
    }
}
