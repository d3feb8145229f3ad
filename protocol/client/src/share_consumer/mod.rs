//! A member of a share group (KIP-932): takes records under a lock, and acknowledges each.
//!
//! ```text
//! heartbeat ── assignment ──► routes ── the partitions of each leader ──► leader ── session ──► exchange
//! ```
//!
//! Heartbeats have a task of their own, so they go on while the caller works. Everything else is sent during
//! [`ShareConsumer::poll`], [`ShareConsumer::commit`] and [`ShareConsumer::close`], with one request at a time to each leader.
//!
//! Invariants:
//! - No fetch is sent ahead of a poll, and the fetches in flight never ask for more records than that poll does: a record
//!   that is acquired and not worked on has used up a delivery.
//! - Each acknowledgement gets one outcome. None is repeated, because the locks of a failed session are gone.
//! - While a partition has no leader, or its leader does not answer, the others are read on.

mod acquired;
mod exchange;
mod heartbeat;
mod leader;
mod routes;
mod session;
mod verdicts;

pub use acquired::{AcquiredRecords, ShareRecord};
pub use verdicts::Acknowledged;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use weir_protocol::ids::{BrokerId, TopicId};
use weir_protocol::messages::{GroupId, StrBytes};
use weir_protocol::share::AcknowledgeType;

use crate::{Client, ClientError};
use exchange::{Answer, Demand};
use heartbeat::Heartbeats;
use leader::Leader;
use routes::Routes;
use verdicts::Verdicts;

/// Longest wait of a fetch while the leaders take turns, because a poll wants fewer records than there are leaders.
const TURN_WAIT: Duration = Duration::from_millis(100);

/// A partition as the requests of share groups name it.
type PartitionKey = (TopicId, i32);

/// Settings of a share consumer. The lock, the isolation level and the start in a new topic are settings of its group.
#[derive(Clone, Debug)]
pub struct ShareConfig {
    /// `share.acquire.mode=record_limit` (KIP-1206). Without it a leader hands out whole batches, also beyond the limit of a poll.
    pub is_limit_exact: bool,
    /// `fetch.max.bytes`.
    pub max_bytes: i32,
    /// `fetch.max.wait.ms`. An acknowledgement may wait for so long behind a fetch to the same leader.
    pub max_wait: Duration,
    /// Most bytes that one batch may decompress to.
    pub max_decompressed_bytes: usize,
    /// Whether records without a verdict lose no delivery at [`ShareConsumer::close`]. Only Weir's brokers do that. The
    /// caller must then acknowledge each record that it has begun to work on.
    pub hands_back_at_close: bool,
}

impl Default for ShareConfig {
    fn default() -> Self {
        Self {
            is_limit_exact: true,
            max_bytes: 50 << 20,
            max_wait: Duration::from_millis(500),
            max_decompressed_bytes: 1 << 30,
            hands_back_at_close: false,
        }
    }
}

/// The result of a poll.
#[derive(Debug, Default)]
pub struct SharePoll {
    /// The records that the consumer now holds.
    pub acquired: Vec<AcquiredRecords>,
    /// The outcomes of earlier acknowledgements.
    pub acknowledged: Vec<Acknowledged>,
}

/// The facts that all requests of a consumer share.
#[derive(Debug)]
struct Member {
    /// Sends heartbeats and asks for metadata. No fetch is parked on its connections.
    client: Client,
    group: GroupId,
    id: StrBytes,
    config: ShareConfig,
}

/// The results that the caller has not got yet.
#[derive(Debug, Default)]
struct Inbox {
    polled: SharePoll,
    /// The first error that no further attempt mends.
    failure: Option<ClientError>,
}

/// A member of a share group.
#[derive(Debug)]
pub struct ShareConsumer {
    member: Arc<Member>,
    heartbeats: Heartbeats,
    routes: Routes,
    /// Every broker that has led one of its partitions.
    leaders: BTreeMap<BrokerId, Leader>,
    requests: JoinSet<(BrokerId, Result<Answer, ClientError>)>,
    inbox: Inbox,
}

impl ShareConsumer {
    /// Begins to join `group` for `topics`, with connections of its own to `client`'s cluster. Needs a runtime.
    pub fn new(client: &Client, group: &str, topics: BTreeSet<Arc<str>>, config: ShareConfig) -> Self {
        let member = Arc::new(Member {
            client: client.dedicated(),
            group: GroupId(StrBytes::from_string(group.to_owned())),
            id: StrBytes::from_string(BASE64_URL_SAFE_NO_PAD.encode(uuid::Uuid::new_v4())),
            config,
        });
        Self {
            heartbeats: Heartbeats::start(member.clone(), &topics),
            routes: Routes::new(member.client.clone(), topics),
            member,
            leaders: BTreeMap::new(),
            requests: JoinSet::new(),
            inbox: Inbox::default(),
        }
    }

    /// The id by which the group knows it.
    pub fn member_id(&self) -> &str {
        &self.member.id
    }

    /// Whether records may come without a further fetch: a poll for no records then returns them.
    pub fn is_fetching(&self) -> bool {
        !self.inbox.polled.acquired.is_empty() || self.records_asked_for() > 0
    }

