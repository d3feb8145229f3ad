//! The saved queries: a compacted topic with one partition, which the first of them creates.
//!
//! The key of a record is a query's name, and its value is JSON with a `version`. The topic is read and written as the user,
//! so its ACLs are the rights on saved queries. No node keeps a copy. A change is appended on the condition that the log has
//! not grown since it was checked.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use weir_client::host::Resource;
use weir_client::{AppendOutcome, FetchBounds, FetchPosition, Isolation, NewRecord, NewTopic, OffsetSpec, visible};
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::records::Record;

use super::drawing::Shape;
use crate::problem::Problem;
use crate::route::{QUERIES_TOPIC, denial};
use crate::ui::Command;
use crate::visit::Visit;

const VERSION: u32 = 1;
const MAX_QUERIES: usize = 500;
pub(super) const MAX_QUERIES_OF_DASHBOARD: usize = 24;
const MAX_NAME_BYTES: usize = 200;
/// A query must fit an address, even if each of its bytes is escaped.
const MAX_SQL_BYTES: usize = 8192;
/// The most bytes of the log that a page reads. Compaction keeps the console's own records far below that.
const MAX_LOG_BYTES: usize = 16 << 20;
const FETCH_BYTES: i32 = 1 << 20;
/// With fewer brokers in service, the cluster's default applies.
const REPLICAS: i16 = 3;
const TOPIC_CONFIGS: [(&str, &str); 2] = [("cleanup.policy", "compact"), ("segment.bytes", "1048576")];
/// Time for which a missing leader is waited for, and the pause between attempts.
const PATIENCE: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The value of a record.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Saved {
    version: u32,
    pub(super) sql: String,
    #[serde(default)]
    pub(super) chart: Shape,
    /// The dashboard to which it is pinned. A dashboard exists while it has a query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) dashboard: Option<String>,
}

impl Saved {
    pub(super) fn new(sql: String, chart: Shape, dashboard: Option<String>) -> Self {
        Self { version: VERSION, sql, chart, dashboard }
    }

    pub(super) fn json(&self) -> String {
        serde_json::to_string(self).expect("it has only texts and a number")
    }

    fn check(&self, name: &str) -> Result<(), Problem> {
        if self.sql.len() > MAX_SQL_BYTES {
            return Err(Problem::input(format_args!("A saved query has {MAX_SQL_BYTES} bytes at most.")));
        }
        if name.len().max(self.dashboard.as_ref().map_or(0, String::len)) > MAX_NAME_BYTES {
            return Err(Problem::input(format_args!("A name has {MAX_NAME_BYTES} bytes at most.")));
        }
        Ok(())
    }
}

/// The content of the topic.
#[derive(Default)]
pub(crate) struct Store {
    pub(crate) queries: BTreeMap<String, Saved>,
    /// The names whose records are of a later version, malformed, or beyond a limit.
    unreadable: BTreeSet<String>,
    /// The topic's id and the end of its log, if it exists.
    end: Option<(TopicId, i64)>,
}

/// Saves a query or deletes one. A new name does both at once.
pub(super) struct Change {
    pub(super) deleted: Option<String>,
    pub(super) saved: Option<(String, Saved)>,
}

pub(crate) fn may_read(visit: &Visit) -> bool {
    visit.caller.may(Operation::Read, Resource::Topic(QUERIES_TOPIC))
}

impl Store {
    pub(crate) async fn read(visit: &Visit) -> Result<Self, Problem> {
        require(visit, Operation::Read)?;
        let store = patiently(visit, || Self::read_once(visit)).await?;
        if let Some(name) = store.unreadable.first() {
            let count = store.unreadable.len();
            visit.note_gap(format!(
                "This page lacks {count} of the saved queries, such as “{name}”: they are of a later release, malformed, or \
                 beyond a limit."
            ));
        }
        Ok(store)
    }

