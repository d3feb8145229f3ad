//! Arrays of bytes in one temporary file. The file has no name, so nothing stays behind after a crash.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use uuid::Uuid;
use weir_os::budget;

pub(super) const BLOCK_BYTES: usize = 64 << 10;

pub(super) struct Scratch {
    file: File,
    blocks: Mutex<Blocks>,
}

#[derive(Default)]
struct Blocks {
    /// The end of the last block.
    end: u64,
    /// The starts of the blocks that no array uses.
    free: Vec<u64>,
}

impl Scratch {
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let path = folder.join(format!(".weir-index-{}", Uuid::new_v4().simple()));
        let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
        fs::remove_file(path)?;
        Ok(Self { file, blocks: Mutex::default() })
    }

    fn blocks(&self) -> MutexGuard<'_, Blocks> {
        self.blocks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn allocate(&self) -> u64 {
        let mut blocks = self.blocks();
        blocks.free.pop().unwrap_or_else(|| {
            blocks.end += BLOCK_BYTES as u64;
            blocks.end - BLOCK_BYTES as u64
        })
    }
}

/// Bytes that are only appended to. Its blocks are used again once it is dropped.
pub(super) struct Array {
    scratch: Arc<Scratch>,
    starts: Vec<u64>,
    length: usize,
}

impl Array {
    pub(super) fn new(scratch: &Arc<Scratch>) -> Self {
        Self { scratch: scratch.clone(), starts: Vec::new(), length: 0 }
    }

    pub(super) fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            budget::give_way();
            let used = self.length % BLOCK_BYTES;
            if used == 0 {
                self.starts.push(self.scratch.allocate());
            }
            let (part, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - used));
            self.scratch.file.write_all_at(part, self.starts[self.length / BLOCK_BYTES] + used as u64)?;
            self.length += part.len();
            bytes = rest;
        }
        Ok(())
    }

    pub(super) fn blocks(&self) -> usize {
        self.starts.len()
    }

    /// Replaces the content of `out` by one block.
    pub(super) fn read(&self, block: usize, out: &mut Vec<u8>) -> io::Result<()> {
        budget::give_way();
        out.resize(BLOCK_BYTES.min(self.length - block * BLOCK_BYTES), 0);
        self.scratch.file.read_exact_at(out, self.starts[block])
    }
}

impl Drop for Array {
    fn drop(&mut self) {
        self.scratch.blocks().free.append(&mut self.starts);
    }
}
