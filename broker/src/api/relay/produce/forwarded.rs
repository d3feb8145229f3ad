//! A stand-in forwards batches to their leaders, and joins the leaders' answers with its own.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, ProducerEpoch, ProducerId};
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::produce_response::PartitionProduceResponse;
use weir_protocol::messages::{ProduceRequest, ProduceResponse, RequestKind, TransactionalId};
use weir_protocol::records::batch::BatchHeader;
use weir_protocol::request::{decode_body, decode_header};
use weir_protocol::response::decode;

use crate::api::call::Call;
use crate::api::records::produce::answer::{acknowledged, name_leaders, unanswered};
use crate::api::records::produce::{Produce, Topic};
use crate::api::relay::inlets::Unanswered;
use crate::net::{Dispatch, Response};
use crate::partition::{Counted, Partition};
use crate::relay::decide::{Direct, Sequence};
use crate::relay::{Channel, DepositOrigin, Outgoing, Relay};

/// The part of a request that goes to one leader.
pub(super) struct Forwarded {
    batches: Vec<Batch>,
    answered: Option<oneshot::Receiver<Bytes>>,
}

struct Batch {
    partition: Arc<Partition>,
    /// The index of its topic in the client's request.
    at_topic: usize,
    sequence: Option<Sequence>,
    _unanswered: Rc<Unanswered>,
}

/// Such a part before it is sent.
struct Draft {
    channel: Rc<Channel>,
    topics: Vec<TopicProduceData>,
    batches: Vec<Batch>,
}

/// Takes the parts for which this broker stands in out of the request, and queues them for their leaders.
pub(super) fn forward(relay: &Arc<Relay>, produce: &mut Produce, age: Duration) -> Vec<Forwarded> {
    let Produce { call, transactional_id, acks, timeout_ms, topics, frame, .. } = produce;
    let image = call.image();
    let Some(routes) = call.zone_routes(&image) else { return Vec::new() };
    let mut drafts = BTreeMap::<BrokerId, Draft>::new();
    for (at_topic, Topic { name, id, parts }) in topics.iter_mut().enumerate() {
        parts.retain_mut(|part| {
            let (Ok(partition), Some(range), None) = (&part.partition, &part.records, &part.admission) else {
                return true;
            };
            let Some(leader) = routes.forwards_to(partition) else {
                return true;
            };
            let draft = drafts.entry(leader).or_insert_with(|| Draft {
                channel: call.channel(relay, leader),
                topics: Vec::new(),
                batches: Vec::new(),
            });
            let records = frame.share().slice(range.clone());
            let header = BatchHeader::parse(&records).ok().filter(BatchHeader::has_producer_id);
            let sequence =
                header.map(|it| Sequence { producer: (it.producer_id, it.producer_epoch), first: it.base_sequence });
            if !admit(call, partition, draft.channel.id, sequence) {
                part.partition = Err(ErrorCode::NotLeaderOrFollower.into());
                return true;
            }
            let data = PartitionProduceData::default().with_index(part.index).with_records(Some(records));
            match draft.topics.last_mut().filter(|last| last.name == *name && last.topic_id == *id) {
                Some(topic) => topic.partition_data.push(data),
                None => draft.topics.push(
                    TopicProduceData::default()
                        .with_name(name.clone())
                        .with_topic_id(*id)
                        .with_partition_data(vec![data]),
                ),
            }
            draft.batches.push(Batch {
                partition: partition.clone(),
                at_topic,
                sequence,
                _unanswered: call.note_forwarded(partition),
            });
            false
        });
    }
    let send = |Draft { channel, topics, batches }| {
        let request = ProduceRequest::default()
            .with_transactional_id(transactional_id.clone().map(TransactionalId))
            .with_acks(*acks)
            .with_timeout_ms(*timeout_ms)
            .with_topic_data(topics);
        let request = outgoing(call, relay, request, age, &batches);
        Forwarded { answered: request.map(|request| channel.send(relay, request)), batches }
    };
    drafts.into_values().filter(|draft| !draft.batches.is_empty()).map(send).collect()
}

/// Whether a batch may be sent over `channel` without overtaking an earlier one.
fn admit(call: &Call, partition: &Partition, channel: u64, sequence: Option<Sequence>) -> bool {
    let mut orders = call.orders();
    let order = orders.entry(partition.key()).or_default();
    if let Some(sequence) = sequence {
        order.forget_stored(sequence, || {
            let (id, epoch) = sequence.producer;
            let stored = partition.opened_log()?.producer(ProducerId(id)).ok()??;
            (stored.producer_epoch == ProducerEpoch(epoch)).then_some(stored.last_sequence)
        });
    }
    order.admit(partition.local().now_ms(), channel, sequence)
}

