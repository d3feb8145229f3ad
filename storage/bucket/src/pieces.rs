//! The content of an object while it is built. An object of many partitions has tens of thousands of small pieces. As
//! separate allocations they would stay in the heap of each thread that has ever built one.

use bytes::{Bytes, BytesMut};

use crate::buffers::BUFFER_BYTES;

/// The size from which a piece is not copied. A smaller one fills no block, so the encoder would copy it anyway.
const LARGE_PIECE_BYTES: usize = 16 << 10;

/// The size from which a run moves to a buffer for a whole object, which the allocator maps and unmaps separately.
const LONG_RUN_BYTES: usize = 256 << 10;

/// A sequence of pieces, in which each run of small ones is joined.
#[derive(Debug, Default)]
pub struct Pieces {
    closed: Vec<Bytes>,
    run: BytesMut,
}

impl Pieces {
    /// Appends a piece.
    pub fn push(&mut self, piece: Bytes) {
        if piece.len() >= LARGE_PIECE_BYTES {
            self.close_run();
            self.closed.push(piece);
            return;
        }
        if self.run.len() >= LONG_RUN_BYTES && self.run.len() + piece.len() > self.run.capacity() {
            self.run.reserve(BUFFER_BYTES);
        }
        self.run.extend_from_slice(&piece);
    }

    /// Returns the content.
    pub fn finish(mut self) -> Vec<Bytes> {
        self.close_run();
        self.closed
    }

    fn close_run(&mut self) {
        if !self.run.is_empty() {
            self.closed.push(self.run.split().freeze());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_pieces_are_joined_in_their_order_and_a_large_one_is_not_copied() {
        let small = (0..10_000_u32).map(|number| Bytes::from(number.to_be_bytes().repeat(25)));
        let large = Bytes::from(vec![7; LARGE_PIECE_BYTES]);
        let all: Vec<_> = small.clone().chain([large.clone()]).chain(small).collect();
        let mut pieces = Pieces::default();
        for piece in &all {
            pieces.push(piece.clone());
        }
        let content = pieces.finish();
        assert_eq!(content.len(), 3);
        assert_eq!(content[1].as_ptr(), large.as_ptr());
        assert_eq!(content.concat(), all.concat());
    }
}
