//! The partitions of an internal topic as the log of its coordinator, and the loading of its shards.
//!
//! Connects two parts that know nothing of each other: partitions, which append, and the coordinator, which replays.

use std::io;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::runtime::Handle;
use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_coordinator::{CoordinatorLog, InternalTopic, LoadError, ReplicatedCallback, Reply};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_quorum::Controller;
use weir_storage::log::{Admission, FileSlice, Log, ReadUpperBound};

use super::Coordinator;
use crate::partition::{Append, Partition, PartitionTable, ProduceOrigin};

/// Bytes of the log that are read at a time: Kafka's default of `offsets.load.buffer.size`, which has no effect here.
const LOAD_BYTES: u32 = 5 * 1024 * 1024;

/// The partitions of an internal topic that this broker leads.
pub(crate) struct PartitionLog {
    topic: &'static InternalTopic,
    controller: Arc<Controller>,
    partitions: Arc<PartitionTable>,
    /// The runtime on which waits for replicas run.
    runtime: Handle,
    /// Set once the coordinator exists; it owns this log.
    coordinator: OnceLock<Weak<dyn Coordinator>>,
}

impl PartitionLog {
    pub(crate) fn new(
        topic: &'static InternalTopic,
        controller: Arc<Controller>,
        partitions: Arc<PartitionTable>,
        runtime: Handle,
    ) -> Self {
        Self { topic, controller, partitions, runtime, coordinator: OnceLock::new() }
    }

    /// Sets the coordinator whose log this is. Called once, by the registry.
    pub(super) fn set_coordinator(&self, coordinator: &Arc<dyn Coordinator>) {
        let _ = self.coordinator.set(Arc::downgrade(coordinator));
    }

    fn partition(&self, index: PartitionIndex) -> Result<Arc<Partition>, ErrorCode> {
        let image: Arc<MetadataImage> = self.controller.image();
        let topic = image.topic_id(self.topic.name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        self.partitions.get(topic, index).ok_or(ErrorCode::NotLeaderOrFollower)
    }
}

impl CoordinatorLog for PartitionLog {
    fn partition_count(&self) -> usize {
        self.controller.image().topic_by_name(self.topic.name).map_or(0, |topic| topic.partition_count())
    }

    fn append(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        batch: BytesMut,
    ) -> Result<Offset, ErrorCode> {
        self.append_admitted(partition, leader_epoch, batch, &Admission::Unchecked)
    }

    fn append_admitted(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        mut batch: BytesMut,
        admission: &Admission,
    ) -> Result<Offset, ErrorCode> {
        let partition = self.partition(partition)?;
        partition.check_leadership(leader_epoch).map_err(|error| error.code)?;
        let append = Append { admission, ..Append::new(&mut batch, ProduceOrigin::Coordinator, now_ms()) };
        let appended = partition.append(append).map_err(|error| error.code)?;
        if appended.leader_epoch != leader_epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if appended.info.needs_fsync {
            // After a failed flush the high watermark does not move.
            partition.flush_then(appended.required_offset, |_: io::Result<()>| {});
        }
        Ok(appended.info.first_offset)
    }

    fn max_batch_bytes(&self, partition: PartitionIndex) -> Result<usize, ErrorCode> {
        let partition = self.partition(partition)?;
        let config = partition.topic().config.load();
        Ok(config.log.max_message_bytes.min(config.log.segment_bytes) as usize)
    }

    fn is_replicated(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch, end: Offset) -> bool {
        self.partition(partition).is_ok_and(|partition| partition.has_committed(end, leader_epoch))
    }

    fn on_replicated(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        end: Offset,
        callback: ReplicatedCallback,
    ) {
        let partition = match self.partition(partition) {
            Ok(partition) => partition,
            Err(code) => return callback(Err(code)),
        };
        self.runtime.spawn(async move {
            // A shard ends with its leader epoch, even if this broker leads on.
            let is_committed = || match partition.check_leadership(LeaderEpoch::NONE)? {
                epoch if epoch == leader_epoch => partition.is_committed(end, leader_epoch),
                _ => Err(ErrorCode::NotLeaderOrFollower.into()),
            };
            let committed = partition.until(None, is_committed).await;
            callback(committed.map_err(|error| error.code));
        });
    }

    fn confirm_leadership(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        within: Duration,
    ) -> Reply<Result<(), ErrorCode>> {
        let called =
            self.partition(partition).and_then(|it| Ok((it.call_roll(leader_epoch).map_err(|error| error.code)?, it)));
        match called {
            Ok((Some(call), partition)) => {
                let deadline = Some(Instant::now() + within);
                Reply::Later(Box::pin(async move {
                    let confirmed = partition.until(deadline, || partition.is_confirmed(leader_epoch, call)).await;
                    confirmed.map_err(|error| error.code)
                }))
            }
            settled => Reply::Ready(settled.map(drop)),
        }
    }

    fn is_cut_off(&self, partition: PartitionIndex) -> bool {
        self.partition(partition).is_ok_and(|partition| partition.is_cut_off())
    }

