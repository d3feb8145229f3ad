//! The partitions of an internal topic, as the runtime of its coordinator needs them (Kafka's `PartitionWriter`).

use std::time::Duration;

use bytes::BytesMut;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_storage::log::Admission;

use super::Reply;

/// Called once, when the records are replicated, or with an error when this broker cannot replicate them any more.
pub type ReplicatedCallback = Box<dyn FnOnce(Result<(), ErrorCode>) + Send>;

/// The log of an internal topic, as its leader.
///
/// No method may call back into the coordinator before it returns, because appends happen while a shard is locked. The
/// callback of [`CoordinatorLog::on_replicated`] is the exception.
pub trait CoordinatorLog: Send + Sync + 'static {
    /// Number of the topic's partitions; 0 while it does not exist.
    fn partition_count(&self) -> usize;

    /// Appends one batch as the leader of `leader_epoch`, and writes offsets and epoch into it. Returns the offset of
    /// its first record. Fails if this broker no longer leads the partition in that epoch.
    fn append(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        batch: BytesMut,
    ) -> Result<Offset, ErrorCode>;

    /// [`CoordinatorLog::append`] for the batches and the markers of transactions. A log that keeps no state of producers
    /// has nothing to check.
    fn append_admitted(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        batch: BytesMut,
        _admission: &Admission,
    ) -> Result<Offset, ErrorCode> {
        self.append(partition, leader_epoch, batch)
    }

    /// The largest batch that the partition accepts, header included; it may change from call to call. Fails if the
    /// partition is no longer here.
    fn max_batch_bytes(&self, partition: PartitionIndex) -> Result<usize, ErrorCode>;

    /// Whether this broker leads in `leader_epoch` and everything below `end` is replicated, so that no failure that
    /// replication tolerates can undo it. Under a later leader, other records may lie at those offsets.
    fn is_replicated(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch, end: Offset) -> bool;

    /// Calls `callback` once everything below `end` is replicated, or with an error once this broker no longer leads in
    /// `leader_epoch`.
    fn on_replicated(
        &self,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
        end: Offset,
        callback: ReplicatedCallback,
    );

    /// Replies once it is certain that no leader after that of `leader_epoch` had replicated anything when this was
    /// called. A log without other replicas knows that at once.
    fn confirm_leadership(
        &self,
        _partition: PartitionIndex,
        _leader_epoch: LeaderEpoch,
        _within: Duration,
    ) -> Reply<Result<(), ErrorCode>> {
        Reply::Ready(Ok(()))
    }

    /// Whether this broker leads the partition as far as it knows, but is cut off: another broker may lead by now, and
    /// run its shard.
    fn is_cut_off(&self, partition: PartitionIndex) -> bool;

    /// Requests a call of [`CoordinatorRuntime::load`](super::CoordinatorRuntime::load) for the partition from another
    /// thread, or, if this broker no longer leads it, of
    /// [`CoordinatorRuntime::unload`](super::CoordinatorRuntime::unload).
    fn request_load(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch);
}

/// Whether the log's error means that the leadership has ended in which the shard was loaded.
pub(super) fn ends_leadership(log_error: ErrorCode) -> bool {
    matches!(
        log_error,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::FencedLeaderEpoch
            // The topic was created again, and its epochs began anew.
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::UnknownTopicOrPartition
    )
}

/// The error that a client of the coordinator gets when the log fails (Kafka's `CoordinatorOperationExceptionHelper`).
pub(super) fn client_error(log_error: ErrorCode) -> ErrorCode {
    match log_error {
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::NotEnoughReplicasAfterAppend
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::NotLeaderOrFollower
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidFetchSize => {
            ErrorCode::UnknownServerError
        }
        other => other,
    }
}
