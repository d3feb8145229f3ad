//! The requests other than Produce that only a leader answers. An application's consumers and admin clients often share the
//! `client.id` of its producers, so they send these to a stand-in too.
//!
//! A request with such a partition is divided among the leaders. Its other partitions take a channel to this broker itself,
//! so the handlers know nothing of the relay.

use std::collections::BTreeMap;
use std::time::Duration;

use weir_protocol::answer::Answer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex};
use weir_protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use weir_protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use weir_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use weir_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use weir_protocol::messages::write_txn_markers_response::{WritableTxnMarkerResult, WritableTxnMarkerTopicResult};
use weir_protocol::messages::{
    DeleteRecordsRequest, DescribeProducersRequest, ListOffsetsRequest, ListOffsetsResponse,
    OffsetForLeaderEpochRequest, ProducerId, Request, TopicName, WriteTxnMarkersRequest,
};
use weir_protocol::response::decode;

use crate::api::call::Call;
use crate::api::producers::write_txn_markers;
use crate::net::Dispatch;
use crate::partition::Placement;
use crate::relay::Outgoing;

/// The default of clients' `request.timeout.ms`.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A request about partitions, with an answer for each.
pub(in crate::api) trait Query: Request + Clone + 'static {
    fn partitions(&self) -> impl Iterator<Item = (&str, i32)>;

    fn retain(&mut self, keeps: impl Fn(&str, i32) -> bool);

    /// The answer that has the client try all partitions again.
    fn unanswered(&self) -> Self::Response;

    /// Joins answers, with one entry for each topic.
    fn join(answers: Vec<Self::Response>) -> Self::Response;

    /// Fits a leader's answer to the replicas of this broker.
    fn adjust(_call: &Call, _answer: &mut Self::Response) {}
}

/// Takes the request with the fields of its topics, a partition's index, the answer's topic, an answer for an index, and
/// optionally the function for [`Query::adjust`].
macro_rules! query {
    (
        $request:ident { $name:ident, $partitions:ident }, |$asked:ident| $index:expr, $topic:ident, $answer:expr
        $(, $adjust:ident)?
    ) => {
        impl Query for $request {
            fn partitions(&self) -> impl Iterator<Item = (&str, i32)> {
                self.topics.iter().flat_map(|it| it.$partitions.iter().map(move |$asked| (it.$name.as_str(), $index)))
            }

            fn retain(&mut self, keeps: impl Fn(&str, i32) -> bool) {
                self.topics.retain_mut(|topic| {
                    topic.$partitions.retain(|$asked| keeps(topic.$name.as_str(), $index));
                    !topic.$partitions.is_empty()
                });
            }

            fn unanswered(&self) -> Self::Response {
                let code = ErrorCode::NotLeaderOrFollower.code();
                let topics = self.topics.iter().map(|topic| {
                    let answers = topic.$partitions.iter().map(|$asked| $answer.with_error_code(code));
                    let mut answer = $topic::default().with_partitions(answers.collect());
                    answer.$name = topic.$name.clone();
                    answer
                });
                Self::Response::default().with_topics(topics.collect())
            }

            fn join(answers: Vec<Self::Response>) -> Self::Response {
                let mut topics = BTreeMap::new();
                for mut topic in answers.into_iter().flat_map(|answer| answer.topics) {
                    let partitions = std::mem::take(&mut topic.partitions);
                    topics.entry(topic.$name.clone()).or_insert(topic).partitions.extend(partitions);
                }
                Self::Response::default().with_topics(topics.into_values().collect())
            }

            $(fn adjust(call: &Call, answer: &mut Self::Response) {
                $adjust(call, answer);
            })?
        }
    };
}

query!(
    ListOffsetsRequest { name, partitions },
    |asked| asked.partition_index,
    ListOffsetsTopicResponse,
    ListOffsetsPartitionResponse::default().with_partition_index(asked.partition_index),
    raise_to_log_start
);
query!(
    OffsetForLeaderEpochRequest { topic, partitions },
    |asked| asked.partition,
    OffsetForLeaderTopicResult,
    EpochEndOffset::default().with_partition(asked.partition)
);
query!(
    DeleteRecordsRequest { name, partitions },
    |asked| asked.partition_index,
    DeleteRecordsTopicResult,
    DeleteRecordsPartitionResult::default().with_partition_index(asked.partition_index).with_low_watermark(-1)
);
query!(
    DescribeProducersRequest { name, partition_indexes },
    |asked| *asked,
    TopicResponse,
    PartitionResponse::default().with_partition_index(*asked)
);

