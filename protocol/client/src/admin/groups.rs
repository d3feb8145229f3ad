//! Groups and their members: ListGroups, DescribeGroups, ConsumerGroupDescribe (KIP-848), DeleteGroups.

use futures_util::future::BoxFuture;
use weir_private::numbers::REBALANCE_CAUSE_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup as DescribedConsumerGroup, Member as ConsumerGroupMember,
};
use weir_protocol::messages::delete_groups_response::DeletableGroupResult;
use weir_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use weir_protocol::messages::list_groups_response::ListedGroup;
use weir_protocol::messages::{
    ApiKey, ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest,
    StrBytes,
};
use weir_protocol::ordered::Ordered;

use crate::admin::consumer_protocol::assigned_partitions;
use crate::{Admin, ClientError, GroupResults, StreamsDetails};
use bytes::Bytes;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;

/// The state in which older brokers describe a group that does not exist.
const DEAD: &str = "Dead";

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// `classic`, `consumer`, `share` or `streams`; `None` if the broker does not report it, as before Kafka 3.8.
    pub group_type: Option<String>,
    /// The protocol of its members: `consumer` for consumers, empty if the group never had members.
    pub protocol_type: String,
    /// Its state by Kafka's name, such as `Stable`; `None` if the broker does not report it, as before Kafka 2.6.
    pub state: Option<String>,
}

/// A group of any type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// `classic`, `consumer`, `share` or `streams`.
    pub group_type: &'static str,
    /// The protocol of its members, as in [`GroupListing`].
    pub protocol_type: String,
    /// Its state by Kafka's name, such as `Stable`.
    pub state: String,
    /// The way in which partitions are assigned, such as `range`; empty if the members have not agreed on one.
    pub assignor: String,
    /// The broker that coordinates it.
    pub coordinator: BrokerId,
    /// Its members.
    pub members: Vec<GroupMember>,
    /// Its epoch, which grows with each change that needs an assignment; `None` for a classic group.
    pub epoch: Option<i32>,
    /// The epoch for which its assignment was computed.
    pub assignment_epoch: Option<i32>,
    /// The change that began its last rebalance, in words; only Weir tells it.
    pub rebalance_cause: Option<String>,
    /// The topology and the tasks of a streams group.
    pub streams: Option<StreamsDetails>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The id that the coordinator gave it.
    pub id: String,
    /// `group.instance.id` of a static member (KIP-345).
    pub instance_id: Option<String>,
    /// `client.id`.
    pub client_id: String,
    /// The address that it connects from.
    pub host: String,
    /// The partitions that it reads.
    pub partitions: Vec<TopicPartition>,
    /// Its progress; `None` in a classic group.
    pub progress: Option<MemberProgress>,
}

/// The progress of a member towards the group's assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberProgress {
    /// The epoch of the assignment that it follows.
    pub epoch: i32,
    /// The partitions that it is to get.
    pub target: Vec<TopicPartition>,
    /// Whether it speaks the classic protocol; `None` if the broker does not report it, as before Kafka 4.0.
    pub is_classic: Option<bool>,
}

/// A group's name in the codec's type.
pub(crate) fn group_id(name: &str) -> GroupId {
    GroupId(StrBytes::from_string(name.to_owned()))
}

/// `value`, unless the broker left it empty.
fn reported(value: &str) -> Option<String> {
    Some(value.to_owned()).filter(|value| !value.is_empty())
}

