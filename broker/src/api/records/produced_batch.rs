//! Checks the records of one partition in a Produce request: they must be exactly one whole batch of format v2.
//!
//! Follows Kafka's `ProduceRequest.validateRecords` and, for finding batches, its `ByteBufferLogInputStream`: bytes
//! that are too few for a batch do not count as one, and are dropped after a batch. If a batch's header is invalid, the
//! CRC tells whether it was sent so (INVALID_RECORD, final) or damaged on its way (CORRUPT_MESSAGE, retriable), as in
//! Kafka.

use std::fmt;

use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::batch::{self, BatchError, BatchHeader, LOG_OVERHEAD};

use crate::partition::PartitionError;

/// First version that accepts zstd (KIP-110).
const FIRST_VERSION_WITH_ZSTD: i16 = 7;
/// Number of bytes up to and including the magic byte, whose position is the same in every format.
const UP_TO_MAGIC_BYTES: usize = 17;
/// The smallest valid length field: that of a message of format v0 (Kafka's `LegacyRecord.RECORD_OVERHEAD_V0`).
const MIN_LENGTH: i32 = 14;
/// The magic value of the newest format.
const MAX_MAGIC: u8 = 2;

/// Returns the one batch of `records`, without incomplete bytes after it.
pub(super) fn only_batch(version: i16, records: &mut [u8]) -> Result<&mut [u8], PartitionError> {
    let Some(first) = next_batch(records)? else {
        return invalid(format_args!("Produce requests with version {version} must have at least one record batch"));
    };
    let (batch, rest) = records.split_at_mut(first.size_bytes);
    if first.magic != MAX_MAGIC {
        return invalid(format_args!(
            "Produce requests with version {version} are only allowed to contain record batches with magic version 2"
        ));
    }
    match BatchHeader::parse(batch) {
        Ok(header) if header.compression() == Codec::Zstd && version < FIRST_VERSION_WITH_ZSTD => {
            let message =
                format!("Produce requests with version {version} are not allowed to use ZStandard compression");
            return Err(PartitionError::new(ErrorCode::UnsupportedCompressionType, message));
        }
        Err(
            error @ (BatchError::UnknownCodec { .. }
            | BatchError::InvalidOffsets { .. }
            | BatchError::InvalidCount { .. }),
        ) if batch::crc_matches(batch) => return invalid(error),
        // All other errors in the batch are reported by the log.
        _ => {}
    }
    if next_batch(rest)?.is_some() {
        return invalid(format_args!(
            "Produce requests with version {version} are only allowed to contain exactly one record batch per partition"
        ));
    }
    Ok(batch)
}

/// Size and format of one batch.
struct Frame {
    size_bytes: usize,
    magic: u8,
}

/// The batch at the start of `records`, if it is complete.
fn next_batch(records: &[u8]) -> Result<Option<Frame>, PartitionError> {
    let Some(&[.., l0, l1, l2, l3]) = records.first_chunk::<LOG_OVERHEAD>() else { return Ok(None) };
    let length = i32::from_be_bytes([l0, l1, l2, l3]);
    if length < MIN_LENGTH {
        return corrupt(format_args!("Record size {length} is less than the minimum record overhead ({MIN_LENGTH})"));
    }
    let Some(&[.., magic]) = records.first_chunk::<UP_TO_MAGIC_BYTES>() else { return Ok(None) };
    if magic > MAX_MAGIC {
        return corrupt(format_args!("Invalid magic found in record: {}", magic.cast_signed()));
    }
    let size_bytes = LOG_OVERHEAD + length as usize;
    Ok((size_bytes <= records.len()).then_some(Frame { size_bytes, magic }))
}

fn invalid<T>(message: impl fmt::Display) -> Result<T, PartitionError> {
    Err(PartitionError::new(ErrorCode::InvalidRecord, message))
}

fn corrupt<T>(message: impl fmt::Display) -> Result<T, PartitionError> {
    Err(PartitionError::new(ErrorCode::CorruptMessage, message))
}
