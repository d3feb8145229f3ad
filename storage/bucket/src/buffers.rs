//! Memory for large objects, which is used again while uploads follow each other closely. The kernel takes as long to
//! provide fresh pages as to copy an object into them twice.

use bytes::BytesMut;
use parking_lot::Mutex;

/// The size of a buffer: an object of 32 MiB, with a large batch beyond that. Pages that stay unused take no memory.
pub(crate) const BUFFER_BYTES: usize = 36 << 20;

/// The most buffers that are kept.
const MAX_BUFFERS: usize = 5;

/// A few buffers. Each is free again once all that was split off it has been dropped.
#[derive(Debug, Default)]
pub struct Buffers(Mutex<Vec<BytesMut>>);

impl Buffers {
    /// Runs `fill` with an empty buffer, off which it splits what it writes.
    pub fn with<T>(&self, fill: impl FnOnce(&mut BytesMut) -> T) -> T {
        let mut kept = self.0.lock();
        let free = kept.iter_mut().position(|buffer| buffer.try_reclaim(BUFFER_BYTES));
        let mut buffer = free.map_or_else(|| BytesMut::with_capacity(BUFFER_BYTES), |at| kept.swap_remove(at));
        drop(kept);
        let filled = fill(&mut buffer);
        buffer.clear();
        let mut kept = self.0.lock();
        // The oldest goes, for a buffer that has had to grow may never be free again.
        if kept.len() == MAX_BUFFERS {
            kept.remove(0);
        }
        kept.push(buffer);
        filled
    }

    /// Gives the memory back, each buffer's as soon as it is free.
    pub fn release(&self) {
        self.0.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_is_used_again_once_its_pieces_are_gone_and_only_a_few_are_kept() {
        let buffers = Buffers::default();
        let piece = |text: &str| {
            buffers.with(|buffer| {
                buffer.extend_from_slice(text.as_bytes());
                buffer.split().freeze()
            })
        };
        let (first, second) = (piece("first"), piece("second"));
        let start = first.as_ptr();
        drop(first);
        assert_eq!((piece("third").as_ptr(), &second[..]), (start, &b"second"[..]));
        let _held = ["many"; 2 * MAX_BUFFERS].map(piece);
        assert_eq!(buffers.0.lock().len(), MAX_BUFFERS);
    }
}
