//! Share groups (KIP-932): ShareGroupDescribe, and the requests that describe, alter and delete their offsets.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use weir_private::numbers::{BACKLOG_TAG, ERASE_MARKS_TAG, PURGE_TAG};
use weir_private::share::Backlog;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition as AlteredPartition, AlterShareGroupOffsetsRequestTopic as AlteredTopic,
};
use weir_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic as DeletedTopic;
use weir_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as AskedGroup;
use weir_protocol::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup as AnsweredGroup;
use weir_protocol::messages::share_group_describe_response::{DescribedGroup, Member};
use weir_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, ApiKey, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest, ShareGroupDescribeRequest,
};
use weir_protocol::ordered::Ordered;

use crate::admin::groups::{ask_for_cause, cause, group_id, host};
use crate::cluster::{by_topic, topic_name};
use crate::{
    Admin, ClientError, CommittedOffsets, CoordinatorKind, GroupDescription, GroupMember, GroupResults, ItemResults,
    MemberProgress,
};

/// How far a share group is in a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShareProgress {
    /// The first unfinished record; `None` if the group has not begun here, or the broker cannot tell now.
    pub start_offset: Option<i64>,
    /// Number of unfinished records (KIP-1226); `None` also if the partition has no leader.
    pub lag: Option<i64>,
    /// The parts of the lag; only Weir tells them.
    pub backlog: Option<Backlog>,
}

/// The progress of a share group in each partition that it has.
pub type ShareOffsets = BTreeMap<TopicPartition, ShareProgress>;

impl Admin {
    /// ShareGroupDescribe. A group that does not exist, or is of another type, is refused with
    /// [`ErrorCode::GroupIdNotFound`].
    pub fn describe_share_groups<'a>(&'a self, groups: &'a [&'a str]) -> BoxFuture<'a, GroupResults<GroupDescription>> {
        Box::pin(async move {
            let ask = |broker, groups| self.describe_share_groups_of(broker, groups);
            self.client().ask_coordinators(ApiKey::ShareGroupDescribe, groups, ask).await
        })
    }

    async fn describe_share_groups_of(
        &self,
        coordinator: BrokerId,
        groups: Vec<String>,
    ) -> Result<GroupResults<GroupDescription>, ClientError> {
        let groups = groups.iter().map(|group| group_id(group)).collect();
        let request =
            ShareGroupDescribeRequest::default().with_group_ids(groups).with_unknown_tagged_fields(ask_for_cause());
        let response = self.client().ask_broker(coordinator, &request).await?;
        let describe = |group: DescribedGroup| {
            let (name, message) = (group.group_id.to_string(), group.error_message.as_ref());
            let checked = self.check_code(ApiKey::ShareGroupDescribe, &name, group.error_code, message);
            (name, checked.map(|()| share_group(coordinator, group)))
        };
        Ok(response.groups.into_iter().map(describe).into_map())
    }

    /// DescribeShareGroupOffsets: the progress of each group, in all topics. A group that does not exist has none.
    pub fn share_offsets<'a>(&'a self, groups: &'a [&'a str]) -> BoxFuture<'a, GroupResults<ShareOffsets>> {
        Box::pin(async move {
            let ask = |broker, groups| self.share_offsets_of(broker, groups);
            self.client().ask_coordinators(ApiKey::DescribeShareGroupOffsets, groups, ask).await
        })
    }

    async fn share_offsets_of(
        &self,
        coordinator: BrokerId,
        groups: Vec<String>,
    ) -> Result<GroupResults<ShareOffsets>, ClientError> {
        let groups = groups.iter().map(|group| AskedGroup::default().with_group_id(group_id(group)).with_topics(None));
        let request = DescribeShareGroupOffsetsRequest::default()
            .with_groups(groups.collect())
            .with_unknown_tagged_fields(BTreeMap::from([(BACKLOG_TAG, Bytes::new())]));
        let response = self.client().ask_broker(coordinator, &request).await?;
        let offsets = |group: AnsweredGroup| {
            let (name, message) = (group.group_id.to_string(), group.error_message.as_ref());
            let checked = self.check_code(ApiKey::DescribeShareGroupOffsets, &name, group.error_code, message);
            (name, checked.map(|()| offsets_in(&group)))
        };
        Ok(response.groups.into_iter().map(offsets).into_map())
    }

    /// AlterShareGroupOffsets: lets a group without members begin anew at these offsets. The group is created if it does not
    /// exist, and refuses with [`ErrorCode::NonEmptyGroup`] if it has members.
    pub fn alter_share_offsets<'a>(
        &'a self,
        group: &'a str,
        offsets: &'a CommittedOffsets,
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        self.set_share_offsets(group, offsets, BTreeMap::from([(ERASE_MARKS_TAG, Bytes::new())]))
    }

    /// [`Admin::alter_share_offsets`], which Weir then also allows while the group has members.
    pub fn force_share_offsets<'a>(
        &'a self,
        group: &'a str,
        offsets: &'a CommittedOffsets,
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        self.set_share_offsets(group, offsets, BTreeMap::from([(PURGE_TAG, Bytes::new())]))
    }

    fn set_share_offsets<'a>(
        &'a self,
        group: &'a str,
        offsets: &'a CommittedOffsets,
        tags: BTreeMap<i32, Bytes>,
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        Box::pin(async move {
            const API: ApiKey = ApiKey::AlterShareGroupOffsets;
            let partitions = offsets.iter().map(|(partition, offset)| {
                let index = partition.partition.get();
                (partition, AlteredPartition::default().with_partition_index(index).with_start_offset(*offset))
            });
            let topics = by_topic(partitions)
                .map(|(name, partitions)| AlteredTopic::default().with_topic_name(name).with_partitions(partitions));
            let request = AlterShareGroupOffsetsRequest::default()
                .with_group_id(group_id(group))
                .with_topics(topics.collect())
                .with_unknown_tagged_fields(tags);
            // The coordinator may learn of a new topic later than the caller has.
            let code = |response: &AlterShareGroupOffsetsResponse| {
                let of_partitions = response.responses.iter().flat_map(|it| &it.partitions).map(|it| it.error_code);
                let mut codes = [response.error_code].into_iter().chain(of_partitions).map(ErrorCode::from_code);
                codes.find(|code| code.is_retriable()).unwrap_or(ErrorCode::None)
            };
            let response = self.client().ask_coordinator(CoordinatorKind::Group, group, &request, code).await?;
            self.check_code(API, group, response.error_code, response.error_message.as_ref())?;
            let mut results = Vec::new();
            for topic in &response.responses {
                for it in &topic.partitions {
                    let partition = TopicPartition::new(&**topic.topic_name, it.partition_index);
                    let done = self.check_code(API, &partition.to_string(), it.error_code, it.error_message.as_ref());
                    results.push((partition, done));
                }
            }
            Ok(results)
        })
    }

    /// DeleteShareGroupOffsets: a group without members forgets these topics.
    pub fn delete_share_offsets<'a>(
        &'a self,
        group: &'a str,
        topics: &'a [&'a str],
    ) -> BoxFuture<'a, Result<ItemResults<String, ()>, ClientError>> {
        Box::pin(async move {
            const API: ApiKey = ApiKey::DeleteShareGroupOffsets;
            let topics = topics.iter().map(|name| DeletedTopic::default().with_topic_name(topic_name(name)));
            let request =
                DeleteShareGroupOffsetsRequest::default().with_group_id(group_id(group)).with_topics(topics.collect());
            let code = |response: &DeleteShareGroupOffsetsResponse| ErrorCode::from_code(response.error_code);
            let response = self.client().ask_coordinator(CoordinatorKind::Group, group, &request, code).await?;
            self.check_code(API, group, response.error_code, response.error_message.as_ref())?;
            let results = response.responses.iter().map(|topic| {
                let name = topic.topic_name.to_string();
                let done = self.check_code(API, &name, topic.error_code, topic.error_message.as_ref());
                (name, done)
            });
            Ok(results.collect())
        })
    }
}