    async fn read_once(visit: &Visit) -> Result<Self, Problem> {
        let client = visit.client();
        let mut store = Self::default();
        let metadata = client.refresh(Some(&[QUERIES_TOPIC]), false).await?;
        let Some(topic) = metadata.topics.get(QUERIES_TOPIC) else { return Ok(store) };
        if topic.partitions.len() > 1 {
            return Err(Problem::input(format_args!(
                "The topic {QUERIES_TOPIC} must have one partition. Create it again."
            )));
        }
        let id = topic.id.unwrap_or_default();
        let (leader, known) = client.leader(&partition()).await?;
        let starts = client.list_offsets(&[(partition(), OffsetSpec::Earliest)], Isolation::ReadCommitted).await?;
        let mut offset = starts.values().find_map(|listed| listed.offset).unwrap_or(0);
        let mut read_bytes = 0;
        while read_bytes <= MAX_LOG_BYTES {
            let position =
                FetchPosition { partition: 0, leader_epoch: known.leader_epoch.get(), offset, last_epoch: None };
            let bounds = FetchBounds::of_partition(Isolation::ReadCommitted, Duration::ZERO, FETCH_BYTES);
            let fetched = client.fetch_batches(leader, id, &[position], bounds).await?;
            let data = fetched.partitions.into_iter().next().ok_or_else(|| unavailable(None))?;
            match ErrorCode::from_code(data.error_code) {
                ErrorCode::None => {}
                code => return Err(unavailable(Some(code))),
            }
            let bytes = data.records.unwrap_or_default();
            let aborted = data.aborted_transactions.unwrap_or_default();
            let found = visible(&bytes, offset, Some(&aborted), MAX_LOG_BYTES).map_err(|error| {
                Problem::input(format_args!("{QUERIES_TOPIC} is corrupt at offset {offset}: {error}."))
            })?;
            read_bytes += found.records.iter().map(|record| store.replay(record)).sum::<usize>().max(bytes.len());
            if found.next_offset >= data.last_stable_offset {
                return Ok(Self { end: Some((id, data.high_watermark)), ..store });
            }
            if found.next_offset <= offset {
                return Err(unavailable(None));
            }
            offset = found.next_offset;
        }
        let message = format!("The topic {QUERIES_TOPIC} has more than {} MiB. Compact it.", MAX_LOG_BYTES >> 20);
        Err(Problem {
            command: Some(Command::new("topic clean").word(QUERIES_TOPIC).to_string()),
            ..Problem::input(message)
        })
    }

    /// Applies a record, and returns its size.
    fn replay(&mut self, record: &Record) -> usize {
        let name = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
        self.queries.remove(&name);
        self.unreadable.remove(&name);
        let Some(value) = record.value.as_deref() else { return name.len() };
        let size = name.len() + value.len();
        let saved = serde_json::from_slice::<Saved>(value).ok().filter(|it| it.version == VERSION && !name.is_empty());
        if let Some(saved) = saved.filter(|saved| saved.check(&name).is_ok() && self.queries.len() < MAX_QUERIES) {
            self.queries.insert(name, saved);
        } else if self.unreadable.len() < MAX_QUERIES {
            self.unreadable.insert(name);
        }
        size
    }

    pub(super) fn exists(&self) -> bool {
        self.end.is_some()
    }

    /// Whether a record has this name, readable or not.
    pub(super) fn has(&self, name: &str) -> bool {
        self.queries.contains_key(name) || self.unreadable.contains(name)
    }

    pub(super) fn find(&self, name: &str) -> Result<&Saved, Problem> {
        self.queries.get(name).ok_or_else(|| Problem::not_found(format_args!("There is no saved query “{name}”.")))
    }

    /// The names of each dashboard's queries.
    pub(crate) fn dashboards(&self) -> BTreeMap<&str, Vec<&str>> {
        let mut dashboards = BTreeMap::<&str, Vec<&str>>::new();
        for (name, saved) in &self.queries {
            if let Some(dashboard) = &saved.dashboard {
                dashboards.entry(dashboard).or_default().push(name);
            }
        }
        dashboards
    }

    /// Fails unless `saved` is within all limits, once the query `deleted` has gone.
    pub(super) fn check_room(&self, name: &str, saved: &Saved, deleted: Option<&str>) -> Result<(), Problem> {
        saved.check(name)?;
        let others = self.queries.iter().filter(|(other, _)| *other != name && Some(other.as_str()) != deleted);
        if others.clone().count() >= MAX_QUERIES {
            return Err(Problem::input(format_args!("{MAX_QUERIES} queries are saved already. Delete one.")));
        }
        let beside = others.filter(|(_, other)| other.dashboard.is_some() && other.dashboard == saved.dashboard);
        if beside.count() >= MAX_QUERIES_OF_DASHBOARD {
            let limit = MAX_QUERIES_OF_DASHBOARD;
            return Err(Problem::input(format_args!("A dashboard has {limit} queries at most. Name another one.")));
        }
        Ok(())
    }

