//! OffsetCommit v2–v10 and TxnOffsetCommit: stores the position of a group, or of a consumer without one.
//!
//! A commit with generation -1 comes from a consumer that assigns partitions to itself (or from an administrator). It
//! is accepted while the group has no members. The caller has checked that the topics exist, and has filled in their
//! names and ids as far as it knows them.

use thiserror::Error;
use weir_private::numbers::COPIED_OFFSETS_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use weir_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};

use super::epochs::offsets::check_commit;
use super::{ClassicState, Effects, GroupCoordinatorShard, GroupView, Now, rebalance};
use crate::group::classic::MembershipError;
use crate::group::ids::{GroupId, MemberId, detach};
use crate::group::record::{CoordinatorRecord, OffsetCommitKey, OffsetCommitValue, Role, Task, TopicIdPartition};

/// The retention time that stands for the broker's configured one.
const DEFAULT_RETENTION_TIME_MS: i64 = -1;

/// The longest metadata, in UTF-8 bytes, that fits into a record, whatever the configuration says.
const MAX_METADATA_UTF8_BYTES: usize = i16::MAX as usize;

/// The first version whose clients know GROUP_ID_NOT_FOUND.
const GROUP_NOT_FOUND_VERSION: i16 = 9;

/// The reason why a whole commit request is refused.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
enum CommitError {
    #[error("no such group")]
    NoGroup { api_version: i16 },
    #[error(transparent)]
    Membership(#[from] MembershipError),
    #[error("the member is of another generation")]
    IllegalGeneration,
    #[error("the group rebalances")]
    RebalanceInProgress,
    #[error("the consumer or streams group rejects the member")]
    Epochs(ErrorCode),
    #[error("a share group has no committed offsets")]
    ShareGroup,
}

impl CommitError {
    fn code(self) -> ErrorCode {
        match self {
            CommitError::NoGroup { api_version } if api_version >= GROUP_NOT_FOUND_VERSION => {
                ErrorCode::GroupIdNotFound
            }
            CommitError::NoGroup { .. } | CommitError::IllegalGeneration => ErrorCode::IllegalGeneration,
            CommitError::Membership(error) => error.code(),
            CommitError::RebalanceInProgress => ErrorCode::RebalanceInProgress,
            CommitError::Epochs(code) => code,
            CommitError::ShareGroup => ErrorCode::GroupIdNotFound,
        }
    }
}

impl GroupCoordinatorShard {
    /// Handles an OffsetCommit.
    pub fn commit_offsets(
        &mut self,
        now: Now,
        api_version: i16,
        request: &OffsetCommitRequest,
        effects: &mut Effects,
    ) -> OffsetCommitResponse {
        let group_error = self.validate_commit(api_version, request).err().map(CommitError::code);
        if group_error.is_none() {
            self.commit_keeps_session(now, request, effects);
        }
        self.store_offsets(now, request, group_error, effects)
    }

    /// Handles a TxnOffsetCommit. Producers before KIP-447 name no member, and cannot be checked. A rebalance refuses no
    /// commit: the partitions' next owners wait for the transaction's end.
    pub fn commit_offsets_in_transaction(
        &mut self,
        now: Now,
        request: &OffsetCommitRequest,
        effects: &mut Effects,
    ) -> OffsetCommitResponse {
        let is_anonymous = request.generation_id_or_member_epoch < 0
            && request.member_id.is_empty()
            && request.group_instance_id.is_none();
        let group_error = match self.validate_commit(i16::MAX, request) {
            Err(error @ CommitError::ShareGroup) => Some(error.code()),
            _ if is_anonymous => None,
            Ok(()) | Err(CommitError::RebalanceInProgress) => None,
            Err(error) => Some(error.code()),
        };
        self.store_offsets(now, request, group_error, effects)
    }

    /// Emits a record for each partition that is not refused.
    fn store_offsets(
        &self,
        now: Now,
        request: &OffsetCommitRequest,
        group_error: Option<ErrorCode>,
        effects: &mut Effects,
    ) -> OffsetCommitResponse {
        let group_id = GroupId::from(request.group_id.as_str());
        let mut topics = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            let known_partitions = self.known_at_commit(&group_id, &topic.name);
            for partition in &topic.partitions {
                let is_kept = || self.keeps_own_offset(&group_id, topic, partition.partition_index);
                let refusal = group_error.or_else(|| is_kept().then_some(ErrorCode::UnknownMemberId));
                let code = refusal.unwrap_or_else(|| self.check_metadata(partition));
                if code == ErrorCode::None {
                    effects.records.push(offset_record(&group_id, now, request, topic, partition, known_partitions));
                }
                partitions.push(
                    OffsetCommitResponsePartition::default()
                        .with_partition_index(partition.partition_index)
                        .with_error_code(code.code()),
                );
            }
            topics.push(
                OffsetCommitResponseTopic::default()
                    .with_name(topic.name.clone())
                    .with_topic_id(topic.topic_id)
                    .with_partitions(partitions),
            );
        }
        OffsetCommitResponse::default().with_topics(topics)
    }

