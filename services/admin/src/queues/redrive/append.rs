//! Appends the records of dead letters in ordinary transactions.
//!
//! ```text
//! write the records and a receipt ──► commit ──► settle the letters in the bookmark
//! ```
//!
//! The receipt is an offset of the consumer group `BOOKMARK.transaction`, which is also the transactional id. A run takes that
//! id before it appends, and then repeats the last step for the receipts that it finds. So an interrupted run leaves no doubt.

use std::collections::{BTreeMap, HashMap};

use weir_client::{Admin, ClientError, GroupTopic, NewRecord, NotedOffsets, Producer, ProducerConfig, Transaction};
use weir_private::settlement::Settlement;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;

use crate::failure::{Failed, of_producer};
use crate::queues::bookmark::Marker;
use crate::queues::dead_letters::{LetterError, Owner, topic_id};

/// The metadata of a receipt for the one letter before its offset. Any other receipt is for all letters before its offset.
const SINGLE: &str = "single";

/// A letter's record on its way to the end of a partition.
pub(super) struct Outgoing {
    /// The offset of the letter.
    pub(super) offset: i64,
    pub(super) target: TopicPartition,
    pub(super) record: NewRecord,
}

pub(super) struct Appender<'a> {
    admin: &'a Admin,
    /// The dead-letter topic, and the indexes of its partitions.
    topic: &'a str,
    partitions: Vec<i32>,
    id: String,
    /// Whether it does without a transaction.
    at_least_once: bool,
    transaction: Option<Transaction>,
    /// The receipts whose letters are settled.
    spent: NotedOffsets,
}

impl<'a> Appender<'a> {
    pub(super) fn new(
        admin: &'a Admin,
        topic: &'a str,
        partitions: Vec<i32>,
        owner: Owner<'_>,
        at_least_once: bool,
    ) -> Self {
        let id = owner.receipt_group();
        Self { admin, topic, partitions, id, at_least_once, transaction: None, spent: BTreeMap::new() }
    }

    /// Fences any other run, unless this one has done that. Returns whether the bookmark must be read again.
    pub(super) async fn take_over(&mut self, marker: &mut Marker<'_>) -> Result<bool, LetterError> {
        if self.at_least_once || self.transaction.is_some() {
            return Ok(false);
        }
        let transaction = Transaction::init(self.admin.client(), &self.id).await;
        self.transaction = Some(transaction.map_err(|error| self.failed(error))?);
        self.settle_receipts(marker).await.map(|_| true)
    }

    /// Settles the letters that an interrupted run has appended. Returns whether there was a receipt.
    pub(super) async fn settle_receipts(&mut self, marker: &mut Marker<'_>) -> Result<bool, LetterError> {
        let is_fenced = self.transaction.is_some();
        let receipts = self.receipts().offsets(self.admin.client(), self.partitions.clone(), is_fenced).await;
        let receipts = receipts.map_err(|error| self.failed(error))?;
        for (&index, (end, kind)) in &receipts {
            self.settle(marker, &TopicPartition::new(self.topic, index), *end, kind).await?;
        }
        Ok(!receipts.is_empty())
    }

    /// Appends the records of these ascending letters of `partition`, and settles those, or with `is_sweep` all up to them.
    /// `on_sent` is called for each record that is committed, also if a later one is rejected.
    pub(super) async fn append(
        &mut self,
        marker: &mut Marker<'_>,
        (partition, is_sweep): (&TopicPartition, bool),
        letters: &[&Outgoing],
        mut on_sent: impl FnMut(&Outgoing) + Send,
    ) -> Result<(), LetterError> {
        let (written, failure) = self.write(letters).await;
        let failure = failure.map_or(Ok(()), Err);
        if self.transaction.is_some() && failure.as_ref().is_err_and(|failed| !is_for_content(&failed.source)) {
            return Err(self.abort(failure.unwrap_err()).await);
        }
        if let Some(last) = letters[..written].last() {
            let kind = if is_sweep { "" } else { SINGLE };
            self.commit([(partition.partition.get(), (last.offset + 1, kind.to_owned()))].into()).await?;
            letters[..written].iter().for_each(|letter| on_sent(letter));
            self.settle(marker, partition, last.offset + 1, kind).await?;
        } else if self.transaction.is_some() {
            return Err(self.abort(failure.expect_err("there are letters")).await);
        }
        Ok(failure?)
    }

