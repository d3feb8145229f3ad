//! The contents of Weir's tagged fields in the messages of share groups.

use std::ops::Range;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};

/// Room for the headers that a dead letter has beside its record.
pub const LETTER_HEADERS_BYTES: u32 = 4096;

/// The parts of a share partition's lag. They are about a second old. The rest of the lag can be delivered now.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Backlog {
    /// Records that members hold.
    pub held: i64,
    /// Records that wait for a time, or for an earlier record with their key.
    pub delayed: i64,
    /// Records that were given up, and are not in the dead-letter topic yet.
    pub dying: i64,
    /// No part of the lag: all records that were given up since the group began here, or was reset.
    pub given_up: i64,
    /// The timestamp of the oldest unfinished record; `None` without one, or if its leader has not told it.
    pub oldest_ms: Option<i64>,
    /// Counted like `given_up`: offsets that were deleted before the group had finished them.
    pub missed: i64,
    /// Counted like `given_up`: records that were not delayed, because their not-before header held no time.
    pub unreadable_times: i64,
}

impl Backlog {
    /// Seven `i64`, of which the fifth may be -1. A later release may add more.
    pub fn encode(&self) -> Bytes {
        let mut out = Writer::classic(Vec::new());
        [self.held, self.delayed, self.dying, self.given_up, self.oldest_ms.unwrap_or(-1)]
            .into_iter()
            .chain([self.missed, self.unreadable_times])
            .for_each(|number| out.i64(number));
        out.freeze()
    }

    /// Reads the tagged field.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let mut reader = Reader::classic(bytes);
        let held = reader.i64()?;
        let delayed = reader.i64()?;
        let dying = reader.i64()?;
        let given_up = reader.i64()?;
        let oldest_ms = Some(reader.i64()?).filter(|ms| *ms >= 0);
        let missed = reader.i64()?;
        let unreadable_times = reader.i64()?;
        Ok(Self { held, delayed, dying, given_up, oldest_ms, missed, unreadable_times })
    }
}

/// Names one delivery of a record. It grants no right.
///
/// Consumers that keep no connection use it with [`DETACHED_TAG`](crate::numbers::DETACHED_TAG):
///
/// | in | content | meaning |
/// |---|---|---|
/// | ShareFetch | empty | The member's locks outlast its session. |
/// | each partition of the answer | `i64` | The [`Claim::holder`] of the records. |
/// | ShareAcknowledge | a [`Claim`] | The request needs no session, and settles only the deliveries that it claims. With the epoch that closes a session, it hands them back uncounted. |
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Claim {
    /// The name that the partition's queue has given to the member.
    pub holder: i64,
    /// The number of the delivery, from 1.
    pub delivery_count: i16,
}

impl Claim {
    /// An `i64` and an `i16`. A later release may add more.
    pub fn encode(&self) -> Bytes {
        [&self.holder.to_be_bytes()[..], &self.delivery_count.to_be_bytes()].concat().into()
    }

    /// Reads the tagged field.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let mut reader = Reader::classic(bytes);
        Ok(Self { holder: reader.i64()?, delivery_count: reader.i16()? })
    }
}

/// The finished offsets above a share partition's start offset, in ascending ranges.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Finished(pub Vec<Range<i64>>);

impl Finished {
    /// Whether a range has this offset.
    pub fn contains(&self, offset: i64) -> bool {
        self.0.get(self.0.partition_point(|range| range.end <= offset)).is_some_and(|range| range.start <= offset)
    }

    /// The number of finished offsets among `offsets`.
    pub fn count_in(&self, offsets: &Range<i64>) -> i64 {
        self.0.iter().map(|it| it.end.min(offsets.end).saturating_sub(it.start.max(offsets.start)).max(0)).sum()
    }

    /// An array of pairs of `i64`. A later release may add more.
    pub fn encode(&self) -> Bytes {
        let mut out = Writer::classic(Vec::new());
        out.array(&self.0, |out, range| {
            out.i64(range.start);
            out.i64(range.end);
        });
        out.freeze()
    }

    /// Reads the tagged field.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        Reader::classic(bytes).array_or_empty(|it| Ok(it.i64()?..it.i64()?)).map(Self)
    }
}
