//! The values of a file, by the ids of their fields.

use weir_schema::avro::{Cursor, write_bytes, write_long};

use super::{Shape, Unreadable};

const MAX_DEPTH: usize = 16;
/// Values in one record of a file: enough for all statistics of 10,000 columns.
const MAX_VALUES: usize = 1 << 18;
/// Nulls and records take no bytes. This bound keeps the work in proportion to the input.
const MAX_VALUES_PER_BYTE: usize = 4;

/// A value. That of a union is the value of its branch.
pub(crate) enum Datum<'a> {
    Null,
    Number(i64),
    Bytes(&'a [u8]),
    Array(Vec<Datum<'a>>),
    Record(Vec<(i32, Datum<'a>)>),
}

impl<'a> Datum<'a> {
    /// Reads one record of a file.
    pub(crate) fn read(from: &mut Cursor<'a>, shape: &Shape) -> Result<Self, Unreadable> {
        let before = from.bytes_left();
        let mut values = 0;
        let record = Self::value(from, shape, 0, &mut values)?;
        if values > (before - from.bytes_left()) * MAX_VALUES_PER_BYTE {
            return Err(Unreadable::TooLarge);
        }
        Ok(record)
    }

    fn value(from: &mut Cursor<'a>, shape: &Shape, depth: usize, values: &mut usize) -> Result<Self, Unreadable> {
        *values += 1;
        if depth > MAX_DEPTH || *values > MAX_VALUES {
            return Err(Unreadable::TooLarge);
        }
        Ok(match shape {
            Shape::Null => Self::Null,
            Shape::Number => Self::Number(from.long()?),
            Shape::Bytes => Self::Bytes(from.bytes()?),
            Shape::Fixed(length) => Self::Bytes(from.take(*length)?),
            Shape::Union(branches) => {
                let branch = branches.get(from.length()?).ok_or(Unreadable::Malformed("union"))?;
                Self::value(from, branch, depth + 1, values)?
            }
            Shape::Array(shape) => {
                let mut items = Vec::new();
                from.items(|from| Self::value(from, shape, depth + 1, values).map(|item| items.push(item)))?;
                Self::Array(items)
            }
            Shape::Record(fields) => {
                let fields = fields.iter().map(|(id, shape)| Ok((*id, Self::value(from, shape, depth + 1, values)?)));
                Self::Record(fields.collect::<Result<_, Unreadable>>()?)
            }
        })
    }

    /// The field with this id, or null.
    pub(crate) fn field(&self, id: i32) -> &Self {
        let Self::Record(fields) = self else { return &Self::Null };
        fields.iter().find(|field| field.0 == id).map_or(&Self::Null, |field| &field.1)
    }

    pub(crate) fn optional<N: TryFrom<i64>>(&self, id: i32) -> Result<Option<N>, Unreadable> {
        match self.field(id) {
            Self::Null => Ok(None),
            Self::Number(number) => N::try_from(*number).map(Some).map_err(|_| Unreadable::Field(id)),
            _ => Err(Unreadable::Field(id)),
        }
    }

    pub(crate) fn number<N: TryFrom<i64>>(&self, id: i32) -> Result<N, Unreadable> {
        self.optional(id)?.ok_or(Unreadable::Field(id))
    }

    pub(crate) fn text(&self, id: i32) -> Result<&'a str, Unreadable> {
        let Self::Bytes(bytes) = self.field(id) else { return Err(Unreadable::Field(id)) };
        str::from_utf8(bytes).map_err(|_| Unreadable::Field(id))
    }

    /// Encodes the fields that `shape` has. Each of its unions must be null and one other type, in this order.
    pub(crate) fn encode(&self, shape: &Shape) -> Result<Vec<u8>, Unreadable> {
        let mut out = Vec::new();
        self.put(shape, 0, &mut out)?;
        Ok(out)
    }

    fn put(&self, shape: &Shape, id: i32, out: &mut Vec<u8>) -> Result<(), Unreadable> {
        match (shape, self) {
            (Shape::Union(_), Self::Null) => write_long(0, out),
            (Shape::Union(branches), _) => {
                write_long(1, out);
                self.put(&branches[1], id, out)?;
            }
            (Shape::Number, Self::Number(number)) => write_long(*number, out),
            (Shape::Bytes, Self::Bytes(bytes)) => write_bytes(bytes, out),
            (Shape::Fixed(length), Self::Bytes(bytes)) if bytes.len() == *length => out.extend_from_slice(bytes),
            (Shape::Array(shape), Self::Array(items)) => {
                if !items.is_empty() {
                    write_long(items.len() as i64, out);
                }
                items.iter().try_for_each(|item| item.put(shape, id, out))?;
                write_long(0, out);
            }
            (Shape::Record(fields), Self::Record(_)) => {
                fields.iter().try_for_each(|(id, shape)| self.field(*id).put(shape, *id, out))?;
            }
            _ => return Err(Unreadable::Field(id)),
        }
        Ok(())
    }
}

/// Writes a union of null and a number.
pub(crate) fn put_optional(out: &mut Vec<u8>, number: Option<i64>) {
    write_long(number.is_some().into(), out);
    if let Some(number) = number {
        write_long(number, out);
    }
}
