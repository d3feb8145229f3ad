//! ShareFetch and ShareAcknowledge on the wire. Both answers are given in the form of a fetch's.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use weir_private::numbers::UNDELIVERED_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicId;
use weir_protocol::messages::share_acknowledge_request::{self, AcknowledgePartition, AcknowledgeTopic};
use weir_protocol::messages::share_fetch_request::{self, FetchPartition, FetchTopic, ForgottenTopic};
use weir_protocol::messages::share_fetch_response::{LeaderIdAndEpoch, PartitionData};
use weir_protocol::messages::{ApiKey, Request, ShareAcknowledgeRequest, ShareFetchRequest, StrBytes};
use weir_protocol::share::{CLOSING_EPOCH, RECORD_LIMIT_MODE};

use super::session::Step;
use super::verdicts::Ranges;
use super::{Member, PartitionKey};
use crate::connection::versions::{api_of, newest_sent};
use crate::{ClientError, Connection};

/// First version of both requests with the exact limit (KIP-1206) and renewals (KIP-1222), of Kafka 4.2.
const FIRST_WITH_LIMIT_AND_RENEWAL: i16 = 2;

/// The records that a fetch asks for.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Demand {
    pub(super) records: usize,
    pub(super) wait: Duration,
}

/// The answer to a request that has moved its session on.
#[derive(Debug)]
pub(super) struct Answer {
    pub(super) api: ApiKey,
    pub(super) connection: Connection,
    pub(super) lock: Duration,
    pub(super) partitions: BTreeMap<PartitionKey, PartitionData>,
}

/// The ranges of a partition in the structs of either request's `$module`.
macro_rules! batches {
    ($module:ident, $ranges:expr) => {
        ($ranges.into_iter())
            .map(|(offsets, verdict)| {
                $module::AcknowledgementBatch::default()
                    .with_first_offset(*offsets.start())
                    .with_last_offset(*offsets.end())
                    .with_acknowledge_types(vec![verdict as i8])
            })
            .collect()
    };
}

pub(super) async fn fetch(
    member: &Member,
    connection: Connection,
    step: Step,
    demand: Demand,
) -> Result<Answer, ClientError> {
    let partition = |(key, ranges): (PartitionKey, Ranges)| {
        let partition = FetchPartition::default().with_partition_index(key.1);
        (key.0, partition.with_acknowledgement_batches(batches!(share_fetch_request, ranges)))
    };
    let topics = by_topic(step.named.into_iter().map(partition))
        .map(|(id, partitions)| FetchTopic::default().with_topic_id(id).with_partitions(partitions));
    let forgotten = by_topic(step.forgotten)
        .map(|(id, partitions)| ForgottenTopic::default().with_topic_id(id).with_partitions(partitions));
    let (config, records) = (&member.config, i32::try_from(demand.records).unwrap_or(i32::MAX));
    let request = ShareFetchRequest::default()
        .with_group_id(Some(member.group.clone()))
        .with_member_id(Some(member.id.clone()))
        .with_share_session_epoch(step.epoch)
        .with_max_wait_ms(i32::try_from(demand.wait.as_millis()).unwrap_or(i32::MAX))
        .with_min_bytes(1)
        .with_max_bytes(config.max_bytes)
        .with_max_records(records)
        .with_batch_size(records)
        .with_share_acquire_mode(if config.is_limit_exact { RECORD_LIMIT_MODE } else { 0 })
        .with_topics(topics.collect())
        .with_forgotten_topics_data(forgotten.collect());
    let version = version::<ShareFetchRequest>(&connection, config.is_limit_exact)?;
    let within = member.client.config().request_timeout + demand.wait;
    let response = connection.call_within(&request, version, within).await?;
    let topics = response.responses.into_iter();
    let partitions =
        topics.flat_map(|topic| topic.partitions.into_iter().map(move |it| ((topic.topic_id, it.partition_index), it)));
    let lock = Duration::from_millis(u64::try_from(response.acquisition_lock_timeout_ms).unwrap_or(0));
    let answer = Answer { api: ApiKey::ShareFetch, connection, lock, partitions: partitions.collect() };
    answer.check(&member.group, response.error_code, response.error_message.as_ref()).map(|()| answer)
}

pub(super) async fn acknowledge(member: &Member, connection: Connection, step: Step) -> Result<Answer, ClientError> {
    let partition = |(key, ranges): (PartitionKey, Ranges)| {
        let partition = AcknowledgePartition::default().with_partition_index(key.1);
        (key.0, partition.with_acknowledgement_batches(batches!(share_acknowledge_request, ranges)))
    };
    let topics = by_topic(step.named.into_iter().map(partition))
        .map(|(id, partitions)| AcknowledgeTopic::default().with_topic_id(id).with_partitions(partitions));
    let mut request = ShareAcknowledgeRequest::default()
        .with_group_id(Some(member.group.clone()))
        .with_member_id(Some(member.id.clone()))
        .with_share_session_epoch(step.epoch)
        .with_is_renew_ack(step.renews)
        .with_topics(topics.collect());
    if step.epoch == CLOSING_EPOCH && member.config.hands_back_at_close {
        request.unknown_tagged_fields.insert(UNDELIVERED_TAG, Bytes::new());
    }
    let response = connection.call(&request, version::<ShareAcknowledgeRequest>(&connection, step.renews)?).await?;
    let mut partitions = BTreeMap::new();
    for topic in response.responses {
        for it in topic.partitions {
            let leader = LeaderIdAndEpoch::default()
                .with_leader_id(it.current_leader.leader_id)
                .with_leader_epoch(it.current_leader.leader_epoch);
            let data = PartitionData::default()
                .with_acknowledge_error_code(it.error_code)
                .with_acknowledge_error_message(it.error_message)
                .with_current_leader(leader);
            partitions.insert((topic.topic_id, it.partition_index), data);
        }
    }
    let answer = Answer { api: ApiKey::ShareAcknowledge, connection, lock: Duration::ZERO, partitions };
    answer.check(&member.group, response.error_code, response.error_message.as_ref()).map(|()| answer)
}

impl Answer {
    /// The error, if `code` of this answer is one.
    pub(super) fn check(&self, subject: &str, code: i16, message: Option<&StrBytes>) -> Result<(), ClientError> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(ClientError::Refused {
                address: self.connection.address().clone(),
                api: self.api,
                subject: subject.to_owned(),
                code,
                message: message.map(|message| message.to_string()).filter(|message| !message.is_empty()),
            }),
        }
    }
}

/// The version to send. An older broker would ignore the exact limit, so it is refused if the request `needs_second`.
fn version<R: Request>(connection: &Connection, needs_second: bool) -> Result<i16, ClientError> {
    let version = connection.version_up_to::<R>(i16::MAX)?;
    if needs_second && version < FIRST_WITH_LIMIT_AND_RENEWAL {
        let (address, api) = (connection.address().clone(), api_of::<R>());
        let theirs = connection.versions().and_then(|versions| versions.range(api));
        let ours = (FIRST_WITH_LIMIT_AND_RENEWAL, newest_sent::<R>());
        return Err(ClientError::UnsupportedVersion { address, api, ours, theirs });
    }
    Ok(version)
}

fn by_topic<P>(partitions: impl IntoIterator<Item = (TopicId, P)>) -> impl Iterator<Item = (TopicId, Vec<P>)> {
    let mut topics = BTreeMap::<_, Vec<P>>::new();
    partitions.into_iter().for_each(|(id, partition)| topics.entry(id).or_default().push(partition));
    topics.into_iter()
}
