//! Reads the batches of a segment newest first.
//!
//! A batch names its length only at its beginning. So the segment is read in pieces from its end, and the batches of each
//! piece are checked oldest first and given out newest first. To find a piece, a range of offsets is halved until its
//! batches are small enough together. The pieces leave no byte out, so this refuses the same damage as a reading from the
//! front.

use weir_protocol::ids::Offset;
use weir_protocol::records::BatchHeader;

use super::Batches;
use crate::cleaner::attempt::Stop;
use crate::log::{FileSlice, ReadUpperBound};

/// The largest piece, unless it is a single batch. The kernel does not read ahead in this direction, so a disk seeks once
/// for each piece.
const MAX_PIECE_BYTES: usize = 4 << 20;
/// A piece is at most this fraction of the memory of a pass.
const SHARE_OF_MEMORY: usize = 32;

/// The place in the file of the first batch that ends at or above an offset.
#[derive(Clone, Copy, Debug)]
struct Edge {
    offset: Offset,
    position: u64,
}

/// The batches of one segment that are still to be read.
pub(in crate::cleaner) struct Backwards<'r, 'a> {
    piece: Batches<'r, 'a>,
    /// Places in the buffer of the piece's batches that were not given out yet.
    starts: Vec<usize>,
    /// The edges of the ranges that were not read yet, ascending.
    edges: Vec<Edge>,
    piece_bytes: usize,
}

impl<'r, 'a> Batches<'r, 'a> {
    /// The same batches, newest first. None may have been read yet.
    pub(in crate::cleaner) fn backwards(self) -> Backwards<'r, 'a> {
        let edges = self.rest.iter().flat_map(|all| {
            let first = Edge { offset: self.from, position: all.position };
            [first, Edge { offset: self.end_offset, position: all.position + u64::from(all.length) }]
        });
        let piece_bytes = MAX_PIECE_BYTES.min(self.reader.attempt.pass.memory_bytes / SHARE_OF_MEMORY);
        Backwards { edges: edges.collect(), piece: self, starts: Vec::new(), piece_bytes }
    }
}

impl Backwards<'_, '_> {
    /// The next older batch; `None` after the oldest.
    pub(in crate::cleaner) fn next(&mut self) -> Result<Option<(BatchHeader, &[u8])>, Stop> {
        self.piece.reader.attempt.pass.pace.give_way();
        loop {
            if let Some(start) = self.starts.pop() {
                let bytes = &self.piece.reader.buffer[start..];
                let header = BatchHeader::parse(bytes).expect("the batch was checked with its piece");
                self.piece.end_offset = Offset(header.base_offset);
                return Ok(Some((header, &bytes[..header.size_bytes()])));
            }
            let [.., first, end] = self.edges[..] else { return Ok(None) };
            let length = (end.position - first.position) as usize;
            if length > self.piece_bytes && end.offset - first.offset > 1 {
                let middle = self.edge_between(first, end)?;
                self.edges.insert(self.edges.len() - 1, middle);
            } else {
                self.edges.pop();
                self.read_piece(first.position, length)?;
            }
        }
    }

    fn edge_between(&self, first: Edge, end: Edge) -> Result<Edge, Stop> {
        let (attempt, segment) = (self.piece.reader.attempt, &self.piece.segment);
        let offset = first.offset + (end.offset - first.offset) / 2;
        let read = attempt.pass.log.read(offset, 0, ReadUpperBound(segment.end_offset), true);
        let slice = read.map_err(|error| attempt.read_failed(segment, error))?.slice;
        // Only a damaged segment gives a position outside the range. Reading the pieces then reports the damage.
        let position = slice.map_or(end.position, |slice| slice.position.clamp(first.position, end.position));
        Ok(Edge { offset, position })
    }

    fn read_piece(&mut self, position: u64, length: usize) -> Result<(), Stop> {
        let piece = &mut self.piece;
        piece.rest = piece.rest.take().map(|rest| FileSlice { position, length: length as u32, ..rest });
        (piece.at, piece.filled, piece.next_offset) = (0, 0, piece.segment.base_offset.0);
        // The whole piece is read at once, so that its batches keep their positions in the buffer.
        piece.fill(length.min(self.piece_bytes))?;
        while let Some((header, _)) = piece.next()? {
            self.starts.push(piece.at - header.size_bytes());
            if length > self.piece_bytes && header.size_bytes() < length {
                return Err(piece.corrupt(&format_args!("the batches near offset {} are damaged", header.base_offset)));
            }
        }
        Ok(())
    }
}
