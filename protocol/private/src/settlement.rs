//! Changes of a share partition that no member makes: purges, marks on dead letters, and redrives.
//!
//! ```text
//! settlement  0 i8  offset i64  |  4 i8  offset i64  |  8 i8  log i32  is_sweep bool  [letter]
//! letter      offset i64  written_ms i64  record i64  key i32
//! outcome     0 i8  |  2 i8  [offset i64]  |  3 i8
//! ```
//!
//! All are in compact form.

use std::num::NonZeroU32;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::crc::crc32c;

/// Most unfinished records of a share partition, and so most unsettled letters before a settled one.
pub const MAX_UNFINISHED: usize = 2_000_000;
/// Most letters in a [`Revival`].
pub const MAX_REVIVED_LETTERS: usize = 10_000;
const MAX_BYTES: usize = 16 + MAX_REVIVED_LETTERS * 28;

/// The hash by which a queue keeps the order of a key. It is stored, so it never changes.
pub fn key_hash(key: &[u8]) -> NonZeroU32 {
    NonZeroU32::new(crc32c(key)).unwrap_or(NonZeroU32::MIN)
}

/// Dead letters whose records become available again. They are in one partition of a dead-letter topic.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Revival {
    /// A hash of that partition's name and its topic's id.
    pub log: u32,
    /// Whether all earlier letters of the share partition are dealt with, as in a redrive of all letters.
    pub is_sweep: bool,
    /// In ascending order.
    pub letters: Vec<RevivedLetter>,
}

/// One letter of a [`Revival`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RevivedLetter {
    /// Its offset in the dead-letter topic.
    pub offset: i64,
    /// Its timestamp, which tells it from another letter at that offset.
    pub written_ms: i64,
    /// The offset of its record.
    pub record: i64,
    /// The [`key_hash`] of its record, if that has a key.
    pub key: Option<NonZeroU32>,
}

/// A change that the partition's leader applies to its live state. Each may be repeated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Settlement {
    /// Finishes all records before this offset, and resets the counts. Later records keep their state.
    Purge(i64),
    /// Finishes the record at this offset.
    Discard(i64),
    /// Makes finished records available again, once for each letter.
    Revive(Revival),
}

impl Settlement {
    /// The offset that the log must have reached.
    pub fn required_end(&self) -> i64 {
        match self {
            Self::Purge(end) => *end,
            Self::Discard(offset) => offset.saturating_add(1),
            Self::Revive(revival) => revival.letters.iter().map(|it| it.record.saturating_add(1)).fold(0, i64::max),
        }
    }

    /// The tagged field.
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Purge(end) => encode(0, |out| out.i64(*end)),
            Self::Discard(offset) => encode(4, |out| out.i64(*offset)),
            Self::Revive(Revival { log, is_sweep, letters }) => encode(8, |out| {
                out.i32(log.cast_signed());
                out.bool(*is_sweep);
                out.array(letters, |out, letter| {
                    [letter.offset, letter.written_ms, letter.record].into_iter().for_each(|number| out.i64(number));
                    out.i32(letter.key.map_or(0, NonZeroU32::get).cast_signed());
                });
            }),
        }
    }

    /// Reads the tagged field.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let reader = &mut Reader::flexible(&bytes[..bytes.len().min(MAX_BYTES)]);
        let letter = |it: &mut Reader<'_>| {
            Ok(RevivedLetter {
                offset: offset(it)?,
                written_ms: it.i64()?,
                record: offset(it)?,
                key: NonZeroU32::new(it.i32()?.cast_unsigned()),
            })
        };
        Ok(match reader.i8()? {
            0 => Self::Purge(offset(reader)?),
            4 => Self::Discard(offset(reader)?),
            8 => Self::Revive(Revival {
                log: reader.i32()?.cast_unsigned(),
                is_sweep: reader.bool()?,
                letters: reader.array_or_empty(letter)?,
            }),
            code => return Err(ReadError::Value { field: "the action", value: code.into() }),
        })
    }
}

/// The outcome of a [`Settlement`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Settled {
    /// The change is stored.
    Done,
    /// The same, but the letters at these offsets had been discarded or revived before.
    Repeated(Vec<i64>),
    /// Nothing has changed, because the state cannot hold so many unfinished records.
    Full,
}

impl Settled {
    /// The tagged field.
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Done => encode(0, |_| {}),
            Self::Repeated(offsets) => encode(2, |out| out.array(offsets, |out, offset| out.i64(*offset))),
            Self::Full => encode(3, |_| {}),
        }
    }

    /// Reads the tagged field.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let reader = &mut Reader::flexible(bytes);
        Ok(match reader.i8()? {
            0 => Self::Done,
            2 => Self::Repeated(reader.array_or_empty(offset)?),
            3 => Self::Full,
            code => return Err(ReadError::Value { field: "the outcome", value: code.into() }),
        })
    }
}

fn encode(code: i8, put: impl FnOnce(&mut Writer)) -> Bytes {
    let mut out = Writer::flexible(Vec::new());
    out.i8(code);
    put(&mut out);
    out.freeze()
}

fn offset(reader: &mut Reader<'_>) -> Result<i64, ReadError> {
    match reader.i64()? {
        value if (0..i64::MAX).contains(&value) => Ok(value),
        value => Err(ReadError::Value { field: "an offset", value }),
    }
}
