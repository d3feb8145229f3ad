//! The running coordinators by internal topic. The rest of the broker asks here, and knows neither topics nor kinds of
//! coordinators.

use std::sync::Arc;

use bytes::Bytes;
use tokio::runtime::Handle;
use weir_coordinator::{
    CoordinatorRuntime, CoordinatorShard, DeletedTopic, InternalTopic, LoadError, LoadSummary, Marker, Reply,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

use super::{PartitionLog, partition_log};
use crate::partition::{LeaderWork, Partition, PartitionTable};

/// A coordinator, whatever it coordinates.
pub(crate) trait Coordinator: Send + Sync + 'static {
    /// The topic that holds its records.
    fn topic(&self) -> &'static InternalTopic;

    /// The partition that holds a key, such as a group's id.
    fn partition_of(&self, key: &str) -> PartitionIndex;

    /// Announces a load: requests are told to wait. Returns false if the epoch is over, or loaded already.
    fn begin_load(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch) -> bool;

    /// Reads the partition's log, as chunks of whole batches, and starts its shard. Blocks.
    fn load(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        chunks: &mut dyn Iterator<Item = Result<Bytes, String>>,
    ) -> Result<LoadSummary, LoadError<String>>;

    /// Ends the partition's shard: another broker leads from `leader_epoch` on, or the partition is gone.
    fn unload(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch);

    /// Appends a transaction's marker, and applies it to the partition's shard. The reply comes when it is replicated.
    fn end_transaction(&self, partition: PartitionIndex, marker: Marker) -> Reply<ErrorCode>;

    /// Removes what belongs to deleted topics.
    fn on_topics_deleted(&self, topics: &[DeletedTopic]);

    /// Checks which shards may still act.
    fn check_cut_off(&self);

    /// Runs the timers of all shards on `runtime`.
    fn spawn_timers(self: Arc<Self>, runtime: &Handle);

    /// Ends all shards.
    fn shutdown(&self);
}

impl<S: CoordinatorShard> Coordinator for CoordinatorRuntime<S> {
    fn topic(&self) -> &'static InternalTopic {
        S::TOPIC
    }

    fn partition_of(&self, key: &str) -> PartitionIndex {
        self.partition_of(key)
    }

    fn begin_load(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch) -> bool {
        self.begin_load(partition, leader_epoch)
    }

    fn load(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        chunks: &mut dyn Iterator<Item = Result<Bytes, String>>,
    ) -> Result<LoadSummary, LoadError<String>> {
        self.load(partition, leader_epoch, chunks)
    }

    fn unload(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch) {
        self.unload(partition, leader_epoch);
    }

    fn end_transaction(&self, partition: PartitionIndex, marker: Marker) -> Reply<ErrorCode> {
        self.end_transaction(partition, marker)
    }

    fn on_topics_deleted(&self, topics: &[DeletedTopic]) {
        self.on_topics_deleted(topics);
    }

    fn check_cut_off(&self) {
        self.check_cut_off();
    }

    fn spawn_timers(self: Arc<Self>, runtime: &Handle) {
        runtime.spawn(async move { self.run_timers().await });
    }

    fn shutdown(&self) {
        self.shutdown();
    }
}

/// The coordinators of this broker.
pub struct Coordinators(Vec<Arc<dyn Coordinator>>);

impl Coordinators {
    /// Joins each coordinator to its log, which asks it to load again.
    pub(crate) fn new(coordinators: Vec<(Arc<dyn Coordinator>, Arc<PartitionLog>)>) -> Self {
        let joined = coordinators.into_iter().map(|(coordinator, log)| {
            log.set_coordinator(&coordinator);
            coordinator
        });
        Self(joined.collect())
    }

    /// The coordinator whose records are in the topic with this name; `None` for an ordinary topic.
    pub(crate) fn of_topic(&self, name: &str) -> Option<&Arc<dyn Coordinator>> {
        self.0.iter().find(|coordinator| coordinator.topic().name == name)
    }

    /// The coordinator of the keys of this type in FindCoordinator requests.
    pub(crate) fn of_key_type(&self, key_type: i8) -> Option<&Arc<dyn Coordinator>> {
        self.0.iter().find(|coordinator| coordinator.topic().key_type == key_type)
    }

    /// Announces the load of every partition that this broker leads. From the first connection on, requests for their
    /// keys wait, and a list of groups does not omit them.
    pub fn expect_loads(&self, partitions: &PartitionTable) {
        for partition in &partitions.all() {
            if let Some(coordinator) = self.of_topic(&partition.topic().name)
                && let Ok(leader_epoch) = partition.check_leadership(LeaderEpoch::NONE)
            {
                coordinator.begin_load(partition.index(), leader_epoch);
            }
        }
    }

    /// The topics of all coordinators.
    pub fn topics(&self) -> Vec<&'static InternalTopic> {
        self.0.iter().map(|coordinator| coordinator.topic()).collect()
    }

    /// Runs the timers of all shards on `runtime`.
    pub fn spawn_timers(&self, runtime: &Handle) {
        self.0.iter().for_each(|coordinator| coordinator.clone().spawn_timers(runtime));
    }

    /// Ends all shards: parked requests are answered, so that connections can close.
    pub fn shutdown(&self) {
        self.0.iter().for_each(|coordinator| coordinator.shutdown());
    }
}

impl LeaderWork for Coordinators {
    /// Until the shard is loaded, its clients are told to retry here instead of looking for another coordinator.
    fn on_elected(&self, partition: &Partition, leader_epoch: LeaderEpoch) {
        if let Some(coordinator) = self.of_topic(&partition.topic().name) {
            coordinator.begin_load(partition.index(), leader_epoch);
        }
    }

    fn on_log_open(&self, partition: &Partition) {
        if let Some(coordinator) = self.of_topic(&partition.topic().name) {
            partition_log::load(&**coordinator, partition);
        }
    }

    fn on_resigned(&self, partition: &Partition, leader_epoch: LeaderEpoch) {
        if let Some(coordinator) = self.of_topic(&partition.topic().name) {
            coordinator.unload(partition.index(), leader_epoch);
        }
    }

    fn on_presence_changed(&self) {
        self.0.iter().for_each(|coordinator| coordinator.check_cut_off());
    }

    fn on_topics_deleted(&self, topics: &[DeletedTopic]) {
        self.0.iter().for_each(|coordinator| coordinator.on_topics_deleted(topics));
    }
}
