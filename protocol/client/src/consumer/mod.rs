//! Reads partitions that it is told to read: no group, no commits, no fetch session.
//!
//! ```text
//! poll ── one fetch on its way to each leader ──► first answer ──► next fetch to that leader, records, next offsets
//! ```
//!
//! A fetch stays in flight between polls, so an idle leader does not delay the others, and the next records arrive while
//! the caller is busy with the last. An answer to a fetch at an offset that is no longer the position (after a seek) is
//! dropped. Positions advance only past checked records.
//!
//! While a partition has no leader, or its leader does not answer, the others are read on.

pub(crate) mod batch_fetch;
mod nearby;
pub(crate) mod record_time;
pub(crate) mod visible;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, TopicId, TopicPartition};
use weir_protocol::messages::fetch_response::{FetchResponse, PartitionData};
use weir_protocol::messages::{ApiKey, FetchRequest};
use weir_protocol::ordered::Ordered;
use weir_protocol::records::{Record, TimestampType};

use crate::cluster::offsets::{Isolation, OffsetSpec};
use crate::cluster::topic_name;
use crate::connection::retry::Failures;
use crate::consumer::batch_fetch::{FetchBounds, FetchPosition};
use crate::consumer::visible::visible;
use crate::{Client, ClientError};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

/// The first Fetch version that names topics by id (KIP-516).
const TOPIC_ID_VERSION: i16 = 13;

/// Settings of a consumer.
#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    /// `isolation.level`.
    pub isolation: Isolation,
    /// `fetch.min.bytes`.
    pub min_bytes: i32,
    /// `fetch.max.bytes`.
    pub max_bytes: i32,
    /// `max.partition.fetch.bytes`.
    pub max_partition_bytes: i32,
    /// `fetch.max.wait.ms`: how long a leader may wait for `min_bytes`.
    pub max_wait: Duration,
    /// `auto.offset.reset`: the new position if the old one no longer exists there; `None` makes that an error.
    pub reset: Option<OffsetSpec>,
    /// Most bytes that one batch may decompress to.
    pub max_decompressed_bytes: usize,
}

impl Default for ConsumerConfig {
    fn default() -> Self {
        Self {
            isolation: Isolation::ReadUncommitted,
            min_bytes: 1,
            max_bytes: 50 << 20,
            max_partition_bytes: 1 << 20,
            max_wait: Duration::from_millis(500),
            reset: None,
            max_decompressed_bytes: 1 << 30,
        }
    }
}

/// Records of one partition, as one fetch gave them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolledRecords {
    /// The partition.
    pub partition: TopicPartition,
    /// The records in order; empty if the fetch returned only control records or aborted ones.
    pub records: Vec<Record>,
    /// The offsets of batches whose timestamps the broker has set, in order.
    pub log_append_times: Vec<Range<i64>>,
    /// The position after them.
    pub next_offset: i64,
    /// The partition's high watermark.
    pub high_watermark: i64,
    /// The partition's log start offset.
    pub log_start_offset: i64,
}

impl PolledRecords {
    /// The meaning of the timestamp of one of these records.
    pub fn timestamp_type(&self, record: &Record) -> TimestampType {
        let batch = self.log_append_times.partition_point(|offsets| offsets.end <= record.offset);
        if self.log_append_times.get(batch).is_some_and(|offsets| offsets.contains(&record.offset)) {
            TimestampType::LogAppendTime
        } else {
            TimestampType::CreateTime
        }
    }
}

/// The leader, the offset asked for in each partition, and the answer.
type Fetched = (BrokerId, HashMap<TopicPartition, i64>, Result<FetchAnswer, ClientError>);

#[derive(Debug)]
pub(super) struct FetchAnswer {
    pub(super) response: FetchResponse,
    /// Topic names by the ids that the request uses.
    names: HashMap<TopicId, Arc<str>>,
}