    fn request_load(&self, index: PartitionIndex, leader_epoch: LeaderEpoch) {
        let Some(coordinator) = self.coordinator.get().and_then(Weak::upgrade) else { return };
        let partition = self.partition(index);
        self.runtime.spawn_blocking(move || match partition {
            Ok(partition) => load(&*coordinator, &partition),
            Err(_) => coordinator.unload(index, leader_epoch),
        });
    }
}

/// Starts the shard of a partition that this broker leads.
pub(super) fn load(coordinator: &dyn Coordinator, partition: &Partition) {
    let (index, name) = (partition.index(), partition.topic_partition());
    let leader_epoch = match partition.check_leadership(LeaderEpoch::NONE) {
        Ok(leader_epoch) => leader_epoch,
        Err(_) => return coordinator.unload(index, partition.registration().leader_epoch),
    };
    if !coordinator.begin_load(index, leader_epoch) {
        return;
    }
    let loaded = match partition.log() {
        Ok(log) => coordinator.load(index, leader_epoch, &mut Chunks::new(log.clone())),
        // The replica downloads its backup, and has the shard loaded after that.
        Err(error) if error.is_awaiting_bucket() => return,
        // The partition's directory is not online: another replica should lead, if there is one.
        Err(_) if partition.awaited_directory().is_some() => return coordinator.unload(index, leader_epoch),
        Err(error) => coordinator.load(index, leader_epoch, &mut std::iter::once(Err(error.code.to_string()))),
    };
    // Another broker may have been elected while this thread opened and read the log. The unload that followed came too
    // early for the shard started since. A load that another one has overtaken started none: the shard may be that of a
    // topic that was created again.
    let is_superseded = matches!(loaded, Err(LoadError::Superseded));
    if !is_superseded && partition.check_leadership(leader_epoch).is_err() {
        coordinator.unload(index, leader_epoch);
    }
    match loaded {
        Ok(summary) if summary.records > 0 => {
            tracing::info!(partition = %name, keys = summary.keys, records = summary.records, "coordinator loaded");
        }
        Ok(_) | Err(LoadError::Superseded) => {}
        Err(error) => {
            tracing::error!(partition = %name, %error, "a coordinator cannot be loaded; its log will be read again");
        }
    }
}

/// The batches of a log from its start to its end, some megabytes at a time.
struct Chunks {
    log: Arc<Log>,
    next: Offset,
}

impl Chunks {
    fn new(log: Arc<Log>) -> Self {
        Self { next: log.log_start_offset(), log }
    }

    fn read(&mut self) -> Result<Option<Bytes>, String> {
        let end = self.log.log_end_offset();
        let read =
            self.log.read(self.next, LOAD_BYTES, ReadUpperBound(end), true).map_err(|error| error.to_string())?;
        let Some(slice) = read.slice else { return Ok(None) };
        let bytes = FileSlice::to_bytes(&slice).map_err(|error| error.to_string())?;
        let mut whole = 0;
        for found in weir_protocol::records::batch::batches(&bytes) {
            // The size limit may cut off the last batch.
            let Ok((header, batch)) = found else { break };
            whole += batch.len();
            self.next = Offset(header.next_offset());
        }
        match whole {
            0 => Err(format!("no whole batch at offset {}", self.next)),
            whole => Ok(Some(bytes.slice(..whole))),
        }
    }
}

impl Iterator for Chunks {
    type Item = Result<Bytes, String>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use weir_coordinator::{CONSUMER_OFFSETS, DeletedTopic, LoadSummary, Marker};

    use super::*;
    use crate::partition::tests::world::World;

    /// A coordinator of one shard, whose load is interrupted by a closure.
    struct Interrupted {
        interrupt: Box<dyn Fn() + Send + Sync>,
        is_loaded: Mutex<bool>,
    }

    impl Coordinator for Interrupted {
        fn load(
            &self,
            _: PartitionIndex,
            _: LeaderEpoch,
            _: &mut dyn Iterator<Item = Result<Bytes, String>>,
        ) -> Result<LoadSummary, LoadError<String>> {
            (self.interrupt)();
            *self.is_loaded.lock() = true;
            Ok(LoadSummary::default())
        }

        fn unload(&self, _: PartitionIndex, _: LeaderEpoch) {
            *self.is_loaded.lock() = false;
        }

        fn topic(&self) -> &'static InternalTopic {
            CONSUMER_OFFSETS
        }

        fn partition_of(&self, _: &str) -> PartitionIndex {
            PartitionIndex(0)
        }

        fn begin_load(&self, _: PartitionIndex, _: LeaderEpoch) -> bool {
            true
        }

        fn end_transaction(&self, _: PartitionIndex, _: Marker) -> Reply<ErrorCode> {
            Reply::Ready(ErrorCode::None)
        }

        fn on_topics_deleted(&self, _: &[DeletedTopic]) {}
        fn check_cut_off(&self) {}
        fn spawn_timers(self: Arc<Self>, _: &Handle) {}
        fn shutdown(&self) {}
    }

    #[test]
    fn a_shard_is_given_up_whose_leadership_ends_while_it_is_loaded() {
        let world = Arc::new(Mutex::new(World::new()));
        let partition = world.lock().partition(1);
        let is_loaded_after = |interrupt| {
            let coordinator = Interrupted { interrupt, is_loaded: Mutex::new(false) };
            load(&coordinator, &partition);
            coordinator.is_loaded.into_inner()
        };
        assert!(is_loaded_after(Box::new(|| ())));
        let elect = Arc::clone(&world);
        assert!(!is_loaded_after(Box::new(move || elect.lock().elect(2, &[2, 3]))));
    }
}
