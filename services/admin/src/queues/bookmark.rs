//! Remembers which dead letters are settled: redriven, skipped, retried or discarded.
//!
//! A bookmark is a share group without members, `NAME.redrive`, on the dead-letter topic. Its finished records are the
//! settled letters: all before its start offset, and single ones behind it. Unlike a committed offset, it never expires, and
//! goes with its topic.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use weir_client::{Address, Admin, ClientError, CoordinatorKind};
use weir_private::groups::{BOOKMARK_SUFFIX, SHARE};
use weir_private::numbers::{FINISHED_TAG, KEEP_STATE_TAG};
use weir_private::settlement::{Settled, Settlement};
use weir_private::share::Finished;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition as AlteredPartition, AlterShareGroupOffsetsRequestTopic as AlteredTopic,
};
use weir_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as AskedGroup;
use weir_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, ApiKey, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, GroupId, StrBytes, TopicName,
};

use super::settlement;
use super::share_offsets::begin_at;
use crate::failure::Failed;

/// The errors of Kafka's share coordinator.
const UNREAD_STATE: [ErrorCode; 4] = [
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::NotCoordinator,
    ErrorCode::UnknownServerError,
];

/// The settled letters of one owner, at one moment.
#[derive(Debug, Default)]
pub struct Bookmark(BTreeMap<TopicPartition, (i64, Finished)>);

impl Bookmark {
    /// Reads the bookmark in `group`. It is empty if the group does not exist.
    pub async fn read(admin: &Admin, group: &str) -> Result<Self, Failed> {
        let failed = |error: ClientError| Failed::new(format!("get the offsets of group {group}"), error);
        let request = DescribeShareGroupOffsetsRequest::default()
            .with_groups(vec![AskedGroup::default().with_group_id(group_id(group)).with_topics(None)])
            .with_unknown_tagged_field(FINISHED_TAG, Bytes::new());
        let code = |response: &DescribeShareGroupOffsetsResponse| {
            // A state that cannot be read now must not pass for an absent one, from which all letters would be sent.
            let partitions = response.groups.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
            let mut codes = partitions.filter(|it| it.start_offset <= 0).map(|it| ErrorCode::from_code(it.error_code));
            let of_group = ErrorCode::from_code(response.groups.first().map_or(0, |it| it.error_code));
            codes.find(|code| UNREAD_STATE.contains(code)).unwrap_or(of_group)
        };
        let response = admin.client().ask_coordinator(CoordinatorKind::Group, group, &request, code).await;
        let response = response.map_err(failed)?;
        if !matches!(code(&response), ErrorCode::None | ErrorCode::GroupIdNotFound) {
            return Err(failed(refused(admin, ApiKey::DescribeShareGroupOffsets, group, code(&response))));
        }
        let mut bookmark = Self::default();
        for topic in response.groups.iter().flat_map(|group| &group.topics) {
            // Kafka leaves the offset at 0 beside most errors.
            for it in topic.partitions.iter().filter(|it| it.start_offset >= i64::from(it.error_code != 0)) {
                let marks = it.unknown_tagged_fields.get(&FINISHED_TAG).and_then(|bytes| Finished::decode(bytes).ok());
                let partition = TopicPartition::new(&**topic.topic_name, it.partition_index);
                bookmark.0.insert(partition, (it.start_offset, marks.unwrap_or_default()));
            }
        }
        Ok(bookmark)
    }

    /// The offset before which all letters are settled; `None` if the bookmark does not have the partition yet.
    pub fn start(&self, partition: &TopicPartition) -> Option<i64> {
        self.0.get(partition).map(|(start, _)| *start)
    }

    /// Whether the letter at this offset is settled.
    pub fn is_settled(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.0.get(partition).is_some_and(|(start, marks)| offset < *start || marks.contains(offset))
    }

    /// The first offset from `from` on that is not settled.
    pub(super) fn first_unsettled(&self, partition: &TopicPartition, from: i64) -> i64 {
        let Some((start, Finished(marks))) = self.0.get(partition) else { return from };
        let from = from.max(*start);
        marks.get(marks.partition_point(|it| it.end <= from)).filter(|it| it.start <= from).map_or(from, |it| it.end)
    }

    /// The number of these offsets that are not settled.
    pub(super) fn unsettled_in(&self, partition: &TopicPartition, offsets: Range<i64>) -> i64 {
        let Some((start, marks)) = self.0.get(partition) else { return (offsets.end - offsets.start).max(0) };
        let offsets = offsets.start.max(*start)..offsets.end;
        (offsets.end - offsets.start - marks.count_in(&offsets)).max(0)
    }
}

