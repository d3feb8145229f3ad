//! Produce (0): appends batches in place, in the received frame and in arrival order.
//!
//! The ordered stage validates and appends. The bytes are received once and written once. Usually only the acknowledgement
//! waits, for replicas (acks=all) or for a flush. If a batch meets an [`Obstacle`], it waits before its append, and so do the
//! requests behind it.
//!
//! `answer` makes the response, and `rejection` notes its errors. `early` lets a request with acks=0 wait for the metadata of
//! a new partition, and `unflushed` lets any request wait for a disk that is behind.

pub(in crate::api) mod answer;
pub(in crate::api) mod early;
mod rejection;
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
use weir_protocol::messages::{ProduceRequest, ProduceResponse, StrBytes, TopicName};
use weir_protocol::records::Screen;
use weir_protocol::records::batch::BatchHeader;
use weir_storage::log::{Admission, AppendInfo};

use super::{produce_in_transaction, produced_batch};
use crate::api::call::Call;
use crate::api::topics::names::is_internal;
use crate::api::zones::Transfer;
use crate::coordinators::transactions::Enlistment;
use crate::metering::clients::Direction;
use crate::net::{Dispatch, Frame, Response};
use crate::partition::decide::hand_over::Stage;
use crate::partition::{Append, Appended, Counted, Partition, PartitionError, Placement, ProduceOrigin};
use crate::security::refusals::Fault;
use crate::security::{Operation, Resource};
use crate::validation::Judgement;
use answer::{Awaited, Pending, acknowledged, name_leaders, partition_answer, unanswered};

/// First version that names topics by id (KIP-516).
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 13;
/// Value of `acks` that asks for every in-sync replica's acknowledgement.
const ACKS_ALL: i16 = -1;

/// The index of a topic in its request, and that of a part in the topic.
pub(in crate::api) type Place = (usize, usize);

/// Records of one partition, as a range of the frame.
pub(in crate::api) struct Part {
    pub partition: Result<Arc<Partition>, PartitionError>,
    pub index: i32,
    pub records: Option<Range<usize>>,
    /// Set for a transactional batch of a request that names its transactional id, and for a conditional append.
    pub admission: Option<Admission>,
    /// Whether the batch went to the validator.
    is_judged: bool,
}

/// A topic of the request.
pub(in crate::api) struct Topic {
    pub name: TopicName,
    pub id: uuid::Uuid,
    pub parts: Vec<Part>,
}

/// A request whose parts are appended in their order. The parts that have an answer in `response` are done.
pub(in crate::api) struct Produce {
    pub call: Call,
    pub transactional_id: Option<StrBytes>,
    pub acks: i16,
    pub timeout_ms: i32,
    pub topics: Vec<Topic>,
    pub frame: Frame,
    pub response: ProduceResponse,
    pub pending: Vec<Pending>,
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

/// The steps that another handler of Produce may do in its own way. It shares the order of appends and their waits.
pub(in crate::api) trait Steps: Sized + 'static {
    /// Appends the batch of one part. After an [`Obstacle`] it is called for that part again.
    fn append(
        &self,
        call: &Call,
        _place: Place,
        part: &mut Part,
        frame: &mut [u8],
        acks: i16,
        judgement: Option<Judgement>,
    ) -> Result<Appended, Refused> {
        let Batch { partition, records, admission } = part.batch(call, frame)?;
        write(call, partition, records, admission, acks, judgement).map_err(|error| Refused::by(partition, error))
    }

    /// Whether the answer to acks=1 gives the followers of `partition` some time.
    fn waits_for_followers(&self, _partition: &Partition) -> bool {
        false
    }

    /// Whether the records of `part` have come over the connection, and so count as its traffic.
    fn has_received(&self, _call: &Call, _part: &Part) -> bool {
        true
    }

    /// Follows the last append.
    fn answer(self, produce: Produce) -> Dispatch {
        produce.answer()
    }
}

/// The steps of [`handle`].
struct Plain;

impl Steps for Plain {}

pub(in crate::api) fn handle(call: Call, request: ProduceRequest, frame: Frame) -> Dispatch {
    let produce = Produce::new(call, request, frame);
    produce.note_activity();
    produce.below_unflushed_limit(|produce| produce.append(Plain))
}

impl Produce {
    /// Authorises the request, and finds its partitions.
    pub(in crate::api) fn new(call: Call, mut request: ProduceRequest, frame: Frame) -> Self {
        request.transactional_id.take_if(|id| id.is_empty());
        let condition = condition(&call, &request);
        if condition.is_some() {
            request.acks = ACKS_ALL;
        }
        let ProduceRequest { acks, timeout_ms, .. } = request;
        let refusal = refusal(&call, &request);
        // Copied, so that it does not keep the frame alive.
        let transactional_id = request.transactional_id.as_ref().map(|id| StrBytes::from_string(id.to_string()));
        let mut topics = locate(&call, request, condition, &frame);
        if let Some(refusal) = refusal {
            topics.iter_mut().flat_map(|topic| &mut topic.parts).for_each(|part| part.partition = Err(refusal.clone()));
        }
        let response = ProduceResponse::default();
        Self { call, transactional_id, acks, timeout_ms, topics, frame, response, pending: Vec::new() }
    }

