//! The id of a schema in a record, as Confluent's serializers write it.
//!
//! ```text
//! tag = 0x00, id (4 bytes, big endian), path    or    0x01, GUID (16 bytes), path
//! ```
//!
//! The tag precedes the payload, or is the value of a header. Only Protobuf has a path: a count and as many indexes of
//! nested messages, all zigzag varints. A count of 0 stands for the first message.

use std::borrow::Cow;
use std::fmt;

use uuid::Uuid;

use crate::limits::MAX_PAYLOAD_DEPTH;
use crate::terms::{BadPayload, Format};

/// The header with the tag of a record's key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header with the tag of a record's value.
pub const VALUE_HEADER: &str = "__value_schema_id";
/// The path of a schema's first message, and the only path of Avro and JSON Schema.
pub const FIRST_MESSAGE: &[u32] = &[0];

/// The name of a schema in a registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SchemaId {
    /// A number that is unique in one context.
    Number(i32),
    /// A hash of the schema.
    Guid(Uuid),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Guid(guid) => guid.fmt(f),
        }
    }
}

/// A key or a value whose id has been read.
#[derive(Clone, Copy, Debug)]
pub struct Frame<'a> {
    /// The schema that it was written with.
    pub id: SchemaId,
    after_id: &'a [u8],
    /// The payload, if the tag is in a header.
    bare: Option<&'a [u8]>,
}

impl<'a> Frame<'a> {
    /// Reads the id from the value of the record's last [`KEY_HEADER`] or [`VALUE_HEADER`], or else from `data`.
    #[inline]
    pub fn read(header: Option<&'a [u8]>, data: &'a [u8]) -> Option<Self> {
        let (id, after_id) = match header.unwrap_or(data).split_first()? {
            (0, rest) => {
                rest.split_first_chunk().map(|(id, rest)| (SchemaId::Number(i32::from_be_bytes(*id)), rest))?
            }
            (1, rest) => rest.split_first_chunk().map(|(id, rest)| (SchemaId::Guid(Uuid::from_bytes(*id)), rest))?,
            _ => return None,
        };
        Some(Self { id, after_id, bare: header.map(|_| data) })
    }

    /// The path of the message and the payload, given the format of the schema.
    pub fn content(&self, format: Format) -> Result<(Cow<'static, [u32]>, &'a [u8]), BadPayload> {
        let mut rest = self.after_id;
        let path = if format == Format::Protobuf { read_path(&mut rest) } else { Some(FIRST_MESSAGE.into()) };
        let path = path.ok_or_else(|| BadPayload("no indexes of a Protobuf message follow the id".to_owned()))?;
        Ok((path, self.bare.unwrap_or(rest)))
    }
}

fn read_path(rest: &mut &[u8]) -> Option<Cow<'static, [u32]>> {
    match read_index(rest)? as usize {
        0 => Some(FIRST_MESSAGE.into()),
        count @ 1..=MAX_PAYLOAD_DEPTH => (0..count).map(|_| read_index(rest)).collect(),
        _ => None,
    }
}

fn read_index(rest: &mut &[u8]) -> Option<u32> {
    let last = rest.iter().take(4).position(|byte| byte & 0x80 == 0)?;
    let zigzag = rest.split_off(..=last)?.iter().rev().fold(0, |value, byte| value << 7 | u32::from(byte & 0x7f));
    (zigzag & 1 == 0).then_some(zigzag >> 1)
}

/// Appends the tag that precedes a payload.
pub fn write_tag(id: i32, format: Format, message: &[u32], out: &mut Vec<u8>) {
    out.push(0);
    out.extend(id.to_be_bytes());
    if format != Format::Protobuf {
        return;
    }
    let indexes = if message == FIRST_MESSAGE { &[] } else { message };
    for index in [indexes.len() as u32].iter().chain(indexes) {
        let mut zigzag = index << 1;
        while zigzag >= 0x80 {
            out.push(zigzag as u8 | 0x80);
            zigzag >>= 7;
        }
        out.push(zigzag as u8);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_has_the_bytes_of_confluents_serializers_before_the_payload_and_in_a_header() {
        for (format, message, tag) in [
            (Format::Avro, FIRST_MESSAGE, &[0, 0, 0, 1, 2][..]),
            (Format::Protobuf, FIRST_MESSAGE, &[0, 0, 0, 1, 2, 0]),
            (Format::Protobuf, &[1, 64], &[0, 0, 0, 1, 2, 4, 2, 0x80, 1]),
        ] {
            let mut written = Vec::new();
            write_tag(258, format, message, &mut written);
            assert_eq!(written, tag);
            written.push(b'x');
            for frame in [Frame::read(None, &written).unwrap(), Frame::read(Some(tag), b"x").unwrap()] {
                assert_eq!(frame.id, SchemaId::Number(258));
                assert_eq!(frame.content(format).unwrap(), (message.into(), &b"x"[..]));
            }
        }
        assert_eq!(Frame::read(Some(&[1; 17]), b"").unwrap().id, SchemaId::Guid(Uuid::from_bytes([1; 16])));
    }

    #[test]
    fn a_short_or_foreign_tag_and_an_endless_path_are_refused() {
        for data in [&b""[..], b"{}", &[0, 0, 0, 1], &[1; 16]] {
            assert!(Frame::read(None, data).is_none());
        }
        for path in [&[][..], &[1], &[4, 2], &[0xfe, 0xff, 0xff, 0x7f], &[0x80; 9]] {
            let data = [&[0, 0, 0, 0, 1], path].concat();
            assert!(Frame::read(None, &data).unwrap().content(Format::Protobuf).is_err());
        }
    }
}
