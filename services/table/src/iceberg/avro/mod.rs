//! Avro's container files, as Iceberg uses them: a field is known by its id, whatever its name and place.
//!
//! | file | owns |
//! |---|---|
//! | `shape` | the schema in a file's header |
//! | `datum` | the binary encoding |
//! | `container` | header, blocks and codecs |
//!
//! `weir_schema` reads single payloads by name, and a registry's limits do not fit these files.

mod container;
mod datum;
mod shape;

pub(super) use container::{Writer, read};
pub(super) use datum::{Datum, Decoder, put_bytes, put_long, put_optional};
pub(super) use shape::Shape;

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
