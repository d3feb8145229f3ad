//! Passes over real logs in temporary folders, with batches made by hand.

mod compressed;
mod last_record;
mod model;
mod records;
mod retention;
mod transactions;
mod trouble;
mod uncommitted;

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use weir_protocol::compression::Codec;
use weir_protocol::ids::LeaderEpoch;
use weir_protocol::records::batch::batches;
use weir_protocol::records::{BatchBuilder, BatchHeader, EndTransactionMarker, RecordIter, patch};

use super::*;
use crate::config::{CleanupPolicy, LogConfig};
use crate::log::ReadUpperBound;
use crate::log::tests::{NOW, TestLog, keep_all, new_log};

/// `delete.retention.ms` of the logs.
const RETENTION_MS: i64 = 1_000;
const MIB: usize = 1 << 20;

/// Surroundings that end the pass only if they are told to.
pub(super) struct Calm {
    cleaned_everywhere: Offset,
    /// `None` if it is `cleaned_everywhere`.
    others_cleaned_to: Option<Offset>,
    room: u64,
    /// Buffers until the pass is interrupted.
    buffers_left: Cell<u32>,
}

impl Default for Calm {
    fn default() -> Self {
        Self {
            cleaned_everywhere: Offset(i64::MAX),
            others_cleaned_to: None,
            room: u64::MAX,
            buffers_left: Cell::new(u32::MAX),
        }
    }
}

impl Pace for Calm {
    fn spend(&self, _: usize) -> Result<(), Interrupted> {
        let left = self.buffers_left.get().checked_sub(1).ok_or(Interrupted)?;
        self.buffers_left.set(left);
        Ok(())
    }

    fn room(&self) -> u64 {
        self.room
    }

    fn cleaned_everywhere(&self) -> Offset {
        self.cleaned_everywhere
    }

    fn others_cleaned_to(&self) -> Offset {
        self.others_cleaned_to.unwrap_or(self.cleaned_everywhere)
    }
}

/// A log, and what its next pass needs to know.
struct Compacted {
    log: TestLog,
    from: Offset,
    now_ms: i64,
    memory_bytes: usize,
    unreadable: BTreeMap<Offset, String>,
    surroundings: Calm,
}

fn compacted() -> LogConfig {
    LogConfig { cleanup: CleanupPolicy::COMPACT, delete_retention_ms: RETENTION_MS, ..keep_all() }
}

impl Compacted {
    fn new() -> Self {
        Self::with(compacted())
    }

    fn with(config: LogConfig) -> Self {
        Self {
            log: new_log(config),
            from: Offset(0),
            now_ms: NOW,
            memory_bytes: 10 * MIB,
            unreadable: BTreeMap::new(),
            surroundings: Calm::default(),
        }
    }

    /// Appends a batch as it is, at the log end.
    fn put(&self, batch: BatchBuilder) {
        self.put_bytes(&mut batch.build().unwrap());
    }

    fn put_bytes(&self, batch: &mut [u8]) {
        patch::set_base_offset(batch, self.log.log_end_offset().0);
        self.log.append_as_follower(batch, LeaderEpoch(i32::MAX), NOW).unwrap();
        crate::log::tests::arrive_on_time(&self.log, batch);
    }

    /// Ends the transaction of a producer.
    fn end(&self, producer_id: i64, committed: bool) {
        let marker = EndTransactionMarker { committed, coordinator_epoch: 0 };
        self.put_bytes(&mut marker.to_batch(producer_id, 0, NOW).unwrap());
    }

    fn roll(&self) {
        self.log.roll(NOW).unwrap();
    }

    /// From now on no segment is joined with another.
    fn keep_segments_apart(&self) {
        self.log.set_config(Arc::new(LogConfig { segment_bytes: 1, ..compacted() }));
    }

    /// Seals, commits and flushes everything, so that a pass reaches the log end.
    fn settle(&self) {
        self.log.set_high_watermark(self.log.log_end_offset());
        self.roll();
        self.log.set_checkpointed_recovery_point(self.log.flush(Offset(i64::MAX)).unwrap());
    }

    fn next_pass<'a>(&'a self, pace: &'a dyn Pace) -> Pass<'a> {
        let replaceable = self.log.replaceable_segments().unwrap();
        Pass {
            log: &self.log,
            from: self.from,
            to: replaceable.last().map_or(self.from, |last| last.end_offset),
            now_ms: self.now_ms,
            memory_bytes: self.memory_bytes,
            unreadable: &self.unreadable,
            pace,
        }
    }

    fn try_pass(&self, pace: &dyn Pace) -> Result<Cleaned, CleanError> {
        clean(&self.next_pass(pace))
    }

    /// Cleans everything that was written.
    fn pass(&mut self) -> Cleaned {
        self.settle();
        let cleaned = self.try_pass(&self.surroundings).unwrap();
        (self.from, self.unreadable) = (cleaned.cleaned_to, cleaned.unreadable.clone());
        cleaned
    }

    /// Every whole batch of the log.
    fn batches(&self) -> Vec<(BatchHeader, Bytes)> {
        let (mut found, mut next) = (Vec::new(), self.log.log_start_offset());
        while let Some(slice) = self.log.read(next, 1 << 20, ReadUpperBound::LOG_END, true).unwrap().slice {
            let bytes = slice.to_bytes().unwrap();
            for (header, batch) in batches(&bytes).map_while(Result::ok) {
                next = Offset(header.next_offset());
                found.push((header, bytes.slice_ref(batch)));
            }
        }
        found
    }

    /// What the log holds: `0 a=1` for a record, `1 a` for a tombstone, `2 =1` for a record without a key, `3 commit 7` for
    /// the marker of producer 7, `4..=5 empty 7` for a batch without records, whose producer is left out if there is none.
    fn content(&self) -> Vec<String> {
        let mut content = Vec::new();
        for (header, batch) in self.batches() {
            let producer = if header.has_producer_id() { format!(" {}", header.producer_id) } else { String::new() };
            if header.records_count == 0 {
                content.push(format!("{}..={} empty{producer}", header.base_offset, header.last_offset()));
            }
            for record in RecordIter::new(batch, 8 * MIB).unwrap().map(Result::unwrap) {
                let (key, value) = (record.key.as_deref(), record.value.as_deref());
                let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                let shown = match (EndTransactionMarker::decode(key, value), value) {
                    (Ok(marker), _) if header.is_control() && marker.committed => format!("commit{producer}"),
                    (Ok(_), _) if header.is_control() => format!("abort{producer}"),
                    (_, Some(value)) => format!("{}={}", key.map(text).unwrap_or_default(), text(value)),
                    (_, None) => key.map(text).unwrap_or_default(),
                };
                content.push(format!("{} {shown}", record.offset));
            }
        }
        content
    }
}

/// A batch of records in the notation of [`Compacted::content`], without offsets.
fn batch(records: &[&str]) -> BatchBuilder {
    packed(Codec::None, records)
}

fn packed(codec: Codec, records: &[&str]) -> BatchBuilder {
    let mut builder = BatchBuilder::new(codec);
    for record in records {
        let (key, value) = record.split_once('=').map_or((*record, None), |(key, value)| (key, Some(value)));
        let key = Some(key.as_bytes()).filter(|key| !key.is_empty());
        builder.append(NOW, key, value.map(str::as_bytes), &[]).unwrap();
    }
    builder
}

/// A batch of a producer's transaction.
fn of_transaction(producer_id: i64, sequence: i32, records: &[&str]) -> BatchBuilder {
    batch(records).producer(producer_id, 0, sequence).transactional(true)
}
