//! Avro's container files, as Iceberg uses them: a field is known by its id, whatever its name and place.
//!
//! | file | owns |
//! |---|---|
//! | `shape` | the schema in a file's header |
//! | `datum` | values, and the limits on their number and depth |
//! | `container` | header, blocks and codecs |
//!
//! The binary encoding is that of `weir_schema`. Its schemas are not used: a registry's rules and limits do not fit these files.

mod container;
mod datum;
mod shape;

pub(super) use container::{Writer, read};
pub(super) use datum::{Datum, put_optional};
pub(super) use shape::Shape;
use weir_schema::avro::Fault;

/// The flaw of a manifest or a manifest list.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    /// This part breaks Avro's rules.
    #[error("its {0} is malformed")]
    Malformed(&'static str),
    /// The field with this id is absent, or has another type than Iceberg prescribes.
    #[error("its field {0} is missing or has a wrong type")]
    Field(i32),
    /// Iceberg's libraries do not write this codec.
    #[error("its codec {0:.40} is unknown")]
    Codec(String),
    /// It exceeds a limit of the reader.
    #[error("it is too large or too deeply nested")]
    TooLarge,
}

impl From<Fault<'_>> for Unreadable {
    fn from(fault: Fault<'_>) -> Self {
        fault.malformed_part().map_or(Self::TooLarge, Self::Malformed)
    }
}
