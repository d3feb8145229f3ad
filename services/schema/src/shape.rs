//! A schema as a finite tree, in the same terms for all formats, and the values of a payload in those terms.
//!
//! Tables take their columns from this tree, so the form that a type gets must never change.

use crate::logical::Logical;
use crate::terms::{BadPayload, InvalidSchema};

/// The index of the shape of the whole payload.
pub const ROOT: usize = 0;
/// The deepest shape. A type that would reach further has the form [`Form::Json`].
pub const MAX_DEPTH: usize = 19;
/// The most digits of a decimal column.
const MAX_PRECISION: i32 = 38;
/// The longest name of a field.
pub const MAX_NAME_BYTES: usize = 255;
/// The most shapes of a schema. A named type counts at each use, so a short text can have very many.
pub const MAX_SHAPES: usize = 10_000;

/// A type at one place of a schema. Its value may always be missing.
#[derive(Debug)]
pub struct Shape {
    /// The name of the field or branch; else empty.
    pub name: String,
    /// Its type.
    pub form: Form,
    /// The meaning that Kafka Connect gives its values. A walker reports them by their form all the same.
    pub logical: Option<Logical>,
    /// The indexes of the shapes directly inside it.
    pub children: Vec<usize>,
    /// The other names of a field: its aliases in Avro, its `json_name` in Protobuf.
    pub aliases: Vec<String>,
    /// The number of a Protobuf field.
    pub number: Option<u32>,
    /// The enclosing shape with the same type, if a recursion has given it the form [`Form::Json`].
    pub repeats: Option<usize>,
}

/// The type of a [`Shape`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// It never has a value.
    Null,
    /// True or false.
    Boolean,
    /// An integer of 32 bits.
    Int,
    /// An integer of 64 bits.
    Long,
    /// A real of 32 bits.
    Float,
    /// A real of 64 bits.
    Double,
    /// An exact number.
    Decimal {
        /// All digits: 1 to 38.
        precision: u8,
        /// The digits after the point.
        scale: u8,
    },
    /// An integer: days since 1970.
    Date,
    /// An integer: microseconds since midnight.
    Time,
    /// An integer: microseconds since 1970 in UTC.
    Timestamp,
    /// An integer: microseconds since 1970 on a local clock.
    LocalTimestamp,
    /// Text, or the symbol of an enum.
    String,
    /// Bytes.
    Bytes,
    /// JSON text, for a type that contains itself or has no fixed structure.
    Json,
    /// The children are its fields.
    Record,
    /// A record whose bytes hold another, which only its JSON shows: Protobuf's `Any`.
    Envelope,
    /// The children are its branches, of which one has a value.
    Union,
    /// The child is its item.
    List,
    /// The children are its key and its value.
    Map,
}

/// A value of a shape without children.
#[derive(Clone, Copy, Debug)]
pub enum Value<'a> {
    /// True or false.
    Boolean(bool),
    /// An integer, a date or a time.
    Integer(i64),
    /// A float or a double.
    Real(f64),
    /// The digits of a decimal, without its point.
    Decimal(i128),
    /// Valid UTF-8.
    Text(&'a [u8]),
    /// Any bytes.
    Bytes(&'a [u8]),
}

/// A date or a time as a payload has it.
#[derive(Clone, Copy, Debug)]
pub enum Time {
    /// Days or microseconds, as its form says.
    Plain(i64),
    /// Milliseconds.
    Millis(i64),
    /// Nanoseconds.
    Nanos(i64),
    /// Protobuf's `Timestamp`.
    Parts {
        /// The seconds since 1970.
        seconds: i64,
        /// The nanoseconds after them.
        nanos: i32,
    },
}

impl Time {
    /// The integer of its form, rounded down, if 64 bits hold that.
    #[inline]
    pub fn integer(self) -> Option<i64> {
        match self {
            Self::Plain(count) => Some(count),
            Self::Millis(millis) => millis.checked_mul(1000),
            Self::Nanos(nanos) => Some(nanos.div_euclid(1000)),
            Self::Parts { seconds, nanos } => {
                seconds.checked_mul(1_000_000)?.checked_add(nanos.div_euclid(1000).into())
            }
        }
    }

    /// The nanoseconds that [`Self::integer`] lacks.
    #[inline]
    pub fn remainder_nanos(self) -> i64 {
        match self {
            Self::Plain(_) | Self::Millis(_) => 0,
            Self::Nanos(nanos) => nanos.rem_euclid(1000),
            Self::Parts { nanos, .. } => nanos.rem_euclid(1000).into(),
        }
    }
}

/// The way in which a [`Sink`] takes the values of a shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// Not at all.
    Nothing,
    /// As its form says.
    Typed,
    /// As the text of [`crate::Schema::decode_fields`].
    Json,
}