    /// Removes the receipts, so that they cannot act on a bookmark that is reset later.
    pub(super) async fn finish(&mut self) -> Result<(), LetterError> {
        let spent = std::mem::take(&mut self.spent);
        if spent.is_empty() { Ok(()) } else { self.commit(spent).await }
    }

    /// Writes a prefix of the records, and returns its length and the reason for its end.
    async fn write(&self, letters: &[&Outgoing]) -> (usize, Option<Failed>) {
        let plain = ProducerConfig { create_topics: false, idempotent: false, ..ProducerConfig::default() };
        // For records whose batch was too large: their first producer may have sent them alone, or compressed.
        let small = ProducerConfig { codec: Codec::Zstd, batch_bytes: 0, ..plain.clone() };
        let mut sequences = HashMap::new();
        let mut written = 0;
        for mut run in letters.chunk_by(|one, next| one.target == next.target) {
            let target = &run[0].target;
            for config in [&plain, &small] {
                let mut producer = Producer::new(self.admin.client().clone(), config.clone());
                self.transaction.iter().for_each(|transaction| producer.continue_in(transaction, sequences.clone()));
                let place = |it: &&Outgoing| NewRecord { partition: Some(target.partition), ..it.record.clone() };
                let outcomes = producer.send(&target.topic, &Vec::from_iter(run.iter().map(place))).await;
                let count = outcomes.iter().take_while(|outcome| outcome.is_ok()).count();
                *sequences.entry(target.clone()).or_default() += count as i32;
                written += count;
                run = &run[count..];
                let Some(Err(error)) = outcomes.get(count) else { break };
                if config.batch_bytes == 0 || !is_for_content(error) {
                    let doing = format!("write to topic {}", target.topic);
                    return (written, Some(Failed::new(doing, of_producer(error, &target.topic))));
                }
            }
        }
        (written, None)
    }

    async fn commit(&mut self, receipts: NotedOffsets) -> Result<(), LetterError> {
        let Some(transaction) = self.transaction.take() else { return Ok(()) };
        let client = self.admin.client();
        let committed = async {
            transaction.add_offsets(client, self.receipts(), &receipts).await?;
            transaction.commit(client).await
        };
        self.transaction = Some(committed.await.map_err(|error| self.failed(error))?);
        Ok(())
    }

    /// Ends the transaction now, so that it does not hold up consumers until its timeout.
    async fn abort(&mut self, cause: Failed) -> LetterError {
        self.transaction = None;
        if is_fenced(&cause.source) {
            return LetterError::TakenOver;
        }
        let _ = Transaction::init(self.admin.client(), &self.id).await;
        cause.into()
    }

    async fn settle(
        &mut self,
        marker: &mut Marker<'_>,
        partition: &TopicPartition,
        end: i64,
        kind: &str,
    ) -> Result<(), Failed> {
        if kind == SINGLE {
            marker.settle(partition, &Settlement::Discard(end - 1)).await?;
        } else {
            marker.move_to(partition, end).await?;
        }
        self.spent.insert(partition.partition.get(), (-1, String::new()));
        Ok(())
    }

    fn receipts(&self) -> GroupTopic<'_> {
        GroupTopic { group: &self.id, topic: self.topic, topic_id: topic_id(self.admin, self.topic) }
    }

    fn failed(&self, error: ClientError) -> LetterError {
        match error.code() {
            Some(ErrorCode::TransactionalIdAuthorizationFailed | ErrorCode::GroupAuthorizationFailed) => {
                LetterError::NoTransaction(self.id.clone())
            }
            _ if is_fenced(&error) => LetterError::TakenOver,
            _ => Failed::new(format!("use the transactional id {}", self.id), error).into(),
        }
    }
}

/// Whether the leader has rejected a batch for good, so that none of its records is in the log.
fn is_for_content(error: &ClientError) -> bool {
    use ErrorCode::{InvalidRecord, MessageTooLarge, RecordListTooLarge};
    matches!(error.code(), Some(InvalidRecord | MessageTooLarge | RecordListTooLarge))
}

fn is_fenced(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch))
}
