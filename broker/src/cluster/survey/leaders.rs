//! Asks the leaders of partitions where these start and end, and when records were written.
//!
//! The request to another broker is Kafka's ListOffsets, with the tagged field of [`weir_private::next_record`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use weir_controller::image::MetadataImage;
use weir_private::next_record::{NextRecord, decode_numbers, encode_numbers};
use weir_private::numbers::NEXT_RECORD_TAG;
use weir_protocol::ids::{BrokerId, Offset};
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::{BrokerId as WireBrokerId, ListOffsetsRequest, ListOffsetsResponse, StrBytes, TopicName};

use super::disks::Disks;
use super::lag::{Answer, Question};
use crate::partition::{Isolation, PartitionTable};
use crate::peers::{Peers, Purpose};

/// Most partitions in a request, so that no answer holds up other clients of the leader.
const MAX_PARTITIONS: usize = 500;
/// Time that a leader has for each answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// The ListOffsets timestamp that asks for the end of the readable records.
const LATEST: i64 = -1;

/// The leaders of all partitions, as broker `id` reaches them.
#[derive(Clone)]
pub struct Leaders {
    pub id: BrokerId,
    pub partitions: Arc<PartitionTable>,
    pub peers: Arc<Peers>,
}

impl Leaders {
    /// Asks all leaders at once; returns as many answers as they give.
    pub(super) async fn ask(
        &self,
        image: &MetadataImage,
        questions: BTreeSet<Question>,
        disks: &Disks,
    ) -> Vec<(Question, Answer)> {
        let (own, others): (Vec<_>, Vec<_>) = questions.into_iter().partition(|question| question.leader == self.id);
        let mut asked = JoinSet::new();
        for of_leader in others.chunk_by(|one, next| (one.leader, one.isolation) == (next.leader, next.isolation)) {
            asked.spawn(ask_other(self.peers.clone(), image, of_leader));
        }
        let mut answered = self.answer(own, disks).await;
        while let Some(answers) = asked.join_next().await {
            answered.extend(answers.into_iter().flatten());
        }
        answered
    }

    /// Answers questions about partitions that this broker leads.
    async fn answer(&self, questions: Vec<Question>, disks: &Disks) -> Vec<(Question, Answer)> {
        let (mut bounds, mut behind) = (Vec::with_capacity(questions.len()), Vec::with_capacity(questions.len()));
        for question in &questions {
            let partition = self.partitions.get(question.partition.0, question.partition.1);
            let end = partition.as_ref().and_then(|partition| partition.surveyed_end(question.isolation));
            let start = partition.as_ref().and_then(|partition| partition.surveyed_start());
            let partition = partition.filter(|_| end.is_some_and(|end| question.committed < end));
            behind.push((partition, question.committed, question.isolation));
            bounds.push((start, end));
        }
        let times = disks.next_records(behind).await;
        let answers = bounds.into_iter().zip(times).map(|((start, end), next)| Answer { start, end, next });
        questions.into_iter().zip(answers).collect()
    }
}

/// Asks questions that have the same leader and isolation level.
fn ask_other(
    peers: Arc<Peers>,
    image: &MetadataImage,
    questions: &[Question],
) -> impl Future<Output = Vec<(Question, Answer)>> + Send + use<> {
    let requests: Vec<_> = questions.chunks(MAX_PARTITIONS).map(|part| (part.to_vec(), request(image, part))).collect();
    async move {
        let mut answered = Vec::new();
        for (questions, request) in requests {
            match peers.ask(questions[0].leader, Purpose::Lag, &request, ANSWER_TIMEOUT).await {
                Ok(response) => answered.extend(questions.into_iter().zip(answers(&response))),
                Err(error) => {
                    tracing::debug!(%error, "a leader did not report its end offsets; its last answer is used");
                    break;
                }
            }
        }
        answered
    }
}

fn request(image: &MetadataImage, questions: &[Question]) -> ListOffsetsRequest {
    let topics = questions.chunk_by(|one, next| one.partition.0 == next.partition.0).map(|of_topic| {
        let name = image.topic(of_topic[0].partition.0).map(|topic| topic.name.to_string()).unwrap_or_default();
        let partitions = of_topic.iter().map(|question| {
            ListOffsetsPartition::default()
                .with_partition_index(question.partition.1.get())
                .with_current_leader_epoch(-1)
                .with_timestamp(LATEST)
        });
        ListOffsetsTopic::default()
            .with_name(TopicName(StrBytes::from_string(name)))
            .with_partitions(partitions.collect())
    });
    let offsets = encode_numbers(questions.iter().map(|question| question.committed.get()));
    ListOffsetsRequest::default()
        .with_replica_id(WireBrokerId(-1))
        .with_isolation_level((questions[0].isolation == Isolation::ReadCommitted).into())
        .with_topics(topics.collect())
        .with_unknown_tagged_field(NEXT_RECORD_TAG, offsets)
}

/// The answers, in the order of the questions.
fn answers(response: &ListOffsetsResponse) -> Vec<Answer> {
    let numbers =
        Vec::from_iter(response.unknown_tagged_fields.get(&NEXT_RECORD_TAG).into_iter().flat_map(decode_numbers));
    let partitions = Vec::from_iter(response.topics.iter().flat_map(|topic| &topic.partitions));
    let answers = partitions.iter().enumerate().map(|(index, partition)| Answer {
        start: numbers.get(partitions.len() + index).copied().filter(|start| *start >= 0).map(Offset),
        end: (partition.error_code == 0).then_some(Offset(partition.offset)),
        next: numbers.get(index).copied().map_or(NextRecord::Unknown, NextRecord::from),
    });
    answers.collect()
}