impl Admin {
    /// ListGroups at every broker, each of which lists the groups that it coordinates. Fails unless all answer.
    pub fn list_groups(&self) -> BoxFuture<'_, Result<BTreeMap<String, GroupListing>, ClientError>> {
        Box::pin(async move { self.client().retry(|_| self.list_groups_once()).await })
    }

    async fn list_groups_once(&self) -> Result<BTreeMap<String, GroupListing>, ClientError> {
        // A group of a broker that has gone is listed by another, so a second attempt asks all again.
        let metadata = self.client().refresh(Some(&[]), false).await?;
        let lists = try_join_all(metadata.brokers.keys().map(|broker| self.groups_of(*broker))).await?;
        Ok(lists.into_iter().flatten().into_map())
    }

    async fn groups_of(&self, broker: BrokerId) -> Result<Vec<(String, GroupListing)>, ClientError> {
        let response = self.client().ask_broker(broker, &ListGroupsRequest::default()).await?;
        self.check_code(ApiKey::ListGroups, &format!("broker {broker}"), response.error_code, None)?;
        let listing = |group: ListedGroup| {
            let name = group.group_id.to_string();
            self.client().note_coordinator(&name, broker);
            let listing = GroupListing {
                group_type: reported(&group.group_type.to_lowercase()),
                protocol_type: group.protocol_type.to_string(),
                state: reported(&group.group_state),
            };
            (name, listing)
        };
        Ok(response.groups.into_iter().map(listing).collect())
    }

    /// DescribeGroups, and ConsumerGroupDescribe for the groups that are of the new protocol. A group that does not
    /// exist, or is of another type, is refused with [`ErrorCode::GroupIdNotFound`].
    pub fn describe_groups<'a>(&'a self, groups: &'a [&'a str]) -> BoxFuture<'a, GroupResults<GroupDescription>> {
        Box::pin(async move {
            let (classic, consumer) = (ApiKey::DescribeGroups, ApiKey::ConsumerGroupDescribe);
            let ask = |broker, groups| self.describe_classic_groups(broker, groups);
            let mut described = self.client().ask_coordinators(classic, groups, ask).await;
            let ask = |broker, groups| self.describe_consumer_groups(broker, groups);
            let answers = self.client().ask_coordinators(consumer, &not_found(&described), ask).await;
            add_answers(&mut described, answers);
            described
        })
    }

    /// [`Admin::describe_groups`] for share groups and streams groups too.
    pub fn describe_groups_of_any_type<'a>(
        &'a self,
        groups: &'a [&'a str],
    ) -> BoxFuture<'a, GroupResults<GroupDescription>> {
        Box::pin(async move {
            let mut described = self.describe_groups(groups).await;
            let answers = self.describe_share_groups(&not_found(&described)).await;
            add_answers(&mut described, answers);
            let answers = self.describe_streams_groups(&not_found(&described)).await;
            add_answers(&mut described, answers);
            described
        })
    }

    async fn describe_classic_groups(
        &self,
        coordinator: BrokerId,
        groups: Vec<String>,
    ) -> Result<GroupResults<GroupDescription>, ClientError> {
        let groups = groups.iter().map(|group| group_id(group)).collect();
        let request = DescribeGroupsRequest::default().with_groups(groups).with_unknown_tagged_fields(ask_for_cause());
        let response = self.client().ask_broker(coordinator, &request).await?;
        let describe = |group: DescribedGroup| {
            let name = group.group_id.to_string();
            let is_missing = group.error_code == 0 && *group.group_state == *DEAD;
            let code = if is_missing { ErrorCode::GroupIdNotFound.code() } else { group.error_code };
            let checked = self.check_code(ApiKey::DescribeGroups, &name, code, group.error_message.as_ref());
            (name, checked.map(|()| classic_group(coordinator, group)))
        };
        Ok(response.groups.into_iter().map(describe).into_map())
    }

    async fn describe_consumer_groups(
        &self,
        coordinator: BrokerId,
        groups: Vec<String>,
    ) -> Result<GroupResults<GroupDescription>, ClientError> {
        let groups = groups.iter().map(|group| group_id(group)).collect();
        let request =
            ConsumerGroupDescribeRequest::default().with_group_ids(groups).with_unknown_tagged_fields(ask_for_cause());
        let response = self.client().ask_broker(coordinator, &request).await?;
        let describe = |group: DescribedConsumerGroup| {
            let (name, message) = (group.group_id.to_string(), group.error_message.as_ref());
            let checked = self.check_code(ApiKey::ConsumerGroupDescribe, &name, group.error_code, message);
            (name, checked.map(|()| consumer_group(coordinator, group)))
        };
        Ok(response.groups.into_iter().map(describe).into_map())
    }

    /// DeleteGroups: forgets groups without members, and their offsets. A repetition that finds no group has succeeded.
    pub fn delete_groups<'a>(&'a self, groups: &'a [&'a str]) -> BoxFuture<'a, GroupResults<()>> {
        Box::pin(async move {
            let ask = |broker, groups| self.delete_groups_of(broker, groups);
            let on_repetition = |error: ClientError| match error.code() {
                Some(ErrorCode::GroupIdNotFound) => Ok(()),
                _ => Err(error),
            };
            self.client().change_at_coordinators(ApiKey::DeleteGroups, groups, ask, on_repetition).await
        })
    }

    async fn delete_groups_of(
        &self,
        coordinator: BrokerId,
        groups: Vec<String>,
    ) -> Result<GroupResults<()>, ClientError> {
        let groups = groups.iter().map(|group| group_id(group)).collect();
        let request = DeleteGroupsRequest::default().with_groups_names(groups);
        let response = self.client().ask_broker(coordinator, &request).await?;
        let result = |group: DeletableGroupResult| {
            let name = group.group_id.to_string();
            let done = self.check_code(ApiKey::DeleteGroups, &name, group.error_code, group.error_message.as_ref());
            (name, done)
        };
        Ok(response.results.into_iter().map(result).into_map())
    }
}

