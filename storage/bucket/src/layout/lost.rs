//! The entries of lost records, and the entry of a part that no manifest lists any more.
//!
//! An entry is *flagged* by counting no bytes, so the loss is known to every later leader. It is one of three:
//!
//! | its extent | consumers |
//! |---|---|
//! | the part that cannot be read | stop there, until the object is back |
//! | a placeholder, which names no object | stop there |
//! | a [hole](Part::hole) that no operator has confirmed | pass it |

use std::ops::Range;

use bytes::Bytes;
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::NO_TIMESTAMP;
use weir_protocol::records::batch::{BatchHeader, split_first};

use super::part::read_index;
use super::{Aborted, Contained, Entry, LayoutError, Part, PartIndex, reader, require};

/// The extent of a placeholder.
const NOWHERE: Extent = Extent { object: ObjectId { sweep: 0, random: 0 }, position: 0, length: 1 };

impl Entry {
    /// A flagged entry for offsets whose part is unknown.
    pub fn placeholder(offsets: Range<Offset>, first_epoch: LeaderEpoch, newest_ms: i64) -> Self {
        let Range { start, end } = offsets;
        let max_timestamp = NO_TIMESTAMP;
        Self { level: 0, start, end, first_epoch, max_timestamp, newest_ms, bytes: 0, at: NOWHERE, index_length: 0 }
    }

    /// This part, flagged as lost.
    pub fn flagged(self) -> Self {
        Self { bytes: 0, ..self }
    }

    /// This part, after it has been read again.
    pub fn unflagged(self) -> Self {
        Self { bytes: self.at.length.into(), ..self }
    }

    /// Whether this is a part that is flagged as lost.
    pub fn is_flagged(&self) -> bool {
        self.level == 0 && self.bytes == 0
    }

    /// Whether it names no object.
    pub fn is_placeholder(&self) -> bool {
        self.at == NOWHERE
    }

    /// Whether this is a part without records.
    pub fn is_hole(&self) -> bool {
        self.level == 0 && self.at.length as usize == BatchHeader::LEN
    }

    /// The entry of a part in the table of contents of `object`. `bytes` begin with its batches, and include its index.
    /// An object does not tell when its records arrived.
    pub fn recovered(object: ObjectId, part: &Contained, bytes: &Bytes) -> Result<Self, LayoutError> {
        require(bytes.len() > part.length as usize, "a part ends before its index")?;
        let batches = bytes.slice(..part.length as usize);
        let rest = &bytes[batches.len()..];
        let mut input = reader(rest)?;
        let PartIndex { chunks, .. } = read_index(&mut input)?;
        let index_length = (rest.len() - input.left()) as u32;

        let unreadable = |_| LayoutError::Contradictory("the batches of a part cannot be read");
        let start = Offset(split_first(&batches).map_err(unreadable)?.0.base_offset);
        let Part { end, first_epoch, max_timestamp, .. } =
            Part::new(start, batches, Vec::new(), 0).map_err(unreadable)?;
        require(start < end && end == part.end, "the batches of a part do not end with it")?;
        let newest_ms = chunks.iter().map(|chunk| chunk.newest_ms).max().unwrap_or(max_timestamp);
        let at = Extent { object, position: part.position, length: part.length };
        Ok(Self {
            level: 0,
            start,
            end,
            first_epoch,
            max_timestamp,
            newest_ms,
            bytes: at.length.into(),
            at,
            index_length,
        })
    }
}

impl Part {
    /// The aborted transactions that it names.
    pub fn aborted(&self) -> &[Aborted] {
        &self.index.aborted
    }
}
