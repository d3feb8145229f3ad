//! Produce (0): appends batches in place, in the received frame and in arrival order.
//!
//! The ordered stage validates and appends. Only the acknowledgement may wait, for replicas (acks=all) or for a
//! flush. The bytes are received once and written once. The first batch of a transaction in a
//! partition waits for the coordinator before it is appended, and so do the requests behind it. A batch that the
//! validator must judge waits in the same way. `answer` makes the response, and `rejection` notes its errors.
//! `relayed` forwards the batches for which this broker stands in for the leader, and `staged` uploads its own.
//! `early` lets a request with acks=0 wait for the metadata of a new partition, and `unflushed` lets any request wait for
//! a disk that is behind. `held` lets it wait for a hand-over.

mod answer;
mod early;
mod held;
mod rejection;
mod relayed;
mod staged;
mod unflushed;

use std::io;
use std::mem::take;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_client::host::{DELIVERIES_TOPIC, SCHEMAS_TOPIC};
use weir_private::numbers::{CONDITIONAL_ACKS, LOG_END_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_protocol::messages::produce_request::TopicProduceData;
use weir_protocol::messages::produce_response::TopicProduceResponse;
use weir_protocol::messages::{ProduceRequest, ProduceResponse, StrBytes, TopicName, TransactionalId};
use weir_protocol::records::Screen;
use weir_protocol::records::batch::BatchHeader;
use weir_storage::log::Admission;

use super::{produce_in_transaction, produced_batch};
use crate::api::call::Call;
use crate::api::relay::inlets::OldRoutes;
use crate::api::topics::names::is_internal;
use crate::api::zones::Transfer;
use crate::coordinators::transactions::Enlistment;
use crate::metering::clients::Direction;
use crate::net::{Dispatch, Frame, Response};
use crate::partition::decide::hand_over::Stage;
use crate::partition::{Append, Appended, Counted, Partition, PartitionError, Placement, ProduceOrigin};
use crate::relay::decide::Direct;
use crate::relay::pieces::Extent;
use crate::security::refusals::Fault;
use crate::security::{Operation, Resource};
use crate::validation::Verdict;
use answer::{Awaited, Pending, acknowledged, name_leaders, partition_answer, unanswered};

/// First version that names topics by id (KIP-516).
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 13;
/// Value of `acks` that asks for every in-sync replica's acknowledgement.
const ACKS_ALL: i16 = -1;

/// Records of one partition, as a range of the frame.
pub(super) struct Part {
    pub(super) partition: Result<Arc<Partition>, PartitionError>,
    index: i32,
    pub(super) records: Option<Range<usize>>,
    /// Set for a transactional batch of a request that names its transactional id, and for a conditional append.
    pub(super) admission: Option<Admission>,
    /// Whether the batch went to the validator.
    is_judged: bool,
    /// The way of a staged batch to the followers.
    staged: Option<Box<Result<Extent, Direct>>>,
}

/// A topic of the request.
pub(super) struct Topic {
    name: TopicName,
    id: uuid::Uuid,
    pub(super) parts: Vec<Part>,
}

pub(in crate::api) fn handle(call: Call, request: ProduceRequest, frame: Frame) -> Dispatch {
    if request.acks == 0 && early::lacks_metadata(&call, &request) {
        return early::append_when_caught_up(call, request, frame);
    }
    locate_and_append(call, request, frame)
}

fn locate_and_append(call: Call, mut request: ProduceRequest, frame: Frame) -> Dispatch {
    request.transactional_id.take_if(|id| id.is_empty());
    let condition = condition(&call, &request);
    if condition.is_some() {
        request.acks = ACKS_ALL;
    }
    let (acks, timeout_ms) = (request.acks, request.timeout_ms);
    let refusal = refusal(&call, &request);
    // Copied, so that it does not keep the frame alive.
    let transactional_id = request.transactional_id.as_ref().map(|id| StrBytes::from_string(id.to_string()));
    let mut topics = locate(&call, request, condition, &frame);
    if let Some(refusal) = refusal {
        topics.iter_mut().flat_map(|topic| &mut topic.parts).for_each(|part| part.partition = Err(refusal.clone()));
    }
    let arrived = call.node.relay.get().filter(|_| transactional_id.is_some()).map(|_| relayed::arrival(&call));
    let (response, pending, forwarded, in_relay) = Default::default();
    Appends { call, topics, frame, acks, timeout_ms, arrived, response, pending, forwarded, in_relay, turn: None }
        .route(transactional_id)
}

/// A request whose parts are appended in their order. The parts that have an answer in `response` are done.
struct Appends {
    call: Call,
    topics: Vec<Topic>,
    frame: Frame,
    acks: i16,
    timeout_ms: i32,
    /// The time at which it has reached its first broker. Set in a transaction while the relay runs, which can delay it.
    arrived: Option<Instant>,
    response: ProduceResponse,
    pending: Vec<Pending>,
    forwarded: Vec<relayed::Forwarded>,
    /// Kept until its relayed batches are in their leaders' logs: a hand-over waits for that.
    in_relay: Vec<Counted>,
    turn: Option<Box<staged::Turn>>,
}

/// The reason why the next part is not appended.
enum Obstacle {
    /// The transaction's coordinator must confirm its partitions.
    Coordinator(Enlistment),
    /// The validator must judge the batch in this range of the frame.
    Validator(Arc<Partition>, Range<usize>),
    /// A hand-over holds the batch.
    HandOver(Arc<Partition>),
    /// A slice of the frame was kept, which is a bug.
    SharedFrame,
}

impl Appends {
    /// Begins at once, or after the batches that the client has sent to other brokers.
    fn route(self, transactional_id: Option<StrBytes>) -> Dispatch {
        let Self { call, topics, acks, .. } = &self;
        let partitions = topics.iter().flat_map(|topic| &topic.parts).filter_map(|part| part.partition.as_ref().ok());
        let old_routes = call.node.relay.get().and_then(|relay| call.note_batches(relay, partitions));
        call.connection.state.activity.borrow_mut().acks = Some(*acks);
        match old_routes {
            Some(old_routes) => self.begin_after(old_routes, transactional_id),
            None => self.begin(transactional_id),
        }
    }

    fn begin(self, transactional_id: Option<StrBytes>) -> Dispatch {
        if self.call.node.partitions.local().is_at_unflushed_limit() {
            return self.begin_when_flushed(transactional_id);
        }
        self.forward_and_append(transactional_id)
    }

    fn forward_and_append(mut self, transactional_id: Option<StrBytes>) -> Dispatch {
        if self.call.node.relay.get().is_some()
            && let Err(partition) = self.enter_relay()
        {
            return self.route_after(partition, transactional_id);
        }
        let Self { call, topics, frame, acks, timeout_ms, arrived, forwarded, .. } = &mut self;
        if let Some(relay) = call.node.relay.get() {
            let id = transactional_id.clone().map(TransactionalId);
            let terms =
                ProduceRequest::default().with_transactional_id(id).with_acks(*acks).with_timeout_ms(*timeout_ms);
            let age = arrived.map(|time| time.elapsed()).unwrap_or_default();
            *forwarded = relayed::forward(call, relay, &terms, age, topics, frame);
            if let Some(staged) = self.stage() {
                return self.append_after(staged, transactional_id);
            }
        }
        self.append_all(transactional_id)
    }

    fn append_all(mut self, transactional_id: Option<StrBytes>) -> Dispatch {
        let Self { call, topics, frame, .. } = &mut self;
        match transactional_id.and_then(|id| produce_in_transaction::admit(call, &id, topics, frame)) {
            Some(enlistment) => self.wait(Obstacle::Coordinator(enlistment)),
            None => match self.advance(None) {
                Ok(()) => self.answer(),
                Err(obstacle) => self.wait(obstacle),
            },
        }
    }

    /// Lets the batches go first that the client has sent to other brokers.
    #[cold]
    fn begin_after(self, old_routes: OldRoutes, transactional_id: Option<StrBytes>) -> Dispatch {
        let turn = self.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            let timeout = Duration::from_millis(self.timeout_ms.max(0) as u64);
            old_routes.drained(&self.call.connection, timeout, self.is_idempotent()).await;
            drop(turn);
            response_of(self.begin(transactional_id)).await
        }))
    }

    fn is_idempotent(&self) -> bool {
        let mut batches = self.topics.iter().flat_map(|topic| &topic.parts).filter_map(|part| part.records.clone());
        batches.all(|range| BatchHeader::parse(&self.frame.as_slice()[range]).is_ok_and(|it| it.has_producer_id()))
    }

    /// Appends the parts that are not done. `verdict` is about the first of them.
    fn advance(&mut self, mut verdict: Option<Verdict>) -> Result<(), Obstacle> {
        let (call, acks, answers) = (&self.call, self.acks, &mut self.response.responses);
        // With acks=1 no follower confirms that this broker leads. After this process was suspended, the answer waits
        // until the controller has confirmed it.
        let held = acks != ACKS_ALL && !call.node.lifecycle.presence().is_certain();
        let bytes = self.frame.unshare().map_err(|_| Obstacle::SharedFrame)?;
        for (at_topic, topic) in self.topics.iter_mut().enumerate().skip(answers.len().saturating_sub(1)) {
            if at_topic == answers.len() {
                answers.push(TopicProduceResponse::default().with_name(take(&mut topic.name)).with_topic_id(topic.id));
            }
            let TopicProduceResponse { name, partition_responses: answers, .. } = &mut answers[at_topic];
            for (at_part, part) in topic.parts.iter_mut().enumerate().skip(answers.len()) {
                if let Some(arrived) = self.arrived {
                    produce_in_transaction::reject_if_late(call, arrived, part, bytes);
                }
                let appended = append(call, part, bytes, acks, verdict.take());
                match (&appended, &part.partition) {
                    (Ok(appended), Ok(partition)) => {
                        call.count_records(
                            Direction::Written,
                            partition,
                            appended.info.record_count,
                            appended.info.bytes,
                        );
                        call.charge_append(partition, appended.info.bytes);
                        let flushed = flush(partition, appended);
                        let awaited = if held {
                            Some(Awaited::Presence)
                        } else if flushed.is_some() || acks == ACKS_ALL && !is_replicated(partition, appended) {
                            Some(Awaited::Commit)
                        } else {
                            (acks == 1 && call.node.relay.get().is_some() && partition.is_relayed())
                                .then_some(Awaited::Relay)
                        };
                        if let Some(awaited) = awaited.filter(|_| acks != 0) {
                            let required = (appended.required_offset, appended.leader_epoch);
                            let (partition, place) = (partition.clone(), (at_topic, at_part));
                            self.pending.push(Pending { partition, required, flushed, awaited, place });
                        }
                    }
                    (Err(refused), Ok(partition)) if refused.error.is_held_back() => {
                        part.is_judged = true;
                        return Err(Obstacle::Validator(partition.clone(), part.records.clone().unwrap_or_default()));
                    }
                    (Err(refused), Ok(partition)) if refused.error.is_in_hand_over() => {
                        return Err(Obstacle::HandOver(partition.clone()));
                    }
                    (Err(refused), _) => rejection::note(call, name.as_str(), topic.id, part, &refused.error),
                    _ => {}
                }
                if let (Ok(partition), Some(records)) = (&part.partition, &part.records)
                    && relayed::origin(call, part).is_none()
                {
                    call.count_transfer(Transfer::Produce, partition.key().0, records.len());
                }
                answers.push(partition_answer(call, part, appended));
            }
        }
        Ok(())
    }

    /// Goes on in the waiting stage. The connection's later requests wait until the last part is done.
    fn wait(mut self, mut obstacle: Obstacle) -> Dispatch {
        let turn = self.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            loop {
                let mut _counted = None;
                let verdict = match obstacle {
                    Obstacle::Coordinator(enlistment) => {
                        produce_in_transaction::confirm(&self.call, enlistment, &mut self.topics, &self.frame).await;
                        None
                    }
                    Obstacle::Validator(partition, batch) => {
                        Some(judge(&self.call, &partition, &self.frame.as_slice()[batch]).await)
                    }
                    Obstacle::HandOver(partition) => {
                        _counted = self.wait_for(&partition, Stage::Append).await;
                        None
                    }
                    Obstacle::SharedFrame => {
                        tracing::error!("a produce request's frame is still shared");
                        return Response::close();
                    }
                };
                let Err(next) = self.advance(verdict) else { break };
                obstacle = next;
            }
            drop(turn);
            response_of(self.answer()).await
        }))
    }

    fn answer(self) -> Dispatch {
        let Self { call, acks, timeout_ms, mut response, pending, forwarded, in_relay, turn, .. } = self;
        drop(turn);
        let deadline = || Instant::now() + Duration::from_millis(timeout_ms.max(0) as u64);
        if !forwarded.is_empty() {
            return relayed::answer(call, acks, (response, pending), (forwarded, in_relay), deadline());
        }
        if acks == 0 {
            return unanswered(&call, &response);
        }
        if pending.is_empty() {
            name_leaders(&call, &mut response);
            return call.ready(&response);
        }
        let deadline = deadline();
        call.later(move |call| acknowledged(call, response, pending, deadline))
    }
}

