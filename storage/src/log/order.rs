//! Checks base offsets, which no checksum covers, against the neighbouring batches and the bounds of their segment.
//!
//! A read trusts them, so it skips a batch that claims lower offsets, and its caller skips those after a batch that claims
//! higher ones. This walk goes by position, from a batch that the index confirms. Unlike the scrub, it reads only headers.

use weir_protocol::ids::Offset;

use super::read::{View, read_error};
use super::{Log, ReadError};
use crate::access::Access;
use crate::data_file::DataFile;
use crate::segment::locate::Extent;
use crate::segment::scan::{BatchScanner, SHORT_WALK_BYTES, Scanned};

impl Log {
    /// Fails if a wrong base offset misleads a read from `from`, or is in the first `batches` of that read.
    pub fn check_order(&self, from: Offset, batches: usize) -> Result<(), ReadError> {
        self.with_stable_segments(|log| {
            // Only the next batch shows that one claims higher offsets.
            let mut left = batches + 1;
            let mut offset = from;
            let mut buffer = [0; SHORT_WALK_BYTES];
            loop {
                let view = log.lock_to_read().map(|state| state.view(state.segment_index(offset)))?;
                if view.size > 0 {
                    let file = view.data(log)?;
                    let mut walk = OrderedWalk::towards(offset, log, &view, &file, &mut buffer)?;
                    while left > 0
                        && let Some(batch) = walk.next()?
                    {
                        if batch.header.last_offset() >= from.0 {
                            left -= 1;
                        }
                    }
                }
                if left == 0 || view.active {
                    return Ok(());
                }
                offset = view.end_offset;
            }
        })
    }
}

/// A walk over the headers of one segment that fails at a batch out of order.
pub(super) struct OrderedWalk<'a> {
    view: &'a View,
    scanner: BatchScanner<'a>,
    next_offset: i64,
}

impl<'a> OrderedWalk<'a> {
    /// Begins at or before the batch that holds `offset`.
    pub(super) fn towards(
        offset: Offset,
        log: &Log,
        view: &'a View,
        file: &'a DataFile,
        buffer: &'a mut [u8],
    ) -> Result<Self, ReadError> {
        let base_offset = view.segment.base_offset;
        let confirmed = match log.surroundings(view, offset.max(base_offset))?.lower {
            Some(entry) => Extent { file, base_offset, size: view.size, access: Access::MayWait }.named_batch(entry)?,
            None => None,
        };
        let scanner = BatchScanner::new(file, confirmed.map_or(0, |batch| batch.position), view.size, buffer);
        Ok(Self { view, scanner, next_offset: base_offset.0 })
    }

    /// The next batch, `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<Scanned>, ReadError> {
        let base_offset = self.view.segment.base_offset;
        let Some(batch) = self.scanner.next().map_err(|error| read_error(base_offset, error))? else { return Ok(None) };
        if batch.header.base_offset < self.next_offset || batch.header.last_offset() >= self.view.end_offset.0 {
            let reason = format!("the batches around position {} are out of order", batch.position);
            return Err(ReadError::Corrupt { base_offset, reason });
        }
        self.next_offset = batch.header.next_offset();
        Ok(Some(batch))
    }
}
