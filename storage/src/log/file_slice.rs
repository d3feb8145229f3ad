//! A part of a segment's file, to be sent or read.

use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::data_file::DataFile;

/// Bytes of a segment's file that hold batches. The first batch begins at `position`; the last one may be cut off by
/// the reader's limit. The slice stays readable after its segment is deleted, but a truncation may shorten the file.
#[derive(Clone, Debug)]
pub struct FileSlice {
    /// The segment's file.
    pub file: Arc<DataFile>,
    /// Position of the slice in the file.
    pub position: u64,
    /// Length of the slice in bytes.
    pub length: u32,
}

impl FileSlice {
    /// Fills `out` from the slice's beginning.
    ///
    /// # Panics
    ///
    /// If `out` is longer than the slice.
    pub fn read_exact_into(&self, out: &mut [u8]) -> io::Result<()> {
        assert!(out.len() <= self.length as usize, "{} bytes wanted of a slice of {}", out.len(), self.length);
        self.file.read_exact_at(out, self.position)
    }

    /// A time by which all its records had arrived: that of the last write to their segment.
    pub fn arrived_ms(&self) -> io::Result<i64> {
        self.file.modified_ms()
    }

    /// Reads the whole slice.
    pub fn to_bytes(&self) -> io::Result<Bytes> {
        let mut bytes = vec![0; self.length as usize];
        self.read_exact_into(&mut bytes)?;
        Ok(bytes.into())
    }
}