async fn response_of(dispatched: Dispatch) -> Response {
    match dispatched {
        Dispatch::Ready(response) => response,
        Dispatch::Waiting(response) => response.await,
        Dispatch::None => Response::none(),
        Dispatch::Close => Response::close(),
    }
}

/// Has the validator judge a batch, and notes its first invalid record among the last refusals.
async fn judge(call: &Call, partition: &Partition, batch: &[u8]) -> Verdict {
    let findings = call.node.validation.judge(partition, batch).await?;
    if let Some((_, reason)) = findings.named.first() {
        call.access().note_refusal(Fault::Schema {
            topic: &partition.topic().name,
            subject: &findings.subject,
            reason,
        });
    }
    Ok(findings)
}

/// The offset at which the log must end, if this is a well-formed conditional append. Any other keeps its invalid `acks`.
fn condition(call: &Call, request: &ProduceRequest) -> Option<Offset> {
    let is_by_id = call.version() >= FIRST_VERSION_WITH_TOPIC_IDS;
    if request.acks != CONDITIONAL_ACKS || !is_by_id || request.transactional_id.is_some() {
        return None;
    }
    let field = request.unknown_tagged_fields.get(&LOG_END_TAG)?;
    Some(Offset(i64::from_be_bytes(field[..].try_into().ok()?)))
}