    /// Sends the acknowledgements that wait, asks the leaders for `max_records` in all, and waits up to `wait` for records or
    /// outcomes. Fetches of earlier polls that are still in flight count towards `max_records`.
    ///
    /// Retriable errors are retried for as long as the client's configuration says. The consumer may be polled again after
    /// an error. No record is lost if the future is dropped before it is ready.
    pub async fn poll(&mut self, max_records: usize, wait: Duration) -> Result<SharePoll, ClientError> {
        let deadline = Instant::now() + wait;
        loop {
            if let Some(error) = self.inbox.failure.take() {
                return Err(error);
            }
            if !self.inbox.polled.acquired.is_empty() {
                break;
            }
            let now = Instant::now();
            self.routes.refresh_if_due(now);
            // The outcomes may make the caller stop, so they are told before it gets further records.
            if !self.inbox.polled.acknowledged.is_empty() {
                break;
            }
            self.start_fetches(max_records, now);
            self.start_acknowledgements();
            let pauses = self.leaders.values().map(Leader::paused_until).chain([self.routes.paused_until()]);
            let until = pauses.filter(|until| *until > now).fold(deadline, Instant::min);
            tokio::select! {
                biased;
                Some(Ok((broker, answer))) = self.requests.join_next() => self.finish(broker, answer),
                assignment = self.heartbeats.changed() => self.routes.assign(assignment?),
                () = self.routes.refreshed() => {}
                () = sleep_until(until) => if until == deadline { break },
            }
        }
        Ok(std::mem::take(&mut self.inbox.polled))
    }

    /// Notes a verdict on these offsets of `records`, in place of one that is not sent yet. The next poll or commit sends it.
    pub fn acknowledge(
        &mut self,
        records: &AcquiredRecords,
        offsets: impl IntoIterator<Item = i64>,
        verdict: AcknowledgeType,
    ) {
        let (source, offsets) = (records.source, offsets.into_iter().map(|offset| offset..=offset));
        if let Some(unsent) = self.leaders.get_mut(&source.broker).and_then(|leader| leader.unsent(source.session)) {
            return unsent.add(source.key, offsets, verdict);
        }
        let mut late = Verdicts::default();
        late.add(source.key, offsets, verdict);
        let error = leader::session_ended(&self.member, source.broker);
        self.inbox.polled.acknowledged.extend(late.outcomes(&self.routes, |_| Err(error.clone())));
    }

    /// [`ShareConsumer::acknowledge`] for all of `records`.
    pub fn acknowledge_all(&mut self, records: &AcquiredRecords, verdict: AcknowledgeType) {
        self.acknowledge(records, records.records.iter().map(|it| it.record.offset), verdict);
    }

    /// Sends the acknowledgements that wait, and returns all outcomes that no poll has returned. The future may be dropped at
    /// any point.
    pub async fn commit(&mut self) -> Vec<Acknowledged> {
        self.settle(Leader::awaits_outcomes).await;
        std::mem::take(&mut self.inbox.polled.acknowledged)
    }

    /// Sends the acknowledgements that wait, ends the sessions, which releases all other records, and leaves the group.
    /// Returns the last outcomes. A consumer that is dropped instead stays in its group until its heartbeats are missed.
    pub async fn close(mut self) -> Vec<Acknowledged> {
        self.settle(Leader::is_busy).await;
        for leader in self.leaders.values_mut().filter(|leader| leader.has_session()) {
            self.requests.spawn(leader.close());
        }
        self.settle(Leader::is_busy).await;
        self.heartbeats.leave().await;
        self.inbox.polled.acknowledged
    }

    /// Sends acknowledgements and takes answers until no leader `is_open`.
    async fn settle(&mut self, is_open: impl Fn(&Leader) -> bool) {
        loop {
            self.start_acknowledgements();
            if !self.leaders.values().any(&is_open) {
                return;
            }
            // A task neither panics nor is aborted while its set exists.
            let Some(Ok((broker, answer))) = self.requests.join_next().await else { return };
            self.finish(broker, answer);
        }
    }

    fn records_asked_for(&self) -> usize {
        self.leaders.values().map(Leader::records_asked_for).sum()
    }

    /// Divides `max_records` among the leaders. The leader that was asked longest ago comes first.
    fn start_fetches(&mut self, max_records: usize, now: Instant) {
        let mut by_leader = self.routes.by_leader();
        for broker in by_leader.keys() {
            self.leaders.entry(*broker).or_insert_with(|| Leader::new(self.member.clone(), *broker, now));
        }
        let share = (max_records / by_leader.len().max(1)).max(1);
        let any_has_records = by_leader.keys().any(|broker| self.leaders[broker].had_records());
        let wait = match (max_records < by_leader.len(), any_has_records) {
            (false, _) => self.member.config.max_wait,
            (true, false) => self.member.config.max_wait.min(TURN_WAIT),
            (true, true) => Duration::ZERO,
        };
        let mut left = max_records.saturating_sub(self.records_asked_for());
        let mut ready: Vec<_> = self.leaders.iter_mut().filter(|(_, leader)| leader.can_fetch(now)).collect();
        ready.sort_by_key(|(_, leader)| leader.asked_at());
        for (broker, leader) in ready {
            match by_leader.remove(broker) {
                Some(partitions) if left > 0 => {
                    let records = share.min(left);
                    left -= records;
                    self.requests.spawn(leader.fetch(partitions, Demand { records, wait }, now));
                }
                // Its partitions have gone to other members or other leaders, and leave the session.
                None if leader.has_partitions() => {
                    self.requests.spawn(leader.fetch(BTreeSet::new(), Demand::default(), now));
                }
                None => leader.rest(),
                Some(_) => {}
            }
        }
    }

    /// Sends the acknowledgements that no fetch has taken along.
    fn start_acknowledgements(&mut self) {
        for leader in self.leaders.values_mut().filter(|leader| !leader.is_busy() && leader.awaits_outcomes()) {
            self.requests.spawn(leader.acknowledge());
        }
    }

    fn finish(&mut self, broker: BrokerId, answer: Result<Answer, ClientError>) {
        if let Some(leader) = self.leaders.get_mut(&broker) {
            leader.on_answer(Instant::now(), answer, &mut self.routes, &mut self.inbox);
        }
    }
}
