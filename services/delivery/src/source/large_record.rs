//! Finds the key of a record that is too large for the memory, so that a mirror can remove that key's row. Pure.

use std::io::{self, BufReader, Read};

use bytes::Bytes;
use weir_protocol::compression::Decompressor;
use weir_protocol::records::{BatchHeader, Header};
use weir_schema::frame::KEY_HEADER;

/// The most bytes of a header's name, or of a schema's id, that are looked at.
const MAX_HEADER_BYTES: usize = 64;

/// The key of a record, and the header that names the key's schema.
pub(super) struct Key {
    pub(super) bytes: Bytes,
    pub(super) header: Option<Header>,
}

struct Stream<'a>(Decompressor<'a>);

impl Read for Stream<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if out.is_empty() { Ok(0) } else { self.0.read(out).map_err(io::Error::other) }
    }
}

/// Decompresses a valid batch through a window, up to the record with this index. `None` if its key is null or longer than
/// `max_bytes`.
pub(super) fn key(header: &BatchHeader, batch: &[u8], index: usize, max_bytes: usize) -> Option<Key> {
    let records = Decompressor::new(header.compression(), batch.get(BatchHeader::LEN..)?, i32::MAX as usize);
    let records = &mut BufReader::new(Stream(records));
    for _ in 0..index {
        field(records, 0)?;
    }
    // The record's length, attributes, timestamp and offset.
    varint(records)?;
    records.read_exact(&mut [0]).ok()?;
    varint(records)?;
    varint(records)?;
    let mut key = Key { bytes: field(records, max_bytes)??, header: None };
    field(records, 0)?;
    for _ in 0..varint(records)? {
        let name = field(records, MAX_HEADER_BYTES)?;
        let value = field(records, MAX_HEADER_BYTES)?;
        if let Some(name) = name.filter(|name| name == KEY_HEADER) {
            key.header = Some((name, value));
        }
    }
    Some(key)
}

/// Reads a length and its bytes. The inner `None` is a null, or a field that was skipped for its length.
fn field(from: &mut impl Read, max_bytes: usize) -> Option<Option<Bytes>> {
    let Ok(length) = u64::try_from(varint(from)?) else { return Some(None) };
    if length > max_bytes as u64 {
        return io::copy(&mut from.take(length), &mut io::sink()).ok().map(|_| None);
    }
    let mut bytes = vec![0; length as usize];
    from.read_exact(&mut bytes).ok().map(|()| Some(bytes.into()))
}

fn varint(from: &mut impl Read) -> Option<i64> {
    let mut zigzag = 0_u64;
    for shift in (0..u64::BITS).step_by(7) {
        let mut byte = [0];
        from.read_exact(&mut byte).ok()?;
        zigzag |= u64::from(byte[0] & 0x7f) << shift;
        if byte[0] < 0x80 {
            return Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed());
        }
    }
    None
}