/// A partition with an error stays in the result, with what is known of it.
fn offsets_in(group: &AnsweredGroup) -> ShareOffsets {
    let mut offsets = ShareOffsets::new();
    for topic in &group.topics {
        for it in &topic.partitions {
            // Kafka leaves the offset at 0 beside most errors.
            let is_told = it.error_code == 0 || it.start_offset > 0;
            let progress = ShareProgress {
                start_offset: Some(it.start_offset).filter(|offset| is_told && *offset >= 0),
                lag: Some(it.lag).filter(|lag| it.error_code == 0 && *lag >= 0),
                backlog: it.unknown_tagged_fields.get(&BACKLOG_TAG).and_then(|bytes| Backlog::decode(bytes).ok()),
            };
            offsets.insert(TopicPartition::new(&**topic.topic_name, it.partition_index), progress);
        }
    }
    offsets
}

fn share_group(coordinator: BrokerId, group: DescribedGroup) -> GroupDescription {
    let member = |member: Member| {
        let topics = member.assignment.topic_partitions.iter();
        let partitions: Vec<_> = topics
            .flat_map(|it| it.partitions.iter().map(|index| TopicPartition::new(&**it.topic_name, *index)))
            .collect();
        GroupMember {
            id: member.member_id.to_string(),
            instance_id: None,
            client_id: member.client_id.to_string(),
            host: host(&member.client_host),
            progress: Some(MemberProgress { epoch: member.member_epoch, target: partitions.clone(), is_classic: None }),
            partitions,
        }
    };
    GroupDescription {
        group_type: "share",
        protocol_type: "share".to_owned(),
        state: group.group_state.to_string(),
        assignor: group.assignor_name.to_string(),
        epoch: Some(group.group_epoch),
        assignment_epoch: Some(group.assignment_epoch),
        rebalance_cause: cause(&group.unknown_tagged_fields),
        coordinator,
        members: group.members.into_iter().map(member).collect(),
        streams: None,
    }
}
