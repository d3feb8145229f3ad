//! Leaves records out of a batch, for compaction (Kafka: `MemoryRecords.filterTo`).
//!
//! The batch keeps its base offset and base timestamp, so the bytes of each record stay valid and are copied as they
//! are. Only a new delete horizon (KIP-534) takes the place of the base timestamp, and changes the timestamp deltas.

use super::batch::{BatchHeader, DELETE_HORIZON_BIT, LOG_OVERHEAD, TIMESTAMP_TYPE_BIT};
use super::record::{RecordError, RecordView};
use super::views::{KEPT_BYTES, RecordViews};
use super::{BuildError, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP, patch};
use crate::compression::{self, Codec};
use std::ops::Range;

/// The records that stay of a batch. Used again for the next batch, so that no record costs an allocation.
#[derive(Debug, Default)]
pub struct RetainedRecords {
    /// Places in the batch's uncompressed records. Neighbours share one.
    places: Vec<Range<usize>>,
    count: i32,
    max_timestamp: Option<i64>,
    /// Records on their way into the codec.
    uncompressed: Vec<u8>,
}

impl RetainedRecords {
    /// Chooses the records for which `retain` returns true. `records` are all of the batch with `header`, uncompressed.
    /// An error of any record leaves the choice unfinished.
    pub fn choose(
        &mut self,
        header: &BatchHeader,
        records: &[u8],
        mut retain: impl FnMut(&RecordView<'_>) -> bool,
    ) -> Result<(), RecordError> {
        self.places.clear();
        (self.count, self.max_timestamp) = (0, None);
        let mut views = RecordViews::new(header, records);
        let mut start = 0;
        while let Some(record) = views.next() {
            let record = record?;
            let end = views.position();
            if retain(&record) {
                match self.places.last_mut().filter(|last| last.end == start) {
                    Some(last) => last.end = end,
                    None => self.places.push(start..end),
                }
                self.count += 1;
                self.max_timestamp = self.max_timestamp.max(Some(record.timestamp(header)));
            }
            start = end;
        }
        Ok(())
    }

    /// The number of records that stay.
    pub fn count(&self) -> i32 {
        self.count
    }

    /// Adds the batch to `out` with the chosen records alone. They are compressed with the codec of the batch, at `level`
    /// or at its default. `delete_horizon` is a new one; without it the batch keeps the one that it may have.
    ///
    /// # Panics
    ///
    /// If `records` are not those that [`Self::choose`] was called with.
    pub fn put(
        &mut self,
        header: &BatchHeader,
        records: &[u8],
        delete_horizon: Option<i64>,
        level: Option<i32>,
        out: &mut Vec<u8>,
    ) -> Result<(), BuildError> {
        let start = out.len();
        out.extend_from_slice(&[0; BatchHeader::LEN]);
        match header.compression() {
            Codec::None => self.put_records(header, records, delete_horizon, out),
            codec => {
                let mut uncompressed = std::mem::take(&mut self.uncompressed);
                uncompressed.clear();
                self.put_records(header, records, delete_horizon, &mut uncompressed);
                compression::compress_at_level(codec, level, &uncompressed, out)?;
                if uncompressed.capacity() <= KEPT_BYTES {
                    self.uncompressed = uncompressed;
                }
            }
        }
        let batch = &mut out[start..];
        let left = BatchHeader {
            batch_length: i32::try_from(batch.len() - LOG_OVERHEAD).map_err(|_| BuildError::TooLarge)?,
            attributes: header.attributes | if delete_horizon.is_some() { DELETE_HORIZON_BIT } else { 0 },
            base_timestamp: delete_horizon.unwrap_or(header.base_timestamp),
            max_timestamp: self.max_timestamp.unwrap_or(header.max_timestamp),
            records_count: self.count,
            ..*header
        };
        batch[..BatchHeader::LEN].copy_from_slice(&left.encode());
        patch::rewrite_crc(batch);
        Ok(())
    }

    fn put_records(&self, header: &BatchHeader, records: &[u8], delete_horizon: Option<i64>, out: &mut Vec<u8>) {
        for place in &self.places {
            let mut chosen = &records[place.clone()];
            let Some(horizon) = delete_horizon else {
                out.extend_from_slice(chosen);
                continue;
            };
            while !chosen.is_empty() {
                let record = RecordView::take(&mut chosen).expect("the record was read when it was chosen");
                record.put_with_delta(record.timestamp(header).wrapping_sub(horizon), out);
            }
        }
    }
}

/// The batch with `header` without any record, and out of its transaction. Its offsets, leader epoch, producer and
/// largest timestamp stay, so a reader passes it, and a replay finds its producer's last sequence.
///
/// A control batch becomes an ordinary batch of no producer. Some clients take the first record of a control
/// batch without asking whether there is one (KAFKA-7467), and sarama then drops the records before it.
pub fn emptied(header: &BatchHeader) -> [u8; BatchHeader::LEN] {
    let (producer_id, producer_epoch, base_sequence) = if header.is_control() {
        (NO_PRODUCER_ID, NO_PRODUCER_EPOCH, NO_SEQUENCE)
    } else {
        (header.producer_id, header.producer_epoch, header.base_sequence)
    };
    let left = BatchHeader {
        batch_length: (BatchHeader::LEN - LOG_OVERHEAD) as i32,
        attributes: header.attributes & TIMESTAMP_TYPE_BIT,
        base_timestamp: NO_TIMESTAMP,
        producer_id,
        producer_epoch,
        base_sequence,
        records_count: 0,
        ..*header
    };
    let mut batch = left.encode();
    patch::rewrite_crc(&mut batch);
    batch
}