    /// Notes that the connection is a producer's.
    pub(in crate::api) fn note_activity(&self) {
        self.call.connection.state.activity.borrow_mut().acks = Some(self.acks);
    }

    /// The partitions of the parts that have not failed.
    pub(in crate::api) fn partitions(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.topics.iter().flat_map(|topic| &topic.parts).flat_map(|part| &part.partition)
    }

    pub(in crate::api) fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms.max(0) as u64)
    }

    /// Appends all parts, and answers.
    pub(in crate::api) fn append(mut self, steps: impl Steps) -> Dispatch {
        if let Some(id) = &self.transactional_id
            && let Some(enlistment) = produce_in_transaction::admit(&self.call, id, &mut self.topics, &self.frame)
        {
            return self.append_after(Obstacle::Coordinator(enlistment), steps);
        }
        match self.append_parts(&steps, None) {
            Ok(()) => steps.answer(self),
            Err(obstacle) => self.append_after(obstacle, steps),
        }
    }

    /// Appends the parts that are not done. `judgement` is about the first of them.
    fn append_parts(&mut self, steps: &impl Steps, mut judgement: Option<Judgement>) -> Result<(), Obstacle> {
        let call = &self.call;
        let acks = self.acks;
        let answers = &mut self.response.responses;
        // With acks=1 no follower confirms that this broker leads. After this process was suspended, the answer waits
        // until the controller has confirmed it.
        let lacks_presence = acks != ACKS_ALL && !call.node.lifecycle.presence().is_certain();
        let frame = self.frame.unshare().map_err(|_| Obstacle::SharedFrame)?;
        for (at_topic, topic) in self.topics.iter_mut().enumerate().skip(answers.len().saturating_sub(1)) {
            if at_topic == answers.len() {
                answers.push(TopicProduceResponse::default().with_name(take(&mut topic.name)).with_topic_id(topic.id));
            }
            let TopicProduceResponse { name, partition_responses: answers, .. } = &mut answers[at_topic];
            for (at_part, part) in topic.parts.iter_mut().enumerate().skip(answers.len()) {
                debug_assert_eq!(at_part, answers.len(), "each part is appended once, in its order");
                let place = (at_topic, at_part);
                let appended = steps.append(call, place, part, frame, acks, judgement.take());
                match (&appended, &part.partition) {
                    (Ok(appended), Ok(partition)) => {
                        let AppendInfo { record_count, bytes, .. } = appended.info;
                        call.count_records(Direction::Written, partition, record_count, bytes);
                        call.charge_append(partition, bytes);
                        let flushed = flush(partition, appended);
                        let awaited = if lacks_presence {
                            Some(Awaited::Presence)
                        } else if flushed.is_some() || acks == ACKS_ALL && !is_replicated(partition, appended) {
                            Some(Awaited::Commit)
                        } else if acks == 1 && steps.waits_for_followers(partition) {
                            Some(Awaited::Followers)
                        } else {
                            None
                        };
                        if let Some(awaited) = awaited
                            && acks != 0
                        {
                            debug_assert!(
                                flushed.is_none() || !matches!(awaited, Awaited::Followers),
                                "no answer skips its flush"
                            );
                            let required = (appended.required_offset, appended.leader_epoch);
                            let partition = partition.clone();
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
                    && steps.has_received(call, part)
                {
                    call.count_transfer(Transfer::Produce, partition.key().0, records.len());
                }
                answers.push(partition_answer(call, part, appended));
            }
        }
        Ok(())
    }

    /// Goes on in the waiting stage. The connection's later requests wait until the last part is done.
    fn append_after(mut self, mut obstacle: Obstacle, steps: impl Steps) -> Dispatch {
        let turn = self.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            loop {
                let mut _counted = None;
                let judgement = match obstacle {
                    Obstacle::Coordinator(enlistment) => {
                        produce_in_transaction::confirm(&self.call, enlistment, &mut self.topics, &self.frame).await;
                        None
                    }
                    Obstacle::Validator(partition, batch) => {
                        Some(judge(&self.call, &partition, &self.frame.as_slice()[batch]).await)
                    }
                    Obstacle::HandOver(partition) => {
                        _counted = self.while_held(&partition, Stage::Append).await;
                        None
                    }
                    Obstacle::SharedFrame => {
                        tracing::error!("a produce request's frame is still shared");
                        return Response::close();
                    }
                };
                let Err(next) = self.append_parts(&steps, judgement) else { break };
                obstacle = next;
            }
            drop(turn);
            response_of(steps.answer(self)).await
        }))
    }

    /// Waits until no hand-over holds the batch for `partition`. If that cannot be awaited, the batch fails.
    pub(in crate::api) async fn while_held(&mut self, partition: &Arc<Partition>, stage: Stage) -> Option<Counted> {
        let error = match partition.while_held(stage).await {
            Ok(counted) => return Some(counted),
            Err(error) => partition.refuse(error),
        };
        let is_held = |part: &&mut Part| part.partition.as_ref().is_ok_and(|it| Arc::ptr_eq(it, partition));
        for part in self.topics.iter_mut().flat_map(|topic| &mut topic.parts).filter(is_held) {
            part.partition = Err(error.clone());
        }
        None
    }

    /// Answers once the appends are acknowledged.
    pub(in crate::api) fn answer(mut self) -> Dispatch {
        debug_assert_eq!(self.response.responses.len(), self.topics.len(), "every topic is done before the answer");
        debug_assert!(
            self.topics
                .iter()
                .zip(&self.response.responses)
                .all(|(it, done)| it.parts.len() == done.partition_responses.len()),
            "every part has one answer"
        );
        if self.acks == 0 {
            return unanswered(&self.call, &self.response);
        }
        if self.pending.is_empty() {
            name_leaders(&self.call, &mut self.response);
            return self.call.ready(&self.response);
        }
        let deadline = Instant::now() + self.timeout();
        let Self { call, response, pending, .. } = self;
        call.later(move |call| acknowledged(call, response, pending, deadline))
    }
}