/// The error that applies to the whole request, if there is one.
fn refusal(call: &Call, request: &ProduceRequest) -> Option<PartitionError> {
    if let Some(id) = &request.transactional_id
        && let Err(code) = call.authorise(Operation::Write, Resource::TransactionalId(id))
    {
        return Some(code.into());
    }
    // A producer that gets no answers would commit without knowing whether its records were written.
    let is_valid = matches!(request.acks, -1 | 1) || request.acks == 0 && request.transactional_id.is_none();
    (!is_valid).then(|| ErrorCode::InvalidRequiredAcks.into())
}

/// Refuses a write to a coordinator's topic: a foreign record there would overwrite the coordinator's state. Kafka
/// makes an exception for the client id `__admin_client`, which none of its tools uses any more. This broker makes
/// none, because any client can claim an id.
fn internal_topic(name: &str) -> PartitionError {
    let message = format!("{name} is an internal topic: only brokers write to it.");
    PartitionError::new(ErrorCode::InvalidTopicException, message)
}

/// Finds each partition and the position of its records in the frame, and drops the request's slices of it.
fn locate(call: &Call, request: ProduceRequest, condition: Option<Offset>, frame: &Frame) -> Vec<Topic> {
    let by_id = call.version() >= FIRST_VERSION_WITH_TOPIC_IDS;
    let image = call.image();
    let locate_topic = |topic: TopicProduceData| {
        let known_name =
            if by_id { image.topic(topic.topic_id).map(|it| &*it.name) } else { Some(topic.name.as_str()) };
        let name = known_name.unwrap_or_default();
        // Only nodes are authorised to write the state of deliveries.
        let is_internal =
            is_internal(name) && name != DELIVERIES_TOPIC && !call.writes_usage(name, &request.unknown_tagged_fields);
        let authorised = call.authorise(Operation::Write, Resource::Topic(name));
        let parts = topic.partition_data.into_iter().map(|data| {
            let index = PartitionIndex(data.index);
            let placement = if by_id {
                call.node.partitions.find_by_id(&image, topic.topic_id, index)
            } else {
                call.node.partitions.find(&image, &topic.name, index)
            };
            let partition = match placement {
                // Also if the table has the partition during a change: without a name, the ACLs were not checked.
                _ if known_name.is_none() => Err(ErrorCode::UnknownTopicId.into()),
                _ if let Err(code) = authorised => Err(code.into()),
                Placement::Local(_) | Placement::Elsewhere(_) if is_internal => Err(internal_topic(name)),
                Placement::Local(partition) => Ok(partition),
                Placement::Elsewhere(_) => Err(ErrorCode::NotLeaderOrFollower.into()),
                Placement::Unknown => Err(ErrorCode::UnknownTopicOrPartition.into()),
            };
            let records = data.records.as_ref().and_then(|records| frame.range_of(records));
            Part {
                partition,
                index: data.index,
                records,
                admission: condition.map(Admission::LogEndsAt),
                is_judged: false,
                staged: None,
            }
        });
        Topic { parts: parts.collect(), id: topic.topic_id, name: owned(&topic.name) }
    };
    request.topic_data.into_iter().map(locate_topic).collect()
}

