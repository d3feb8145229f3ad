//! Kafka's primitive types as the records of internal topics use them: classic and compact strings, bytes, arrays, tags.
//!
//! Reading never allocates more than has arrived: lengths are checked against the remaining bytes first.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use thiserror::Error;
use weir_protocol::messages::StrBytes;

/// The reason why a record's key or value could not be read.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
pub enum RecordError {
    /// The bytes end inside a field.
    #[error("the record ends inside a field")]
    Truncated,
    /// A length that is negative though the field may not be null, or longer than the remaining bytes.
    #[error("a field of {field} has the impossible length {length}")]
    Length {
        /// Which field.
        field: &'static str,
        /// The length it claims.
        length: i64,
    },
    /// A string that is not UTF-8.
    #[error("a field of {field} is not UTF-8")]
    NotUtf8 {
        /// Which field.
        field: &'static str,
    },
    /// A number that stands for nothing.
    #[error("{field} has the unknown value {value}")]
    Value {
        /// Which field.
        field: &'static str,
        /// The number found.
        value: i64,
    },
    /// A version this broker cannot read.
    #[error("version {version} of {record} is not known")]
    Version {
        /// Which record.
        record: &'static str,
        /// The version found.
        version: i16,
    },
    /// A record without a key: no record of an internal topic lacks one.
    #[error("the record has no key")]
    NoKey,
}

/// Reads primitives from one record, in classic form, or in compact form if `flexible` is set.
pub(crate) struct Reader {
    bytes: Bytes,
    flexible: bool,
}

impl Reader {
    pub(crate) fn new(bytes: Bytes) -> Self {
        Reader { bytes, flexible: false }
    }

    /// Reads the version that leads a value, which must be in `0..=latest`. The value is flexible from `first_flexible` on.
    pub(crate) fn version(
        &mut self,
        record: &'static str,
        latest: i16,
        first_flexible: i16,
    ) -> Result<i16, RecordError> {
        let version = self.i16()?;
        if !(0..=latest).contains(&version) {
            return Err(RecordError::Version { record, version });
        }
        self.flexible = version >= first_flexible;
        Ok(version)
    }

