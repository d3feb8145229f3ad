//! Values in Avro's binary encoding.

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
            (Shape::Union(_), Self::Null) => put_long(out, 0),
            (Shape::Union(branches), _) => {
                put_long(out, 1);
                self.put(&branches[1], id, out)?;
            }
            (Shape::Number, Self::Number(number)) => put_long(out, *number),
            (Shape::Bytes, Self::Bytes(bytes)) => put_bytes(out, bytes),
            (Shape::Fixed(length), Self::Bytes(bytes)) if bytes.len() == *length => out.extend_from_slice(bytes),
            (Shape::Array(shape), Self::Array(items)) => {
                if !items.is_empty() {
                    put_long(out, items.len() as i64);
                }
                items.iter().try_for_each(|item| item.put(shape, id, out))?;
                put_long(out, 0);
            }
            (Shape::Record(fields), Self::Record(_)) => {
                fields.iter().try_for_each(|(id, shape)| self.field(*id).put(shape, *id, out))?;
            }
            _ => return Err(Unreadable::Field(id)),
        }
        Ok(())
    }
}

pub(crate) fn put_long(out: &mut Vec<u8>, number: i64) {
    let mut rest = ((number << 1) ^ (number >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// Writes a union of null and a number.
pub(crate) fn put_optional(out: &mut Vec<u8>, number: Option<i64>) {
    put_long(out, number.is_some().into());
    if let Some(number) = number {
        put_long(out, number);
    }
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_long(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

pub(crate) struct Decoder<'a> {
    rest: &'a [u8],
    /// The values of the current record so far.
    values: usize,
}

impl<'a> Decoder<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, values: 0 }
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    pub(super) fn take(&mut self, length: usize) -> Result<&'a [u8], Unreadable> {
        self.rest.split_off(..length).ok_or(Unreadable::Malformed("end"))
    }

    fn long(&mut self) -> Result<i64, Unreadable> {
        let mut value = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.take(1)?[0];
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((value >> 1) as i64 ^ -((value & 1) as i64));
            }
        }
        Err(Unreadable::Malformed("number"))
    }

    pub(super) fn length(&mut self) -> Result<usize, Unreadable> {
        self.long()?.try_into().map_err(|_| Unreadable::Malformed("length"))
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8], Unreadable> {
        let length = self.length()?;
        self.take(length)
    }

    /// Calls `item` for each item of an array or a map. A negative count is followed by the size of its block.
    pub(super) fn items(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<(), Unreadable>,
    ) -> Result<(), Unreadable> {
        loop {
            let count = self.long()?;
            if count == 0 {
                return Ok(());
            }
            if count < 0 {
                self.length()?;
            }
            (0..count.unsigned_abs()).try_for_each(|_| item(self))?;
        }
    }

    /// Reads one record of a file.
    pub(crate) fn record(&mut self, shape: &Shape) -> Result<Datum<'a>, Unreadable> {
        let before = self.rest.len();
        self.values = 0;
        let record = self.value(shape, 0)?;
        if self.values > (before - self.rest.len()) * MAX_VALUES_PER_BYTE {
            return Err(Unreadable::TooLarge);
        }
        Ok(record)
    }

    fn value(&mut self, shape: &Shape, depth: usize) -> Result<Datum<'a>, Unreadable> {
        self.values += 1;
        if depth > MAX_DEPTH || self.values > MAX_VALUES {
            return Err(Unreadable::TooLarge);
        }
        Ok(match shape {
            Shape::Null => Datum::Null,
            Shape::Number => Datum::Number(self.long()?),
            Shape::Bytes => Datum::Bytes(self.bytes()?),
            Shape::Fixed(length) => Datum::Bytes(self.take(*length)?),
            Shape::Union(branches) => {
                let branch = branches.get(self.length()?).ok_or(Unreadable::Malformed("union"))?;
                self.value(branch, depth + 1)?
            }
            Shape::Array(shape) => {
                let mut items = Vec::new();
                self.items(|from| from.value(shape, depth + 1).map(|item| items.push(item)))?;
                Datum::Array(items)
            }
            Shape::Record(fields) => {
                let values = fields.iter().map(|(id, shape)| Ok((*id, self.value(shape, depth + 1)?)));
                Datum::Record(values.collect::<Result<_, _>>()?)
            }
        })
    }
}