    /// Whether the offset is one that a link copies, and the group has committed one here: see [`COPIED_OFFSETS_TAG`].
    fn keeps_own_offset(&self, group: &str, topic: &OffsetCommitRequestTopic, partition: i32) -> bool {
        let Some(since_ms) = copied_since_ms(topic) else { return false };
        self.durable().offsets().get(group, &topic.name, partition).is_some_and(|own| {
            !own.value.is_copied
                && own.value.commit_timestamp_ms >= since_ms
                && !own.is_of_another_topic(topic.topic_id)
        })
    }

    fn validate_commit(&self, api_version: i16, request: &OffsetCommitRequest) -> Result<(), CommitError> {
        let generation = request.generation_id_or_member_epoch;
        let Some(view) = self.view(request.group_id.as_str()) else {
            return if generation < 0 { Ok(()) } else { Err(CommitError::NoGroup { api_version }) };
        };
        match view {
            GroupView::Consumer(group) => {
                let partition =
                    |it: &OffsetCommitRequestTopic, index| Some(TopicIdPartition { topic: it.topic_id, index });
                return check_commit(group, api_version, request, partition).map_err(CommitError::Epochs);
            }
            GroupView::Streams(group) => {
                let task = |topic: &OffsetCommitRequestTopic, partition| {
                    let subtopology = group.topology()?.reader_of(&topic.name)?.clone();
                    Some(Task { role: Role::Active, subtopology, partition })
                };
                return check_commit(group, api_version, request, task).map_err(CommitError::Epochs);
            }
            GroupView::Share(_) => return Err(CommitError::ShareGroup),
            GroupView::Live(_) | GroupView::Stored(_) => {}
        }
        if generation < 0 && view.is_empty() {
            return Ok(());
        }
        let instance_id = request.group_instance_id.as_deref();
        let names_member = generation >= 0 || !request.member_id.is_empty() || instance_id.is_some();
        let group = match view {
            GroupView::Live(group) if names_member => group,
            _ => return Err(MembershipError::UnknownMember.into()),
        };
        group.validate_member(&request.member_id, instance_id)?;
        if generation != group.generation() {
            return Err(CommitError::IllegalGeneration);
        }
        if group.state() == ClassicState::CompletingRebalance {
            return Err(CommitError::RebalanceInProgress);
        }
        Ok(())
    }

    /// Restarts the session of a member that commits.
    fn commit_keeps_session(&mut self, now: Now, request: &OffsetCommitRequest, effects: &mut Effects) {
        self.with_group(now, request.group_id.as_str(), effects, |group, operation| {
            if matches!(group.state(), ClassicState::Stable | ClassicState::PreparingRebalance) {
                rebalance::restart_session(group, operation, &MemberId::from(request.member_id.as_str()));
            }
        });
    }

    fn check_metadata(&self, partition: &OffsetCommitRequestPartition) -> ErrorCode {
        let Some(metadata) = partition.committed_metadata.as_deref() else { return ErrorCode::None };
        // The byte count is never below the count of UTF-16 units, so the units are counted only for long metadata.
        let max = self.config.offset_metadata_max_bytes;
        let too_large =
            metadata.len() > MAX_METADATA_UTF8_BYTES || metadata.len() > max && metadata.encode_utf16().count() > max;
        if too_large { ErrorCode::OffsetMetadataTooLarge } else { ErrorCode::None }
    }
}

fn copied_since_ms(topic: &OffsetCommitRequestTopic) -> Option<i64> {
    Some(i64::from_be_bytes(topic.unknown_tagged_fields.get(&COPIED_OFFSETS_TAG)?[..].try_into().ok()?))
}

fn offset_record(
    group_id: &GroupId,
    now: Now,
    request: &OffsetCommitRequest,
    topic: &OffsetCommitRequestTopic,
    partition: &OffsetCommitRequestPartition,
    known_partitions: Option<i32>,
) -> CoordinatorRecord {
    let retention_ms = request.retention_time_ms;
    let expire_timestamp_ms =
        (retention_ms != DEFAULT_RETENTION_TIME_MS).then(|| now.wall_ms.saturating_add(retention_ms));
    // The record version with an expiration time has neither leader epoch nor topic id; no request has both.
    let has_expiry = expire_timestamp_ms.is_some();
    CoordinatorRecord::OffsetCommit {
        key: OffsetCommitKey {
            group: group_id.clone(),
            topic: detach(&topic.name.0),
            partition: partition.partition_index,
        },
        value: Some(OffsetCommitValue {
            offset: partition.committed_offset,
            leader_epoch: if has_expiry { -1 } else { partition.committed_leader_epoch.max(-1) },
            metadata: partition.committed_metadata.as_ref().map(detach).unwrap_or_default(),
            commit_timestamp_ms: now.wall_ms,
            expire_timestamp_ms,
            topic_id: if has_expiry { uuid::Uuid::nil() } else { topic.topic_id },
            is_copied: !has_expiry && copied_since_ms(topic).is_some(),
            known_partitions: known_partitions.filter(|_| !has_expiry),
        }),
    }
}