    pub(crate) fn i8(&mut self) -> Result<i8, RecordError> {
        self.bytes.try_get_i8().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn i16(&mut self) -> Result<i16, RecordError> {
        self.bytes.try_get_i16().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn i32(&mut self) -> Result<i32, RecordError> {
        self.bytes.try_get_i32().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn i64(&mut self) -> Result<i64, RecordError> {
        self.bytes.try_get_i64().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn uuid(&mut self) -> Result<uuid::Uuid, RecordError> {
        self.bytes.try_get_u128().map(uuid::Uuid::from_u128).map_err(|_| RecordError::Truncated)
    }

    fn unsigned_varint(&mut self) -> Result<u32, RecordError> {
        let mut value = 0u32;
        for shift in (0..35).step_by(7) {
            let byte = self.bytes.try_get_u8().map_err(|_| RecordError::Truncated)?;
            value |= u32::from(byte & 0x7f).checked_shl(shift).unwrap_or(0);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(RecordError::Length { field: "a varint", length: 5 })
    }

    /// A length; -1 stands for null.
    fn length(&mut self, short: bool) -> Result<i64, RecordError> {
        if self.flexible {
            Ok(i64::from(self.unsigned_varint()?) - 1)
        } else if short {
            Ok(i64::from(self.i16()?))
        } else {
            Ok(i64::from(self.i32()?))
        }
    }

    /// The next `length` bytes, which stay unread.
    fn peek(&self, field: &'static str, length: i64) -> Result<&[u8], RecordError> {
        let bytes = usize::try_from(length).ok().and_then(|wanted| self.bytes.get(..wanted));
        bytes.ok_or(RecordError::Length { field, length })
    }

    fn take(&mut self, field: &'static str, length: i64) -> Result<Bytes, RecordError> {
        let length = self.peek(field, length)?.len();
        Ok(self.bytes.split_to(length))
    }

    /// Gives the next `length` bytes to `copy`: a record outlives its batch, and must not keep the batch alive.
    fn text<T>(&mut self, field: &'static str, length: i64, copy: impl FnOnce(&str) -> T) -> Result<T, RecordError> {
        let text = std::str::from_utf8(self.peek(field, length)?).map_err(|_| RecordError::NotUtf8 { field })?;
        let (length, copied) = (text.len(), copy(text));
        self.bytes.advance(length);
        Ok(copied)
    }

    /// A string as an id that copies its text.
    pub(crate) fn id<T: for<'a> From<&'a str>>(&mut self, field: &'static str) -> Result<T, RecordError> {
        let length = self.length(true)?;
        self.text(field, length, |text| T::from(text))
    }

    pub(crate) fn nullable_string(&mut self, field: &'static str) -> Result<Option<StrBytes>, RecordError> {
        match self.length(true)? {
            ..0 => Ok(None),
            0 => Ok(Some(StrBytes::new())),
            length => self.text(field, length, |text| Some(StrBytes::from_string(text.to_owned()))),
        }
    }

    pub(crate) fn string(&mut self, field: &'static str) -> Result<StrBytes, RecordError> {
        self.nullable_string(field)?.ok_or(RecordError::Length { field, length: -1 })
    }

    pub(crate) fn bytes(&mut self, field: &'static str) -> Result<Bytes, RecordError> {
        let length = self.length(false)?;
        Ok(Bytes::copy_from_slice(&self.take(field, length)?))
    }

    /// Skips bytes that may be null. Returns their number.
    pub(crate) fn skip_nullable_bytes(&mut self, field: &'static str) -> Result<usize, RecordError> {
        let length = self.length(false)?;
        Ok(self.take(field, length.max(0))?.len())
    }

    /// An array; null counts as empty. It grows as elements are read: a large count alone allocates nothing.
    pub(crate) fn array<T>(
        &mut self,
        field: &'static str,
        mut element: impl FnMut(&mut Reader) -> Result<T, RecordError>,
    ) -> Result<Vec<T>, RecordError> {
        let length = self.length(false)?;
        if length < -1 || length > self.bytes.len() as i64 {
            return Err(RecordError::Length { field, length });
        }
        (0..length).map(|_| element(self)).collect()
    }

    /// Skips the tagged fields at the end of a flexible structure.
    pub(crate) fn skip_tags(&mut self) -> Result<(), RecordError> {
        self.tagged_fields(|_, _| Ok(()))
    }

    /// Reads the tagged fields at the end of a flexible structure. `known` gets each tag and a reader of its bytes.
    pub(crate) fn tagged_fields(
        &mut self,
        mut known: impl FnMut(u32, &mut Reader) -> Result<(), RecordError>,
    ) -> Result<(), RecordError> {
        if !self.flexible {
            return Ok(());
        }
        for _ in 0..self.unsigned_varint()? {
            let tag = self.unsigned_varint()?;
            let size = i64::from(self.unsigned_varint()?);
            let mut field = Reader { bytes: self.take("a tagged field", size)?, flexible: true };
            known(tag, &mut field)?;
        }
        Ok(())
    }
}

/// Writes primitives of one record in its classic form; the compact form has writers of its own.
pub(crate) fn put_string(out: &mut BytesMut, text: &str) {
    // Ids and topic names arrived with 16-bit lengths, or were bounded by the operation that made them.
    debug_assert!(text.len() <= i16::MAX as usize);
    out.put_i16(text.len() as i16);
    out.put_slice(text.as_bytes());
}

pub(crate) fn put_nullable_string(out: &mut BytesMut, text: Option<&str>) {
    match text {
        Some(text) => put_string(out, text),
        None => out.put_i16(-1),
    }
}

pub(crate) fn put_bytes(out: &mut BytesMut, bytes: &[u8]) {
    out.put_i32(bytes.len() as i32);
    out.put_slice(bytes);
}

pub(crate) fn put_unsigned_varint(out: &mut BytesMut, mut value: u32) {
    while value >= 0x80 {
        out.put_u8((value as u8 & 0x7f) | 0x80);
        value >>= 7;
    }
    out.put_u8(value as u8);
}

pub(crate) fn put_compact_string(out: &mut BytesMut, text: &str) {
    put_compact_bytes(out, text.as_bytes());
}

pub(crate) fn put_compact_nullable_string(out: &mut BytesMut, text: Option<&str>) {
    match text {
        Some(text) => put_compact_string(out, text),
        None => put_unsigned_varint(out, 0),
    }
}

pub(crate) fn put_compact_bytes(out: &mut BytesMut, bytes: &[u8]) {
    put_unsigned_varint(out, bytes.len() as u32 + 1);
    out.put_slice(bytes);
}

pub(crate) fn put_compact_array<T>(
    out: &mut BytesMut,
    elements: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
    mut put: impl FnMut(&mut BytesMut, T),
) {
    let elements = elements.into_iter();
    put_unsigned_varint(out, elements.len() as u32 + 1);
    elements.for_each(|element| put(out, element));
}

/// Begins the tagged fields at the end of a flexible structure. There are none until some are added.
pub(crate) fn put_tags(out: &mut BytesMut) -> Tags<'_> {
    out.put_u8(0);
    Tags { count_at: out.len() - 1, out }
}

/// Writes tagged fields in place. They are added in the order of their tags.
pub(crate) struct Tags<'a> {
    out: &'a mut BytesMut,
    /// Position of their number, which takes one byte: no structure has 128 fields.
    count_at: usize,
}

impl Tags<'_> {
    /// Adds a field, unless it has its default value: then `value` is `None`.
    pub(crate) fn with<T>(self, tag: u32, value: Option<T>, put: impl FnOnce(&mut BytesMut, T)) -> Self {
        let Some(value) = value else { return self };
        self.out[self.count_at] += 1;
        put_unsigned_varint(self.out, tag);
        let start = self.out.len();
        put(self.out, value);
        // The length is known only now, and moves in front of the field.
        let length = self.out.len() - start;
        put_unsigned_varint(self.out, length as u32);
        let written = &mut self.out[start..];
        written.rotate_right(written.len() - length);
        self
    }
}
