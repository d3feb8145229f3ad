//! Divides a segment into sound batches and damage, without gap or overlap.
//!
//! | field | shown to be wrong by |
//! |---|---|
//! | CRC, and all after it | the CRC |
//! | length, magic | the CRC, or the header's own rules |
//! | base offset | an overlap with a neighbour, or the bounds of the segment |
//! | leader epoch | the log's list of epochs |
//!
//! After damage the walk goes on only at a batch whose place is confirmed: by the offsets of the damaged one, or by the
//! index. It never searches for one, because a record's value may hold a batch.

use std::io;
use std::ops::Range;

use weir_os::budget;
use weir_protocol::ids::Offset;
use weir_protocol::records::batch::{BatchHeader, crc_matches};

use super::window::{Reading, WINDOW_BYTES, Window};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log::read::View;
use crate::log::{Log, ReadError};
use crate::offset_index::OffsetIndexEntry;
use crate::segment::SegmentFile;

/// Bytes of a segment that are no sound batches. They may include sound ones up to the next entry of the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Their positions in the file.
    pub positions: Range<u32>,
    /// The offsets between the sound batches around them.
    pub offsets: Range<Offset>,
    /// The defect at the first position.
    pub reason: &'static str,
}

pub(super) enum Found<'a> {
    Batch(&'a [u8]),
    Damage(Damage),
}

pub(super) struct Walk<'a> {
    log: &'a Log,
    pub(super) view: View,
    pub(super) generation: u32,
    epochs: LeaderEpochCache,
    /// `None` for an empty segment, which may have no file.
    window: Option<Window>,
    position: u32,
    /// No batch at `position` or after it begins below this offset.
    pub(super) next_offset: Offset,
}

impl<'a> Walk<'a> {
    /// Begins at the start of the segment that holds `offset`.
    pub(super) fn new(log: &'a Log, offset: Offset, reading: Reading) -> Result<Self, ReadError> {
        let state = log.lock_to_read()?;
        let (view, generation) = (state.view(state.segment_index(offset)), state.generation);
        let epochs = state.epochs.clone();
        drop(state);
        let path = view.segment.path(view.dir(), SegmentFile::Log);
        let file = (view.size > 0).then(|| view.data(log)).transpose()?;
        let window = file.map(|file| Window::new(file, &path, view.size, reading));
        Ok(Self { log, generation, epochs, window, position: 0, next_offset: view.segment.base_offset, view })
    }

    /// Passes over the batches that the index shows to lie below `offset`.
    pub(super) fn skip_to(&mut self, offset: Offset) -> Result<(), ReadError> {
        if self.window.is_some()
            && offset > self.next_offset
            && let Some(entry) = self.log.surroundings(&self.view, offset)?.lower
            && let Some(header) = self.named_by(entry)?
        {
            (self.position, self.next_offset) = (entry.position, Offset(header.base_offset));
        }
        Ok(())
    }

