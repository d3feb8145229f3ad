//! An internal topic of one partition, in memory. The test decides what is replicated and what is refused.

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::records::{BatchHeader, patch};

use crate::{CoordinatorLog, ReplicatedCallback};

#[derive(Default)]
pub(crate) struct MemoryLog(Mutex<State>);

#[derive(Default)]
struct State {
    batches: Vec<Bytes>,
    /// The error for every batch after the next ones, and their number.
    refusal: Option<(usize, ErrorCode)>,
    max_batch_bytes: Option<usize>,
    is_held: bool,
    added_partitions: usize,
    callbacks: Vec<ReplicatedCallback>,
    requested_loads: Vec<LeaderEpoch>,
}

impl MemoryLog {
    pub(crate) fn batches(&self) -> Vec<Bytes> {
        self.0.lock().batches.clone()
    }

    /// Adds partitions, which are not to be written.
    pub(crate) fn add_partitions(&self, count: usize) {
        self.0.lock().added_partitions += count;
    }

    pub(crate) fn limit_batches(&self, max_batch_bytes: usize) {
        self.0.lock().max_batch_bytes = Some(max_batch_bytes);
    }

    /// Refuses every batch after the next `accepted`.
    pub(crate) fn refuse_after(&self, accepted: usize, code: ErrorCode) {
        self.0.lock().refusal = Some((accepted, code));
    }

    /// Replicates nothing until [`MemoryLog::finish`].
    pub(crate) fn hold(&self) {
        self.0.lock().is_held = true;
    }

    /// Ends all waits for replicas.
    pub(crate) fn finish(&self, outcome: Result<(), ErrorCode>) {
        let mut state = self.0.lock();
        state.is_held = false;
        let callbacks = std::mem::take(&mut state.callbacks);
        drop(state);
        callbacks.into_iter().for_each(|callback| callback(outcome));
    }

    /// The epochs of which the runtime has requested a load.
    pub(crate) fn requested_loads(&self) -> Vec<LeaderEpoch> {
        self.0.lock().requested_loads.clone()
    }
}

impl CoordinatorLog for MemoryLog {
    fn partition_count(&self) -> usize {
        1 + self.0.lock().added_partitions
    }

    fn append(&self, _: PartitionIndex, _: LeaderEpoch, mut batch: BytesMut) -> Result<Offset, ErrorCode> {
        let mut state = self.0.lock();
        match &mut state.refusal {
            Some((0, code)) => return Err(*code),
            Some((accepted, _)) => *accepted -= 1,
            None => {}
        }
        let last = state.batches.last().map(|last| BatchHeader::parse(last).expect("a batch"));
        let first = last.map_or(0, |last| last.next_offset());
        patch::set_base_offset(&mut batch, first);
        state.batches.push(batch.freeze());
        Ok(Offset(first))
    }

    fn max_batch_bytes(&self, _: PartitionIndex) -> Result<usize, ErrorCode> {
        Ok(self.0.lock().max_batch_bytes.unwrap_or(usize::MAX))
    }

    fn is_replicated(&self, _: PartitionIndex, _: LeaderEpoch, _: Offset) -> bool {
        !self.0.lock().is_held
    }

    fn on_replicated(&self, _: PartitionIndex, _: LeaderEpoch, _: Offset, callback: ReplicatedCallback) {
        self.0.lock().callbacks.push(callback);
    }

    fn is_cut_off(&self, _: PartitionIndex) -> bool {
        false
    }

    fn request_load(&self, _: PartitionIndex, leader_epoch: LeaderEpoch) {
        self.0.lock().requested_loads.push(leader_epoch);
    }
}
