//! Replays a log's batches into a shard that serves no request yet.
//!
//! No record can fail a load: a stored log may have records that clients wrote, and a newer release may have
//! written records that this one cannot read. Such a record is left out, logged with its offset and counted; everything
//! else is served.

use std::sync::atomic::{AtomicU64, Ordering};

use ahash::AHashSet;
use bytes::Bytes;
use weir_protocol::ids::{Offset, PartitionIndex, ProducerId};
use weir_protocol::records::batch::BatchHeader;
use weir_protocol::records::{ControlRecordType, Record, RecordError, RecordIter, batch};

use super::load::{LoadError, LoadSummary};
use crate::{CoordinatorShard, LogRecord};

/// The largest batch that is decompressed while loading.
const MAX_BATCH_BYTES: usize = 256 * 1024 * 1024;

/// Replays one partition's log.
pub(super) struct Replayer<'a, S> {
    pub(super) core: S,
    partition: PartitionIndex,
    summary: LoadSummary,
    unknown_types: AHashSet<i16>,
    /// Counts the records set aside by all loads.
    set_aside: &'a AtomicU64,
}

impl<'a, S: CoordinatorShard> Replayer<'a, S> {
    pub(super) fn new(core: S, partition: PartitionIndex, set_aside: &'a AtomicU64) -> Self {
        Replayer { core, partition, summary: LoadSummary::default(), unknown_types: AHashSet::new(), set_aside }
    }

    pub(super) fn summary(&self) -> LoadSummary {
        LoadSummary { keys: self.core.key_count(), ..self.summary }
    }

    pub(super) fn replay_chunk<E>(&mut self, chunk: Bytes) -> Result<(), LoadError<E>> {
        for found in batch::batches(&chunk) {
            let after = self.summary.log_end - 1;
            // Without a header, the start of the next batch is unknown.
            let (header, bytes) = found.map_err(|error| LoadError::Batch { after, error })?;
            let mut walked = 0;
            if let Err(error) = self.replay_batch(&header, chunk.slice_ref(bytes), &mut walked) {
                let records = u64::try_from(header.records_count).unwrap_or(0).saturating_sub(walked).max(1);
                self.set_aside(header.base_offset, records, &error);
            }
            self.summary.log_end = header.next_offset();
        }
        Ok(())
    }

    /// Replays the records of one batch up to the first one that cannot be read; `walked` counts them.
    fn replay_batch(&mut self, header: &BatchHeader, batch: Bytes, walked: &mut u64) -> Result<(), RecordError> {
        let producer = header.is_transactional().then_some(ProducerId(header.producer_id));
        for record in RecordIter::new(batch, MAX_BATCH_BYTES)? {
            let record = record?;
            *walked += 1;
            self.summary.records += 1;
            if header.is_control() {
                self.replay_control(ProducerId(header.producer_id), record.key.as_deref());
            } else {
                self.replay_record(producer, record);
            }
        }
        Ok(())
    }

    fn replay_control(&mut self, producer: ProducerId, key: Option<&[u8]>) {
        match ControlRecordType::from_key(key) {
            Ok(ControlRecordType::Commit) => self.core.replay_end_transaction(producer, true),
            Ok(ControlRecordType::Abort) => self.core.replay_end_transaction(producer, false),
            // Other markers end no transaction.
            _ => {}
        }
    }

    fn replay_record(&mut self, producer: Option<ProducerId>, record: Record) {
        let offset = record.offset;
        let record = match S::Record::decode(record.key, record.value) {
            Ok(record) => record,
            Err(error) => return self.set_aside(offset, 1, &error),
        };
        if let Some(key_type) = record.unknown_type().filter(|key_type| self.unknown_types.insert(*key_type)) {
            let (topic, partition) = (S::TOPIC.name, self.partition.0);
            tracing::warn!(topic, partition, key_type, offset, "records of an unknown type are skipped");
        }
        self.core.replay(Offset(offset), producer, record);
    }

    fn set_aside(&mut self, offset: i64, records: u64, error: &dyn std::error::Error) {
        self.summary.set_aside += records;
        self.set_aside.fetch_add(records, Ordering::Relaxed);
        let (topic, partition) = (S::TOPIC.name, self.partition.0);
        tracing::error!(
            topic, partition, offset, records, %error,
            "records of an internal topic cannot be read and are skipped; all others are loaded"
        );
    }
}