/// Reads partitions of a cluster.
#[derive(Debug)]
pub struct Consumer {
    client: Client,
    config: ConsumerConfig,
    positions: BTreeMap<TopicPartition, i64>,
    /// Partitions whose position no longer exists there. `ConsumerConfig::reset` says where they are read on.
    out_of_range: Vec<TopicPartition>,
    fetching: HashSet<BrokerId>,
    fetches: JoinSet<Fetched>,
    /// Since the first failure after the last success. The caller may have paused in between.
    failures: Option<Failures>,
    /// End of the pause after a failure. Until then, no broker is asked for metadata.
    paused_until: Option<Instant>,
}

impl Consumer {
    /// A consumer with connections of its own to `client`'s cluster.
    pub fn new(client: &Client, config: ConsumerConfig) -> Self {
        let client = client.dedicated();
        Self {
            client,
            config,
            positions: BTreeMap::new(),
            out_of_range: Vec::new(),
            fetching: HashSet::new(),
            fetches: JoinSet::new(),
            failures: None,
            paused_until: None,
        }
    }

    /// Assigns `partitions` in place of all earlier ones, to be read from `spec` on. A timestamp after the last record
    /// means the end.
    pub async fn assign(&mut self, partitions: &[TopicPartition], spec: OffsetSpec) -> Result<(), ClientError> {
        let positions = self.resolve(partitions, spec).await?;
        self.assign_offsets(positions);
        Ok(())
    }

    /// Assigns these partitions in place of all earlier ones, to be read from these offsets on.
    pub fn assign_offsets(&mut self, positions: impl IntoIterator<Item = (TopicPartition, i64)>) {
        self.positions = positions.into_iter().collect();
        self.out_of_range.clear();
    }

    /// Sets the position of one assigned partition.
    pub fn seek(&mut self, partition: &TopicPartition, offset: i64) {
        if let Some(position) = self.positions.get_mut(partition) {
            *position = offset;
            self.out_of_range.retain(|it| it != partition);
        }
    }

    /// The next offset to read in each partition.
    pub fn positions(&self) -> &BTreeMap<TopicPartition, i64> {
        &self.positions
    }

    async fn resolve(
        &self,
        partitions: &[TopicPartition],
        spec: OffsetSpec,
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let isolation = self.config.isolation;
        let wanted: Vec<_> = partitions.iter().map(|partition| (partition.clone(), spec)).collect();
        let listed = self.client.list_offsets(&wanted, isolation).await?;
        let (found, too_young): (Vec<_>, Vec<_>) = listed.into_iter().partition(|(_, listed)| listed.offset.is_some());
        let too_young: Vec<_> = too_young.into_iter().map(|(partition, _)| (partition, OffsetSpec::Latest)).collect();
        let ends = self.client.list_offsets(&too_young, isolation).await?;
        Ok(found.into_iter().chain(ends).map(|(partition, listed)| (partition, listed.offset.unwrap_or(0))).into_map())
    }

    /// Waits up to `wait` for the answer of one leader, and returns its records, if any.
    ///
    /// Retriable errors are retried, at the new leader if there is one, for as long as the client's configuration says.
    /// No record is lost if the future is dropped before it is ready.
    pub async fn poll(&mut self, wait: Duration) -> Result<Vec<PolledRecords>, ClientError> {
        let deadline = Instant::now() + wait;
        loop {
            if self.paused_until.is_none_or(|until| until <= Instant::now()) {
                self.paused_until = None;
                let started = self.start_fetches().await;
                started.or_else(|error| self.pause(error))?;
            }
            let until = self.paused_until.map_or(deadline, |paused| paused.min(deadline));
            let step = match timeout_at(until, self.fetches.join_next()).await {
                // Nothing is assigned, or no leader is known.
                Ok(None) => {
                    sleep_until(until).await;
                    Ok(Vec::new())
                }
                // No answer yet. A fetch task neither panics nor is aborted while its set exists.
                Err(_) | Ok(Some(Err(_))) => Ok(Vec::new()),
                // Nothing waits between this answer and the return, so no record is lost.
                Ok(Some(Ok(fetched))) => self.finish_and_fetch_on(fetched),
            };
            match step {
                Ok(polled) if !polled.is_empty() || Instant::now() >= deadline => return Ok(polled),
                Ok(_) => {}
                Err(error) => self.pause(error)?,
            }
        }
    }

