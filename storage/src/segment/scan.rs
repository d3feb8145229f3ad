//! A walk over the batch headers of a file, from one batch's beginning to the end.
//!
//! Reads several small batches at once, and only the header of a large one, into the caller's buffer. Never reads
//! beyond `end`, never decodes a batch, never checks a CRC. An invalid header or an incomplete batch stops the walk
//! with an error that has its position. The caller decides what that means (a torn tail, corruption).

use std::io;

use weir_protocol::records::batch::{BatchError, BatchHeader};

use crate::access::Access;
use crate::data_file::DataFile;

/// Size of a buffer on the stack, for walks of an index interval or two.
pub(crate) const SHORT_WALK_BYTES: usize = 4096;
/// Size of a buffer on the heap, for walks of a whole segment.
pub(crate) const LONG_WALK_BYTES: usize = 64 * 1024;

/// Position and header of a batch that the walk has found.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scanned {
    pub(crate) position: u32,
    pub(crate) header: BatchHeader,
}

impl Scanned {
    pub(crate) fn size(&self) -> u32 {
        self.header.size_bytes() as u32
    }
}

/// Error that stopped a walk before the end.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ScanError {
    /// The file ends within the batch at this position.
    #[error("the batch at position {position} is truncated")]
    Torn { position: u32 },
    /// There is no valid batch at this position.
    #[error("no batch at position {position}: {error}")]
    Corrupt { position: u32, error: BatchError },
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A walk over batch headers.
#[derive(Debug)]
pub(crate) struct BatchScanner<'a> {
    file: &'a DataFile,
    access: Access,
    position: u64,
    end: u64,
    buffer: &'a mut [u8],
    /// The file position of `buffer[0]`. The first `filled` bytes of the buffer are valid.
    buffer_at: u64,
    filled: usize,
    last_size: usize,
}

impl<'a> BatchScanner<'a> {
    /// Walks from the batch that begins at `position` up to `end`. The buffer must hold at least two headers.
    pub(crate) fn new(file: &'a DataFile, position: u32, end: u32, buffer: &'a mut [u8]) -> Self {
        assert!(buffer.len() >= 2 * BatchHeader::LEN);
        let (position, end) = (u64::from(position), u64::from(end));
        Self { file, access: Access::MayWait, position, end, buffer, buffer_at: position, filled: 0, last_size: 0 }
    }

    /// Sets whether it may wait for the disk, which it does by default.
    pub(crate) fn with_access(self, access: Access) -> Self {
        Self { access, ..self }
    }

    /// The next batch, `None` at the end.
    pub(crate) fn next(&mut self) -> Result<Option<Scanned>, ScanError> {
        let position = self.position as u32;
        if self.position >= self.end {
            return Ok(None);
        }
        let left = self.end - self.position;
        if left < BatchHeader::LEN as u64 {
            return Err(ScanError::Torn { position });
        }
        let at = self.window()?;
        let header = BatchHeader::parse(&self.buffer[at..self.filled])
            .map_err(|error| ScanError::Corrupt { position, error })?;
        if header.size_bytes() as u64 > left {
            return Err(ScanError::Torn { position });
        }
        self.last_size = header.size_bytes();
        self.position += self.last_size as u64;
        Ok(Some(Scanned { position, header }))
    }

    /// Makes the buffer hold the header at `position`. Returns the header's index in the buffer.
    fn window(&mut self) -> io::Result<usize> {
        let ahead = self.position - self.buffer_at;
        if ahead + BatchHeader::LEN as u64 <= self.filled as u64 {
            return Ok(ahead as usize);
        }
        // If the buffer holds several batches, they are read together. Of larger ones only the header is read.
        let want = if self.last_size * 4 <= self.buffer.len() { self.buffer.len() } else { BatchHeader::LEN };
        let want = want.min((self.end - self.position) as usize);
        self.file.read_exact_with(self.access, &mut self.buffer[..want], self.position)?;
        (self.buffer_at, self.filled) = (self.position, want);
        Ok(0)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use weir_protocol::compression::Codec;
    use weir_protocol::records::BatchBuilder;

    use super::*;

    fn batch(base_offset: i64, value_bytes: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset);
        builder.append(0, None, Some(&vec![7; value_bytes]), &[]).unwrap();
        builder.build().unwrap().to_vec()
    }

    fn file_of(bytes: &[u8]) -> DataFile {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(bytes).unwrap();
        file.into()
    }

    fn offsets(bytes: &[u8], buffer_bytes: usize) -> (Vec<i64>, Option<ScanError>) {
        let file = file_of(bytes);
        let mut buffer = vec![0; buffer_bytes];
        let mut scanner = BatchScanner::new(&file, 0, bytes.len() as u32, &mut buffer);
        let mut offsets = Vec::new();
        loop {
            match scanner.next() {
                Ok(Some(scanned)) => offsets.push(scanned.header.base_offset),
                Ok(None) => return (offsets, None),
                Err(error) => return (offsets, Some(error)),
            }
        }
    }

    #[test]
    fn batches_of_any_size_are_passed_with_any_buffer() {
        let sizes = [1, 5000, 10, 10, 10, 300, 70_000, 3, 3, 200_000, 1];
        let mut bytes: Vec<u8> = sizes.iter().enumerate().flat_map(|(n, size)| batch(n as i64, *size)).collect();
        // Compaction may leave a batch without records.
        bytes.extend(BatchBuilder::new(Codec::None).base_offset(11).last_offset_delta(0).build().unwrap());
        for buffer_bytes in [122, 200, SHORT_WALK_BYTES, LONG_WALK_BYTES] {
            let (found, error) = offsets(&bytes, buffer_bytes);
            assert_eq!(found, (0..12).collect::<Vec<_>>());
            assert!(error.is_none());
        }
    }

    #[test]
    fn a_cut_batch_stops_the_walk_at_its_beginning() {
        let whole = [batch(0, 100), batch(1, 100)].concat();
        let second = batch(0, 100).len();
        for len in [second + 1, second + 61, whole.len() - 1] {
            let (found, error) = offsets(&whole[..len], 200);
            assert_eq!(found, [0]);
            assert!(matches!(error, Some(ScanError::Torn { position }) if position as usize == second));
        }
    }

    #[test]
    fn zeros_are_corrupt() {
        let bytes = [batch(0, 100), vec![0; 500]].concat();
        let (found, error) = offsets(&bytes, SHORT_WALK_BYTES);
        assert_eq!(found, [0]);
        assert!(matches!(error, Some(ScanError::Corrupt { .. })));
    }
}
