//! OffsetCommit, TxnOffsetCommit and OffsetDelete, from wire request to wire response.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use weir_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse};
use weir_storage::log::Admission;

use super::{GroupCoordinator, MAX_GROUP_ID_BYTES, RequestContext, is_group_id};
use crate::clock::Now;
use crate::group::shard::{Effects, GroupCoordinatorShard};
use crate::{Producer, Reply};

impl GroupCoordinator {
    /// OffsetCommit v2–v10. The caller has removed (and answers for) topics that may not be read or do not exist, and
    /// has filled in the names of topics that came by id.
    pub fn offset_commit(
        &self,
        context: &RequestContext<'_>,
        request: &OffsetCommitRequest,
    ) -> Reply<OffsetCommitResponse> {
        // Offsets may be kept under the empty group id, for old clients.
        if request.group_id.len() > MAX_GROUP_ID_BYTES {
            return Reply::Ready(refused_commit(request, ErrorCode::InvalidGroupId));
        }
        self.commit(request, |shard, now, effects| shard.commit_offsets(now, context.api_version, request, effects))
    }

    /// The partition to which a transaction commits the group's offsets, if its shard runs here.
    pub fn partition_for_transaction(&self, group_id: &str) -> Result<PartitionIndex, ErrorCode> {
        if !is_group_id(group_id) {
            return Err(ErrorCode::InvalidGroupId);
        }
        let partition = self.runtime.partition_of(group_id);
        self.runtime.read(partition, |_| partition)
    }

    /// TxnOffsetCommit, as an OffsetCommit. The caller has done what [`Self::offset_commit`] needs, and the coordinator of
    /// the transaction has confirmed [`Self::partition_for_transaction`].
    pub fn commit_in_transaction(
        &self,
        request: &OffsetCommitRequest,
        producer: Producer,
        admission: Admission,
    ) -> Reply<OffsetCommitResponse> {
        self.commit(request, |shard, now, effects| {
            effects.in_transaction(producer, admission);
            shard.commit_offsets_in_transaction(now, request, effects)
        })
    }

    fn commit(
        &self,
        request: &OffsetCommitRequest,
        operation: impl FnOnce(&mut GroupCoordinatorShard, Now, &mut Effects) -> OffsetCommitResponse,
    ) -> Reply<OffsetCommitResponse> {
        match self.runtime.run(self.runtime.partition_of(request.group_id.as_str()), operation) {
            Err(code) => Reply::Ready(refused_commit(request, code)),
            Ok(completed) => self.runtime.release(completed.barrier, completed.value, |mut response, code| {
                for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                    partition.error_code = code.code();
                }
                response
            }),
        }
    }

    /// Writes a group's offsets in added partitions. The answer of the next operation waits for their replication.
    pub(super) fn begin_added_offsets(&self, group_id: &str) -> Result<(), ErrorCode> {
        let partition = self.runtime.partition_of(group_id);
        self.runtime.run(partition, |shard, now, effects| shard.begin_added_offsets(now, group_id, effects)).map(drop)
    }

    /// OffsetDelete v0. The caller has removed, and answers for, topics that may not be read or do not exist.
    pub fn offset_delete(&self, request: &OffsetDeleteRequest) -> Reply<OffsetDeleteResponse> {
        let refuse = |code: ErrorCode| OffsetDeleteResponse::default().with_error_code(code.code());
        if !is_group_id(request.group_id.as_str()) {
            return Reply::Ready(refuse(ErrorCode::InvalidGroupId));
        }
        let partition = self.runtime.partition_of(request.group_id.as_str());
        let delete =
            |()| self.runtime.run(partition, |shard, now, effects| shard.delete_offsets(now, request, effects));
        match self.begin_added_offsets(&request.group_id).and_then(delete) {
            Err(code) => Reply::Ready(refuse(code)),
            Ok(completed) => match completed.value {
                Err(error) => Reply::Ready(refuse(error.code())),
                Ok(topics) => {
                    let response = OffsetDeleteResponse::default().with_topics(topics);
                    self.runtime.release(completed.barrier, response, move |_, code| refuse(code))
                }
            },
        }
    }
}

/// The answer that refuses every partition of a commit.
pub fn refused_commit(request: &OffsetCommitRequest, code: ErrorCode) -> OffsetCommitResponse {
    let refuse_partition =
        |index: i32| OffsetCommitResponsePartition::default().with_partition_index(index).with_error_code(code.code());
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| refuse_partition(partition.partition_index));
        OffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    OffsetCommitResponse::default().with_topics(topics.collect())
}
