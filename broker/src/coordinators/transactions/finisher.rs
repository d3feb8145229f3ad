//! Brings the markers of each decided transaction to its partitions, and then completes it (Kafka's
//! `TransactionMarkerChannelManager`).
//!
//! Each decision has a task, which tries until it succeeds or its shard has ended. No error stops it: a transaction
//! without all its markers would block its producer and every reader of committed records.
//!
//! A request that is given up may still arrive, after its repetition and within the producer's next transaction. With
//! version 2 its epoch is outdated by then. With version 1 it is refused by its [`MarkerAttempt`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_controller::decide::UndoRequest;
use weir_controller::image::MetadataImage;
use weir_coordinator::transaction::Decided;
use weir_coordinator::transaction::Partitions;
use weir_coordinator::transaction::shard::Decision;
use weir_coordinator::{Marker, Reply, TRANSACTION_STATE};
use weir_private::numbers::{MARKER_ATTEMPT_TAG, RAISING_MARKER_TAG};
use weir_protocol::backoff::Backoff;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex};
use weir_protocol::marker_attempt::{AttemptNumber, MarkerAttempt};
use weir_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use weir_protocol::messages::{ProducerId, TopicName, WriteTxnMarkersRequest};

use super::Transactions;
use super::hold::Unfinished;
use super::markers::MARKER_TIMEOUT;
use super::{DiskThreads, append_marker};
use crate::peers::other_metadata_than;

/// Delay after the first failure; it doubles with each one. New metadata ends it.
const FIRST_RETRY: Duration = Duration::from_millis(5);
/// The longest delay between two tries.
const LAST_RETRY: Duration = Duration::from_millis(250);
/// Time between two warnings about a transaction that cannot be finished.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Finishes every decision that the coordinator makes or finds. Runs until it is dropped.
pub fn finish_transactions(
    node: Arc<Transactions>,
    disks: DiskThreads,
    decisions: mpsc::UnboundedReceiver<Decided>,
) -> BoxFuture<'static, ()> {
    Box::pin(finish_all(node, disks, decisions))
}

async fn finish_all(node: Arc<Transactions>, disks: DiskThreads, mut decisions: mpsc::UnboundedReceiver<Decided>) {
    let (disks, mut unfinished) = (Arc::new(disks), Unfinished::default());
    let Some(mut holds) = node.holds.take_queue() else { return };
    let begin = |(decision, leader_epoch): Decided, unfinished: &Unfinished| {
        let (marker, ticket) = (decision.marker(leader_epoch), unfinished.ticket());
        let (node, disks, decision) = (node.clone(), disks.clone(), Arc::new(decision));
        let (attempt, warn_at) = (next_attempt(&node), Instant::now() + WARNING_INTERVAL);
        let backoff = Backoff::new(FIRST_RETRY, LAST_RETRY);
        let mut finisher = Finisher { node, disks, decision, attempt, backoff, warn_at };
        tokio::spawn(async move {
            if finisher.finish(marker).await.is_none() {
                finisher.node.holds.note_abandoned();
            }
            drop(ticket);
        });
    };
    loop {
        tokio::select! {
            biased;
            Some(hold) = holds.recv() => {
                while let Ok(decided) = decisions.try_recv() {
                    begin(decided, &unfinished);
                }
                unfinished.serve(hold).await;
            }
            decided = decisions.recv() => match decided {
                Some(decided) => begin(decided, &unfinished),
                None => return,
            },
        }
    }
}

/// The task of one decision.
struct Finisher {
    node: Arc<Transactions>,
    disks: Arc<DiskThreads>,
    decision: Arc<Decision>,
    /// The number of the next try.
    attempt: AttemptNumber,
    /// The delay after the next failure.
    backoff: Backoff,
    warn_at: Instant,
}

