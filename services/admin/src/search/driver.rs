//! Drives a search: in each round, all leaders take a step at once.
//!
//! The state changes only between two waits, so a caller may drop [`Search::next`] at any point and lose no record.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::sleep_until;
use weir_client::{Client, ClientError, Metadata};
use weir_private::Refused;
use weir_private::search::{MAX_ANSWER_BYTES, MAX_SPANS, Scanned, Span, Step, StepAnswer};
use weir_protocol::backoff::Backoff;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicId};
use weir_protocol::ordered::Ordered;

use super::cursor::Cursor;
use super::merge::{MAX_WAITING_BYTES, Merge};
use super::position::scope;
use super::{Bound, Coverage, Direction, Filter, Found, PartitionCoverage, Position, Query};
use crate::brokers::{Unanswered, ask};

/// The memory of the records at which a page ends.
pub const MAX_PAGE_BYTES: usize = 4 << 20;
/// The most memory for the records of one search: those that wait, a page, and the answers of a round with their JSON.
/// Records that are not cut may be larger than an answer; one of those comes on top.
pub const MAX_MEMORY_BYTES: usize = MAX_WAITING_BYTES + MAX_PAGE_BYTES + 4 * MAX_ANSWER_BYTES;

/// The pause after a round that has not advanced. It doubles up to [`MAX_PAUSE`].
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(250);
/// The interval at which leaders and new partitions are looked up while nothing fails.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// Why a search cannot go on. A partition that fails is no error: the [`Coverage`] names it.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The query or the position is wrong.
    #[error("{0}")]
    Invalid(String),
    /// The topic cannot be looked up.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A leader has refused the search.
    #[error(transparent)]
    Refused(Refused),
    /// The brokers do not know the request.
    #[error("the brokers cannot search: they are Apache Kafka, or Weir of another release than this program")]
    Unsupported,
}

/// A search in progress. The brokers keep nothing for it, so dropping it stops it.
pub struct Search {
    client: Client,
    query: Query,
    topic_id: TopicId,
    merge: Merge,
    leaders: BTreeMap<i32, BrokerId>,
    refresh_at: Instant,
    next_round_at: Instant,
    backoff: Backoff,
    /// Whether a broker has ever answered a step.
    is_supported: bool,
    /// The counters that belong to no partition.
    totals: Coverage,
}

impl Search {
    /// Resolves the bounds of `query`, or continues it from `position`.
    pub async fn start(client: &Client, mut query: Query, position: Option<&Position>) -> Result<Self, SearchError> {
        query.check().map_err(SearchError::Invalid)?;
        if let Bound::Time(from_ms) = &mut query.from
            && let Some(first_ms) = position.and_then(|it| it.from_ms)
        {
            *from_ms = first_ms.min(*from_ms);
        }
        query.partitions.sort_unstable();
        query.partitions.dedup();
        let metadata = look_up(client, &query.topic).await?;
        let topic_id = metadata.topics.get(&*query.topic).and_then(|topic| topic.id).unwrap_or_default();
        let (client, now) = (client.clone(), Instant::now());
        let mut search = Self {
            client,
            query,
            topic_id,
            merge: Merge::default(),
            leaders: BTreeMap::new(),
            refresh_at: now,
            next_round_at: now,
            backoff: Backoff::new(MIN_PAUSE, MAX_PAUSE),
            is_supported: false,
            totals: Coverage::default(),
        };
        let partitions = search.learn(&metadata)?;
        if position.is_some_and(|position| position.scope != scope(topic_id, &search.query)) {
            let cause = "the position belongs to another topic, order or choice of partitions: begin the search again";
            return Err(SearchError::Invalid(cause.to_owned()));
        }
        search.merge.add(&search.query, &partitions, position.map_or(&[], |position| &position.offsets));
        if let Some(position) = position.filter(|_| search.query.direction == Direction::NewestFirst) {
            let earlier = position.offsets.iter().zip(&position.hidden);
            for (cursor, (edge, hidden)) in search.merge.cursors.values_mut().zip(earlier) {
                cursor.hidden_above = edge.map(|edge| (edge, *hidden));
            }
        }
        search.round(search.merge.unresolved()).await?;
        search.next_round_at = now + search.totals.throttled;
        Ok(search)
    }

