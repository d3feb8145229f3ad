//! The task that replays the log and appends to it. A round reads to the log's end, and appends all waiting updates whose
//! reads still hold as one batch, on the condition that the log still ends there.
//!
//! Each batch sets the key `writer/NODE` to a random value. Once the log has grown, that key tells whether the batch is in
//! it, even if the answer was lost and the batch has been compacted since.

#[cfg(test)]
pub(super) mod tests;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};
use uuid::Uuid;
use weir_client::compacted_topic::{CompactedTopic, Cursor, Replayed};
use weir_client::host::{DELIVERIES_TOPIC, DeliveryHost};
use weir_client::{NewRecord, OffsetSpec};
use weir_protocol::backoff::Backoff;

use super::entries::{Writes, encode};
use super::log::{Log, TOMBSTONE_LIFE, away, topic};
use super::transaction::{MAX_UPDATE_BYTES, Proposal, size_bytes};
use super::{MAX_QUEUED, Replica};
use crate::halt::Halt;

/// The pause after a failure.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The pause while the batch of another node is being replicated. It doubles up to [`RETRY_PAUSE`].
const CONFLICT_PAUSE: Duration = Duration::from_millis(2);

pub(super) struct Request {
    pub(super) proposal: Proposal,
    pub(super) reply: oneshot::Sender<ProposalOutcome>,
}

#[derive(PartialEq, Eq)]
pub(super) enum ProposalOutcome {
    Done,
    /// The reads no longer hold. Nothing was written.
    Stale,
}

/// Runs until the state is dropped.
pub(super) async fn run(host: Arc<dyn DeliveryHost>, replica: Arc<Replica>, mut queue: mpsc::Receiver<Request>) {
    let log = topic(&host.own_client());
    let receipt_key = format!("writer/{}", host.node_id());
    let mut keeper = Keeper { log: &log, replica, receipt_key, cursor: None, read_at: Instant::now() };
    let mut waiting = Vec::new();
    let mut news = pin!(wait_for_news(&*host, &log, None));
    loop {
        if waiting.is_empty() {
            *keeper.replica.obstacle.lock() = None;
            tokio::select! {
                count = queue.recv_many(&mut waiting, MAX_QUEUED) => if count == 0 { return },
                known = &mut news => {
                    // After an append of its own the keeper has read the news already.
                    if known == keeper.cursor {
                        keeper.catch_up().await;
                    }
                    news.set(wait_for_news(&*host, &log, keeper.cursor));
                    continue;
                }
            }
        }
        let room = MAX_QUEUED - waiting.len();
        waiting.extend(std::iter::from_fn(|| queue.try_recv().ok()).take(room));
        waiting = keeper.round(waiting).await;
    }
}

async fn wait_for_news(host: &dyn DeliveryHost, log: &CompactedTopic, known: Option<Cursor>) -> Option<Cursor> {
    host.until_state_topic().await;
    match known {
        Some(cursor) if log.wait(cursor, None).await.is_ok() => {}
        _ => sleep(RETRY_PAUSE).await,
    }
    known
}

struct Keeper<'a, L> {
    log: &'a L,
    replica: Arc<Replica>,
    receipt_key: String,
    /// The end of the records in the copy. `None` while there is no topic.
    cursor: Option<Cursor>,
    read_at: Instant,
}