impl Finisher {
    /// Returns `None` if the shard has ended first.
    async fn finish(&mut self, marker: Marker) -> Option<()> {
        while let Err(code) = self.at_shard(|node, it| async move { node.coordinator.confirm(&it).await }).await? {
            self.pause(None, code).await?;
        }
        // Each leader has a try of its own, so that a slow one holds back no other partition.
        let (mut tries, mut left) = (JoinSet::new(), self.decision.partitions.clone());
        loop {
            let image = self.node.image();
            let topics = self.decision.partitions.topics().map(|(name, _)| name.as_str());
            let note = UndoRequest::for_outcome(&image, topics, marker.producer.id, marker.committed);
            if let Some(note) = note {
                let code = self.note_outcome(&image, note).await.err().unwrap_or(ErrorCode::None);
                self.pause(None, code).await?;
                continue;
            }
            for (leader, partitions) in by_leader(&image, &left) {
                tries.spawn(deliver(self.node.clone(), self.disks.clone(), leader, (marker, self.attempt), partitions));
            }
            let Some(tried) = tries.join_next().await else { break };
            let tried: Tried = tried.ok()?;
            left = tried.left;
            if let Some(code) = tried.error {
                let partition = left.iter().next().map(|(topic, index)| format!("{topic}-{index}"));
                self.pause(partition, code).await?;
            }
        }
        let complete = |node: Arc<Transactions>, it: Arc<Decision>| async move {
            node.coordinator.complete(&node.producer_ids, &it).await
        };
        while let Err(code) = self.at_shard(complete).await? {
            self.pause(None, code).await?;
        }
        Some(())
    }

    /// Has the controller keep the outcome for the deleted topics of the transaction, in case they come back.
    async fn note_outcome(&self, image: &MetadataImage, note: UndoRequest) -> Result<(), ErrorCode> {
        // Another coordinator may have completed the transaction before the deletion, and begun the next.
        let shard = image.partition_by_name(TRANSACTION_STATE.name, self.decision.home);
        if shard.is_none_or(|shard| shard.leader != self.node.id) {
            return Err(ErrorCode::NotCoordinator);
        }
        self.node.controller_client.change(note).await?.map_err(|error| error.code)
    }

    /// Runs a step that locks the decision's shard, and so may wait for its disk. Returns `None` if the broker stops.
    async fn at_shard<F>(&self, step: impl FnOnce(Arc<Transactions>, Arc<Decision>) -> F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let step = step(self.node.clone(), self.decision.clone());
        match self.disks.of(&self.node, TRANSACTION_STATE.name, self.decision.home) {
            Some(thread) => thread.spawn(step).await.ok(),
            None => Some(step.await),
        }
    }

    /// Waits for the next try. Returns `None` if there is to be none.
    async fn pause(&mut self, partition: Option<String>, code: ErrorCode) -> Option<()> {
        if Instant::now() >= self.warn_at {
            self.warn_at += WARNING_INTERVAL;
            let id = self.decision.id.as_str();
            tracing::warn!(id, partition, error = ?code, "a transaction cannot be finished yet; it is retried");
        }
        let pause = self.backoff.next_pause();
        let _ = tokio::time::timeout(pause, other_metadata_than(&self.node.controller, &self.node.image())).await;
        self.attempt = next_attempt(&self.node);
        self.at_shard(|node, it| async move { node.coordinator.awaits(&it) }).await?.then_some(())
    }
}

fn next_attempt(node: &Transactions) -> AttemptNumber {
    node.coordinator.next_attempt(node.partitions.local().epoch())
}

async fn deliver(
    node: Arc<Transactions>,
    disks: Arc<DiskThreads>,
    leader: BrokerId,
    (marker, attempt): (Marker, AttemptNumber),
    partitions: Partitions,
) -> Tried {
    if leader != node.id {
        return send(&node, leader, request(&node, marker, attempt, &partitions), partitions).await;
    }
    let append = |(topic, index)| (topic, index, append_at_disk(&node, &disks, marker, topic, index));
    let (appended, mut tried) = (partitions.iter().map(append).collect::<Vec<_>>(), Tried::default());
    for (topic, index, reply) in appended {
        tried.note(topic, index, reply.await);
    }
    tried
}