    /// Begins the pause after a failure, unless the error is final.
    fn pause(&mut self, error: ClientError) -> Result<(), ClientError> {
        let now = Instant::now();
        let failures = self.failures.get_or_insert_with(|| Failures::none(now.into_std()));
        match failures.add(self.client.config(), now.into_std(), error) {
            Ok(pause) => self.paused_until = Some(now + pause),
            Err(error) => {
                self.failures = None;
                return Err(error);
            }
        }
        Ok(())
    }

    /// Makes sure that a fetch is in flight to every leader of an assigned partition.
    async fn start_fetches(&mut self) -> Result<(), ClientError> {
        if let Some(spec) = self.config.reset.filter(|_| !self.out_of_range.is_empty()) {
            let found = self.resolve(&self.out_of_range, spec).await?;
            self.out_of_range.clear();
            self.positions.extend(found);
        }
        let topics: BTreeSet<&str> = self.positions.keys().map(|partition| &*partition.topic).collect();
        let stale: Vec<_> = topics.into_iter().filter(|topic| !self.client.is_fresh(topic)).collect();
        if !stale.is_empty() {
            self.client.refresh(Some(&stale), false).await?;
        }
        self.fetch_from_known_leaders(|_| true)
    }

    /// Sends a fetch to every leader that is `wanted` and has none in flight. Partitions whose leader is not known are
    /// left out, and the first of them is the error.
    fn fetch_from_known_leaders(&mut self, wanted: impl Fn(BrokerId) -> bool) -> Result<(), ClientError> {
        let metadata = self.client.metadata();
        let mut by_leader: HashMap<BrokerId, Vec<(TopicPartition, i64, LeaderEpoch)>> = HashMap::new();
        let mut without_leader = Ok(());
        for (partition, &offset) in
            self.positions.iter().filter(|(partition, _)| !self.out_of_range.contains(partition))
        {
            match self.client.leader_in(&metadata, partition) {
                Ok((leader, _)) if !wanted(leader) || self.fetching.contains(&leader) => {}
                Ok((leader, found)) => {
                    by_leader.entry(leader).or_default().push((partition.clone(), offset, found.leader_epoch));
                }
                Err(error) => without_leader = without_leader.and(Err(error)),
            }
        }
        for (leader, partitions) in by_leader {
            self.fetching.insert(leader);
            let (client, config) = (self.client.clone(), self.config.clone());
            self.fetches.spawn(async move {
                let answer = fetch(&client, &config, leader, &partitions).await;
                let asked = partitions.into_iter().map(|(partition, offset, _)| (partition, offset)).collect();
                (leader, asked, answer)
            });
        }
        without_leader
    }

    /// Processes one answer and sends the next fetch to the same leader.
    fn finish_and_fetch_on(&mut self, fetched: Fetched) -> Result<Vec<PolledRecords>, ClientError> {
        let answered = fetched.0;
        let polled = self.finish(fetched)?;
        if self.paused_until.is_none() {
            self.failures = None;
        }
        // The next poll reports a partition without a leader.
        let _ = self.fetch_from_known_leaders(|leader| leader == answered);
        Ok(polled)
    }

    /// Processes one answer: advances the positions and returns the visible records.
    fn finish(&mut self, (leader, asked, answer): Fetched) -> Result<Vec<PolledRecords>, ClientError> {
        self.fetching.remove(&leader);
        let answer = answer.inspect_err(|_| asked.keys().for_each(|it| self.client.invalidate(&it.topic)))?;
        let address = self.client.address_of(leader);
        let code = ErrorCode::from_code(answer.response.error_code);
        if !code.is_none() {
            asked.keys().for_each(|partition| self.client.invalidate(&partition.topic));
            let subject = "a fetch".to_owned();
            return Err(ClientError::Refused { address, api: ApiKey::Fetch, subject, code, message: None });
        }
        let mut polled = Vec::new();
        let mut failure = None;
        for topic in answer.response.responses {
            let name = match answer.names.get(&topic.topic_id) {
                Some(name) => name.clone(),
                None => Arc::from(&**topic.topic),
            };
            for data in topic.partitions {
                let partition = TopicPartition::new(name.clone(), data.partition_index);
                let Some(&offset) = asked.get(&partition) else { continue };
                if self.positions.get(&partition) != Some(&offset) {
                    continue;
                }
                // Records of other partitions are kept; the failure recurs with the next fetch.
                match self.take(leader, &partition, offset, data) {
                    Ok(Some(records)) => polled.push(records),
                    Ok(None) => {}
                    Err(error) => failure = Some(error),
                }
            }
        }
        match failure {
            Some(error) if polled.is_empty() => Err(error),
            _ => Ok(polled),
        }
    }

