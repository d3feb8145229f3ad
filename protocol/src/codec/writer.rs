//! Appends primitive types to a buffer, or only counts their bytes.
//!
//! No write fails. A string that is longer than Kafka allows is remembered, and the caller asks for it at the end
//! ([`Writer::overlong_string`]).

use bytes::{BufMut, Bytes};
use uuid::Uuid;

/// The longest string that Kafka reads, in bytes. The classic form cannot express a longer one.
pub const MAX_STRING_BYTES: usize = i16::MAX as usize;

/// The destination of a [`Writer`]: any buffer, or a [`ByteCount`].
pub trait Sink {
    /// Appends `bytes`.
    fn append(&mut self, bytes: &[u8]);
}

impl<B: BufMut> Sink for B {
    #[inline]
    fn append(&mut self, bytes: &[u8]) {
        self.put_slice(bytes);
    }
}

/// A sink that keeps only the number of bytes.
#[derive(Debug, Default)]
pub struct ByteCount(pub usize);

impl Sink for ByteCount {
    #[inline]
    fn append(&mut self, bytes: &[u8]) {
        self.0 += bytes.len();
    }
}

/// Writes the fields of a message or a record.
#[derive(Debug)]
pub struct Writer<S = Vec<u8>> {
    sink: S,
    is_flexible: bool,
    overlong_string: Option<usize>,
}

macro_rules! numbers {
    ($($number:ident)*) => {$(
        #[doc = concat!("Writes an `", stringify!($number), "`.")]
        pub fn $number(&mut self, value: $number) {
            self.raw(&value.to_be_bytes());
        }
    )*};
}

impl<S: Sink> Writer<S> {
    /// Writes to `sink` in the classic form.
    pub fn classic(sink: S) -> Self {
        Self { sink, is_flexible: false, overlong_string: None }
    }

    /// Writes to `sink` in the flexible form.
    pub fn flexible(sink: S) -> Self {
        Self { sink, is_flexible: true, overlong_string: None }
    }

    /// Whether lengths are varints and structs end in tagged fields.
    pub fn is_flexible(&self) -> bool {
        self.is_flexible
    }

    /// The length of the first string above [`MAX_STRING_BYTES`]. In the classic form the output is then unreadable.
    pub fn overlong_string(&self) -> Option<usize> {
        self.overlong_string
    }

    /// Returns the sink.
    pub fn into_sink(self) -> S {
        self.sink
    }

    /// Writes bytes without a length.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.sink.append(bytes);
    }

    numbers!(i8 i16 u16 i32 i64 f64);

    /// Writes 1 or 0.
    pub fn bool(&mut self, value: bool) {
        self.i8(value.into());
    }

    /// Writes a uuid.
    pub fn uuid(&mut self, value: &Uuid) {
        self.raw(value.as_bytes());
    }

    /// Writes an unsigned varint.
    pub fn uvarint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.raw(&[value as u8 | 0x80]);
            value >>= 7;
        }
        self.raw(&[value as u8]);
    }

    /// Writes the length of bytes or the count of an array; `None` is null. Frames and records have limits far below
    /// the 2 GiB that a length can express.
    pub fn length(&mut self, length: Option<usize>) {
        if self.is_flexible {
            self.uvarint(length.map_or(0, |length| (length + 1) as u32));
        } else {
            self.i32(length.map_or(-1, |length| length as i32));
        }
    }

    /// Writes a string that may be null.
    pub fn nullable_string(&mut self, text: Option<&str>) {
        let length = text.map(str::len);
        self.overlong_string = self.overlong_string.or(length.filter(|length| *length > MAX_STRING_BYTES));
        if self.is_flexible {
            self.length(length);
        } else {
            self.i16(length.map_or(-1, |length| length as i16));
        }
        self.raw(text.unwrap_or_default().as_bytes());
    }

    /// Writes a string.
    pub fn string(&mut self, text: &str) {
        self.nullable_string(Some(text));
    }

    /// Writes bytes with their length.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.length(Some(bytes.len()));
        self.raw(bytes);
    }

    /// Writes an array, each element with `write`.
    pub fn array<T>(
        &mut self,
        elements: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        let elements = elements.into_iter();
        self.length(Some(elements.len()));
        elements.for_each(|element| write(self, element));
    }

    /// Ends a struct without tagged fields.
    pub fn no_tags(&mut self) {
        if self.is_flexible {
            self.uvarint(0);
        }
    }
}

impl Writer {
    /// The bytes so far.
    pub fn written(&self) -> &[u8] {
        &self.sink
    }

    /// Forgets the bytes and keeps their memory.
    pub fn clear(&mut self) {
        self.sink.clear();
    }

    /// Returns the bytes of a record whose strings were bounded before they were written.
    pub fn freeze(self) -> Bytes {
        debug_assert!(self.is_flexible || self.overlong_string.is_none(), "a string does not fit its length");
        self.sink.into()
    }

    /// Ends a flexible struct with the tagged fields that are then added.
    pub fn tags(&mut self) -> Tags<'_> {
        assert!(self.is_flexible, "the classic form has no tagged fields");
        let count_at = self.sink.len();
        self.no_tags();
        Tags { out: self, count_at }
    }
}

/// Writes tagged fields in place. The caller adds them in ascending order of their tags.
#[derive(Debug)]
pub struct Tags<'a> {
    out: &'a mut Writer,
    /// Position of their number, which takes one byte: no struct has 128 fields.
    count_at: usize,
}

impl Tags<'_> {
    /// Adds a field, unless it has its default: then `value` is `None`.
    pub fn with<T>(self, tag: u32, value: Option<T>, write: impl FnOnce(&mut Writer, T)) -> Self {
        let Some(value) = value else { return self };
        self.out.sink[self.count_at] += 1;
        self.out.uvarint(tag);
        let start = self.out.sink.len();
        write(self.out, value);
        // The size is known only now, and moves in front of the field.
        let size = self.out.sink.len() - start;
        self.out.uvarint(size as u32);
        self.out.sink[start..].rotate_left(size);
        self
    }
}
