//! The records of a coordinator's partition: each is kept once here, and replicas hold only its number.

use std::sync::{Arc, Mutex, OnceLock};

use bytes::{Bytes, BytesMut};
use weir_coordinator::LogRecord;
use weir_coordinator::group::CoordinatorRecord;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, RecordIter, patch};

/// Limit on the size of a batch; no batch of this world reaches it.
pub(crate) const MAX_BATCH_BYTES: usize = 1_048_588;

/// A record, and a batch with this record alone, which is made when the log is first read.
#[derive(Debug)]
pub(crate) struct Stored<R = CoordinatorRecord> {
    pub(crate) record: R,
    batch: OnceLock<Bytes>,
}

impl<R: LogRecord> Stored<R> {
    pub(crate) fn new(record: R) -> Self {
        Self { record, batch: OnceLock::new() }
    }

    fn batch(&self) -> &Bytes {
        self.batch.get_or_init(|| {
            let key = self.record.encode_key().expect("every type that is written has a key");
            let value = self.record.encode_value();
            let mut builder = BatchBuilder::new(Codec::None);
            builder.append(0, Some(&key), value.as_deref(), &[]).expect("a record fits its batch");
            builder.build().expect("a batch of one record").freeze()
        })
    }

    /// Appends the batch to `chunk`, as it stands in the log at `offset`.
    pub(crate) fn put_at(&self, offset: i64, chunk: &mut BytesMut) {
        let start = chunk.len();
        chunk.extend_from_slice(self.batch());
        patch::set_base_offset(&mut chunk[start..], offset);
    }
}

/// All records that any coordinator has written, by number.
#[derive(Clone, Debug)]
pub(crate) struct Records<R = CoordinatorRecord>(Arc<Mutex<Vec<Arc<Stored<R>>>>>);

impl<R> Default for Records<R> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<R: LogRecord> Records<R> {
    /// Keeps a record, and returns its number.
    pub(crate) fn add(&self, record: R) -> u64 {
        let mut kept = self.0.lock().expect("nobody panics holding it");
        kept.push(Arc::new(Stored::new(record)));
        kept.len() as u64 - 1
    }

    /// Keeps the records of a batch, read from its bytes; returns their numbers.
    pub(crate) fn keep(&self, batch: Bytes) -> Vec<u64> {
        let read = RecordIter::new(batch, MAX_BATCH_BYTES).expect("the coordinator writes batches");
        let numbers = read.map(|record| {
            let record = record.expect("of whole records");
            self.add(R::decode(record.key, record.value).expect("that can be read"))
        });
        numbers.collect()
    }

    pub(crate) fn get(&self, number: u64) -> Arc<Stored<R>> {
        self.0.lock().expect("nobody panics holding it")[number as usize].clone()
    }
}
