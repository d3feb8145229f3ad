//! Packs records into batches within the topic's size limit.

use bytes::BytesMut;
use thiserror::Error;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, BuildError};

use crate::shard::RECORD_OVERHEAD_BYTES;
use crate::{LogRecord, Producer};

/// The base sequence in the batches of Kafka's coordinators, although they are not idempotent producers.
const BASE_SEQUENCE: i32 = 0;

/// The reason why records cannot be written.
#[derive(Debug, Error)]
pub(super) enum EncodeError {
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error("a record of unknown type cannot be written")]
    UnknownType,
    #[error("a record needs a batch of {size_bytes} bytes, and the topic accepts {max_batch_bytes} at most")]
    TooLarge { size_bytes: usize, max_batch_bytes: usize },
}

impl EncodeError {
    /// The code with which a log refuses such records.
    pub(super) fn code(&self) -> ErrorCode {
        match self {
            EncodeError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            EncodeError::Build(_) | EncodeError::UnknownType => ErrorCode::UnknownServerError,
        }
    }
}

/// One batch, and the number of records in it.
pub(super) struct RecordBatch {
    pub(super) bytes: BytesMut,
    pub(super) record_count: usize,
}

/// Fills batches up to `max_batch_bytes`, in the order of the records. If a single record needs more, all records are
/// refused. With a `producer`, the batches belong to its transaction.
pub(super) fn encode<R: LogRecord>(
    records: &[R],
    producer: Option<Producer>,
    max_batch_bytes: usize,
    timestamp_ms: i64,
) -> Result<Vec<RecordBatch>, EncodeError> {
    let mut batches = Vec::with_capacity(1);
    let mut open: Option<BatchBuilder> = None;
    for record in records {
        let key = record.encode_key().ok_or(EncodeError::UnknownType)?;
        let value = record.encode_value();
        let size_bytes = key.len() + value.as_ref().map_or(0, |value| value.len()) + RECORD_OVERHEAD_BYTES;
        if let Some(full) = open.take_if(|it| it.uncompressed_size_bytes() + size_bytes > max_batch_bytes) {
            batches.push(close(full, max_batch_bytes)?);
        }
        let builder = open.get_or_insert_with(|| builder(producer, size_bytes));
        builder.append(timestamp_ms, Some(&key), value.as_deref(), &[])?;
    }
    batches.extend(open.map(|last| close(last, max_batch_bytes)).transpose()?);
    Ok(batches)
}

fn builder(producer: Option<Producer>, record_bytes: usize) -> BatchBuilder {
    let Producer { id, epoch } = producer.unwrap_or(Producer::NONE);
    let builder = BatchBuilder::with_capacity(Codec::None, record_bytes);
    builder.producer(id.get(), epoch.get(), BASE_SEQUENCE).transactional(producer.is_some())
}

fn close(builder: BatchBuilder, max_batch_bytes: usize) -> Result<RecordBatch, EncodeError> {
    let record_count = builder.records_count() as usize;
    let bytes = builder.build()?;
    if bytes.len() > max_batch_bytes {
        return Err(EncodeError::TooLarge { size_bytes: bytes.len(), max_batch_bytes });
    }
    Ok(RecordBatch { bytes, record_count })
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::{RecordIter, batch};

    use super::*;
    use crate::tests::counters::{CounterRecord, UNKNOWN};

    fn records(count: i64) -> Vec<CounterRecord> {
        (0..count).map(|total| CounterRecord::total("counter", total)).collect()
    }

    fn read(batch: &RecordBatch) -> Vec<CounterRecord> {
        let read = RecordIter::new(batch.bytes.clone().freeze(), 1_000).expect("a batch");
        let read = read.map(|record| record.expect("a record"));
        read.map(|record| CounterRecord::decode(record.key, record.value).expect("known")).collect()
    }

    #[test]
    fn records_are_read_back_in_order() {
        let batches = encode(&records(3), None, 1_000_000, 7).expect("encodes");
        assert_eq!(batches.len(), 1);
        assert_eq!(read(&batches[0]), records(3));
    }

    #[test]
    fn a_full_batch_is_closed_before_it_grows_past_the_limit() {
        let batches = encode(&records(100), None, 400, 7).expect("encodes");
        assert!(batches.len() > 5);
        assert!(batches.iter().all(|batch| batch.bytes.len() <= 400));
        assert!(batches.iter().all(|batch| batch.record_count == read(batch).len()));
        assert_eq!(batches.iter().flat_map(read).collect::<Vec<_>>(), records(100));
    }

    #[test]
    fn a_record_beyond_the_limit_is_refused_before_anything_is_written() {
        let size = encode(&records(1), None, 1_000, 7).expect("encodes")[0].bytes.len();
        assert_eq!(encode(&records(2), None, size, 7).expect("encodes").len(), 2);
        let refused = encode(&records(2), None, size - 1, 7).err();
        assert!(matches!(refused, Some(EncodeError::TooLarge { size_bytes, .. }) if size_bytes == size));
    }

    #[test]
    fn batches_name_no_producer_and_start_at_sequence_0_as_those_of_kafka() {
        let batches = encode(&records(1), None, 1_000, 7).expect("encodes");
        let header = batch::BatchHeader::parse(&batches[0].bytes).expect("a batch");
        assert_eq!((header.producer_id, header.producer_epoch, header.base_sequence), (-1, -1, 0));
    }

    #[test]
    fn an_unknown_type_is_refused() {
        assert!(matches!(encode(&[UNKNOWN], None, 100, 7), Err(EncodeError::UnknownType)));
    }
}