pub(in crate::api) async fn response_of(dispatched: Dispatch) -> Response {
    match dispatched {
        Dispatch::Ready(response) => response,
        Dispatch::Waiting(response) => response.await,
        Dispatch::None => Response::none(),
        Dispatch::Close => Response::close(),
    }
}

/// Has the validator judge a batch, and notes its first invalid record among the last refusals.
async fn judge(call: &Call, partition: &Partition, batch: &[u8]) -> Judgement {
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
pub(in crate::api) struct Refused {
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
    pub(in crate::api) fn by(partition: &Partition, error: PartitionError) -> Self {
        let log_start_offset = match error.code {
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::MessageTooLarge
            | ErrorCode::RecordListTooLarge
            | ErrorCode::CorruptMessage
            | ErrorCode::KafkaStorageError => Offset::NONE,
            _ => partition.log().map_or(Offset::NONE, |log| partition.visible_start(&log)),
        };
        Self { error, log_start_offset }
    }
}

/// The checked batch of a part.
pub(in crate::api) struct Batch<'a> {
    pub partition: &'a Partition,
    pub records: &'a mut [u8],
    pub admission: &'a Admission,
}

impl Part {
    #[inline]
    pub(in crate::api) fn batch<'a>(&'a self, call: &Call, frame: &'a mut [u8]) -> Result<Batch<'a>, PartitionError> {
        let partition = self.partition.as_ref().map_err(Clone::clone)?;
        let records = self.records.clone().and_then(|range| frame.get_mut(range)).unwrap_or_default();
        let records = produced_batch::only_batch(call.version(), records)?;
        let admission = match &self.admission {
            // Errors in the header are reported by the log.
            None | Some(Admission::LogEndsAt(_))
                if BatchHeader::parse(records).is_ok_and(|header| header.is_transactional()) =>
            {
                return Err(ErrorCode::TransactionalIdAuthorizationFailed.into());
            }
            Some(admission) => admission,
            None => &Admission::Unchecked,
        };
        Ok(Batch { partition, records, admission })
    }
}

/// Appends a batch to its partition, under the topic's schema rules.
#[inline]
pub(in crate::api) fn write(
    call: &Call,
    partition: &Partition,
    records: &mut [u8],
    admission: &Admission,
    acks: i16,
    judgement: Option<Judgement>,
) -> Result<Appended, PartitionError> {
    // The node's audit events and usage are written also to a nearly full disk, and without a key to a compacted topic.
    let origin =
        if call.connection.state.session.is_node() { ProduceOrigin::Coordinator } else { ProduceOrigin::Client };
    let acks_all = acks == ACKS_ALL;
    let append = |records: &mut [u8], screen: Option<&mut Screen<'_>>| {
        partition.append(Append { records, origin, admission, screen, acks_all, now_ms: call.now_ms() })
    };
    let topic = &*partition.topic().name;
    let rules = &partition.topic().config.load().schema_rules;
    // No key of a topic may stop the registry, the audit log or the bill.
    if rules.is_empty() || topic == SCHEMAS_TOPIC || call.access().is_topic_of_brokers(topic) {
        append(records, None)
    } else {
        call.node.validation.append(partition, rules, judgement, records, append)
    }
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