    /// The next records, at most `max_records`. Takes one short round at most, so there may be none yet.
    pub async fn next(&mut self, max_records: usize) -> Result<Vec<Found>, SearchError> {
        self.advance(max_records, MAX_PAGE_BYTES).await
    }

    /// The next `max_records`. There are fewer at the end, at [`MAX_PAGE_BYTES`], if a round ends after `within`, or if
    /// only partitions that fail are left.
    pub async fn page(&mut self, max_records: usize, within: Duration) -> Result<Vec<Found>, SearchError> {
        let (began, mut page, mut bytes) = (Instant::now(), Vec::new(), 0);
        loop {
            let found = self.advance(max_records - page.len(), MAX_PAGE_BYTES - bytes).await?;
            bytes += found.iter().map(Found::memory_bytes).sum::<usize>();
            page.extend(found);
            if page.len() == max_records || bytes >= MAX_PAGE_BYTES || self.merge.is_idle() || began.elapsed() >= within
            {
                return Ok(page);
            }
        }
    }

    /// Whether no further record will come: each partition is finished or given up.
    pub fn is_done(&self) -> bool {
        self.merge.is_done()
    }

    /// The place just behind the records that were handed out.
    pub fn position(&self) -> Position {
        let offsets = self.merge.cursors.values().map(Cursor::edge).collect();
        let is_final = self.query.direction == Direction::NewestFirst;
        let hidden = self.merge.cursors.values().map(|it| if is_final { it.hidden(&self.query) } else { 0 }).collect();
        Position { scope: scope(self.topic_id, &self.query), from_ms: self.query.times().from_ms, offsets, hidden }
    }

    /// The place at the known end of each partition, for a follower that cannot keep up.
    pub fn position_at_end(&self) -> Position {
        let end = |cursor: &Cursor| cursor.edge().map(|edge| edge.max(cursor.coverage().remaining.end));
        Position { offsets: self.merge.cursors.values().map(end).collect(), ..self.position() }
    }

    /// The account of the search up to its [position](Self::position).
    pub fn coverage(&self) -> Coverage {
        let cursors = self.merge.cursors.values();
        let undecoded = cursors.clone().map(Cursor::undecoded).sum();
        let coverage = |it: &Cursor| PartitionCoverage { hidden: it.hidden(&self.query), ..it.coverage() };
        Coverage { partitions: cursors.map(coverage).collect(), undecoded, ..self.totals.clone() }
    }

    async fn advance(&mut self, max_records: usize, max_bytes: usize) -> Result<Vec<Found>, SearchError> {
        let mut found = self.merge.take(max_records, max_bytes);
        if found.is_empty() && !self.is_done() {
            if Instant::now() < self.next_round_at {
                sleep_until(self.next_round_at.into()).await;
            }
            if Instant::now() >= self.refresh_at {
                let metadata = look_up(&self.client, &self.query.topic).await?;
                let partitions = self.learn(&metadata)?;
                self.merge.add(&self.query, &partitions, &[]);
            }
            let spans = self.merge.plan(max_records);
            self.round(spans).await?;
            found = self.merge.take(max_records, max_bytes);
        }
        self.totals.matches += found.len() as u64;
        Ok(found)
    }

    /// Notes the leaders, and returns the chosen partitions.
    fn learn(&mut self, metadata: &Metadata) -> Result<Vec<i32>, SearchError> {
        let Query { topic: name, partitions: chosen, .. } = &self.query;
        let topic = match metadata.topics.get(&**name) {
            Some(topic) if !topic.error.is_none() => return Err(SearchError::Refused(topic.error.into())),
            Some(topic) if topic.id.unwrap_or_default() == self.topic_id => topic,
            _ => return Err(ClientError::UnknownTopicOrPartition { subject: name.clone() }.into()),
        };
        let all: Vec<_> = topic.partitions.keys().map(|index| index.get()).collect();
        if let Some(index) = chosen.iter().find(|index| all.binary_search(index).is_err()) {
            let last = all.len().saturating_sub(1);
            return Err(SearchError::Invalid(format!(
                "topic {name} has no partition {index}: choose from 0 to {last}"
            )));
        }
        self.leaders = topic.partitions.iter().filter_map(|(index, it)| Some((index.get(), it.leader?))).into_map();
        self.refresh_at = Instant::now() + REFRESH_INTERVAL;
        Ok(if chosen.is_empty() { all } else { chosen.clone() })
    }