    /// The next piece; `None` at the end of the segment.
    pub(super) fn next_piece(&mut self) -> Result<Option<Found<'_>>, ReadError> {
        budget::give_way();
        let (position, offset) = (self.position, self.next_offset);
        if position == self.view.size {
            return Ok(None);
        }
        let reason = match self.judge()? {
            Ok(header) => {
                (self.position, self.next_offset) = (end_of(position, &header), Offset(header.next_offset()));
                return Ok(Some(Found::Batch(self.bytes(position, header.size_bytes())?)));
            }
            Err(reason) => reason,
        };
        (self.position, self.next_offset) = self.after_damage()?;
        let (positions, offsets) = (position..self.position, offset..self.next_offset);
        Ok(Some(Found::Damage(Damage { positions, offsets, reason })))
    }

    /// The number of bytes that were read since the last call.
    pub(super) fn take_read_bytes(&mut self) -> u64 {
        self.window.as_mut().map_or(0, |window| std::mem::take(&mut window.read_bytes))
    }

    /// Fails if the log was truncated meanwhile, which looks like damage. A look-up that fails in this way is repeated.
    pub(super) fn finish(&self) -> Result<(), ReadError> {
        if self.log.lock_to_read()?.generation == self.generation {
            return Ok(());
        }
        Err(io::Error::new(io::ErrorKind::NotFound, "the log was truncated meanwhile").into())
    }

    /// The header of the batch at the present position, or its defect.
    fn judge(&mut self) -> io::Result<Result<BatchHeader, &'static str>> {
        let position = self.position;
        let Some(header) = self.header_at(position)? else { return Ok(Err("no whole batch begins there")) };
        let (size, end) = (header.size_bytes(), end_of(position, &header));
        // A damaged length may claim the whole segment. Such a batch is not read unless another follows it.
        if size > WINDOW_BYTES && end < self.view.size && self.header_at(end)?.is_none() {
            return Ok(Err("a batch does not end where the next one begins"));
        }
        let with_next_header = (size + BatchHeader::LEN).min((self.view.size - position) as usize);
        let (batch, next) = self.bytes(position, with_next_header)?.split_at(size);
        let (is_intact, next) = (crc_matches(batch), BatchHeader::parse(next).ok());
        // A batch without a gap before it is certain. Otherwise it may be either of the two that has moved.
        let may_have_moved = header.base_offset > self.next_offset.0;
        let overlaps_next = next.is_some_and(|next| next.base_offset < header.next_offset());
        Ok(if !is_intact {
            Err("a batch does not match its CRC")
        } else if !self.is_within_bounds(&header) || (may_have_moved && overlaps_next) {
            Err("the offsets of a batch contradict its neighbours")
        } else if self.epochs.contradicts(&header) {
            Err("the leader epoch of a batch contradicts the log's list of epochs")
        } else {
            Ok(header)
        })
    }

    /// The position and the offset at which the damage at the present position ends.
    fn after_damage(&mut self) -> Result<(u32, Offset), ReadError> {
        if let Some(damaged) = self.header_at(self.position)?.filter(|header| self.is_within_bounds(header))
            && let end = end_of(self.position, &damaged)
            && self.header_at(end)?.is_some_and(|next| next.base_offset == damaged.next_offset())
        {
            return Ok((end, Offset(damaged.next_offset())));
        }
        let mut passed = self.next_offset;
        while let Some(entry) = self.log.surroundings(&self.view, passed)?.upper
            && let last = self.view.segment.base_offset + i64::from(entry.relative_offset)
            && last > passed
        {
            if let Some(header) = self.named_by(entry)?.filter(|_| entry.position > self.position) {
                return Ok((entry.position, Offset(header.base_offset)));
            }
            passed = last;
        }
        Ok((self.view.size, self.view.end_offset))
    }

    fn is_within_bounds(&self, header: &BatchHeader) -> bool {
        header.base_offset >= self.next_offset.0 && header.last_offset() < self.view.end_offset.0
    }

    /// The header of the batch that an entry of the index names, if it is there and not behind the walk.
    fn named_by(&mut self, entry: OffsetIndexEntry) -> io::Result<Option<BatchHeader>> {
        let header = self.header_at(entry.position)?;
        Ok(header.filter(|header| entry.names(header, self.view.segment.base_offset) && self.is_within_bounds(header)))
    }

    /// The header at `position`, if it is valid and its batch fits the segment.
    fn header_at(&mut self, position: u32) -> io::Result<Option<BatchHeader>> {
        let left = self.view.size.saturating_sub(position) as usize;
        if left < BatchHeader::LEN {
            return Ok(None);
        }
        let header = BatchHeader::parse(self.bytes(position, BatchHeader::LEN)?);
        Ok(header.ok().filter(|header| header.size_bytes() <= left))
    }

    fn bytes(&mut self, position: u32, length: usize) -> io::Result<&[u8]> {
        self.window.as_mut().expect("a segment with bytes has a file").get(position as usize, length)
    }
}

fn end_of(position: u32, header: &BatchHeader) -> u32 {
    position + header.size_bytes() as u32
}
