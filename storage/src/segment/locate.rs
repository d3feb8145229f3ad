//! Finds the batch that holds an offset.
//!
//! Plain functions over a data file and the entries of its offset index. A look-up normally reads one header: that of
//! the next batch above the target in the index. This batch holds the target if batches are as long as the index
//! interval. Otherwise the headers after the entry below the target are walked, about `index.interval.bytes` of batches.
//! An entry that does not lead to its batch is passed over, and a warning is logged. Without an entry below the target,
//! the segment is walked from its beginning.

use std::io;

use weir_protocol::ids::Offset;
use weir_protocol::records::batch::BatchHeader;

use super::scan::{BatchScanner, SHORT_WALK_BYTES, ScanError, Scanned};
use crate::access::Access;
use crate::data_file::DataFile;
use crate::offset_index::{OffsetIndexEntry, Surroundings};

/// The part of a segment that is searched.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent<'a> {
    pub(crate) file: &'a DataFile,
    pub(crate) base_offset: Offset,
    pub(crate) size: u32,
    pub(crate) access: Access,
}

impl Extent<'_> {
    /// The first batch whose last offset is at least `target`, given the index entries around the target. `None` if the
    /// whole segment lies below it.
    pub(crate) fn locate(&self, around: Surroundings, target: Offset) -> Result<Option<Scanned>, ScanError> {
        // An entry names the last offset of its batch, so an exact match leads to the batch with one read.
        let relative = target - self.base_offset;
        let is_exact = around.lower.is_some_and(|lower| i64::from(lower.relative_offset) == relative);
        if !is_exact
            && let Some(upper) = self.follow(around.upper)?
            && upper.header.base_offset <= target.0
        {
            return Ok(Some(upper));
        }
        match self.follow(around.lower)? {
            Some(lower) if lower.header.last_offset() >= target.0 => Ok(Some(lower)),
            Some(lower) => self.walk(lower.position + lower.size(), target),
            None => self.walk(0, target),
        }
    }

    /// The batch that the entry names; `None` if it is not at the entry's position, or not whole.
    pub(crate) fn named_batch(&self, entry: OffsetIndexEntry) -> io::Result<Option<Scanned>> {
        let position = entry.position;
        let header = self.header_at(position)?.filter(|header| {
            entry.names(header, self.base_offset)
                && u64::from(position) + header.size_bytes() as u64 <= u64::from(self.size)
        });
        Ok(header.map(|header| Scanned { position, header }))
    }

    /// The batch header at this position; `None` if there is none.
    pub(crate) fn header_at(&self, position: u32) -> io::Result<Option<BatchHeader>> {
        if u64::from(position) + BatchHeader::LEN as u64 > u64::from(self.size) {
            return Ok(None);
        }
        let mut bytes = [0; BatchHeader::LEN];
        self.file.read_exact_with(self.access, &mut bytes, u64::from(position))?;
        Ok(BatchHeader::parse(&bytes).ok())
    }

    fn follow(&self, entry: Option<OffsetIndexEntry>) -> io::Result<Option<Scanned>> {
        let Some(entry) = entry else { return Ok(None) };
        let found = self.named_batch(entry)?;
        if found.is_none() {
            tracing::warn!(base_offset = %self.base_offset, ?entry, "offset index does not lead to a batch, reading without it");
        }
        Ok(found)
    }

    /// The first batch from `position` on whose last offset is at least `target`.
    fn walk(&self, position: u32, target: Offset) -> Result<Option<Scanned>, ScanError> {
        let mut buffer = [0; SHORT_WALK_BYTES];
        let mut scanner = BatchScanner::new(self.file, position, self.size, &mut buffer).with_access(self.access);
        while let Some(scanned) = scanner.next()? {
            if scanned.header.last_offset() >= target.0 {
                return Ok(Some(scanned));
            }
        }
        Ok(None)
    }
}
