//! From stored bytes to content, as they arrive. No byte is handed out before its block has been verified.

use std::ops::Range;

use bytes::Bytes;
use weir_os::budget;

use super::cipher::ObjectKey;
use super::header::{Header, Sealing, clear_tag};
use super::{BLOCK_BYTES, CONTENT_BYTES, HEADER_BYTES, RingKey, TAG_BYTES, block_of, padding};
use crate::error::BucketError;

/// Content keeps unused capacity up to its length divided by this.
const MAX_SPARE_DIVISOR: usize = 32;

/// Reads the blocks of one answer.
pub(crate) struct Decoder<'a> {
    name: &'a str,
    ring_key: Option<RingKey>,
    /// The key of the first block, which must be that of all.
    key: Option<(Sealing, ObjectKey)>,
    /// The number of the next block.
    number: u64,
    /// Content before the range, in its first block.
    skipped_bytes: usize,
    /// The length of the range; `None` for the whole object.
    wanted_bytes: Option<usize>,
    has_last_block: bool,
    /// The start of a block whose rest has not arrived.
    unfinished: Vec<u8>,
    content: Vec<u8>,
}

impl<'a> Decoder<'a> {
    /// A decoder of `stored_bytes` that hold `range`, or the whole object. `ring_key` is the one that their first block
    /// names.
    pub(crate) fn new(
        name: &'a str,
        range: Option<&Range<u64>>,
        ring_key: Option<RingKey>,
        stored_bytes: usize,
    ) -> Self {
        let start = range.map_or(0, |range| range.start);
        Self {
            name,
            ring_key,
            key: None,
            number: block_of(start),
            skipped_bytes: (start % CONTENT_BYTES as u64) as usize,
            wanted_bytes: range.map(|range| (range.end - range.start) as usize),
            has_last_block: false,
            unfinished: Vec::new(),
            content: Vec::with_capacity(stored_bytes),
        }
    }

    /// Takes the next stored bytes.
    pub(crate) fn feed(&mut self, mut stored: &[u8]) -> Result<(), BucketError> {
        if !self.unfinished.is_empty() {
            let (completion, rest) = stored.split_at(stored.len().min(BLOCK_BYTES - self.unfinished.len()));
            self.unfinished.extend_from_slice(completion);
            if self.unfinished.len() < BLOCK_BYTES {
                return Ok(());
            }
            self.read_unfinished()?;
            stored = rest;
        }
        let (blocks, rest) = stored.as_chunks::<BLOCK_BYTES>();
        blocks.iter().try_for_each(|block| self.read(block))?;
        self.unfinished.extend_from_slice(rest);
        Ok(())
    }

    /// The content, after the last stored byte.
    pub(crate) fn finish(mut self) -> Result<Bytes, BucketError> {
        if !self.unfinished.is_empty() {
            self.read_unfinished()?;
        }
        match self.wanted_bytes {
            None if self.has_last_block => {}
            Some(wanted) if self.content.len() >= wanted => self.content.truncate(wanted),
            None => return Err(BucketError::damaged(self.name, "its last block is missing")),
            Some(_) => return Err(BucketError::damaged(self.name, "it ends before the range that is read")),
        }
        // A cache counts the length of what it holds. A little room stays: glibc reuses a large buffer only for sizes that
        // it has seen freed, so after a shrink it would map fresh pages for each download.
        if self.content.capacity() - self.content.len() > self.content.len() / MAX_SPARE_DIVISOR {
            self.content.shrink_to_fit();
        }
        Ok(self.content.into())
    }

    /// The same if the object may end within the range.
    pub(crate) fn finish_early(mut self) -> Result<Bytes, BucketError> {
        if !self.unfinished.is_empty() {
            self.read_unfinished()?;
        }
        if self.has_last_block {
            self.wanted_bytes = self.wanted_bytes.map(|wanted| wanted.min(self.content.len()));
        }
        self.finish()
    }

    fn read_unfinished(&mut self) -> Result<(), BucketError> {
        let mut block = std::mem::take(&mut self.unfinished);
        self.read(&block)?;
        block.clear();
        self.unfinished = block;
        Ok(())
    }

    fn read(&mut self, block: &[u8]) -> Result<(), BucketError> {
        budget::give_way();
        let (name, number) = (self.name, self.number);
        let damaged = |what: &str| Err(BucketError::damaged(name, format!("block {number} {what}")));
        if self.has_last_block {
            return damaged("follows the last block");
        }
        let Header { length, sealing, .. } = Header::read(block, name, number)?;
        if block.len() != HEADER_BYTES + length + TAG_BYTES + padding(length, sealing.is_some()) {
            return damaged("is truncated, or too long");
        }
        if let (None, Some(ring_key), Some(sealing)) = (&self.key, &self.ring_key, sealing) {
            self.key = Some((sealing, ring_key.object_key(name, &sealing.salt)));
        }

        let (header, rest) = block.split_at(HEADER_BYTES);
        let (content, rest) = rest.split_at(length);
        let (tag, padding) = rest.split_at(TAG_BYTES);
        let start = self.content.len();
        self.content.extend_from_slice(content);
        let is_intact = match (sealing, &self.key) {
            (None, None) => tag == clear_tag(header, content),
            (Some(sealing), Some((first, key))) if sealing == *first => {
                key.open(number, header, &mut self.content[start..], tag)
            }
            _ => return damaged("has another key than the blocks before it"),
        };
        if !is_intact || padding.iter().any(|byte| *byte != 0) {
            return damaged("was changed");
        }

        if self.skipped_bytes > 0 {
            self.content.drain(..self.skipped_bytes.min(length));
            self.skipped_bytes = 0;
        }
        self.has_last_block = length < CONTENT_BYTES;
        self.number += 1;
        Ok(())
    }
}
