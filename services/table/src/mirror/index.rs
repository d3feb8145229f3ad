//! The keys of one file, by row, in a scratch file. An index is only a cache of four of the file's columns.
//!
//! ```text
//! keys     hash of the key (112 bits) | partition (16 bits)      read by each commit
//! stamps   microseconds (64 bits)     | LSN (64 bits)            read for a truncate, or a key that has moved
//! ```
//!
//! The hash is SipHash under a random secret of the running job, so no producer can make two keys collide.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::Path;
use std::sync::Arc;

use parquet::data_type::{ByteArrayType, Int32Type, Int64Type};
use weir_os::budget;

use super::scratch::{Array, BLOCK_BYTES, Scratch};
use crate::change::Stamp;
use crate::parquet::{ParquetError, Projection, RowSet};

const ENTRY_BYTES: usize = 16;
const BLOCK_ROWS: usize = BLOCK_BYTES / ENTRY_BYTES;

/// The reason why an index cannot be built or read.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The table's file is at fault.
    #[error(transparent)]
    File(#[from] ParquetError),
    /// The scratch file is at fault.
    #[error(transparent)]
    Scratch(#[from] io::Error),
}

/// Makes the indexes of one job.
#[derive(Clone)]
pub struct Indexer {
    scratch: Arc<Scratch>,
    secrets: [RandomState; 2],
}

impl Indexer {
    /// Creates the scratch file in `folder`.
    pub fn open(folder: &Path) -> io::Result<Self> {
        Ok(Self { scratch: Scratch::open(folder)?.into(), secrets: Default::default() })
    }

    /// An index without rows.
    pub fn begin(&self) -> Index {
        Index { indexer: self.clone(), keys: Array::new(&self.scratch), stamps: Array::new(&self.scratch) }
    }

    /// Moves a set of rows out of memory.
    pub fn store(&self, rows: &RowSet) -> io::Result<StoredRows> {
        let mut array = Array::new(&self.scratch);
        array.append(rows.as_bits()).map(|()| StoredRows(array))
    }

    /// 112 bits.
    pub(super) fn hash(&self, key: &[u8]) -> u128 {
        let [high, low] = self.secrets.each_ref().map(|secret| u128::from(secret.hash_one(key)));
        (high << u64::BITS | low) >> u16::BITS
    }
}

/// A set of rows in the scratch file.
pub struct StoredRows(Array);

impl StoredRows {
    /// Reads it back.
    pub fn load(&self) -> io::Result<RowSet> {
        let mut bits = Vec::new();
        let mut block = Vec::new();
        for number in 0..self.0.blocks() {
            self.0.read(number, &mut block)?;
            bits.extend_from_slice(&block);
        }
        Ok(RowSet::from_bits(bits))
    }
}

/// The index of one data file or tombstone file.
pub struct Index {
    indexer: Indexer,
    keys: Array,
    stamps: Array,
}

/// One row during a scan.
pub(super) struct Indexed<'a> {
    pub(super) row: u64,
    pub(super) hash: u128,
    /// The low bits of its partition. A delivery has fewer partitions than these can tell apart.
    pub(super) partition: u16,
    stamps: &'a Array,
    /// The stamps of the row's block; empty until one is needed.
    block: &'a mut Vec<u8>,
}

impl Index {
    /// Adds a row group, of which `columns` has the [indexed columns](super::indexed_columns).
    pub fn extend(&mut self, columns: &Projection) -> Result<(), IndexError> {
        let mut keys = columns.cursor::<ByteArrayType>(0)?;
        let mut partitions = columns.cursor::<Int32Type>(1)?;
        let mut times = columns.cursor::<Int64Type>(2)?;
        let mut lsns = columns.cursor::<Int64Type>(3)?;
        let mut bytes = Vec::with_capacity(BLOCK_BYTES);
        for rows in columns.steps(BLOCK_ROWS) {
            bytes.clear();
            for (key, partition) in budget::in_slices(keys.read(rows)?.zip(partitions.read(rows)?)) {
                let hash = key.map_or(0, |key| self.indexer.hash(key.data()));
                let partition = partition.map_or(u16::MAX, |partition| *partition as u16);
                bytes.extend_from_slice(&(hash << u16::BITS | u128::from(partition)).to_le_bytes());
            }
            self.keys.append(&bytes)?;
            bytes.clear();
            for (micros, lsn) in times.read(rows)?.zip(lsns.read(rows)?) {
                bytes.extend_from_slice(&micros.unwrap_or(&Stamp::UNKNOWN).to_le_bytes());
                bytes.extend_from_slice(&lsn.unwrap_or(&Stamp::UNKNOWN).to_le_bytes());
            }
            self.stamps.append(&bytes)?;
        }
        Ok(())
    }

    /// Calls `each` for all rows, in order.
    pub(super) fn scan(&self, mut each: impl FnMut(Indexed<'_>) -> io::Result<()>) -> io::Result<()> {
        let mut keys = Vec::new();
        let mut block = Vec::new();
        for number in 0..self.keys.blocks() {
            self.keys.read(number, &mut keys)?;
            block.clear();
            for (row, entry) in ((number * BLOCK_ROWS) as u64..).zip(keys.as_chunks::<ENTRY_BYTES>().0) {
                let entry = u128::from_le_bytes(*entry);
                let hash = entry >> u16::BITS;
                each(Indexed { row, hash, partition: entry as u16, stamps: &self.stamps, block: &mut block })?;
            }
        }
        Ok(())
    }
}

impl Indexed<'_> {
    pub(super) fn stamp(&mut self) -> io::Result<Stamp> {
        if self.block.is_empty() {
            self.stamps.read(self.row as usize / BLOCK_ROWS, self.block)?;
        }
        let words = &self.block.as_chunks().0[self.row as usize % BLOCK_ROWS * 2..];
        Ok(Stamp { micros: i64::from_le_bytes(words[0]), lsn: i64::from_le_bytes(words[1]) })
    }
}
