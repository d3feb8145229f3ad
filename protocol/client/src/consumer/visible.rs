//! Reads the records that an application may see from the bytes of a fetched partition. Pure.
//!
//! Checks every batch's CRC, leaves out control records, records before the fetch offset (a batch may begin earlier) and,
//! when reading committed, those of aborted transactions (KIP-98). A batch that the response cuts off is left for the next
//! fetch (KIP-74). So is a damaged batch, if there is anything before it: as in Kafka's consumer, the application gets
//! the records up to the damage, and the error after them.

use bytes::Bytes;
use std::ops::Range;
use weir_protocol::messages::fetch_response::AbortedTransaction;
use weir_protocol::records::{Aborts, BatchError, Record, RecordError, RecordIter, TimestampType, batch, batches};

/// The visible records of a fetched partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visible {
    /// The records, in order.
    pub records: Vec<Record>,
    /// The offsets of batches whose timestamps the broker has set (`LogAppendTime`), in order.
    pub log_append_times: Vec<Range<i64>>,
    /// The offset of the next fetch.
    pub next_offset: i64,
}

/// Reads `bytes`, fetched at `fetch_offset`. `aborted` is `None` if the application reads uncommitted records too.
/// Fails if the damage is at `fetch_offset`.
pub fn visible(
    bytes: &Bytes,
    fetch_offset: i64,
    aborted: Option<&[AbortedTransaction]>,
    max_decompressed_bytes: usize,
) -> Result<Visible, RecordError> {
    let mut found = Visible { records: Vec::new(), log_append_times: Vec::new(), next_offset: fetch_offset };
    match read(bytes, aborted, max_decompressed_bytes, &mut found) {
        Err(error) if found.next_offset == fetch_offset => Err(error),
        _ => Ok(found),
    }
}

/// Adds the records from `found.next_offset` on, and moves that offset behind each, until the end or the first damage.
fn read(
    bytes: &Bytes,
    aborted: Option<&[AbortedTransaction]>,
    max_decompressed_bytes: usize,
    found: &mut Visible,
) -> Result<(), RecordError> {
    let fetch_offset = found.next_offset;
    let mut aborts = Aborts::listed(aborted.unwrap_or_default());
    for walked in batches(bytes) {
        let (header, whole) = match walked {
            Ok(walked) => walked,
            Err(BatchError::Truncated { .. }) => break,
            Err(error) => return Err(error.into()),
        };
        batch::verify_crc(whole)?;
        let next_offset = found.next_offset.max(header.next_offset());
        if header.timestamp_type() == TimestampType::LogAppendTime {
            found.log_append_times.push(header.base_offset..header.next_offset());
        }
        if !aborts.hides(&header, whole)? {
            for record in RecordIter::new(bytes.slice_ref(whole), max_decompressed_bytes)? {
                let record = record?;
                if record.offset >= fetch_offset {
                    found.next_offset = record.offset.saturating_add(1);
                    found.records.push(record);
                }
            }
        }
        found.next_offset = next_offset;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::records::{BatchBuilder, EndTransactionMarker, patch};

    use super::*;

    fn data(base_offset: i64, producer_id: i64, transactional: bool, values: &[&str]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::Lz4)
            .base_offset(base_offset)
            .producer(producer_id, 0, 0)
            .transactional(transactional);
        for value in values {
            builder.append(0, None, Some(value.as_bytes()), &[]).unwrap();
        }
        builder.build().unwrap().to_vec()
    }

    fn marker(offset: i64, producer_id: i64, committed: bool) -> Vec<u8> {
        let mut batch = EndTransactionMarker { committed, coordinator_epoch: 0 }.to_batch(producer_id, 0, 0).unwrap();
        patch::set_base_offset(&mut batch, offset);
        batch.to_vec()
    }

    fn aborted(producer_id: i64, first_offset: i64) -> AbortedTransaction {
        AbortedTransaction::default().with_producer_id(producer_id.into()).with_first_offset(first_offset)
    }

    fn check(bytes: Vec<u8>, from: i64, aborted: Option<&[AbortedTransaction]>, values: &[&str], next_offset: i64) {
        let found = visible(&bytes.into(), from, aborted, 1000).unwrap();
        let found_values: Vec<_> = found.records.iter().map(|it| it.value.as_deref().unwrap_or_default()).collect();
        assert_eq!(found_values, values.iter().map(|it| it.as_bytes()).collect::<Vec<_>>());
        assert_eq!(found.next_offset, next_offset);
    }

    #[test]
    fn records_before_the_fetch_offset_are_left_out() {
        check(data(10, -1, false, &["a", "b", "c"]), 11, None, &["b", "c"], 13);
    }

    #[test]
    fn a_cut_batch_is_left_for_the_next_fetch() {
        let cut = [data(0, -1, false, &["a"]), data(1, -1, false, &["b"])[..70].to_vec()].concat();
        check(cut, 0, None, &["a"], 1);
    }

    #[test]
    fn aborted_records_are_hidden_until_their_marker_and_markers_always() {
        let log = || {
            let batches = [
                data(0, 7, true, &["aborted"]),
                data(1, 8, true, &["other"]),
                marker(2, 7, false),
                data(3, 7, true, &["later"]),
                marker(4, 7, true),
            ];
            batches.concat()
        };
        check(log(), 0, Some(&[aborted(7, 0)]), &["other", "later"], 5);
        check(log(), 0, None, &["aborted", "other", "later"], 5);
    }

    #[test]
    fn a_damaged_batch_is_an_error_once_what_lies_before_it_was_read() {
        let mut damaged = data(2, -1, false, &["c"]);
        *damaged.last_mut().unwrap() ^= 1;
        let bytes = [data(0, -1, false, &["a", "b"]), damaged.clone(), data(3, -1, false, &["d"])].concat();
        check(bytes, 0, None, &["a", "b"], 2);
        let failed = visible(&damaged.into(), 2, None, 1000);
        assert!(matches!(failed, Err(RecordError::Batch(BatchError::CrcMismatch { .. }))));
    }

    #[test]
    fn records_before_a_damaged_one_in_its_batch_are_read() {
        const RECORDS_COUNT_AT: usize = 57;
        let mut bytes = data(5, -1, false, &["a", "b"]);
        bytes[RECORDS_COUNT_AT..][..4].copy_from_slice(&1_i32.to_be_bytes());
        patch::rewrite_crc(&mut bytes);
        check(bytes.clone(), 5, None, &["a"], 6);
        let failed = visible(&bytes.into(), 6, None, 1000);
        assert!(matches!(failed, Err(RecordError::CountMismatch { .. })));
    }
}