impl<L: Log> Keeper<'_, L> {
    /// Returns the requests that need another round. A reply fails only if its caller has gone.
    async fn round(&mut self, requests: Vec<Request>) -> Vec<Request> {
        self.catch_up().await;
        let (mut writes, mut batch, mut later) = (Writes::new(), Vec::new(), Vec::new());
        for request in requests.into_iter().filter(|request| !request.reply.is_closed()) {
            let entries = self.replica.entries.read();
            if !request.proposal.holds(&entries, &Writes::new()) {
                let _ = request.reply.send(ProposalOutcome::Stale);
            } else if request.proposal.writes.is_empty() {
                let _ = request.reply.send(ProposalOutcome::Done);
            } else if size_bytes(&writes) < MAX_UPDATE_BYTES && request.proposal.holds(&entries, &writes) {
                writes.extend(request.proposal.writes.clone());
                batch.push(request);
            } else {
                later.push(request);
            }
        }
        if !batch.is_empty() && self.append(writes).await {
            for request in batch.drain(..) {
                let _ = request.reply.send(ProposalOutcome::Done);
            }
        }
        batch.extend(later);
        batch
    }

    /// Tries until the log has grown, and returns whether it has grown by `writes`. A repeat cannot write them twice.
    async fn append(&mut self, mut writes: Writes) -> bool {
        let Some(end) = self.cursor else {
            self.bear(away("it does not exist")).await;
            return false;
        };
        let receipt = Uuid::new_v4();
        writes.insert(self.receipt_key.clone(), Some(encode(&receipt)));
        let record = |(key, value)| NewRecord { key: Some(Bytes::from(key)), value, ..NewRecord::default() };
        let records: Vec<_> = writes.into_iter().map(record).collect();
        let mut backoff = Backoff::new(CONFLICT_PAUSE, RETRY_PAUSE);
        loop {
            if let Err(halt) = self.log.append(end, &records).await {
                self.bear(halt).await;
            }
            self.catch_up().await;
            if self.cursor != Some(end) {
                return self.replica.entries.read().get(&self.receipt_key) == Ok(Some(receipt));
            }
            sleep(backoff.next_pause()).await;
        }
    }

    async fn catch_up(&mut self) {
        while let Err(halt) = self.read_to_end().await {
            self.bear(halt).await;
        }
    }

    /// Changes the copy in one step, since the beginning of a compacted log is no state that ever existed.
    async fn read_to_end(&mut self) -> Result<(), Halt> {
        let Some(topic_id) = self.log.topic_id().await? else {
            self.publish(None, Writes::new(), self.cursor.is_some());
            return Ok(());
        };
        let end = self.log.offset(OffsetSpec::Latest).await?;
        let has_all_tombstones = self.read_at.elapsed() < TOMBSTONE_LIFE / 2;
        let known = self.cursor.filter(|it| it.topic_id == topic_id && it.offset <= end && has_all_tombstones);
        let mut cursor = match known {
            Some(cursor) => cursor,
            None => {
                let offset = self.log.offset(OffsetSpec::Earliest).await?;
                Cursor { topic_id, offset, epoch: None }
            }
        };
        let mut writes = Writes::new();
        // Even at the end it takes a read to learn of a cut.
        loop {
            let offset = cursor.offset;
            let Some(Replayed { records, next, end: newest_end }) = self.log.read(cursor).await? else {
                tracing::warn!("{DELIVERIES_TOPIC} has lost records: this node reads it again");
                self.cursor = None;
                return Err(away("it has lost records"));
            };
            cursor = next;
            for record in records {
                let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
                // A slice would keep the whole answer in memory.
                writes.insert(key, record.value.as_deref().map(Bytes::copy_from_slice));
            }
            // A record beyond `end` may have made compaction remove one before it.
            if cursor.offset >= end.max(newest_end) {
                break;
            }
            if cursor.offset == offset {
                return Err(away(format_args!("its leader sends nothing at offset {offset}")));
            }
        }
        self.publish(Some(cursor), writes, known.is_none());
        Ok(())
    }

    fn publish(&mut self, cursor: Option<Cursor>, writes: Writes, replaces_all: bool) {
        (self.cursor, self.read_at) = (cursor, Instant::now());
        let mut entries = self.replica.entries.write();
        if replaces_all {
            entries.clear();
        }
        if replaces_all || !writes.is_empty() {
            entries.apply(writes);
            self.replica.changes.send_replace(());
        }
    }

    async fn bear(&self, halt: Halt) {
        *self.replica.obstacle.lock() = Some(halt);
        sleep(RETRY_PAUSE).await;
    }
}