/// Copies a name, so that it does not keep the frame alive.
fn owned(name: &TopicName) -> TopicName {
    TopicName(StrBytes::from_string(name.to_string()))
}

/// The error of a partition whose records were not appended, and the log start offset in its answer, -1 for none.
struct Refused {
    error: PartitionError,
    log_start_offset: Offset,
}

impl From<PartitionError> for Refused {
    fn from(error: PartitionError) -> Self {
        Self { error, log_start_offset: Offset::NONE }
    }
}

impl Refused {
    /// Adds the log start offset to every error of the log itself except these, as Kafka does.
    fn by(partition: &Partition, error: PartitionError) -> Self {
        let log_start_offset = match error.code {
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::MessageTooLarge
            | ErrorCode::RecordListTooLarge
            | ErrorCode::CorruptMessage
            | ErrorCode::KafkaStorageError => Offset::NONE,
            _ => partition.log().map_or(Offset::NONE, |log| partition.log_start(log.log_start_offset())),
        };
        Self { error, log_start_offset }
    }
}

fn append(
    call: &Call,
    part: &Part,
    frame: &mut [u8],
    acks: i16,
    verdict: Option<Verdict>,
) -> Result<Appended, Refused> {
    let partition = part.partition.as_ref().map_err(Clone::clone)?;
    let records = part.records.clone().and_then(|range| frame.get_mut(range)).unwrap_or_default();
    let records = produced_batch::only_batch(call.version(), records)?;
    let admission = match &part.admission {
        // Errors in the header are reported by the log.
        None | Some(Admission::LogEndsAt(_))
            if BatchHeader::parse(records).is_ok_and(|header| header.is_transactional()) =>
        {
            return Err(PartitionError::from(ErrorCode::TransactionalIdAuthorizationFailed).into());
        }
        Some(admission) => admission,
        None => &Admission::Unchecked,
    };
    // The node's audit events and usage are written also to a nearly full disk, and without a key to a compacted topic.
    let origin =
        if call.connection.state.session.is_node() { ProduceOrigin::Coordinator } else { ProduceOrigin::Client };
    let append = |records: &mut [u8], screen: Option<&mut Screen<'_>>| {
        let append = |records: &mut [u8]| {
            let acks_all = acks == ACKS_ALL;
            partition.append(Append { records, origin, admission, screen, acks_all, now_ms: call.now_ms() })
        };
        if part.staged.is_some() || call.connection.state.is_forwarded() {
            relayed::append(call, part, partition, records, append)
        } else {
            append(records)
        }
    };
    let (topic, rules) = (&*partition.topic().name, &partition.topic().config.load().schema_rules);
    // No key of a topic may stop the registry, the audit log or the bill.
    let appended = if rules.is_empty() || topic == SCHEMAS_TOPIC || call.access().is_topic_of_brokers(topic) {
        append(records, None)
    } else {
        call.node.validation.append(partition, rules, verdict, records, append)
    };
    appended.map_err(|error| {
        // Soon after a rejection, the second code replaces the first. A new schema rule can cause the third.
        let may_be_retry = matches!(
            error.code,
            ErrorCode::OutOfOrderSequenceNumber | ErrorCode::NotLeaderOrFollower | ErrorCode::InvalidRecord
        );
        let is_checked = may_be_retry && call.node.relay.get().is_some();
        let as_retry = if is_checked { partition.check_older_retry(records).err() } else { None };
        Refused::by(partition, as_retry.unwrap_or(error))
    })
}

/// Flushes the records if their acknowledgement needs that. The receiver gets the outcome.
fn flush(partition: &Arc<Partition>, appended: &Appended) -> Option<oneshot::Receiver<io::Result<()>>> {
    if !appended.info.needs_fsync {
        return None;
    }
    let (done, flushed) = oneshot::channel();
    partition.flush_then(appended.required_offset, move |outcome| {
        // Nothing receives this if the client has disconnected or asked for no answer.
        let _ = done.send(outcome);
    });
    Some(flushed)
}

fn is_replicated(partition: &Partition, appended: &Appended) -> bool {
    matches!(partition.is_committed(appended.required_offset, appended.leader_epoch), Ok(true))
}
