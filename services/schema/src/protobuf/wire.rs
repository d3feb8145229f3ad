//! The fields of a payload that `validate` has accepted.

use std::iter;

use prost_reflect::Kind;

use super::validate::{DELIMITED, FIXED32, FIXED64, GROUP_END, GROUP_START, VARINT, delimited, tag, take, varint};

/// A value without its type. The default is that of every type.
#[derive(Clone, Copy, Default)]
pub(super) struct Raw<'a> {
    pub(super) bits: u64,
    /// The content of a string, a message, a group or a packed list.
    pub(super) content: Option<&'a [u8]>,
}

impl<'a> Raw<'a> {
    #[inline]
    pub(super) fn bytes(self) -> &'a [u8] {
        self.content.unwrap_or_default()
    }

    /// The numbers and values of a message's fields.
    #[inline]
    pub(super) fn fields(self) -> impl Iterator<Item = (u32, Self)> {
        let mut rest = self.bytes();
        iter::from_fn(move || {
            let (number, wire_type) = tag(&mut rest).ok()?;
            Some((number, read(wire_type, &mut rest)?))
        })
    }

    /// The last value of a message's field, or its default.
    pub(super) fn field(self, number: u32) -> Self {
        self.fields().filter(|(found, _)| *found == number).last().unwrap_or_default().1
    }

    /// The items, if this value of a repeated field is packed.
    pub(super) fn unpacked(self, kind: &Kind) -> Option<impl Iterator<Item = Self>> {
        let wire_type = match kind {
            Kind::String | Kind::Bytes | Kind::Message(_) => return None,
            Kind::Float | Kind::Fixed32 | Kind::Sfixed32 => FIXED32,
            Kind::Double | Kind::Fixed64 | Kind::Sfixed64 => FIXED64,
            _ => VARINT,
        };
        let mut rest = self.content?;
        Some(iter::from_fn(move || read(wire_type, &mut rest)))
    }
}

/// Reads the value that follows a tag.
#[inline(always)]
pub(super) fn read<'a>(wire_type: u32, rest: &mut &'a [u8]) -> Option<Raw<'a>> {
    let (bits, content) = match wire_type {
        VARINT => (varint(rest).ok()?, None),
        FIXED32 => (u32::from_le_bytes(take(rest, 4).ok()?.try_into().ok()?).into(), None),
        FIXED64 => (u64::from_le_bytes(take(rest, 8).ok()?.try_into().ok()?), None),
        DELIMITED => (0, Some(delimited(rest).ok()?)),
        GROUP_START => (0, Some(group(rest)?)),
        _ => return None,
    };
    Some(Raw { bits, content })
}

fn group<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let whole = *rest;
    loop {
        let length = whole.len() - rest.len();
        match tag(rest).ok()? {
            (_, GROUP_END) => return Some(&whole[..length]),
            (_, wire_type) => read(wire_type, rest)?,
        };
    }
}
