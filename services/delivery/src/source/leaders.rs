//! The requests that a source has in flight: up to two fetches at each leader, and one for metadata.
//!
//! A long poll cannot be taken back, and blocks its connection. A partition that becomes ready meanwhile is polled briefly
//! over a second connection, until the next long poll takes it in. So no partition waits for longer than a brief poll.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use weir_client::{Client, ClientError, Metadata};
use weir_protocol::ids::BrokerId;

use super::fetch::{Fetch, Found, Wanted};
use crate::job::Job;

const LONG_WAIT: Duration = Duration::from_millis(500);
const BRIEF_WAIT: Duration = Duration::from_millis(5);
/// The time without an answer after which a leader may have been replaced.
pub(super) const SILENCE: Duration = Duration::from_secs(2);
const MIN_ANSWER_BYTES: usize = 64 << 10;
const MAX_ANSWER_BYTES: usize = 4 << 20;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Poll {
    Long,
    Brief,
}

struct Flight {
    /// The offsets that were asked for, by partition.
    offsets: BTreeMap<i32, i64>,
    sent_at: Instant,
}

pub(super) enum Answer {
    Fetched(Vec<(Wanted, Found)>),
    Metadata(Result<Arc<Metadata>, ClientError>),
}

pub(super) struct Leaders {
    job: Arc<Job>,
    /// The connections for each kind of poll.
    clients: [Client; 2],
    flights: BTreeMap<(BrokerId, Poll), Flight>,
    is_refreshing: bool,
    /// Each gives the key of its flight, if it has one.
    tasks: JoinSet<(Option<(BrokerId, Poll)>, Answer)>,
}

impl Leaders {
    pub(super) fn new(job: &Arc<Job>) -> Self {
        let clients = [job.client.dedicated(), job.client.dedicated()];
        Self { job: job.clone(), clients, flights: BTreeMap::new(), is_refreshing: false, tasks: JoinSet::new() }
    }

    /// Fetches all that is `wanted` and not asked for yet, as far as connections are free.
    pub(super) fn fetch(&mut self, wanted: BTreeMap<BrokerId, Vec<Wanted>>) {
        // An eighth of the job's memory holds two answers of each leader, and the one that is being unpacked.
        let answers = 2 * wanted.len().max(self.flights.len()) + 1;
        let max_bytes = (self.job.memory.bytes() / 8 / answers).clamp(MIN_ANSWER_BYTES, MAX_ANSWER_BYTES);
        for (leader, mut wanted) in wanted {
            let parked = self.flights.get(&(leader, Poll::Long));
            wanted
                .retain(|it| parked.and_then(|flight| flight.offsets.get(&it.partition)) != Some(&it.position.offset));
            if wanted.is_empty() || self.flights.contains_key(&(leader, Poll::Brief)) {
                continue;
            }
            let poll = if parked.is_some() { Poll::Brief } else { Poll::Long };
            // The first answer of a leader tells which partitions are at their end, and a target may wait for that.
            let may_park = poll == Poll::Long && wanted.iter().all(|it| it.is_checked);
            let max_wait = if may_park { LONG_WAIT } else { BRIEF_WAIT };
            let offsets = wanted.iter().map(|it| (it.partition, it.position.offset)).collect();
            self.flights.insert((leader, poll), Flight { offsets, sent_at: Instant::now() });
            let (job, client) = (self.job.clone(), self.clients[poll as usize].clone());
            let fetch = Fetch { job, client, leader, wanted, max_wait, max_bytes };
            self.tasks.spawn(async move { (Some((leader, poll)), Answer::Fetched(fetch.run().await)) });
        }
    }

    /// Asks for the topic's metadata after `pause`, unless that is under way.
    pub(super) fn refresh(&mut self, pause: Duration) {
        if !std::mem::replace(&mut self.is_refreshing, true) {
            let job = self.job.clone();
            self.tasks.spawn(async move {
                sleep(pause).await;
                (None, Answer::Metadata(job.client.refresh(Some(&[&job.definition.topic]), false).await))
            });
        }
    }

    pub(super) fn has_silent_one(&self) -> bool {
        self.flights.values().any(|flight| flight.sent_at.elapsed() >= SILENCE)
    }

    /// Waits for the next answer. None is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Answer {
        let (flight, answer) = next_done(&mut self.tasks).await;
        match flight {
            Some(key) => drop(self.flights.remove(&key)),
            None => self.is_refreshing = false,
        }
        // A broker may have come back at another address.
        if matches!(&answer, Answer::Metadata(Ok(new)) if self.clients.iter().any(|it| it.metadata().brokers != new.brokers))
        {
            self.clients = [self.job.client.dedicated(), self.job.client.dedicated()];
        }
        answer
    }
}

/// The result of the next task that ends. Its panic is passed on. Without a task, this waits for ever.
pub(super) async fn next_done<T: 'static>(tasks: &mut JoinSet<T>) -> T {
    match tasks.join_next().await {
        Some(Ok(done)) => done,
        Some(Err(error)) if error.is_panic() => resume_unwind(error.into_panic()),
        _ => std::future::pending().await,
    }
}