/// Takes the values of a payload, each with the index of its shape. A null is not reported.
///
/// A value belongs to the latest record, item or entry of its parent. Protobuf may bring a field twice: then a value
/// replaces the earlier one, and a record, list or map is continued.
pub trait Sink {
    /// The way in which it takes this shape.
    fn wanted(&self, shape: usize) -> Wanted;
    /// Takes a value.
    fn value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload>;
    /// Takes a date or a time; by default as the value of [`Time::integer`], if it has one.
    fn time(&mut self, shape: usize, time: Time) -> Result<(), BadPayload> {
        time.integer().map_or(Ok(()), |number| self.value(shape, Value::Integer(number)))
    }
    /// Begins a record, union, list or map.
    fn begin(&mut self, shape: usize) -> Result<(), BadPayload>;
    /// Begins an item of a list.
    fn item(&mut self, list: usize) -> Result<(), BadPayload>;
    /// Begins an entry of a map, or returns false to skip it.
    fn entry(&mut self, map: usize, key: Value<'_>) -> Result<bool, BadPayload>;
    /// Whether a field of the current record has a value.
    fn has(&self, field: usize) -> bool;
    /// Takes the value of such a field back.
    fn clear(&mut self, field: usize);
}

/// Appends a shape of the form `Null`, and returns its index.
pub(crate) fn add(shapes: &mut Vec<Shape>, parent: Option<usize>, name: &str) -> Result<usize, InvalidSchema> {
    let index = shapes.len();
    if index >= MAX_SHAPES {
        return Err(InvalidSchema(format!("it has more than {MAX_SHAPES} fields, with the nested ones")));
    }
    if name.len() > MAX_NAME_BYTES {
        return Err(InvalidSchema(format!("the name {name:.40}... has more than {MAX_NAME_BYTES} bytes")));
    }
    shapes.push(Shape {
        name: name.to_owned(),
        form: Form::Null,
        logical: None,
        children: Vec::new(),
        aliases: Vec::new(),
        number: None,
        repeats: None,
    });
    if let Some(parent) = parent {
        shapes[parent].children.push(index);
    }
    Ok(index)
}

impl Logical {
    /// The form of its column. A decimal without one scale is the text of its number. A time is text too, because Spark
    /// rejects a whole Iceberg table with a column of the type `time`.
    pub fn form(self) -> Form {
        match self {
            Self::Date => Form::Date,
            Self::Timestamp(_) | Self::ZonedTimestamp => Form::Timestamp,
            Self::LocalTimestamp(_) => Form::LocalTimestamp,
            Self::Decimal { precision, scale: Some(scale @ ..=MAX_PRECISION) } => {
                // A negative scale stands for zeros before the point.
                let digits = precision.unwrap_or(MAX_PRECISION).saturating_sub(scale.min(0));
                Form::Decimal { precision: digits.clamp(scale.max(1), MAX_PRECISION) as u8, scale: scale.max(0) as u8 }
            }
            Self::Decimal { .. } | Self::Time(_) => Form::String,
        }
    }
}
