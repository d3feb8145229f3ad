//! Reads primitive types from the front of a slice.
//!
//! Every read is checked against the end, and every length against the bytes that are left. So no input causes a
//! panic, or an allocation for elements that have not arrived.

use kafka_protocol::protocol::StrBytes;
use thiserror::Error;
use uuid::Uuid;

/// Why bytes are not what their schema says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ReadError {
    /// The bytes, or the tagged field around the read, end too early.
    #[error("at least {needed} bytes are needed and {left} are left")]
    Short {
        /// Bytes that the field takes at least.
        needed: usize,
        /// Bytes left.
        left: usize,
    },
    /// Something follows the last field.
    #[error("{left} bytes are left over")]
    Trailing {
        /// Bytes left over.
        left: usize,
    },
    /// A negative length other than -1, which stands for null.
    #[error("length {length} is negative")]
    NegativeLength {
        /// The length.
        length: i32,
    },
    /// A varint is longer than five bytes or 32 bits.
    #[error("a varint does not end")]
    Varint,
    /// Null where the schema has none.
    #[error("{field} is null, which is not allowed")]
    Null {
        /// The field.
        field: &'static str,
    },
    /// A string that is not UTF-8.
    #[error("{field} is not UTF-8")]
    NotUtf8 {
        /// The field.
        field: &'static str,
    },
    /// A number that has no meaning in its field.
    #[error("{field} has the unknown value {value}")]
    Value {
        /// The field.
        field: &'static str,
        /// The number found.
        value: i64,
    },
    /// A version that this build cannot read.
    #[error("version {version} of {record} is not known")]
    Version {
        /// The name of the record or message.
        record: &'static str,
        /// The version found.
        version: i16,
    },
}

/// The unread rest of a message, a record or a tagged field. A `field` argument is the name for an error.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    is_flexible: bool,
}

macro_rules! numbers {
    ($($number:ident)*) => {$(
        #[doc = concat!("Reads an `", stringify!($number), "`.")]
        #[inline]
        pub fn $number(&mut self) -> Result<$number, ReadError> {
            self.fixed().map($number::from_be_bytes)
        }
    )*};
}

impl<'a> Reader<'a> {
    /// Reads `bytes` in the classic form.
    #[inline]
    pub fn classic(bytes: &'a [u8]) -> Self {
        Self { bytes, is_flexible: false }
    }

    /// Reads `bytes` in the flexible form.
    #[inline]
    pub fn flexible(bytes: &'a [u8]) -> Self {
        Self { bytes, is_flexible: true }
    }

    /// Reads the version that leads a record, which must be in `0..=latest`. The rest is flexible from version
    /// `first_flexible` on.
    pub fn version(&mut self, record: &'static str, latest: i16, first_flexible: i16) -> Result<i16, ReadError> {
        let version = self.i16()?;
        if !(0..=latest).contains(&version) {
            return Err(ReadError::Version { record, version });
        }
        self.is_flexible = version >= first_flexible;
        Ok(version)
    }

    /// Whether lengths are varints and structs end in tagged fields.
    #[inline]
    pub fn is_flexible(&self) -> bool {
        self.is_flexible
    }

    /// The number of unread bytes.
    #[inline]
    pub fn left(&self) -> usize {
        self.bytes.len()
    }

    /// Fails if any byte is unread.
    pub fn finish(&self) -> Result<(), ReadError> {
        match self.left() {
            0 => Ok(()),
            left => Err(ReadError::Trailing { left }),
        }
    }