/// [`append_marker`] on the thread of the partition's disk.
fn append_at_disk(
    node: &Arc<Transactions>,
    disks: &DiskThreads,
    marker: Marker,
    topic: &str,
    index: PartitionIndex,
) -> Reply<ErrorCode> {
    let Some(thread) = disks.of(node, topic, index) else { return append_marker(node, marker, topic, index) };
    let (node, topic) = (node.clone(), topic.to_owned());
    let appended = thread.spawn(async move { append_marker(&node, marker, &topic, index).await });
    Reply::Later(Box::pin(async move { appended.await.unwrap_or(ErrorCode::UnknownServerError) }))
}

/// Groups the partitions by their leaders. Those of deleted topics take no marker, and are left out.
fn by_leader(image: &MetadataImage, partitions: &Partitions) -> BTreeMap<BrokerId, Partitions> {
    let mut by_leader = BTreeMap::<_, Partitions>::new();
    for (topic, index) in partitions.iter() {
        if let Some(partition) = image.partition_by_name(topic, index) {
            by_leader.entry(partition.leader).or_default().insert(topic, index);
        }
    }
    by_leader
}

/// The partitions that still lack their marker after a try, and one of the reasons.
#[derive(Default)]
struct Tried {
    left: Partitions,
    error: Option<ErrorCode>,
}

impl Tried {
    fn note(&mut self, topic: &str, index: PartitionIndex, code: ErrorCode) {
        if !Decision::is_marked(code) {
            self.left.insert(topic, index);
            self.error = Some(code);
        }
    }
}

async fn send(node: &Transactions, leader: BrokerId, request: WriteTxnMarkersRequest, partitions: Partitions) -> Tried {
    let Some(led) = partitions.iter().next() else { return Tried::default() };
    let response = match node.ask((leader, led), &request, MARKER_TIMEOUT).await {
        Ok(response) => response,
        Err(code) => return Tried { left: partitions, error: Some(code) },
    };
    let (mut tried, mut answered) = (Tried::default(), Partitions::default());
    for topic in response.markers.iter().flat_map(|marker| &marker.topics) {
        for result in &topic.partitions {
            let index = PartitionIndex(result.partition_index);
            answered.insert(&topic.name, index);
            tried.note(&topic.name, index, ErrorCode::from_code(result.error_code));
        }
    }
    for (topic, index) in partitions.without(&answered).iter() {
        tried.note(topic, index, ErrorCode::UnknownServerError);
    }
    tried
}

fn request(
    node: &Transactions,
    marker: Marker,
    number: AttemptNumber,
    partitions: &Partitions,
) -> WriteTxnMarkersRequest {
    let image = node.image();
    let topics = partitions.topics().map(|(name, indexes)| {
        let mut topic = WritableTxnMarkerTopic::default()
            .with_name(TopicName(name.clone()))
            .with_partition_indexes(indexes.iter().copied().collect());
        if !marker.raises_epoch {
            let (mut field, topic_id) = (Vec::new(), image.topic_id(name).unwrap_or_default());
            for index in indexes {
                let known = image.partition(topic_id, PartitionIndex(*index));
                let leader_epoch = known.map_or(LeaderEpoch::NONE, |it| it.leader_epoch);
                MarkerAttempt { topic_id, leader_epoch, number }.write(&mut field);
            }
            topic.unknown_tagged_fields.insert(MARKER_ATTEMPT_TAG, field.into());
        }
        topic
    });
    let mut written = WritableTxnMarker::default()
        .with_producer_id(ProducerId(marker.producer.id.get()))
        .with_producer_epoch(marker.producer.epoch.get())
        .with_transaction_result(marker.committed)
        .with_coordinator_epoch(marker.coordinator_epoch)
        .with_topics(topics.collect());
    if marker.raises_epoch {
        written.unknown_tagged_fields.insert(RAISING_MARKER_TAG, Bytes::new());
    }
    WriteTxnMarkersRequest::default().with_markers(vec![written])
}