/// An administrator sends it to abort a hanging transaction (KIP-664). Coordinators know the true leaders.
impl Query for WriteTxnMarkersRequest {
    fn partitions(&self) -> impl Iterator<Item = (&str, i32)> {
        let topics = self.markers.iter().flat_map(|marker| &marker.topics);
        topics.flat_map(|topic| topic.partition_indexes.iter().map(move |index| (topic.name.as_str(), *index)))
    }

    fn retain(&mut self, keeps: impl Fn(&str, i32) -> bool) {
        self.markers.retain_mut(|marker| {
            marker.topics.retain_mut(|topic| {
                topic.partition_indexes.retain(|index| keeps(topic.name.as_str(), *index));
                !topic.partition_indexes.is_empty()
            });
            !marker.topics.is_empty()
        });
    }

    fn unanswered(&self) -> Self::Response {
        let mut codes = std::iter::repeat(ErrorCode::NotLeaderOrFollower);
        let results = self.markers.iter().map(|marker| write_txn_markers::result(marker.clone(), &mut codes));
        Self::Response::default().with_markers(results.collect())
    }

    fn join(answers: Vec<Self::Response>) -> Self::Response {
        let mut producers = BTreeMap::<i64, BTreeMap<TopicName, WritableTxnMarkerTopicResult>>::new();
        for marker in answers.into_iter().flat_map(|answer| answer.markers) {
            let topics = producers.entry(marker.producer_id.0).or_default();
            for mut topic in marker.topics {
                let partitions = std::mem::take(&mut topic.partitions);
                topics.entry(topic.name.clone()).or_insert(topic).partitions.extend(partitions);
            }
        }
        let results = producers.into_iter().map(|(id, topics)| {
            let result = WritableTxnMarkerResult::default().with_producer_id(ProducerId(id));
            result.with_topics(topics.into_values().collect())
        });
        Self::Response::default().with_markers(results.collect())
    }
}

/// Each replica applies retention by itself, so this log may start after the leader's. A consumer that was given an offset
/// in between would be out of range here, and ask for that offset again and again.
fn raise_to_log_start(call: &Call, answer: &mut ListOffsetsResponse) {
    let image = call.image();
    for topic in &mut answer.topics {
        for listed in topic.partitions.iter_mut().filter(|listed| listed.error_code == 0) {
            let placement =
                call.node.partitions.find(&image, topic.name.as_str(), PartitionIndex(listed.partition_index));
            let Placement::Local(partition) = placement else { continue };
            let start = partition.opened_log().map_or(0, |log| partition.visible_start(&log).get());
            if (0..start).contains(&listed.offset) {
                listed.offset = start;
                listed.leader_epoch = LeaderEpoch::NONE.get();
            }
        }
    }
}

/// Has `handle` answer the request, unless this broker stands in for one of its partitions.
pub(in crate::api) fn at_leaders<Q: Query>(call: Call, request: Q, handle: fn(Call, Q) -> Dispatch) -> Dispatch
where
    Q::Response: Answer,
{
    let Some(relay) = call.node.relay.get() else { return handle(call, request) };
    let image = call.image();
    let leader_of = |(topic, index)| Some(((topic, index), call.stands_in_for(&image, topic, PartitionIndex(index))?));
    let leaders: BTreeMap<(&str, i32), BrokerId> = request.partitions().filter_map(leader_of).collect();
    if leaders.is_empty() {
        return handle(call, request);
    }
    let broker_of = |topic: &str, index| leaders.get(&(topic, index)).copied().unwrap_or(call.node.id());
    let mut parts = BTreeMap::new();
    for broker in request.partitions().map(|(topic, index)| broker_of(topic, index)) {
        parts.entry(broker).or_insert_with(|| {
            let mut part = request.clone();
            part.retain(|topic, index| broker_of(topic, index) == broker);
            let outgoing = |frame| Outgoing {
                frame,
                batches: Vec::new(),
                timeout: TIMEOUT,
                age: Duration::ZERO,
                outlives_client: false,
            };
            (call.frame_of(&part).map(|frame| call.channel(relay, broker).send(relay, outgoing(frame))), part)
        });
    }
    call.later(async move |call| {
        let mut answers = Vec::new();
        for (broker, (answered, part)) in parts {
            let answer = async { decode::frame::<Q>(call.version(), answered?.await.ok()?).ok() };
            let mut answer = answer.await.unwrap_or_else(|| part.unanswered());
            if broker != call.node.id() {
                Q::adjust(&call, &mut answer);
            }
            answers.push(answer);
        }
        Q::join(answers)
    })
}
