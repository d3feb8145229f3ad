//! Kafka's primitive types: numbers, uuids, varints, strings, bytes, arrays and tagged fields.
//!
//! Admission, the messages that Weir encodes itself, metadata records and the records of internal topics are all read
//! with [`Reader`] and written with [`Writer`]. Each is in one of two forms, which differ in their lengths (KIP-482):
//!
//! | | classic | flexible |
//! |---|---|---|
//! | length of a string | `i16`, -1 for null | unsigned varint of the length + 1, 0 for null |
//! | length of bytes, count of an array | `i32`, -1 for null | the same |
//! | end of a struct | nothing | varint count, then for each tagged field: varint tag, varint size, bytes |
//!
//! Numbers are big-endian. An unsigned varint has seven bits a byte, the low ones first, and the high bit set on all
//! bytes but the last. The signed varints inside record batches belong to [`crate::records`].

mod reader;
mod writer;

pub use reader::{ReadError, Reader};
pub use writer::{ByteCount, MAX_STRING_BYTES, Sink, Tags, Writer};

#[cfg(test)]
mod tests;
