//! From content to stored bytes. Content in the clear is copied only where a block spans two pieces.

use bytes::{BufMut, Bytes, BytesMut};
use weir_os::budget;

use super::header::{Header, Sealing, VERSION, clear_tag};
use super::{CONTENT_BYTES, HEADER_BYTES, RingKey, TAG_BYTES, padding};

/// The stored bytes of the object `name`, in pieces; encrypted under a fresh key if there is a ring key. Encrypted bytes
/// are written to the empty `buffer`, and split off it.
pub(crate) fn encode(name: &str, content: Vec<Bytes>, ring_key: Option<&RingKey>, buffer: &mut BytesMut) -> Vec<Bytes> {
    match ring_key {
        None => in_the_clear(name, content),
        Some(ring_key) => vec![encrypt(name, content, (ring_key, ring_key.fresh_sealing()), buffer)],
    }
}

fn in_the_clear(name: &str, content: Vec<Bytes>) -> Vec<Bytes> {
    let (mut stored, mut between) = (Vec::new(), BytesMut::new());
    for (number, block) in (0..).zip(Blocks::of(content)) {
        let header = Header { version: VERSION, length: block.len(), sealing: None }.write(name, number);
        let (tag, padding) = (clear_tag(&header, &block), padding(block.len(), false));
        between.put_slice(&header);
        if !block.is_empty() {
            stored.extend([between.split().freeze(), block]);
        }
        between.put_slice(&tag);
        between.put_bytes(0, padding);
    }
    stored.push(between.freeze());
    stored
}

pub(super) fn encrypt(
    name: &str,
    content: Vec<Bytes>,
    (ring_key, sealing): (&RingKey, Sealing),
    buffer: &mut BytesMut,
) -> Bytes {
    let (key, blocks) = (ring_key.object_key(name, &sealing.salt), Blocks::of(content));
    buffer.reserve(blocks.left + (blocks.left / CONTENT_BYTES + 1) * (HEADER_BYTES + TAG_BYTES) + 1);
    for (number, block) in (0..).zip(blocks) {
        let header = Header { version: VERSION, length: block.len(), sealing: Some(sealing) }.write(name, number);
        buffer.put_slice(&header);
        let start = buffer.len();
        buffer.put_slice(&block);
        let tag = key.seal(number, &header, &mut buffer[start..]);
        buffer.put_slice(&tag);
        buffer.put_bytes(0, padding(block.len(), true));
    }
    buffer.split().freeze()
}

/// Cuts pieces of any length into the contents of blocks. The last one is never full, and may be empty.
struct Blocks {
    front: Bytes,
    rest: std::vec::IntoIter<Bytes>,
    /// The size of both.
    left: usize,
    has_ended: bool,
}

impl Blocks {
    fn of(content: Vec<Bytes>) -> Self {
        let left = content.iter().map(Bytes::len).sum();
        Self { front: Bytes::new(), rest: content.into_iter(), left, has_ended: false }
    }

    fn at_most(&mut self, length: usize) -> Bytes {
        if self.front.is_empty() {
            self.front = self.rest.next().unwrap_or_default();
        }
        self.front.split_to(length.min(self.front.len()))
    }
}

impl Iterator for Blocks {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.has_ended {
            return None;
        }
        budget::give_way();
        let length = self.left.min(CONTENT_BYTES);
        (self.left, self.has_ended) = (self.left - length, length < CONTENT_BYTES);
        let first = self.at_most(length);
        if first.len() == length {
            return Some(first);
        }
        let mut joined = BytesMut::with_capacity(length);
        joined.put_slice(&first);
        while joined.len() < length {
            joined.put_slice(&self.at_most(length - joined.len()));
        }
        Some(joined.freeze())
    }
}