    /// Takes the next `length` bytes.
    #[inline]
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], ReadError> {
        let Some((taken, rest)) = self.bytes.split_at_checked(length) else {
            return Err(ReadError::Short { needed: length, left: self.left() });
        };
        self.bytes = rest;
        Ok(taken)
    }

    #[inline]
    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let Some((taken, rest)) = self.bytes.split_first_chunk() else {
            return Err(ReadError::Short { needed: N, left: self.left() });
        };
        self.bytes = rest;
        Ok(*taken)
    }

    numbers!(i8 i16 u16 i32 i64 f64);

    /// Reads a byte; any but 0 is true.
    #[inline]
    pub fn bool(&mut self) -> Result<bool, ReadError> {
        Ok(self.i8()? != 0)
    }

    /// Reads a uuid.
    #[inline]
    pub fn uuid(&mut self) -> Result<Uuid, ReadError> {
        self.fixed().map(Uuid::from_bytes)
    }

    /// Reads the byte that stands for one of an enumeration's values.
    pub fn numbered<T>(&mut self, field: &'static str, from_code: fn(i8) -> Option<T>) -> Result<T, ReadError> {
        let code = self.i8()?;
        from_code(code).ok_or(ReadError::Value { field, value: code.into() })
    }

    /// Reads an unsigned varint of at most five bytes and 32 bits.
    #[inline]
    pub fn uvarint(&mut self) -> Result<u32, ReadError> {
        match self.bytes.split_first() {
            Some((&byte, rest)) if byte < 0x80 => {
                self.bytes = rest;
                Ok(u32::from(byte))
            }
            _ => self.long_uvarint(),
        }
    }

    fn long_uvarint(&mut self) -> Result<u32, ReadError> {
        let mut value = 0u64;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.fixed()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return u32::try_from(value).map_err(|_| ReadError::Varint);
            }
        }
        Err(ReadError::Varint)
    }

    /// Reads the length in front of a string; `None` is null.
    #[inline]
    pub fn string_length(&mut self) -> Result<Option<usize>, ReadError> {
        if self.is_flexible { self.compact_length() } else { classic_length(self.i16()?.into()) }
    }

    /// Reads the length in front of bytes; `None` is null.
    #[inline]
    pub fn length(&mut self) -> Result<Option<usize>, ReadError> {
        if self.is_flexible { self.compact_length() } else { classic_length(self.i32()?) }
    }

    #[inline]
    fn compact_length(&mut self) -> Result<Option<usize>, ReadError> {
        Ok((self.uvarint()? as usize).checked_sub(1))
    }

    /// Reads the count in front of an array; `None` is null. No element is empty, so a count above the number of bytes
    /// left is refused at once.
    #[inline]
    pub fn count(&mut self) -> Result<Option<usize>, ReadError> {
        match self.length()? {
            Some(count) if count > self.left() => Err(ReadError::Short { needed: count, left: self.left() }),
            count => Ok(count),
        }
    }

    /// Reads a string that may be null, as `&str` or as a type that copies it.
    pub fn nullable_string<T: From<&'a str>>(&mut self, field: &'static str) -> Result<Option<T>, ReadError> {
        let Some(length) = self.string_length()? else { return Ok(None) };
        let text = std::str::from_utf8(self.take(length)?).map_err(|_| ReadError::NotUtf8 { field })?;
        Ok(Some(text.into()))
    }

    /// Reads a string, as `&str` or as a type that copies it.
    pub fn string<T: From<&'a str>>(&mut self, field: &'static str) -> Result<T, ReadError> {
        self.nullable_string(field)?.ok_or(ReadError::Null { field })
    }

    /// Reads a string that may be null into a [`StrBytes`] of its own, which does not keep the input alive.
    pub fn nullable_str_bytes(&mut self, field: &'static str) -> Result<Option<StrBytes>, ReadError> {
        Ok(self.nullable_string(field)?.map(StrBytes::from_string))
    }

    /// Reads a string into a [`StrBytes`] of its own, which does not keep the input alive.
    pub fn str_bytes(&mut self, field: &'static str) -> Result<StrBytes, ReadError> {
        self.string(field).map(StrBytes::from_string)
    }

    /// Reads bytes that may be null.
    pub fn nullable_bytes(&mut self) -> Result<Option<&'a [u8]>, ReadError> {
        self.length()?.map(|length| self.take(length)).transpose()
    }

    /// Reads bytes.
    pub fn bytes(&mut self, field: &'static str) -> Result<&'a [u8], ReadError> {
        self.nullable_bytes()?.ok_or(ReadError::Null { field })
    }

    /// Reads an array that may be null. Before its elements are read, it reserves no more memory than bytes are left.
    pub fn nullable_array<T>(
        &mut self,
        mut element: impl FnMut(&mut Self) -> Result<T, ReadError>,
    ) -> Result<Option<Vec<T>>, ReadError> {
        let Some(count) = self.count()? else { return Ok(None) };
        let mut elements = Vec::with_capacity(count.min(self.left() / size_of::<T>().max(1)));
        for _ in 0..count {
            elements.push(element(self)?);
        }
        Ok(Some(elements))
    }

    /// Reads an array.
    pub fn array<T>(
        &mut self,
        field: &'static str,
        element: impl FnMut(&mut Self) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        self.nullable_array(element)?.ok_or(ReadError::Null { field })
    }

    /// Reads an array, for which null counts as empty.
    pub fn array_or_empty<T>(
        &mut self,
        element: impl FnMut(&mut Self) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        Ok(self.nullable_array(element)?.unwrap_or_default())
    }

    /// Reads the number of tagged fields at the end of a struct: 0 in the classic form.
    #[inline]
    pub fn tag_count(&mut self) -> Result<u32, ReadError> {
        if self.is_flexible { self.uvarint() } else { Ok(0) }
    }

    /// Reads one tagged field: its tag and its bytes.
    pub fn tagged_field(&mut self) -> Result<(u32, &'a [u8]), ReadError> {
        let (tag, size) = (self.uvarint()?, self.uvarint()?);
        Ok((tag, self.take(size as usize)?))
    }

    /// Passes each tagged field at the end of a struct to `read`, which must read all of its bytes, or none if it does
    /// not know the tag.
    pub fn tags(&mut self, mut read: impl FnMut(u32, &mut Self) -> Result<(), ReadError>) -> Result<(), ReadError> {
        for _ in 0..self.tag_count()? {
            let (tag, bytes) = self.tagged_field()?;
            let mut field = Self::flexible(bytes);
            read(tag, &mut field)?;
            if field.left() < bytes.len() {
                field.finish()?;
            }
        }
        Ok(())
    }

    /// Skips the tagged fields at the end of a struct.
    pub fn skip_tags(&mut self) -> Result<(), ReadError> {
        self.tags(|_, _| Ok(()))
    }
}

#[inline]
fn classic_length(length: i32) -> Result<Option<usize>, ReadError> {
    match length {
        -1 => Ok(None),
        0.. => Ok(Some(length as usize)),
        _ => Err(ReadError::NegativeLength { length }),
    }
}
