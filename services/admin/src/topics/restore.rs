//! Restores a topic from a backup, and gives groups their offsets in it back.

use futures_util::stream::{self, StreamExt};
use serde::Serialize;
use weir_client::{Admin, Client, ClientError, CoordinatorKind};
use weir_private::topic_restore::{
    Committed, GroupOffsets, OffsetsOfGroup, RestoreTopic, Restored, TopicRestoreAnswer, TopicRestoreRequest,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::{GroupId, OffsetCommitRequest, OffsetCommitResponse, StrBytes, TopicName};

use crate::brokers::{self, Unanswered};
use crate::failure::reason;
use crate::links::other_answer;

/// The most groups whose offsets are committed at a time.
const PARALLEL_GROUPS: usize = 16;

/// Has a broker restore a topic.
pub async fn restore(client: &Client, asked: RestoreTopic) -> Result<Restored, Unanswered> {
    match brokers::ask_any(client, &TopicRestoreRequest::Restore(asked)).await? {
        TopicRestoreAnswer::Restored(restored) => Ok(restored),
        _ => Err(other_answer()),
    }
}

/// The offsets that groups had in the backup from which `topic` was restored.
pub async fn group_offsets(client: &Client, topic: &str) -> Result<GroupOffsets, Unanswered> {
    match brokers::ask_any(client, &TopicRestoreRequest::GroupOffsets { topic: topic.to_owned() }).await? {
        TopicRestoreAnswer::GroupOffsets(offsets) => Ok(offsets),
        _ => Err(other_answer()),
    }
}

/// The offsets that a group had in the newest backup of `at_ms` or before.
pub async fn offsets_of_group(client: &Client, group: &str, at_ms: i64) -> Result<OffsetsOfGroup, Unanswered> {
    match brokers::ask_any(client, &TopicRestoreRequest::OffsetsOfGroup { group: group.to_owned(), at_ms }).await? {
        TopicRestoreAnswer::OffsetsOfGroup(offsets) => Ok(offsets),
        _ => Err(other_answer()),
    }
}

/// The outcome for the offsets of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", content = "reason", rename_all = "snake_case")]
pub enum GroupOutcome {
    /// It has the offsets of the backup.
    Restored,
    /// It has offsets in the topic already, and keeps them.
    Kept,
    /// It has members, which commit their own offsets.
    Active,
    /// The commit has failed, with this cause.
    Failed(String),
}

/// Commits the offsets of those groups that have none in `topic`, with the rights of the client's user.
pub async fn restore_groups(admin: &Admin, topic: &str, groups: &[(String, Vec<Committed>)]) -> Vec<GroupOutcome> {
    let commits = groups.iter().map(|(group, offsets)| restore_group(admin, topic, group, offsets));
    stream::iter(commits.collect::<Vec<_>>()).buffered(PARALLEL_GROUPS).collect().await
}

async fn restore_group(admin: &Admin, topic: &str, group: &str, offsets: &[Committed]) -> GroupOutcome {
    for (_, present) in admin.committed_offsets(&[group]).await {
        match present {
            Ok(present) if present.keys().any(|partition| *partition.topic == *topic) => return GroupOutcome::Kept,
            Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                return GroupOutcome::Failed(reason(&error));
            }
            _ => {}
        }
    }
    match commit(admin.client(), topic, group, offsets).await {
        Ok(ErrorCode::None) => GroupOutcome::Restored,
        Ok(ErrorCode::UnknownMemberId | ErrorCode::RebalanceInProgress) => GroupOutcome::Active,
        Ok(code) => GroupOutcome::Failed(code.message().to_owned()),
        Err(error) => GroupOutcome::Failed(reason(&error)),
    }
}

/// Returns the first error of a partition. A coordinator that does not know the topic yet is asked again.
pub(crate) async fn commit(
    client: &Client,
    topic: &str,
    group: &str,
    offsets: &[Committed],
) -> Result<ErrorCode, ClientError> {
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let partitions = offsets.iter().map(|committed| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(committed.partition)
            .with_committed_offset(committed.offset)
            .with_committed_metadata(Some(text(&committed.metadata)))
    });
    let topic =
        OffsetCommitRequestTopic::default().with_name(TopicName(text(topic))).with_partitions(partitions.collect());
    let request = OffsetCommitRequest::default().with_group_id(GroupId(text(group))).with_topics(vec![topic]);
    let code = |response: &OffsetCommitResponse| {
        let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
        codes.find(|code| *code != 0).map_or(ErrorCode::None, ErrorCode::from_code)
    };
    Ok(code(&client.ask_coordinator(CoordinatorKind::Group, group, &request, code).await?))
}
