//! A source with one partition, and the events there.

use std::collections::BTreeMap;

use fastrand::Rng;
use weir_broker::partition::decide::EpochEnd;
use weir_client::{Address, BrokerMetadata, Metadata, PartitionMetadata, TopicMetadata};
use weir_controller::decide::RESTORE_EPOCH_MARGIN;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::log::{Batch, Log, Removal};
use super::{DELETE_RETENTION_MS, TOPIC};

#[derive(Debug)]
pub(in crate::link) struct SourceCluster {
    pub(in crate::link) log: Log,
    pub(in crate::link) topic_id: TopicId,
    pub(super) epoch: LeaderEpoch,
    /// Rises whenever a fetch that has begun earlier gets an error.
    pub(in crate::link) incarnation: u32,
    /// The highest log start that retention has set. A restore moves the start too, and is no trim.
    pub(super) trimmed_to: Offset,
    values: u64,
}

impl SourceCluster {
    pub(in crate::link) fn new() -> Self {
        let log = Log::empty_at(Offset(0));
        let mut source = Self {
            log,
            topic_id: TopicId::from_u128(1),
            epoch: LeaderEpoch(0),
            incarnation: 0,
            trimmed_to: Offset(0),
            values: 0,
        };
        source.elect(0);
        source
    }

    pub(in crate::link) fn append(&mut self, rng: &mut Rng, now_ms: i64) {
        for _ in 0..rng.usize(1..4) {
            self.values += 1;
            self.log.append(Batch::new(self.log.end, self.epoch, rng.usize(1..4), self.values, now_ms));
        }
    }

    /// Has a leader begin whose epoch is higher by `step`.
    pub(in crate::link) fn elect(&mut self, step: i32) {
        self.epoch = LeaderEpoch(self.epoch.get() + step);
        self.log.epochs.assign(self.epoch, self.log.end);
        self.incarnation += 1;
    }

    /// Drops some of the last batches. A leader must begin next.
    pub(in crate::link) fn lose_tail(&mut self, rng: &mut Rng) {
        let floor = self.log.start.max(self.log.compacted_to);
        let bases = self.log.batches.iter().rev().take(8).map(|batch| batch.offsets.start);
        if let Some(at) = rng.choice(Vec::from_iter(bases.filter(|base| *base >= floor))) {
            self.log.truncate(at);
        }
    }

    /// Starts from a snapshot of its disk, and so uses leader epochs a second time.
    pub(in crate::link) fn start_from_snapshot(&mut self, rng: &mut Rng) {
        self.lose_tail(rng);
        self.epoch = self.log.epochs.latest_epoch().unwrap_or(self.epoch);
        self.elect(rng.i32(0..2));
    }

    /// Is restored from a backup, which may have no record of the topic.
    pub(in crate::link) fn restore(&mut self, rng: &mut Rng) {
        if self.epoch.get() >= 4 * RESTORE_EPOCH_MARGIN {
            // The driver would raise the epochs of the copy now, which the model lacks.
            return;
        }
        self.lose_tail(rng);
        if rng.bool() {
            self.log = Log::empty_at(self.log.end);
        }
        self.elect(RESTORE_EPOCH_MARGIN);
    }

    pub(in crate::link) fn recreate_topic(&mut self) {
        let topic_id = TopicId::from_u128(self.topic_id.as_u128() + 1);
        *self = Self { topic_id, incarnation: self.incarnation + 1, values: self.values, ..Self::new() };
    }

    /// Applies retention up to an offset that is at most `limit`, and may be within a batch.
    pub(in crate::link) fn trim(&mut self, rng: &mut Rng, limit: Offset) {
        let limit = limit.min(self.log.end);
        if self.log.start < limit {
            self.trimmed_to = Offset(rng.i64(self.log.start.get() + 1..=limit.get()));
            self.log.trim(self.trimmed_to);
        }
    }

    /// Removes some batches other than the last. Those that are old enough count as tombstones.
    pub(in crate::link) fn compact(&mut self, rng: &mut Rng, now_ms: i64) {
        let Some((last, older)) = self.log.batches.split_last_mut() else { return };
        self.log.compacted_to = last.offsets.end;
        for batch in older.iter_mut().filter(|_| rng.u8(..4) == 0) {
            let is_expired = now_ms - batch.written_ms > 2 * DELETE_RETENTION_MS;
            batch.removal.get_or_insert(if is_expired { Removal::Tombstone } else { Removal::Superseded });
        }
    }

    pub(super) fn metadata(&self) -> Metadata {
        let id = BrokerId(1);
        let broker = BrokerMetadata { id, address: Address { host: "source".to_owned(), port: 1 }, rack: None };
        let partition = PartitionMetadata {
            error: ErrorCode::None,
            leader: Some(id),
            leader_epoch: self.epoch,
            replicas: vec![id],
            isr: vec![id],
            offline_replicas: Vec::new(),
        };
        let partitions = BTreeMap::from([(PartitionIndex(0), partition)]);
        let topic = TopicMetadata { error: ErrorCode::None, id: Some(self.topic_id), is_internal: false, partitions };
        Metadata { brokers: [(id, broker)].into(), topics: [(TOPIC.into(), topic)].into(), ..Metadata::default() }
    }

    pub(super) fn epoch_end(&self, asked: LeaderEpoch) -> Option<EpochEnd> {
        let (epoch, end_offset) = self.log.epochs.end_offset_for(asked, self.log.end);
        (asked != LeaderEpoch::NONE).then_some(EpochEnd { epoch, end_offset })
    }
}
