//! The description of bytes that are partly in the bucket, as one broker sends it to another.
//!
//! ```text
//! message  version i16 | array of pieces
//! piece    literal bytes | kind i8 | section, if the kind is 2 | extent, unless the kind is 0
//! section  object uuid | start uvarint | length uvarint
//! extent   start uvarint | length uvarint | CRC-32C i32
//! ```
//!
//! Kind 1 repeats the section of the previous extent. Arrays and bytes are those of Kafka's flexible messages.

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::codec::{Reader, Writer};
use weir_protocol::crc::crc32c;

const VERSION: i16 = 0;
const NO_EXTENT: i8 = 0;
const SAME_SECTION: i8 = 1;
const NEW_SECTION: i8 = 2;

/// The most bytes that the extents of one message may have.
pub const MAX_DESCRIBED_BYTES: usize = 256 << 20;

/// The range of an object that has the same readers. A reader downloads it whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Section {
    /// The object's random id.
    pub object: u128,
    /// The position in the object's content.
    pub start: u32,
    /// The size in bytes.
    pub length: u32,
}

/// A range of a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The section.
    pub section: Section,
    /// The position in the section.
    pub start: u32,
    /// The size in bytes.
    pub length: u32,
    /// The checksum of the bytes that the sender has.
    pub crc: u32,
}

/// Some literal bytes, followed by those of an extent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// The bytes that travel in the message.
    pub literal: Bytes,
    /// The bytes that travel through the bucket.
    pub extent: Option<Extent>,
}

impl Piece {
    /// The size of the bytes that it describes.
    pub fn size_bytes(&self) -> usize {
        self.literal.len() + self.extent.map_or(0, |extent| extent.length as usize)
    }
}

/// Encodes a message.
pub fn encode(pieces: &[Piece]) -> Bytes {
    let mut writer = Writer::flexible(Vec::new());
    let mut previous = None;
    writer.i16(VERSION);
    writer.array(pieces, |writer, piece| {
        writer.bytes(&piece.literal);
        let Some(Extent { section, start, length, crc }) = piece.extent else { return writer.i8(NO_EXTENT) };
        if previous.replace(section) == Some(section) {
            writer.i8(SAME_SECTION);
        } else {
            writer.i8(NEW_SECTION);
            writer.uuid(&Uuid::from_u128(section.object));
            writer.uvarint(section.start);
            writer.uvarint(section.length);
        }
        writer.uvarint(start);
        writer.uvarint(length);
        writer.i32(crc.cast_signed());
    });
    writer.freeze()
}

/// Decodes a message. `None` if it is malformed, of another version, or describes too many bytes.
pub fn decode(message: &Bytes) -> Option<Vec<Piece>> {
    let mut reader = Reader::flexible(message);
    reader.i16().ok().filter(|version| *version == VERSION)?;
    let mut pieces = Vec::new();
    let mut previous = None;
    for _ in 0..reader.count().ok()?? {
        let literal = message.slice_ref(reader.bytes("literal").ok()?);
        let extent = match reader.i8().ok()? {
            NO_EXTENT => None,
            SAME_SECTION => Some(read_extent(&mut reader, previous?)?),
            NEW_SECTION => {
                let section = *previous.insert(read_section(&mut reader)?);
                Some(read_extent(&mut reader, section)?)
            }
            _ => return None,
        };
        pieces.push(Piece { literal, extent });
    }
    reader.finish().ok()?;
    let described: usize = pieces.iter().filter_map(|piece| piece.extent).map(|it| it.length as usize).sum();
    (described <= MAX_DESCRIBED_BYTES).then_some(pieces)
}

fn read_section(reader: &mut Reader<'_>) -> Option<Section> {
    Some(Section {
        object: reader.uuid().ok()?.as_u128(),
        start: reader.uvarint().ok()?,
        length: reader.uvarint().ok()?,
    })
}

fn read_extent(reader: &mut Reader<'_>, section: Section) -> Option<Extent> {
    Some(Extent {
        section,
        start: reader.uvarint().ok()?,
        length: reader.uvarint().ok()?,
        crc: reader.i32().ok()?.cast_unsigned(),
    })
}

/// Joins the described bytes. `content_at` gives a section's content from an extent's start on. `None` if that is missing,
/// or has other bytes than the sender.
pub fn assemble<'a>(pieces: &[Piece], content_at: impl Fn(&Extent) -> Option<&'a [u8]>) -> Option<BytesMut> {
    let mut whole = BytesMut::with_capacity(pieces.iter().map(Piece::size_bytes).sum());
    for piece in pieces {
        whole.extend_from_slice(&piece.literal);
        if let Some(extent) = &piece.extent {
            let bytes = content_at(extent)?.get(..extent.length as usize);
            whole.extend_from_slice(bytes.filter(|bytes| crc32c(bytes) == extent.crc)?);
        }
    }
    Some(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces() -> Vec<Piece> {
        let section = Section { object: 7, start: 300, length: 6 };
        let extent = |start, bytes: &[u8]| Some(Extent { section, start, length: 3, crc: crc32c(bytes) });
        let all = [("<", extent(3, b"def")), ("", extent(0, b"abc")), (">", None)];
        all.into_iter().map(|(literal, extent)| Piece { literal: literal.into(), extent }).collect()
    }

    #[test]
    fn only_a_whole_message_of_this_version_decodes() {
        let message = encode(&pieces());
        assert_eq!(decode(&message), Some(pieces()));
        assert!((0..message.len()).all(|length| decode(&message.slice(..length)).is_none()));
        assert_eq!(decode(&Bytes::from_static(&[0, 1, 1])), None);
    }

    #[test]
    fn only_the_senders_bytes_are_assembled() {
        let from = |content: &'static str| assemble(&pieces(), |it| content.as_bytes().get(it.start as usize..));
        assert_eq!(from("abcdef").unwrap(), "<defabc>");
        assert_eq!([from("abcdeF"), from("abcde"), assemble(&pieces(), |_| None)], [None, None, None]);
    }
}