    fn take(
        &mut self,
        leader: BrokerId,
        partition: &TopicPartition,
        offset: i64,
        data: PartitionData,
    ) -> Result<Option<PolledRecords>, ClientError> {
        match (ErrorCode::from_code(data.error_code), self.config.reset) {
            (ErrorCode::None, _) => {}
            (ErrorCode::OffsetOutOfRange, Some(_)) => {
                self.out_of_range.push(partition.clone());
                return Ok(None);
            }
            (code, _) => {
                self.client.invalidate(&partition.topic);
                let address = self.client.address_of(leader);
                let subject = format!("{partition} at offset {offset}");
                return Err(ClientError::Refused { address, api: ApiKey::Fetch, subject, code, message: None });
            }
        }
        let bytes = data.records.unwrap_or_default();
        let aborted = match self.config.isolation {
            Isolation::ReadUncommitted => None,
            Isolation::ReadCommitted => Some(data.aborted_transactions.as_deref().unwrap_or_default()),
        };
        let found = visible(&bytes, offset, aborted, self.config.max_decompressed_bytes)
            .map_err(|source| ClientError::CorruptRecords { partition: partition.clone(), offset, source })?;
        if found.next_offset == offset {
            return Ok(None);
        }
        self.positions.insert(partition.clone(), found.next_offset);
        Ok(Some(PolledRecords {
            partition: partition.clone(),
            records: found.records,
            log_append_times: found.log_append_times,
            next_offset: found.next_offset,
            high_watermark: data.high_watermark,
            log_start_offset: data.log_start_offset,
        }))
    }
}

/// Fetches from these offsets of partitions that `leader` leads.
pub(super) async fn fetch(
    client: &Client,
    config: &ConsumerConfig,
    leader: BrokerId,
    partitions: &[(TopicPartition, i64, LeaderEpoch)],
) -> Result<FetchAnswer, ClientError> {
    let connection = client.connection(leader).await?;
    let metadata = client.metadata();
    let id_of = |name: &str| metadata.topics.get(name).and_then(|topic| topic.id);
    let all_ids = partitions.iter().all(|(partition, ..)| id_of(&partition.topic).is_some());
    let cap = if all_ids { i16::MAX } else { TOPIC_ID_VERSION - 1 };
    let version = connection.version_up_to::<FetchRequest>(cap)?;
    let by_id = version >= TOPIC_ID_VERSION;
    let mut topics: BTreeMap<Arc<str>, Vec<FetchPosition>> = BTreeMap::new();
    for (partition, offset, leader_epoch) in partitions {
        let leader_epoch = if version >= 9 { leader_epoch.get() } else { -1 };
        let asked =
            FetchPosition { partition: partition.partition.get(), leader_epoch, offset: *offset, last_epoch: None };
        topics.entry(partition.topic.clone()).or_default().push(asked);
    }
    let names: HashMap<_, _> = if by_id {
        topics.keys().filter_map(|name| Some((id_of(name)?, name.clone()))).collect()
    } else {
        HashMap::new()
    };
    let ConsumerConfig { isolation, max_wait, max_bytes, max_partition_bytes, .. } = *config;
    let bounds = FetchBounds { isolation, max_wait, max_bytes, max_partition_bytes };
    let topics = topics.into_iter().map(|(name, positions)| {
        let topic = bounds.topic(&positions);
        if by_id { topic.with_topic_id(id_of(&name).unwrap_or_default()) } else { topic.with_topic(topic_name(&name)) }
    });
    let request = bounds.request(topics.collect()).with_min_bytes(config.min_bytes);
    let within = client.config().request_timeout + config.max_wait;
    let response = connection.call_within(&request, version, within).await?;
    Ok(FetchAnswer { response, names })
}
