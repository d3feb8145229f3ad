//! The contents of Weir's tagged fields in the messages of share groups.

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};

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
    /// Seven `i64`, of which the fifth may be -1. Earlier releases send five, and a later one may add more.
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
        let (held, delayed, dying, given_up) = (reader.i64()?, reader.i64()?, reader.i64()?, reader.i64()?);
        let oldest_ms = Some(reader.i64()?).filter(|ms| *ms >= 0);
        let missed = reader.i64().unwrap_or(0);
        let unreadable_times = reader.i64().unwrap_or(0);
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
