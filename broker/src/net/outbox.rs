//! Response chunks that wait to be sent, in order, with the progress of the first one.

use std::collections::VecDeque;

use bytes::Buf;

use super::response::{Chunk, Response};
use super::send_turn::SendTurn;

/// Number of chunks for which an empty outbox keeps memory.
const MAX_KEPT_CHUNKS: usize = 16;

/// Response chunks that a connection has yet to send.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    chunks: VecDeque<Chunk>,
    memory_bytes: usize,
    pub(super) turn: SendTurn,
}

impl Outbox {
    /// Appends a response. Empty chunks are dropped here, so the first chunk always has bytes to send.
    pub(super) fn push(&mut self, response: Response) {
        self.turn.is_background = response.is_background;
        for chunk in response.first.into_iter().chain(response.rest) {
            if chunk.is_empty() {
                continue;
            }
            if let Chunk::Bytes(bytes) = &chunk {
                self.memory_bytes += bytes.len();
            }
            self.chunks.push_back(chunk);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Number of waiting chunks.
    pub(super) fn len(&self) -> usize {
        self.chunks.len()
    }

    /// Number of bytes in memory; slices of files do not count.
    pub(super) fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    pub(super) fn front(&self) -> Option<&Chunk> {
        self.chunks.front()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Chunk> {
        self.chunks.iter()
    }

    /// Removes the first `bytes` bytes, which have been sent.
    pub(super) fn advance(&mut self, mut bytes: usize) {
        while bytes > 0 {
            let Some(chunk) = self.chunks.front_mut() else { break };
            let here = bytes.min(chunk.len());
            match chunk {
                Chunk::Bytes(rest) => {
                    rest.advance(here);
                    self.memory_bytes -= here;
                }
                Chunk::Records(rest) => {
                    rest.position += here as u64;
                    rest.length -= here as u32;
                }
            }
            bytes -= here;
            if chunk.is_empty() {
                self.chunks.pop_front();
            }
        }
        debug_assert!(!self.chunks.is_empty() || self.memory_bytes == 0, "an empty outbox counts no memory");
        debug_assert!(self.chunks.front().is_none_or(|it| !it.is_empty()), "the first chunk has bytes to send");
        if self.chunks.is_empty() && self.chunks.capacity() > MAX_KEPT_CHUNKS {
            self.chunks = VecDeque::new();
        }
    }
}
