//! The entries of an index file, and those of a producer snapshot.
//!
//! Kafka preallocates the indexes of an active segment, and a crash leaves them so. Zeros at the end of an index are
//! therefore padding and no entries.

use std::io;

use super::batches::MAX_BATCH_BYTES;
use super::contents::Contents;
use crate::producer_state::{ProducerStateEntry, SnapshotError, decode_snapshot};

/// A walk over an index whose entries have `BYTES` each.
#[derive(Debug)]
pub struct Entries<'a, const BYTES: usize> {
    contents: Contents<'a>,
    position: u64,
    /// The position after the last whole entry.
    end: u64,
    is_cut_off: bool,
}

impl<'a, const BYTES: usize> Entries<'a, BYTES> {
    /// Begins at the first entry.
    pub fn new(mut contents: Contents<'a>) -> io::Result<Self> {
        let used = contents.end_of_data()?.next_multiple_of(BYTES as u64);
        let is_cut_off = used > contents.size();
        let end = if is_cut_off { used - BYTES as u64 } else { used };
        Ok(Self { contents, position: 0, end, is_cut_off })
    }

    /// The position of the next entry; at the end, the position after the last one.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The next entry as it is in the file; `None` at the end.
    pub fn next_entry(&mut self) -> io::Result<Option<[u8; BYTES]>> {
        if self.position == self.end {
            return Ok(None);
        }
        let entry = self.contents.get(self.position, BYTES)?.first_chunk().copied();
        self.position += BYTES as u64;
        Ok(entry)
    }

    /// Whether the file ends within an entry.
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    /// The number of zeros after the last entry.
    pub fn padding_bytes(&self) -> u64 {
        if self.is_cut_off { 0 } else { self.contents.size() - self.end }
    }
}

/// The producers in a snapshot file. The file is bounded like a batch, which allows for eleven million producers.
pub fn read_producers(mut contents: Contents<'_>) -> Result<Vec<ProducerStateEntry>, SnapshotError> {
    let len = usize::try_from(contents.size()).unwrap_or(usize::MAX);
    if len > MAX_BATCH_BYTES {
        return Err(SnapshotError::Length { len });
    }
    decode_snapshot(contents.get(0, len)?)
}
