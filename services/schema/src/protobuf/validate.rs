//! Checks a payload in one pass, which allocates only to word a refusal.
//!
//! A field that the schema lacks passes if it is well-formed, and so does an unknown value of an enum: every reader accepts
//! both, and programs pass them on. A known field with another wire type is refused, since readers would lose its value.
//! The content of an `Any` counts as bytes. A string that its edition does not verify may hold any bytes, until it is
//! converted to JSON or to a row.

use super::limits::MAX_MEMBERS;
use super::tables::{Content, Field, Table, Tables};
use crate::limits::MAX_PAYLOAD_DEPTH;
use crate::terms::BadPayload;
use crate::utf8;

// The wire types.
pub(super) const VARINT: u32 = 0;
pub(super) const FIXED64: u32 = 1;
pub(super) const DELIMITED: u32 = 2;
pub(super) const GROUP_START: u32 = 3;
pub(super) const GROUP_END: u32 = 4;
pub(super) const FIXED32: u32 = 5;

/// Checks that `payload` is a message of `table` that can be converted, and returns the number of its values. A record's message has `depth` 1.
pub(super) fn count_values(tables: &Tables, table: &Table, payload: &[u8], depth: usize) -> Result<usize, BadPayload> {
    walk(tables, table, payload, depth, true).map(|walk| walk.values)
}

/// Checks that `payload` is a valid record of `table`, and returns the number of the fields that the schema lacks.
pub(super) fn count_unknown(tables: &Tables, table: &Table, payload: &[u8]) -> Result<usize, BadPayload> {
    walk(tables, table, payload, 1, false).map(|walk| walk.unknown)
}

fn walk<'a>(
    tables: &'a Tables,
    table: &'a Table,
    payload: &[u8],
    depth: usize,
    needs_text: bool,
) -> Result<Walk<'a>, BadPayload> {
    let mut walk = Walk { tables, needs_text, values: 0, unknown: 0, place: None };
    match walk.message(table, payload, depth) {
        Ok(()) => Ok(walk),
        Err(fault) => Err(refusal(table, walk.place, fault)),
    }
}

#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error("the bytes end in the middle of a value")]
    Truncated,
    #[error("a number has more than 64 bits")]
    LongVarint,
    #[error("the tag of a field is invalid")]
    Tag,
    #[error("the wire type does not fit the field's type")]
    WireType,
    #[error("the string is not UTF-8")]
    Utf8,
    #[error("the required field is missing")]
    Missing,
    #[error("messages are nested more than {MAX_PAYLOAD_DEPTH} deep")]
    Deep,
}

struct Walk<'a> {
    tables: &'a Tables,
    /// Whether every string must be UTF-8, whatever its features say.
    needs_text: bool,
    values: usize,
    unknown: usize,
    /// The innermost message and field number around a fault.
    place: Option<(&'a Table, u32)>,
}

impl<'a> Walk<'a> {
    fn message(&mut self, table: &'a Table, mut content: &[u8], depth: usize) -> Result<(), Fault> {
        self.fields(table, &mut content, None, depth)
    }

    #[cold]
    fn group(&mut self, table: &'a Table, rest: &mut &[u8], number: u32, depth: usize) -> Result<(), Fault> {
        self.fields(table, rest, Some(number), depth)
    }

    /// Reads to the end of `rest`, or to the end of the group with the number `group`. It is inlined, so that the loop of a
    /// message has no test for groups.
    #[inline(always)]
    fn fields(&mut self, table: &'a Table, rest: &mut &[u8], group: Option<u32>, depth: usize) -> Result<(), Fault> {
        if depth > MAX_PAYLOAD_DEPTH {
            return Err(Fault::Deep);
        }
        let mut seen = [0_u64; MAX_MEMBERS.div_ceil(64)];
        while group.is_some() || !rest.is_empty() {
            let (number, wire_type) = tag(rest)?;
            if wire_type == GROUP_END && group == Some(number) {
                break;
            }
            let outcome = match table.field(number) {
                Some(field) => {
                    if let Some(index) = field.required {
                        seen[usize::from(index / 64)] |= 1 << (index % 64);
                    }
                    self.known(field, number, wire_type, rest, depth)
                }
                None => self.unknown(number, wire_type, rest, depth),
            };
            outcome.map_err(|fault| self.locate(fault, table, number))?;
        }
        match (0..table.required.len()).find(|index| seen[index / 64] & (1 << (index % 64)) == 0) {
            Some(index) => Err(self.locate(Fault::Missing, table, table.required[index])),
            None => Ok(()),
        }
    }

