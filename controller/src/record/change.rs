//! A change: the records of one Raft entry, applied together or not at all.
//!
//! Owns the counted list in which they are stored:
//!
//! ```text
//! uvarint count
//! count x { uvarint length, length bytes of one framed record (Kafka's MetadataRecordSerde) }
//! ```
//!
//! Invariant: [`MAX_CHANGE_RECORDS`] and [`MAX_CHANGE_BYTES`] bound a change when it is written, and the former when it
//! is read.

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::{DecodeError, EncodeError, MetadataRecord, check_strings};

/// The most bytes that one change may take.
pub const MAX_CHANGE_BYTES: usize = 32 * 1024 * 1024;

/// The most records that one change may hold.
pub const MAX_CHANGE_RECORDS: usize = 250_000;

/// Encodes the records of one Raft entry.
pub fn encode_change(records: &[MetadataRecord]) -> Result<Bytes, EncodeError> {
    let mut out = Writer::flexible(Vec::new());
    let mut record_bytes = Writer::flexible(Vec::new());
    out.uvarint(u32::try_from(records.len()).unwrap_or(u32::MAX));
    for record in records {
        record_bytes.clear();
        record.write_framed(&mut record_bytes);
        out.uvarint(record_bytes.written().len() as u32);
        out.raw(record_bytes.written());
        if out.written().len() > MAX_CHANGE_BYTES {
            break;
        }
    }
    let bytes = out.written().len();
    if records.len() > MAX_CHANGE_RECORDS || bytes > MAX_CHANGE_BYTES {
        return Err(EncodeError::ChangeTooLarge { records: records.len(), bytes });
    }
    check_strings(&record_bytes)?;
    Ok(out.freeze())
}

/// Decodes the records of one Raft entry.
pub fn decode_change(bytes: &[u8]) -> Result<Vec<MetadataRecord>, DecodeError> {
    let mut input = Reader::flexible(bytes);
    let records = count(&mut input)?;
    // The smallest record takes five bytes, so memory for the list stays within a multiple of the bytes that arrived.
    let mut change = Vec::with_capacity(records.min(input.left() / 5));
    for _ in 0..records {
        change.push(MetadataRecord::decode(framed(&mut input)?)?);
    }
    input.finish()?;
    Ok(change)
}

/// Calls `look` with the framed bytes of each record of a change.
pub fn for_each_framed(
    bytes: &[u8],
    mut look: impl FnMut(&[u8]) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    let mut input = Reader::flexible(bytes);
    (0..count(&mut input)?).try_for_each(|_| look(framed(&mut input)?))
}

/// Encodes records that stand inside another one. The limits of the outer change bound them.
pub(super) fn encode_nested(records: &[MetadataRecord]) -> Vec<u8> {
    let mut out = Writer::flexible(Vec::new());
    out.uvarint(records.len() as u32);
    for record in records {
        let mut framed = Writer::flexible(Vec::new());
        record.write_framed(&mut framed);
        out.uvarint(framed.written().len() as u32);
        out.raw(framed.written());
    }
    out.into_sink()
}

/// Decodes the records inside one of the type `outer`. That type is refused among them, so the recursion ends.
pub(super) fn decode_nested(bytes: &[u8], outer: u16) -> Result<Vec<MetadataRecord>, DecodeError> {
    for_each_framed(bytes, |framed| match MetadataRecord::known_type(framed)? {
        record_type if record_type == outer => {
            Err(ReadError::Value { field: "type", value: record_type.into() }.into())
        }
        _ => Ok(()),
    })?;
    decode_change(bytes)
}

fn count(input: &mut Reader<'_>) -> Result<usize, DecodeError> {
    match input.uvarint()? as usize {
        records if records > MAX_CHANGE_RECORDS => Err(DecodeError::TooManyRecords { records }),
        records => Ok(records),
    }
}

fn framed<'a>(input: &mut Reader<'a>) -> Result<&'a [u8], ReadError> {
    let len = input.uvarint()? as usize;
    input.take(len)
}