    async fn round(&mut self, spans: Vec<Span>) -> Result<(), SearchError> {
        let mut by_leader = BTreeMap::<BrokerId, Vec<Span>>::new();
        let mut outcomes = Vec::new();
        let failed =
            |span: &Span, message| (span.partition, Err(Refused { code: ErrorCode::LeaderNotAvailable, message }));
        for span in spans {
            match self.leaders.get(&span.partition) {
                Some(leader) => by_leader.entry(*leader).or_default().push(span),
                None => outcomes.push(failed(&span, "no broker is the leader".to_owned())),
            }
        }
        let steps: Vec<_> =
            by_leader.iter().flat_map(|(leader, all)| all.chunks(MAX_SPANS).map(|it| (*leader, it))).collect();
        let max_bytes = MAX_ANSWER_BYTES / steps.len().max(1);
        let asked: Vec<_> = steps.iter().map(|(leader, spans)| self.step(*leader, spans, max_bytes)).collect();
        let answers = join_all(asked).await;
        let mut throttle = Duration::ZERO;
        self.is_supported |= answers.iter().any(Result::is_ok);
        for ((leader, spans), answer) in steps.into_iter().zip(answers) {
            match answer {
                Ok(answer) => {
                    throttle = throttle.max(Duration::from_millis(answer.throttle_time_ms.into()));
                    outcomes.extend(answer.partitions);
                    self.totals.note_unseen(answer.unseen_fields);
                    self.totals.incomparable.extend(answer.incomparable);
                }
                Err(Unanswered::Closed) if !self.is_supported => return Err(SearchError::Unsupported),
                Err(Unanswered::Refused(it)) if !it.code.is_retriable() => return Err(SearchError::Refused(it)),
                Err(cause) => {
                    outcomes.extend(spans.iter().map(|span| failed(span, format!("broker {leader}: {cause}"))))
                }
            }
        }
        self.note(outcomes);
        self.next_round_at = Instant::now() + self.backoff.last_pause().max(throttle);
        self.totals.throttled += throttle;
        Ok(())
    }

    /// The filter for the leaders. Decoders matter only to conditions.
    fn filter(&self) -> Filter {
        if self.query.filter.is_empty() { Filter::default() } else { self.query.filter.clone() }
    }

    async fn step(&self, leader: BrokerId, spans: &[Span], max_bytes: usize) -> Result<StepAnswer, Unanswered> {
        let filter = self.filter();
        let Query { topic, direction, uncommitted, cut_bytes, .. } = self.query.clone();
        let (topic_id, client_id, spans) = (self.topic_id, self.client.config().client_id.clone(), spans.to_vec());
        let times = self.query.times();
        let step =
            Step { topic, topic_id, client_id, filter, times, direction, uncommitted, cut_bytes, max_bytes, spans };
        match ask(&self.client, leader, &step).await {
            // A broker that has stopped refuses the next connection. One that cannot search closes it again.
            Err(Unanswered::Closed) => ask(&self.client, leader, &step).await,
            answer => answer,
        }
    }

    /// Hands the outcomes of a round to their partitions, and sets the pause before the next one.
    fn note(&mut self, outcomes: Vec<(i32, Result<Scanned, Refused>)>) {
        let config = self.client.config();
        let now = Instant::now();
        let mut has_advanced = false;
        let patience = config.retry_for.unwrap_or(config.request_timeout);
        for (partition, outcome) in outcomes {
            match &outcome {
                Ok(scanned) => self.totals.read_bytes += scanned.read_bytes,
                Err(_) => self.refresh_at = now,
            }
            if let Some(cursor) = self.merge.cursors.get_mut(&partition) {
                has_advanced |= cursor.on_step(outcome, now, patience);
            }
        }
        if has_advanced {
            self.backoff.reset();
        } else {
            self.backoff.next_pause();
        }
    }
}

async fn look_up(client: &Client, topic: &str) -> Result<Arc<Metadata>, ClientError> {
    let topics = [topic];
    client.retry(|_| client.refresh(Some(&topics), false)).await
}
