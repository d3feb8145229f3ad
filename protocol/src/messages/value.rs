//! Reads and writes the types of which Weir's own message structs are made.
//!
//! Decoded strings and bytes share the memory of their frame. An array reserves room for its count at once, which
//! [`crate::admission`] has charged to the message's budget. Admission has also checked where null is allowed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::{bail, ensure};
use bytes::Bytes;
use kafka_protocol::messages::{BrokerId, GroupId, ProducerId, TopicName, TransactionalId};
use kafka_protocol::protocol::buf::ByteBuf;
use kafka_protocol::protocol::{Message, StrBytes};
use uuid::Uuid;

use crate::codec::{ByteCount, ReadError, Reader, Sink, Writer};

/// Decodes a message from the front of `body`.
pub(super) fn decode<M: Message + Value>(
    body: &mut impl ByteBuf,
    version: i16,
    flexible_from: i16,
) -> anyhow::Result<M> {
    check_version::<M>(version)?;
    let frame = body.peek_bytes(0..body.remaining());
    let reader = if version >= flexible_from { Reader::flexible(&frame) } else { Reader::classic(&frame) };
    let mut input = Input { reader, frame: &frame, version };
    let message = M::read(&mut input, "body")?;
    body.advance(frame.len() - input.reader.left());
    Ok(message)
}

/// Encodes a message into `sink`, and returns that.
pub(super) fn encode<M: Message + Value, S: Sink>(
    message: &M,
    sink: S,
    version: i16,
    flexible_from: i16,
) -> anyhow::Result<S> {
    check_version::<M>(version)?;
    let writer = if version >= flexible_from { Writer::flexible(sink) } else { Writer::classic(sink) };
    let mut out = Output { writer, version, lacking: None };
    message.write(&mut out);
    if let Some(field) = out.lacking {
        bail!("{field} is set, which version {version} does not have");
    }
    if let Some(bytes) = out.writer.overlong_string().filter(|_| !out.writer.is_flexible()) {
        bail!("a string of {bytes} bytes is too long for version {version}");
    }
    Ok(out.writer.into_sink())
}

fn check_version<M: Message>(version: i16) -> anyhow::Result<()> {
    ensure!((M::VERSIONS.min..=M::VERSIONS.max).contains(&version), "version {version} is not in {}", M::VERSIONS);
    Ok(())
}

/// A message that is being decoded.
pub(super) struct Input<'a> {
    pub(super) reader: Reader<'a>,
    /// The bytes into which `reader` points.
    frame: &'a Bytes,
    version: i16,
}

impl<'a> Input<'a> {
    pub(super) fn is_in(&self, versions: RangeInclusive<i16>) -> bool {
        versions.contains(&self.version)
    }

    /// Turns bytes that the reader has taken into a slice of the frame.
    pub(super) fn share(&self, bytes: &[u8]) -> Bytes {
        self.frame.slice_ref(bytes)
    }

    /// Reads the value of a tagged field from its `bytes`.
    pub(super) fn tagged<T: Value>(&self, bytes: &'a [u8], field: &'static str) -> Result<T, ReadError> {
        T::read(&mut Input { reader: Reader::flexible(bytes), frame: self.frame, version: self.version }, field)
    }
}

/// A message that is being encoded.
pub(super) struct Output<S> {
    pub(super) writer: Writer<S>,
    version: i16,
    /// The first field that is set although this version cannot carry it.
    lacking: Option<&'static str>,
}

impl<S: Sink> Output<S> {
    pub(super) fn is_in(&self, versions: RangeInclusive<i16>) -> bool {
        versions.contains(&self.version)
    }

    pub(super) fn lacks(&mut self, field: &'static str) {
        self.lacking.get_or_insert(field);
    }

    /// Writes a known tagged field. Its size stands in front of it, so it is measured first.
    pub(super) fn tagged(&mut self, tag: u32, value: &impl Value) {
        let mut measured =
            Output { writer: Writer::flexible(ByteCount::default()), version: self.version, lacking: None };
        value.write(&mut measured);
        self.writer.uvarint(tag);
        self.writer.uvarint(measured.writer.into_sink().0 as u32);
        value.write(self);
    }

    /// Writes the unknown tagged fields of a struct, whose tags lie above the known ones.
    pub(super) fn unknown(&mut self, fields: &BTreeMap<i32, Bytes>) {
        for (tag, bytes) in fields {
            self.writer.uvarint(*tag as u32);
            self.writer.uvarint(bytes.len() as u32);
            self.writer.raw(bytes);
        }
    }
}

