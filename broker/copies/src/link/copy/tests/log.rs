//! A log in memory, with the real cache of leader epochs.

use std::ops::Range;

use weir_protocol::compression::Codec;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::{BatchBuilder, BatchHeader, patch};
use weir_storage::leader_epoch_cache::LeaderEpochCache;

#[derive(Clone, Debug)]
pub(in crate::link) struct Batch {
    pub(in crate::link) offsets: Range<Offset>,
    pub(super) header: BatchHeader,
    pub(super) bytes: Vec<u8>,
    /// The time of its append to this log.
    pub(super) written_ms: i64,
    /// Set once compaction has removed it. It stays here for the checks.
    pub(in crate::link) removal: Option<Removal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::link) enum Removal {
    /// Later records have its keys, so a copy may lack it.
    Superseded,
    /// A copy without it keeps a key that was deleted.
    Tombstone,
}

impl Batch {
    /// A batch whose records all have this `value`, which no other batch has.
    pub(super) fn new(base: Offset, epoch: LeaderEpoch, records: usize, value: u64, now_ms: i64) -> Self {
        let mut builder = BatchBuilder::new(Codec::None);
        for _ in 0..records {
            builder.append(1, None, Some(&value.to_be_bytes()), &[]).unwrap();
        }
        let mut bytes = builder.build().unwrap().to_vec();
        patch::set_base_offset(&mut bytes, base.get());
        patch::set_partition_leader_epoch(&mut bytes, epoch.get());
        Self::parse(&bytes, now_ms)
    }

    pub(super) fn parse(bytes: &[u8], written_ms: i64) -> Self {
        let header = BatchHeader::parse(bytes).unwrap();
        let offsets = Offset(header.base_offset)..Offset(header.next_offset());
        Self { offsets, header, bytes: bytes.to_vec(), written_ms, removal: None }
    }
}

#[derive(Debug)]
pub(in crate::link) struct Log {
    pub(in crate::link) start: Offset,
    pub(in crate::link) end: Offset,
    pub(in crate::link) batches: Vec<Batch>,
    pub(super) epochs: LeaderEpochCache,
    pub(super) compacted_to: Offset,
}

impl Log {
    pub(super) fn empty_at(start: Offset) -> Self {
        Self { start, end: start, batches: Vec::new(), epochs: LeaderEpochCache::default(), compacted_to: Offset(0) }
    }

    pub(super) fn append(&mut self, batch: Batch) {
        assert!(batch.offsets.start >= self.end, "a batch overlaps the log");
        self.epochs.assign(LeaderEpoch(batch.header.partition_leader_epoch), batch.offsets.start);
        self.end = batch.offsets.end;
        self.batches.push(batch);
    }

    pub(super) fn truncate(&mut self, at: Offset) {
        assert!(self.read(at).next().is_none_or(|batch| batch.offsets.start >= at), "{at} is within a batch");
        self.batches.retain(|batch| batch.offsets.end <= at);
        self.epochs.truncate_from_end(at);
        self.end = at;
    }

    pub(super) fn trim(&mut self, start: Offset) {
        self.batches.retain(|batch| batch.offsets.end > start);
        self.epochs.truncate_from_start(start);
        self.start = start;
    }

    /// The batches that a fetch at `offset` gets.
    pub(super) fn read(&self, offset: Offset) -> impl Iterator<Item = &Batch> {
        self.batches.iter().filter(move |batch| batch.offsets.end > offset && batch.removal.is_none())
    }

    pub(in crate::link) fn has(&self, batch: &Batch) -> bool {
        self.batches.iter().any(|own| own.offsets == batch.offsets && own.bytes == batch.bytes)
    }

    /// The first offset from which both logs have records, and `other` lacks a batch of this one.
    pub(in crate::link) fn first_foreign_to(&self, other: &Self) -> Option<Offset> {
        self.read(self.start.max(other.start)).find(|batch| !other.has(batch)).map(|batch| batch.offsets.start)
    }
}