/// Encodes a request, and deposits the batches of topics that are still relayed.
fn outgoing(
    call: &Call,
    relay: &Arc<Relay>,
    mut request: ProduceRequest,
    age: Duration,
    batches: &[Batch],
) -> Option<Outgoing> {
    // A channel needs an answer to each request.
    let outlives_client = request.acks == 0;
    if outlives_client {
        request.acks = 1;
        call.connection.read_to_end();
    }
    let frame = call.frame_of(&request)?;
    // The decoder's slices tell where the encoder has put the batches.
    let mut body = frame.clone();
    let header = decode_header(&mut body).ok()?;
    let Ok(RequestKind::Produce(encoded)) = decode_body(&header, &mut body) else { return None };
    let image = call.image();
    let encoded = encoded.topic_data.into_iter().flat_map(|topic| topic.partition_data);
    let deposits = encoded.zip(batches).filter_map(|(data, batch)| {
        let records = data.records.filter(|records| !records.is_empty() && batch.partition.is_relayed())?;
        let start = records.as_ptr().addr().checked_sub(frame.as_ptr().addr())?;
        let registration = image.partition(batch.partition.topic().id, batch.partition.index())?;
        let range = start..start + records.len();
        // The client is about to change to the leader, and will wait there for these batches.
        if !registration.isr.contains(&call.node.id()) {
            return Some((range, Err(Direct::Behind)));
        }
        Some((range, relay.deposit(DepositOrigin::Forwarded, relay.readers(&image, registration), records)))
    });
    let batches = deposits.collect();
    let timeout = Duration::from_millis(request.timeout_ms.max(0) as u64);
    Some(Outgoing { frame, batches, timeout, age, outlives_client })
}

impl Forwarded {
    /// The leader's throttle time, and its answers, each with the index of its topic. Without them the client is told to
    /// retry, as by a leader that was replaced after the append.
    async fn answers(self, call: &Call) -> (i32, Vec<(usize, PartitionProduceResponse)>) {
        let Self { batches, answered } = self;
        let response = async { decode::frame::<ProduceRequest>(call.version(), answered?.await.ok()?).ok() };
        let ProduceResponse { responses: topics, throttle_time_ms, .. } = response.await.unwrap_or_default();
        let mut answers = topics.into_iter().flat_map(|topic| topic.partition_responses);
        let mut orders = call.orders();
        let answer = |Batch { partition, at_topic, sequence, .. }| {
            let index = partition.index().get();
            let answer = answers.next().filter(|answer| answer.index == index).unwrap_or_else(|| {
                let code = ErrorCode::NotLeaderOrFollower.code();
                PartitionProduceResponse::default().with_index(index).with_error_code(code).with_base_offset(-1)
            });
            if let Some(order) = orders.get_mut(&partition.key()) {
                order.on_answer(
                    partition.local().now_ms(),
                    sequence,
                    ErrorCode::from_code(answer.error_code).is_retriable(),
                );
                if order.is_idle() {
                    orders.remove(&partition.key());
                }
            }
            // The leader's hint is for a client without a zone.
            (at_topic, answer.with_current_leader(Default::default()))
        };
        (throttle_time_ms, batches.into_iter().map(answer).collect())
    }
}

/// Answers once the leaders and the local partitions have.
pub(super) fn answer(relay: &Relay, produce: Produce, forwarded: Vec<Forwarded>, in_transit: Vec<Counted>) -> Dispatch {
    let deadline = Instant::now() + produce.timeout();
    let Produce { call, acks, response, pending, .. } = produce;
    let turn = relay.is_congested().then(|| call.connection.hold_later_requests());
    Dispatch::Waiting(Box::pin(async move {
        let of_leaders = join_all(forwarded.into_iter().map(|forwarded| forwarded.answers(&call)));
        let (mut response, of_leaders) =
            tokio::join!(acknowledged(call.clone(), response, pending, deadline), of_leaders);
        drop((turn, in_transit));
        for (throttle_time_ms, answers) in of_leaders {
            // Only the leader knows a partition's debt in serverless mode.
            response.throttle_time_ms = response.throttle_time_ms.max(throttle_time_ms);
            for (at_topic, answer) in answers {
                response.responses[at_topic].partition_responses.push(answer);
            }
        }
        if acks == 0 {
            return if matches!(unanswered(&call, &response), Dispatch::None) {
                Response::none()
            } else {
                Response::close()
            };
        }
        name_leaders(&call, &mut response);
        call.reply(&response)
    }))
}