/// The groups that may be of a type that was not asked for yet.
fn not_found(described: &GroupResults<GroupDescription>) -> Vec<&str> {
    let is_not_found = |error: &ClientError| error.code() == Some(ErrorCode::GroupIdNotFound);
    described.iter().filter(|(_, answer)| answer.as_ref().is_err_and(is_not_found)).map(|(name, _)| &**name).collect()
}

/// Adds the answers about another type. A broker without that type has no group of it.
fn add_answers(described: &mut GroupResults<GroupDescription>, answers: GroupResults<GroupDescription>) {
    let is_off = |error: &ClientError| {
        matches!(error, ClientError::UnsupportedVersion { .. }) || error.code() == Some(ErrorCode::UnsupportedVersion)
    };
    described.extend(answers.into_iter().filter(|(_, answer)| !answer.as_ref().is_err_and(is_off)));
}

/// The tagged fields of a request for descriptions. Versions without tagged fields leave them out.
pub(super) fn ask_for_cause() -> BTreeMap<i32, Bytes> {
    BTreeMap::from([(REBALANCE_CAUSE_TAG, Bytes::new())])
}

pub(super) fn cause(fields: &BTreeMap<i32, Bytes>) -> Option<String> {
    fields.get(&REBALANCE_CAUSE_TAG).map(|cause| String::from_utf8_lossy(cause).into_owned())
}

fn classic_group(coordinator: BrokerId, group: DescribedGroup) -> GroupDescription {
    let member = |member: DescribedGroupMember| GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: host(&member.client_host),
        partitions: assigned_partitions(member.member_assignment),
        progress: None,
    };
    GroupDescription {
        group_type: "classic",
        protocol_type: group.protocol_type.to_string(),
        state: group.group_state.to_string(),
        assignor: group.protocol_data.to_string(),
        epoch: None,
        assignment_epoch: None,
        rebalance_cause: cause(&group.unknown_tagged_fields),
        coordinator,
        members: group.members.into_iter().map(member).collect(),
        streams: None,
    }
}

fn consumer_group(coordinator: BrokerId, group: DescribedConsumerGroup) -> GroupDescription {
    let partitions = |assignment: &Assignment| {
        let topics = assignment.topic_partitions.iter();
        topics.flat_map(|it| it.partitions.iter().map(|index| TopicPartition::new(&**it.topic_name, *index))).collect()
    };
    let member = |member: ConsumerGroupMember| GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: host(&member.client_host),
        partitions: partitions(&member.assignment),
        progress: Some(MemberProgress {
            epoch: member.member_epoch,
            target: partitions(&member.target_assignment),
            is_classic: (member.member_type >= 0).then_some(member.member_type == 0),
        }),
    };
    GroupDescription {
        group_type: "consumer",
        protocol_type: "consumer".to_owned(),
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

/// The address alone: brokers put Java's slash in front of it.
pub(super) fn host(client_host: &str) -> String {
    client_host.trim_start_matches('/').to_owned()
}
