//! A part: the batches of one range of offsets as the log has them, followed by their index.
//!
//! ```text
//! batches    Kafka's format, unchanged
//! index      version i16
//!            chunks    [end offset i64, length i32, newest time i64]
//!            aborted   [producer id i64, first offset i64, offset of the marker i64]
//! ```
//!
//! A chunk is the batches that one request reads. The index names every aborted transaction that has records in the part,
//! wherever its marker lies, so a reader of committed records needs no other part.

use bytes::Bytes;
use weir_protocol::bucket::Extent;
use weir_protocol::codec::Reader;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerId};
use weir_protocol::records::NO_TIMESTAMP;
use weir_protocol::records::batch::{BatchError, batches};

use super::{Entry, LayoutError, reader, require, writer};

/// The size of a chunk, unless one batch is larger. S3 sends about 90 MB/s on a connection and needs some 50 ms for the
/// first byte, so a request of this size spends half of its time on data.
pub const CHUNK_BYTES: u32 = 4 << 20;

/// Consecutive batches of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The offset after its last batch.
    pub end: Offset,
    /// Its size in bytes.
    pub length: u32,
    /// No record in it is later than this time.
    pub newest_ms: i64,
}

/// An aborted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Aborted {
    /// Its producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
}

/// The index of a part.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartIndex {
    /// All batches, in their order.
    pub chunks: Vec<Chunk>,
    /// The aborted transactions, in the order of their first offsets.
    pub aborted: Vec<Aborted>,
}

/// A part that is ready for an object.
#[derive(Clone, Debug)]
pub struct Part {
    pub(super) batches: Bytes,
    pub(super) index: PartIndex,
    /// Whether it is a hole that no operator has confirmed. A rewrite keeps that.
    pub(super) is_flagged: bool,
    /// The offset from which it continues its log. The first batch may begin before that, or after it.
    pub start: Offset,
    /// The offset after its last batch.
    pub end: Offset,
    /// The leader epoch of its first batch.
    pub first_epoch: LeaderEpoch,
    /// The leader epoch of its last batch.
    pub last_epoch: LeaderEpoch,
    /// The largest timestamp in its batches' headers.
    pub max_timestamp: i64,
    /// A time by which all its records had arrived.
    pub(super) arrived_ms: i64,
}

impl Part {
    /// Indexes whole batches that continue a log at `start`, and had arrived by `arrived_ms`.
    pub fn new(start: Offset, bytes: Bytes, mut aborted: Vec<Aborted>, arrived_ms: i64) -> Result<Self, BatchError> {
        aborted.sort_unstable_by_key(|transaction| transaction.first_offset);
        let mut chunks: Vec<Chunk> = Vec::new();
        let (mut first_epoch, mut last_epoch, mut max_timestamp) = (None, LeaderEpoch::NONE, NO_TIMESTAMP);
        for batch in batches(&bytes) {
            let (header, batch) = batch?;
            last_epoch = LeaderEpoch(header.partition_leader_epoch);
            first_epoch.get_or_insert(last_epoch);
            max_timestamp = max_timestamp.max(header.max_timestamp);
            let newest_ms = if header.max_timestamp == NO_TIMESTAMP { arrived_ms } else { header.max_timestamp };
            let (end, length) = (Offset(header.next_offset()), batch.len() as u32);
            match chunks.last_mut().filter(|chunk| chunk.length + length <= CHUNK_BYTES) {
                Some(chunk) => {
                    *chunk = Chunk { end, length: chunk.length + length, newest_ms: chunk.newest_ms.max(newest_ms) };
                }
                None => chunks.push(Chunk { end, length, newest_ms }),
            }
        }
        let end = chunks.last().map_or(start, |chunk| chunk.end);
        let (index, first_epoch) = (PartIndex { chunks, aborted }, first_epoch.unwrap_or(LeaderEpoch::NONE));
        Ok(Self {
            batches: bytes,
            index,
            is_flagged: false,
            start,
            end,
            first_epoch,
            last_epoch,
            max_timestamp,
            arrived_ms,
        })
    }

    /// The time from which its retention counts.
    pub(super) fn newest_ms(&self) -> i64 {
        self.max_timestamp.max(self.arrived_ms)
    }

    /// Its batches.
    pub fn batches(&self) -> &Bytes {
        &self.batches
    }
}

impl PartIndex {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = writer();
        out.array(&self.chunks, |out, chunk| {
            out.i64(chunk.end.get());
            out.i32(chunk.length.cast_signed());
            out.i64(chunk.newest_ms);
        });
        out.array(&self.aborted, |out, aborted| {
            out.i64(aborted.producer_id.get());
            out.i64(aborted.first_offset.get());
            out.i64(aborted.last_offset.get());
        });
        out.freeze()
    }

    /// Reads the index of `part` from the bytes of [`Entry::index_extent`].
    pub fn decode(part: &Entry, bytes: &[u8]) -> Result<Self, LayoutError> {
        let mut input = reader(&bytes[bytes.len().saturating_sub(part.index_length as usize)..])?;
        let Self { chunks, aborted } = read_index(&mut input)?;
        input.finish()?;
        let length: u64 = chunks.iter().map(|chunk| u64::from(chunk.length)).sum();
        let is_whole = length == u64::from(part.at.length) && chunks.last().is_some_and(|last| last.end == part.end);
        require(is_whole, "an index does not cover its part")?;
        Ok(Self { chunks, aborted })
    }

    /// Each chunk of `part`, with the extent to read for it. The chunk is the first `length` bytes of that extent.
    pub fn extents(&self, part: &Entry) -> impl Iterator<Item = (Chunk, Extent)> {
        let part = *part;
        self.chunks.iter().scan(part.at.position, move |next, chunk| {
            let alone = Extent { position: *next, length: chunk.length, ..part.at };
            *next += chunk.length;
            Some((*chunk, if part.is_read_whole() { part.index_extent() } else { alone }))
        })
    }
}

pub(super) fn read_index(input: &mut Reader<'_>) -> Result<PartIndex, LayoutError> {
    let chunks: Vec<_> = input.array("chunks", |input| {
        Ok(Chunk { end: Offset(input.i64()?), length: input.i32()?.cast_unsigned(), newest_ms: input.i64()? })
    })?;
    let aborted = input.array("aborted", |input| {
        let producer_id = ProducerId(input.i64()?);
        Ok(Aborted { producer_id, first_offset: Offset(input.i64()?), last_offset: Offset(input.i64()?) })
    })?;
    Ok(PartIndex { chunks, aborted })
}
