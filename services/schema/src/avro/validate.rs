//! Checks that a payload is exactly one value. The broker runs this for each record: it allocates only for an error, and
//! the deepest value needs less than 256 KiB of stack. Logical types are checked as their underlying types.

use super::cursor::Cursor;
use super::fault::{Fault, deeper};
use super::types::{Kind, TypeId, Types};

pub(super) fn validate<'a>(types: &'a Types, root: TypeId, payload: &'a [u8]) -> Result<(), Fault<'a>> {
    let mut cursor = Cursor::new(payload);
    skip(types, root, &mut cursor, 0)?;
    cursor.finish()
}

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
        Kind::Union(branches) => skip(types, *cursor.one_of(branches)?, cursor, depth),
        Kind::Array(item) => {
            let depth = deeper(depth)?;
            cursor.items(|cursor| skip(types, *item, cursor, depth))
        }
        Kind::Map(value) => {
            let depth = deeper(depth)?;
            cursor.items(|cursor| {
                cursor.text()?;
                skip(types, *value, cursor, depth)
            })
        }
        Kind::Record(record) => {
            let depth = deeper(depth)?;
            cursor.count(record.fields.len() as u64)?;
            for field in &record.fields {
                skip(types, field.type_id, cursor, depth).map_err(|fault| fault.within(&field.name))?;
            }
            Ok(())
        }
    }
}
