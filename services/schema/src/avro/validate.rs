//! Checks that a payload is exactly one value. The broker runs this for each record: it allocates only for an error, and
//! the deepest value needs less than 256 KiB of stack. Logical types are checked as their underlying types.

use super::cursor::Cursor;
use super::fault::{Fault, deeper};
use super::types::{Field, Kind, TypeId, Types};

pub(super) fn validate<'a>(types: &'a Types, root: TypeId, payload: &'a [u8]) -> Result<(), Fault<'a>> {
    let mut cursor = Cursor::new(payload);
    skip(types, root, &mut cursor, 0)?;
    cursor.finish()
}

/// Reads one value. It is inlined into the loops over fields and items, because a call costs more than a scalar does.
#[inline(always)]
pub(super) fn skip<'a>(types: &'a Types, id: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
    match &types[id].kind {
        Kind::Null => Ok(()),
        Kind::Boolean => cursor.boolean().map(drop),
        Kind::Int => cursor.int().map(drop),
        Kind::Long => cursor.long().map(drop),
        Kind::Float => cursor.take(size_of::<f32>()).map(drop),
        Kind::Double => cursor.take(size_of::<f64>()).map(drop),
        Kind::Bytes => cursor.bytes().map(drop),
        Kind::String => cursor.text().map(drop),
        Kind::Fixed(size) => cursor.take(*size).map(drop),
        Kind::Enum(choices) => cursor.one_of(&choices.symbols).map(drop),
        Kind::Union(branches) => union(types, branches, cursor, depth),
        Kind::Array(item) => array(types, *item, cursor, depth),
        Kind::Map(value) => map(types, *value, cursor, depth),
        Kind::Record(it) => record(types, &it.fields, cursor, depth),
    }
}

fn union<'a>(types: &'a Types, branches: &'a [TypeId], cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
    skip(types, *cursor.one_of(branches)?, cursor, depth)
}

fn array<'a>(types: &'a Types, item: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
    let depth = deeper(depth)?;
    cursor.items(|cursor| skip(types, item, cursor, depth))
}

fn map<'a>(types: &'a Types, value: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
    let depth = deeper(depth)?;
    cursor.items(|cursor| {
        cursor.text()?;
        skip(types, value, cursor, depth)
    })
}

fn record<'a>(types: &'a Types, fields: &'a [Field], cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
    let depth = deeper(depth)?;
    cursor.count(fields.len() as u64)?;
    for field in fields {
        skip(types, field.type_id, cursor, depth).map_err(|fault| fault.within(&field.name))?;
    }
    Ok(())
}