    /// Warns if retention would delete the queries, as in a topic that another client has created.
    pub(super) async fn check_compaction(&self, visit: &Visit) {
        let [(key, wanted), _] = TOPIC_CONFIGS;
        if !self.exists() || !visit.caller.may(Operation::DescribeConfigs, Resource::Topic(QUERIES_TOPIC)) {
            return;
        }
        let configs = visit.admin().values_on_topics(&[QUERIES_TOPIC], &[key]).await.unwrap_or_default();
        if configs.values().flatten().any(|it| it.value.as_deref().is_some_and(|policy| policy.trim() != wanted)) {
            visit.note_gap(format!(
                "Retention may delete saved queries. Set {key}={wanted} on the topic {QUERIES_TOPIC}."
            ));
        }
    }
}

impl Change {
    pub(super) async fn make(&self, visit: &Visit) -> Result<(), Problem> {
        patiently(visit, || self.attempt(visit)).await
    }

    /// Repeating an attempt whose outcome is unknown does no harm.
    async fn attempt(&self, visit: &Visit) -> Result<(), Problem> {
        let store = Store::read_once(visit).await?;
        let Some((id, end)) = store.end else {
            create_topic(visit).await?;
            return Err(unavailable(None));
        };
        let record = |name: &str, value: Option<String>| NewRecord {
            key: Some(Bytes::from(name.to_owned())),
            value: value.map(Bytes::from),
            ..NewRecord::default()
        };
        let mut records = Vec::from_iter(self.deleted.as_deref().map(|name| record(name, None)));
        if let Some((name, saved)) = &self.saved {
            store.check_room(name, saved, self.deleted.as_deref())?;
            records.push(record(name, Some(saved.json())));
        }
        match visit.client().append_at(&partition(), id, end, &records).await? {
            AppendOutcome::Appended => Ok(()),
            AppendOutcome::EndsElsewhere => Err(Problem::coded(None, "Others are saving queries just now. Try again.")),
        }
    }
}

/// The command that creates the topic.
pub(super) fn creation() -> Command {
    let configs = TOPIC_CONFIGS.map(|(key, value)| format!("{key}={value}"));
    Command::new("topic create").word(QUERIES_TOPIC).option("partitions", 1).options("config", configs)
}

async fn create_topic(visit: &Visit) -> Result<(), Problem> {
    if !visit.caller.may(Operation::Create, Resource::Cluster) {
        require(visit, Operation::Create)?;
    }
    let topic = NewTopic {
        name: QUERIES_TOPIC.to_owned(),
        partitions: Some(1),
        replication_factor: (visit.client().metadata().brokers.len() >= REPLICAS as usize).then_some(REPLICAS),
        configs: TOPIC_CONFIGS.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        ..NewTopic::default()
    };
    let outcomes = visit.admin().create_topics(&[topic], false).await?;
    let error = outcomes.into_iter().find_map(|(_, outcome)| outcome.err());
    error.filter(|error| error.code() != Some(ErrorCode::TopicAlreadyExists)).map_or(Ok(()), |error| Err(error.into()))
}

/// Repeats `attempt` while the topic is being created, its leader changes, or another change comes first.
async fn patiently<T, F: Future<Output = Result<T, Problem>>>(
    visit: &Visit,
    attempt: impl Fn() -> F,
) -> Result<T, Problem> {
    let started = Instant::now();
    let passes = |problem: &Problem| matches!(problem.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::NOT_FOUND);
    loop {
        match attempt().await {
            Err(problem) if passes(&problem) && started.elapsed() < PATIENCE => {
                visit.client().invalidate(QUERIES_TOPIC)
            }
            outcome => return outcome,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn require(visit: &Visit, operation: Operation) -> Result<(), Problem> {
    let topic = Resource::Topic(QUERIES_TOPIC);
    if visit.caller.authorise(operation, topic) { Ok(()) } else { Err(denial(visit.caller.name(), operation, topic)) }
}

fn partition() -> TopicPartition {
    TopicPartition::new(QUERIES_TOPIC, 0)
}

fn unavailable(code: Option<ErrorCode>) -> Problem {
    let cause = code.map(|code| format!(" ({})", code.name())).unwrap_or_default();
    Problem::coded(code, format_args!("The topic {QUERIES_TOPIC} is unavailable{cause}. Check that it has a leader."))
}
