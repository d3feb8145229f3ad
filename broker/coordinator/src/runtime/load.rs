//! Starts the shard of a partition by reading its log, and ends it.

use std::sync::atomic::Ordering;

use ahash::AHashMap;
use bytes::Bytes;
use thiserror::Error;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::records::BatchError;

use super::CoordinatorRuntime;
use super::loading::Loading;
use super::replayer::Replayer;
use super::slot::{ActiveShard, Slot};
use crate::clock::Now;
use crate::partitioner::partition_for;
use crate::{CoordinatorShard, DeletedTopic, Effects};

/// The reason why a shard could not be loaded.
#[derive(Debug, Error)]
pub enum LoadError<E> {
    /// A later epoch began or ended meanwhile: nothing is to be done.
    #[error("another epoch took over during the load")]
    Superseded,
    /// The log could not be read.
    #[error("reading the log failed: {0}")]
    Read(E),
    /// The log holds bytes that are no batch.
    #[error("a batch after offset {after} is damaged: {error}")]
    Batch {
        /// The last offset that could be read.
        after: i64,
        /// The damage that was found.
        error: BatchError,
    },
}

/// The result of a load.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct LoadSummary {
    /// Records replayed, tombstones included.
    pub records: u64,
    /// Records that could not be read and were set aside.
    pub set_aside: u64,
    /// Number of keys, such as groups, that the shard has state for after the load.
    pub keys: usize,
    /// The offset at which the log ended.
    pub log_end: i64,
}

impl<S: CoordinatorShard> CoordinatorRuntime<S> {
    /// Announces that this broker leads the partition in `leader_epoch` and will load it: requests are told to wait. A
    /// load that is already reading the log of that epoch continues. Returns false if the epoch is over, or loaded
    /// already.
    pub fn begin_load(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch) -> bool {
        self.begin(partition, leader_epoch, None)
    }

    /// [`CoordinatorRuntime::begin_load`]. `attempt` is the number of the load that starts to read the log, if one
    /// does.
    fn begin(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch, attempt: Option<u64>) -> bool {
        let now = self.clock.now();
        // Slots are made in blocks, so there are some beyond the last partition.
        let exists = usize::try_from(partition.0).is_ok_and(|index| index < self.log.partition_count());
        let Some(mut locked) = self.slot(partition).filter(|_| exists).map(|slot| slot.lock()) else { return false };
        let is_loaded = matches!(*locked, Slot::Active(_)) && locked.leader_epoch() == Some(leader_epoch);
        if is_loaded || locked.leader_epoch().is_some_and(|known| leader_epoch < known) {
            return false;
        }
        let fresh = Loading::new(leader_epoch);
        let loading = match &mut *locked {
            // The old state knows how earlier loads went, and which topics were deleted meanwhile.
            Slot::Loading(loading) => std::mem::replace(loading, fresh),
            Slot::Absent | Slot::CutOff { .. } | Slot::Active(_) => fresh,
        };
        Slot::replace(locked, Slot::Loading(loading.begun(leader_epoch, attempt)), now);
        true
    }

    /// Reads the partition's log, as chunks of whole batches from its start to its end, and starts its shard. If it
    /// cannot be read, another load is requested after a while
    /// ([`CoordinatorLog::request_load`](crate::CoordinatorLog::request_load)), and requests wait.
    ///
    /// Blocks, so it must run on a thread that may block. The shard is not locked while the log is read.
    pub fn load<E>(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        chunks: impl IntoIterator<Item = Result<Bytes, E>>,
    ) -> Result<LoadSummary, LoadError<E>> {
        let attempt = self.next_load.fetch_add(1, Ordering::Relaxed);
        if !self.begin(partition, leader_epoch, Some(attempt)) {
            return Err(LoadError::Superseded);
        }
        let mut replayer = Replayer::new((self.new_shard)(), partition, &self.unreadable_records);
        let read = chunks.into_iter().try_for_each(|chunk| replayer.replay_chunk(chunk.map_err(LoadError::Read)?));
        let slot = self.slot(partition).ok_or(LoadError::Superseded)?;
        let (now, partitions) = (self.clock.now(), self.log.partition_count() as i32);
        let mut locked = slot.lock();
        let loading = match &mut *locked {
            Slot::Loading(loading) if loading.is_read_by(attempt, leader_epoch) => loading,
            _ => return Err(LoadError::Superseded),
        };
        if let Err(error) = read {
            let retry_at_ms = loading.failed(now);
            drop(locked);
            self.wake_timers_by(Some(retry_at_ms));
            return Err(error);
        }
        let deleted = std::mem::take(&mut loading.deleted);
        let summary = replayer.summary();
        *locked = Slot::Active(Box::new(ActiveShard {
            leader_epoch,
            core: replayer.core,
            waiting: AHashMap::new(),
            log_end: Offset(summary.log_end),
        }));
        // The lock is kept: until the shard has started, it would answer as if it were empty.
        let start = |shard: &mut S, now: Now, effects: &mut Effects<S>| {
            shard.on_loaded(now, effects);
            shard.on_topics_deleted(&deleted, effects);
            let keys = shard.on_misplaced(now, &|key| partition_for(key, partitions) != partition);
            if keys > 0 {
                let topic = S::TOPIC.name;
                tracing::warn!(
                    topic, %partition, keys,
                    "partitions were added to this topic: clients no longer reach the groups or transactional ids that \
                     are stored here, and their open transactions are aborted"
                );
            }
        };
        // A refusal needs no answer here: `run_locked` has logged it and restored the shard.
        let _ = self.run_locked(locked, now, partition, None, start);
        Ok(summary)
    }

    /// Another broker leads the partition from `leader_epoch` on, or the partition is gone: parked requests are told to
    /// look for their coordinator.
    pub fn unload(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch) {
        let Some(slot) = self.slot(partition) else { return };
        let now = self.clock.now();
        let locked = slot.lock();
        if locked.leader_epoch().is_some_and(|known| known <= leader_epoch) {
            Slot::replace(locked, Slot::Absent, now);
        }
    }

    /// Removes what belongs to deleted topics from every shard, once it is loaded.
    pub fn on_topics_deleted(&self, topics: &[DeletedTopic]) {
        if topics.is_empty() {
            return;
        }
        for partition in self.partitions() {
            if let Some(slot) = self.slot(partition)
                && let Slot::Loading(loading) = &mut *slot.lock()
            {
                loading.note_deleted(topics);
                continue;
            }
            // Shards that run elsewhere are told there; a failed append is logged by `run`.
            let _ = self.run(partition, |shard, _, effects| shard.on_topics_deleted(topics, effects));
        }
    }

    /// Ends all shards: parked requests are answered, so that connections can close.
    pub fn shutdown(&self) {
        for partition in self.partitions() {
            self.unload(partition, LeaderEpoch(i32::MAX));
        }
    }
}