/// The type of a field. `field` is its name, for an error.
pub(super) trait Value: Sized + PartialEq {
    fn read(input: &mut Input<'_>, field: &'static str) -> Result<Self, ReadError>;

    fn write(&self, out: &mut Output<impl Sink>);

    /// A struct that may be null follows a byte: 1, or -1 for null. Types with a length mark null there instead.
    fn read_nullable(input: &mut Input<'_>, field: &'static str) -> Result<Option<Self>, ReadError> {
        if input.reader.i8()? < 0 { Ok(None) } else { Self::read(input, field).map(Some) }
    }

    fn write_nullable(value: Option<&Self>, out: &mut Output<impl Sink>) {
        out.writer.i8(if value.is_some() { 1 } else { -1 });
        if let Some(value) = value {
            value.write(out);
        }
    }

    fn differs_from(&self, default: Self) -> bool {
        *self != default
    }
}

impl<T: Value> Value for Option<T> {
    fn read(input: &mut Input<'_>, field: &'static str) -> Result<Self, ReadError> {
        T::read_nullable(input, field)
    }

    fn write(&self, out: &mut Output<impl Sink>) {
        T::write_nullable(self.as_ref(), out);
    }
}

/// Types of a fixed size, each with the method of [`Reader`] and [`Writer`] that handles it.
macro_rules! fixed {
    ($($type:ty: $method:ident,)*) => {$(
        impl Value for $type {
            fn read(input: &mut Input<'_>, _field: &'static str) -> Result<Self, ReadError> {
                input.reader.$method().map(Self::from)
            }

            fn write(&self, out: &mut Output<impl Sink>) {
                out.writer.$method((*self).into());
            }
        }
    )*};
}

fixed! { bool: bool, i8: i8, i16: i16, u16: u16, i32: i32, i64: i64, f64: f64, BrokerId: i32, ProducerId: i64, }

impl Value for Uuid {
    fn read(input: &mut Input<'_>, _field: &'static str) -> Result<Self, ReadError> {
        input.reader.uuid()
    }

    fn write(&self, out: &mut Output<impl Sink>) {
        out.writer.uuid(self);
    }
}

/// `read` and `write` of a type with a length.
macro_rules! by_nullable {
    () => {
        fn read(input: &mut Input<'_>, field: &'static str) -> Result<Self, ReadError> {
            Self::read_nullable(input, field)?.ok_or(ReadError::Null { field })
        }

        fn write(&self, out: &mut Output<impl Sink>) {
            Self::write_nullable(Some(self), out);
        }
    };
}

macro_rules! strings {
    ($($type:ty),*) => {$(
        impl Value for $type {
            by_nullable!();

            fn read_nullable(input: &mut Input<'_>, field: &'static str) -> Result<Option<Self>, ReadError> {
                let Some(length) = input.reader.string_length()? else { return Ok(None) };
                let bytes = input.reader.take(length)?;
                let text = StrBytes::from_utf8(input.share(bytes)).map_err(|_| ReadError::NotUtf8 { field })?;
                Ok(Some(text.into()))
            }

            fn write_nullable(value: Option<&Self>, out: &mut Output<impl Sink>) {
                out.writer.nullable_string(value.map(|text| text.as_str()));
            }
        }
    )*};
}

strings!(StrBytes, TopicName, GroupId, TransactionalId);

impl Value for Bytes {
    by_nullable!();

    fn read_nullable(input: &mut Input<'_>, _field: &'static str) -> Result<Option<Self>, ReadError> {
        Ok(input.reader.nullable_bytes()?.map(|bytes| input.share(bytes)))
    }

    fn write_nullable(value: Option<&Self>, out: &mut Output<impl Sink>) {
        match value {
            Some(bytes) => out.writer.bytes(bytes),
            None => out.writer.length(None),
        }
    }
}

impl<T: Value> Value for Vec<T> {
    by_nullable!();

    fn read_nullable(input: &mut Input<'_>, field: &'static str) -> Result<Option<Self>, ReadError> {
        let Some(count) = input.reader.count()? else { return Ok(None) };
        let mut elements = Vec::with_capacity(count);
        for _ in 0..count {
            elements.push(T::read(input, field)?);
        }
        Ok(Some(elements))
    }

    fn write_nullable(value: Option<&Self>, out: &mut Output<impl Sink>) {
        out.writer.length(value.map(Vec::len));
        for element in value.into_iter().flatten() {
            element.write(out);
        }
    }
}
