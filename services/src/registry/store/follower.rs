//! The task that replays the log. A round asks the leader for the log's end, and reads up to it.
//!
//! The log is read anew if the topic was replaced or has lost records, after a long absence, and after a panic. A record that
//! cannot be read is counted and skipped.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::time::{Instant, sleep, timeout};
use weir_protocol::backoff::Backoff;
use weir_protocol::records::Record as LogRecord;

use super::log::{Failure, Position, Topic};
use super::{Progress, Replica, Store, fitness};
use crate::registry::errors;
use crate::registry::state::{Record, taken_id};

/// The pause after a failed round. It doubles up to [`MAX_PAUSE`], and a new ticket cuts it down to this.
const MIN_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(500);
/// The most records that are applied under one lock, and between two turns of other tasks.
const RECORDS_PER_STEP: usize = 128;
/// Time without a round after which compaction may have removed tombstones that this node has not seen.
const MAX_ABSENCE: Duration = Duration::from_secs(3600);

/// Starts the task. It runs until the threads of services end.
pub(super) fn start(store: Arc<Store>) {
    tokio::spawn(run(store));
}

async fn run(store: Arc<Store>) {
    loop {
        let mut follower = Follower { store: &store, skipped: 0, caught_up_at: Instant::now() };
        // Only a panic ends the two.
        let _ = AssertUnwindSafe(async { tokio::join!(follower.serve(), watch_log(&store)) }).catch_unwind().await;
        follower.start_over();
        fitness::report_stop(&*store.host, Some("its task has failed, and the node's log tells where"));
        sleep(MAX_PAUSE).await;
    }
}

/// Draws a ticket whenever the log grows, so that the answers that do not catch up are current too.
async fn watch_log(store: &Arc<Store>) {
    let mut progress = store.progress.subscribe();
    loop {
        let Replica { topic, position, .. } = *store.replica.read();
        let Some(topic) = topic else {
            // Without a topic every answer catches up. The store holds the sender, so this cannot fail.
            let _ = progress.changed().await;
            continue;
        };
        let waited = store.log.wait(topic, position.offset).await;
        let is_known = store.replica.read().position != position;
        if !is_known && (!store.refresh().await || waited.is_err()) {
            sleep(MAX_PAUSE).await;
        }
    }
}

struct Follower<'a> {
    store: &'a Store,
    /// The records that could not be read, or that contradict earlier ones.
    skipped: u64,
    caught_up_at: Instant,
}

impl Follower<'_> {
    async fn serve(&mut self) {
        let mut tickets = self.store.tickets.subscribe();
        let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
        loop {
            let ticket = *tickets.borrow_and_update();
            match self.round().await {
                Ok(()) => {
                    fitness::report_stop(&*self.store.host, None);
                    self.store.progress.send_replace(Progress { served: ticket, failed: None });
                    backoff.reset();
                    let _ = tickets.changed().await;
                }
                Err(failure) => {
                    if let Failure::Lasting(refusal) = &failure {
                        fitness::report_stop(&*self.store.host, Some(&refusal.message));
                    }
                    self.store.progress.send_modify(|progress| progress.failed = Some((ticket, failure)));
                    let _ = tokio::join!(sleep(MIN_PAUSE), timeout(backoff.next_pause(), tickets.changed()));
                }
            }
        }
    }

    async fn round(&mut self) -> Result<(), Failure> {
        let described = self.store.log.describe().await?;
        let topic = described.map(|(topic, _)| topic);
        if !self.is_continued_by(described).await? {
            tracing::warn!("_schemas was deleted or has lost records: the schema registry reads it again");
            self.start_over();
        } else if topic.is_some() && self.caught_up_at.elapsed() > MAX_ABSENCE {
            self.start_over();
        }
        let Replica { topic: known, is_loaded, .. } = *self.store.replica.read();
        if known != topic {
            self.store.replica_mut().topic = topic;
        }
        if let Some((topic, end)) = described {
            self.read_to(topic, end).await?;
        }
        if !is_loaded {
            self.update(|replica| replica.is_loaded = true);
        }
        self.caught_up_at = Instant::now();
        fitness::report_topic(&*self.store.host, topic, self.skipped);
        Ok(())
    }

    /// Whether the log still begins with all that this node has applied.
    async fn is_continued_by(&self, described: Option<(Topic, i64)>) -> Result<bool, Failure> {
        let Replica { topic: known, position, .. } = *self.store.replica.read();
        match (known, described) {
            (None, _) => Ok(true),
            (Some(known), Some((topic, end))) if known.id == topic.id && end >= position.offset => {
                Ok(known.leader_epoch == topic.leader_epoch || self.store.log.continues(topic, position).await?)
            }
            _ => Ok(false),
        }
    }

    async fn read_to(&mut self, topic: Topic, end: i64) -> Result<(), Failure> {
        let mut offset = self.store.replica.read().position.offset;
        while offset < end {
            let chunk = self.store.log.read(topic, offset).await?;
            if chunk.next.offset <= offset {
                return Err(Failure::Passing(errors::no_leader(format_args!("it sends nothing at offset {offset}"))));
            }
            let max_bytes = self.store.host.registry_settings().max_bytes;
            for (index, records) in chunk.records.chunks(RECORDS_PER_STEP).enumerate() {
                if index > 0 {
                    tokio::task::yield_now().await;
                }
                self.apply(records, max_bytes)?;
            }
            self.store.replica_mut().position = chunk.next;
            offset = chunk.next.offset;
        }
        Ok(())
    }

    fn apply(&mut self, records: &[LogRecord], max_bytes: usize) -> Result<(), Failure> {
        let decode = |it: &LogRecord| Record::decode(it.key.as_deref()?, it.value.as_deref(), it.timestamp);
        let decoded: Vec<_> = records.iter().map(decode).collect();
        let mut skipped = self.skipped;
        let outcome = self.update(|Replica { state, position, .. }| {
            for (raw, record) in records.iter().zip(decoded) {
                let is_readable = record.is_some();
                let record = record.or_else(|| taken_id(raw.key.as_deref()?, raw.value.as_deref()?));
                if state.size_bytes() > max_bytes && record.as_ref().is_some_and(|it| state.growth_bytes(it) > 0) {
                    let reason = format!("_schemas needs more than schema.registry.max.bytes ({max_bytes}): raise it");
                    return Err(Failure::Lasting(errors::store(reason)));
                }
                let is_applied = record.is_some_and(|record| state.replay(record));
                skipped += u64::from(!is_readable || !is_applied);
                *position = Position { offset: raw.offset + 1, epoch: None };
            }
            Ok(())
        });
        self.skipped = skipped;
        outcome
    }

    fn start_over(&mut self) {
        (self.skipped, self.caught_up_at) = (0, Instant::now());
        let empty = Replica { state: self.store.replica.read().state.emptied(), ..Replica::default() };
        // The old state is freed outside the lock.
        drop(self.update(|replica| std::mem::replace(replica, empty)));
    }

    fn update<T>(&self, change: impl FnOnce(&mut Replica) -> T) -> T {
        let mut replica = self.store.replica_mut();
        self.store.revision.fetch_add(1, Ordering::Release);
        change(&mut replica)
    }
}
