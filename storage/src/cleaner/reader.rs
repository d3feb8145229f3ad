//! Reads the batches of sealed segments, whole and checked.
//!
//! Reads the file in large pieces into a buffer that is used again, and not through a map: a bad sector under a map would
//! end the process. A batch is given out only if its CRC is right and its offsets follow those before it, because a
//! batch that is written again gets a new CRC over whatever it holds.

mod backwards;

use std::fmt::Display;

use weir_protocol::ids::Offset;
use weir_protocol::records::batch::{BatchHeader, crc_matches};

use super::attempt::{Attempt, Stop};
use crate::faults::{self, Operation};
use crate::log::{FileSlice, ReadError, ReadUpperBound, ReplaceableSegment};

/// Bytes that are read at once, if no batch is larger. They are still in the processor's cache when they are checked.
const READ_BYTES: usize = 256 << 10;

/// Reads one segment after the other.
pub(super) struct Reader<'a> {
    attempt: &'a Attempt<'a>,
    buffer: Vec<u8>,
}

/// The batches of one segment that are still to be read.
pub(super) struct Batches<'r, 'a> {
    reader: &'r mut Reader<'a>,
    segment: ReplaceableSegment,
    /// The part of the file that is not in the buffer yet.
    rest: Option<FileSlice>,
    /// The next batch begins at `at` in the buffer, which is filled up to `filled`.
    at: usize,
    filled: usize,
    /// The lowest offset that the next batch may begin with.
    next_offset: i64,
    /// The batches end at or above `from`, and below `end_offset`.
    from: Offset,
    end_offset: Offset,
}

impl<'a> Reader<'a> {
    pub(super) fn new(attempt: &'a Attempt<'a>) -> Self {
        Self { attempt, buffer: Vec::new() }
    }

    /// The batches of the segment that end at or above `from`, and at or above the log start.
    pub(super) fn open(&mut self, segment: &ReplaceableSegment, from: Offset) -> Result<Batches<'_, 'a>, Stop> {
        let log = self.attempt.pass.log;
        let from = from.max(segment.base_offset).max(log.log_start_offset());
        let read = log.read(from, u32::MAX, ReadUpperBound(segment.end_offset), true);
        let rest = read.map_err(|error| self.attempt.read_failed(segment, error))?.slice;
        let (next_offset, end_offset) = (segment.base_offset.0, segment.end_offset);
        Ok(Batches { reader: self, segment: *segment, rest, at: 0, filled: 0, next_offset, from, end_offset })
    }
}

impl Batches<'_, '_> {
    /// The next batch; `None` at the end of the segment.
    pub(super) fn next(&mut self) -> Result<Option<(BatchHeader, &[u8])>, Stop> {
        self.reader.attempt.pass.pace.give_way();
        if self.fill(BatchHeader::LEN)? == 0 {
            return Ok(None);
        }
        let header = BatchHeader::parse(&self.reader.buffer[self.at..self.filled]);
        let header = header.map_err(|error| self.corrupt(&error))?;
        let size = header.size_bytes();
        // The CRC does not cover the length, so the length is checked before memory is allocated for the batch.
        if size > self.left() {
            return Err(self.corrupt(&format_args!("the batch at offset {} is truncated", header.base_offset)));
        }
        self.fill(size)?;
        let place = self.at..self.at + size;
        let is_next = header.base_offset >= self.next_offset && header.last_offset() < self.end_offset.0;
        if !is_next || !crc_matches(&self.reader.buffer[place.clone()]) {
            return Err(self.corrupt(&format_args!("the batch at offset {} is damaged", header.base_offset)));
        }
        self.at = place.end;
        self.next_offset = header.next_offset();
        Ok(Some((header, &self.reader.buffer[place])))
    }

    /// The number of bytes that are left of the segment.
    fn left(&self) -> usize {
        self.filled - self.at + self.rest.as_ref().map_or(0, |rest| rest.length as usize)
    }

    /// Makes sure that the buffer holds the next `wanted` bytes, or all that are left. Returns how many it holds.
    fn fill(&mut self, wanted: usize) -> Result<usize, Stop> {
        let held = self.filled - self.at;
        let Some(rest) = self.rest.as_mut().filter(|rest| held < wanted && rest.length > 0) else { return Ok(held) };
        let Reader { attempt, buffer } = &mut *self.reader;
        buffer.copy_within(self.at..self.filled, 0);
        (self.at, self.filled) = (0, held);
        let size = wanted.max(READ_BYTES);
        if buffer.len() < size {
            buffer.resize(size, 0);
        }
        let length = rest.length.min((size - held) as u32);
        attempt.pass.pace.spend(length as usize)?;
        let end = held + length as usize;
        let read = faults::meet(Operation::Read)
            .and_then(|()| rest.file.read_in_slices_at(&mut buffer[held..end], rest.position));
        read.map_err(|error| attempt.read_failed(&self.segment, error.into()))?;
        attempt.counters.bytes_read.update(|bytes| bytes + u64::from(length));
        rest.position += u64::from(length);
        rest.length -= length;
        self.filled = end;
        Ok(end)
    }

    fn corrupt(&self, reason: &dyn Display) -> Stop {
        let (base_offset, reason) = (self.segment.base_offset, reason.to_string());
        self.reader.attempt.read_failed(&self.segment, ReadError::Corrupt { base_offset, reason })
    }
}