    #[inline(always)]
    fn known(
        &mut self,
        field: &Field,
        number: u32,
        wire_type: u32,
        rest: &mut &[u8],
        depth: usize,
    ) -> Result<(), Fault> {
        self.values += 1;
        match (field.content, wire_type) {
            (Content::Varint, VARINT) => varint(rest).map(drop),
            (Content::Fixed32, FIXED32) => take(rest, 4).map(drop),
            (Content::Fixed64, FIXED64) => take(rest, 8).map(drop),
            (Content::Bytes, DELIMITED) => delimited(rest).map(drop),
            (Content::UnverifiedString, DELIMITED) if !self.needs_text => delimited(rest).map(drop),
            (Content::String | Content::UnverifiedString, DELIMITED) => {
                if utf8::is_valid(delimited(rest)?) {
                    Ok(())
                } else {
                    Err(Fault::Utf8)
                }
            }
            (Content::Message(index), DELIMITED) => self.message(self.tables.get(index), delimited(rest)?, depth + 1),
            (Content::Group(index), GROUP_START) => self.group(self.tables.get(index), rest, number, depth + 1),
            (Content::Varint, DELIMITED) if field.repeated => self.packed(rest, |it| varint(it).map(drop)),
            (Content::Fixed32, DELIMITED) if field.repeated => self.packed(rest, |it| take(it, 4).map(drop)),
            (Content::Fixed64, DELIMITED) if field.repeated => self.packed(rest, |it| take(it, 8).map(drop)),
            _ => Err(Fault::WireType),
        }
    }

    fn packed(&mut self, rest: &mut &[u8], skip: impl Fn(&mut &[u8]) -> Result<(), Fault>) -> Result<(), Fault> {
        let mut items = delimited(rest)?;
        while !items.is_empty() {
            skip(&mut items)?;
            self.values += 1;
        }
        Ok(())
    }

    fn unknown(&mut self, number: u32, wire_type: u32, rest: &mut &[u8], depth: usize) -> Result<(), Fault> {
        self.values += 1;
        self.unknown += 1;
        match wire_type {
            VARINT => varint(rest).map(drop),
            FIXED32 => take(rest, 4).map(drop),
            FIXED64 => take(rest, 8).map(drop),
            DELIMITED => delimited(rest).map(drop),
            GROUP_START if depth >= MAX_PAYLOAD_DEPTH => Err(Fault::Deep),
            GROUP_START => loop {
                match tag(rest)? {
                    (inner, GROUP_END) if inner == number => return Ok(()),
                    (inner, wire_type) => self.unknown(inner, wire_type, rest, depth + 1)?,
                }
            },
            _ => Err(Fault::Tag),
        }
    }

    #[cold]
    fn locate(&mut self, fault: Fault, table: &'a Table, number: u32) -> Fault {
        self.place.get_or_insert((table, number));
        fault
    }
}

#[cold]
fn refusal(root: &Table, place: Option<(&Table, u32)>, fault: Fault) -> BadPayload {
    let Some((Table { descriptor: message, .. }, number)) = place else {
        return BadPayload(format!("{}: {fault}", root.descriptor.full_name()));
    };
    BadPayload(match message.get_field(number) {
        Some(field) => format!("{}: {fault}", field.full_name()),
        None => format!("field {number} of {}: {fault}", message.full_name()),
    })
}

/// Reads the number and the wire type of a field.
#[inline]
pub(super) fn tag(rest: &mut &[u8]) -> Result<(u32, u32), Fault> {
    match u32::try_from(varint(rest)?) {
        Ok(tag) if tag >> 3 != 0 => Ok((tag >> 3, tag & 7)),
        _ => Err(Fault::Tag),
    }
}

#[inline]
pub(super) fn varint(rest: &mut &[u8]) -> Result<u64, Fault> {
    // Most tags and lengths take one byte.
    if let [byte @ ..0x80, after @ ..] = *rest {
        *rest = after;
        return Ok(u64::from(*byte));
    }
    long_varint(rest)
}

fn long_varint(rest: &mut &[u8]) -> Result<u64, Fault> {
    let mut value = 0;
    for index in 0..10 {
        let byte = *rest.get(index).ok_or(Fault::Truncated)?;
        value |= u64::from(byte & 0x7f) << (7 * index);
        // The tenth byte has room for one bit.
        if byte < 0x80 && (index < 9 || byte < 2) {
            *rest = &rest[index + 1..];
            return Ok(value);
        }
    }
    Err(Fault::LongVarint)
}

#[inline]
pub(super) fn delimited<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], Fault> {
    let length = usize::try_from(varint(rest)?).map_err(|_| Fault::Truncated)?;
    take(rest, length)
}

#[inline]
pub(super) fn take<'a>(rest: &mut &'a [u8], length: usize) -> Result<&'a [u8], Fault> {
    rest.split_off(..length).ok_or(Fault::Truncated)
}