/// The queue whose bookmark `group` is, if both exist. A group that cannot be described is taken to exist.
pub async fn queue_of<'a>(admin: &Admin, group: &'a str) -> Option<&'a str> {
    let queue = group.strip_suffix(BOOKMARK_SUFFIX).filter(|queue| !queue.is_empty())?;
    let names = [group, queue];
    let described = admin.describe_groups_of_any_type(&names).await;
    let both_exist = described.values().all(|answer| match answer {
        Ok(found) => found.group_type == SHARE,
        // The bookmark of a topic is `TOPIC.topic.redrive`, and its user needs no right to `TOPIC.topic`.
        Err(error) => error.code() != Some(ErrorCode::GroupIdNotFound) && !queue.ends_with(".topic"),
    });
    both_exist.then_some(queue)
}

/// Settles letters in one bookmark. Each call may be repeated, and none takes a letter back.
pub(super) struct Marker<'a> {
    admin: &'a Admin,
    pub(super) group: String,
    /// The partitions that the bookmark does not have yet, with their first offsets.
    pub(super) unbegun: BTreeMap<TopicPartition, i64>,
}

impl<'a> Marker<'a> {
    pub(super) fn new(admin: &'a Admin, group: String) -> Self {
        Self { admin, group, unbegun: BTreeMap::new() }
    }

    /// Settles all letters before `offset`.
    pub(super) async fn move_to(&mut self, partition: &TopicPartition, offset: i64) -> Result<(), Failed> {
        if self.settle(partition, &Settlement::Purge(offset)).await?.is_some() {
            return Ok(());
        }
        // Kafka would also move the bookmark back, behind the letters that another command has sent.
        if Bookmark::read(self.admin, &self.group).await?.start(partition) < Some(offset) {
            let offsets = [(partition.clone(), offset)].into();
            begin_at(self.admin, &self.group, &offsets).await.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    /// `None` if the leader is Kafka.
    pub(super) async fn settle(
        &mut self,
        partition: &TopicPartition,
        settlement: &Settlement,
    ) -> Result<Option<Settled>, Failed> {
        if let Some(start) = self.unbegun.remove(partition)
            // Kafka would reset a bookmark that another command has begun meanwhile.
            && Bookmark::read(self.admin, &self.group).await?.start(partition).is_none()
        {
            begin(self.admin, &self.group, partition, start).await.map_err(|error| self.failed(error))?;
        }
        let settled = settlement::settle(self.admin.client(), &self.group, partition, settlement).await;
        settled.map_err(|error| self.failed(error))
    }

    fn failed(&self, error: ClientError) -> Failed {
        Failed::new(format!("record in group {} which dead letters were redriven", self.group), error)
    }
}

/// Gives the bookmark a partition, unless it has that already. `log_start` is the partition's first offset.
async fn begin(admin: &Admin, group: &str, partition: &TopicPartition, log_start: i64) -> Result<(), ClientError> {
    let partitions =
        vec![AlteredPartition::default().with_partition_index(partition.partition.get()).with_start_offset(log_start)];
    let topic = TopicName(StrBytes::from_string(partition.topic.to_string()));
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(vec![AlteredTopic::default().with_topic_name(topic).with_partitions(partitions)])
        .with_unknown_tagged_field(KEEP_STATE_TAG, Bytes::new());
    let code = |response: &AlterShareGroupOffsetsResponse| {
        let of_partitions = response.responses.iter().flat_map(|it| &it.partitions).map(|it| it.error_code);
        ErrorCode::from_code([response.error_code].into_iter().chain(of_partitions).find(|it| *it != 0).unwrap_or(0))
    };
    match code(&admin.client().ask_coordinator(CoordinatorKind::Group, group, &request, code).await?) {
        ErrorCode::None => Ok(()),
        code => Err(refused(admin, ApiKey::AlterShareGroupOffsets, group, code)),
    }
}

fn group_id(group: &str) -> GroupId {
    GroupId(StrBytes::from_string(group.to_owned()))
}

fn refused(admin: &Admin, api: ApiKey, group: &str, code: ErrorCode) -> ClientError {
    let address = admin.client().config().bootstrap.first().cloned().unwrap_or_else(|| Address::new("cluster", 0));
    ClientError::Refused { address, api, subject: format!("group {group}"), code, message: None }
}
