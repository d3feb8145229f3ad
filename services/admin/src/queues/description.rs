//! One queue at one moment: its unfinished records in numbers, its settings and its dead letters.

use futures_util::future::join_all;
use serde::Serialize;
use weir_client::{Admin, ConfigResource, ShareProgress};
use weir_protocol::ids::TopicPartition;

use super::count::Count;
use super::dead_letters::{self, Owner};
use super::share_offsets::share_offsets;
use crate::failure::Failed;
use crate::groups::lag::{age_ms, record_age_ms};
use crate::log_position::PositionError;
use crate::setting::{Setting, settings};

/// The unfinished records of a queue or a partition. Null is unknown: Apache Kafka tells only their sum, as `waiting`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Records that are not known to be held or delayed.
    pub waiting: Option<i64>,
    /// Records that consumers hold.
    pub held: Option<i64>,
    /// Records that wait for a time, or for an earlier record with their key.
    pub delayed: Option<i64>,
    /// Records that were given up, and are not in the dead-letter topic yet.
    pub dying: Option<i64>,
    /// Age of the oldest of all these, by its timestamp; null also if there is none.
    pub oldest_age_ms: Option<i64>,
    /// Offsets that were deleted before they were finished, since the queue was last purged or reset. Left out if 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<i64>,
    /// Records whose due time could not be read, counted and left out in the same way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unreadable_due_times: Option<i64>,
}

/// The queue in one partition.
#[derive(Debug, Serialize)]
pub struct Partition {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The first unfinished record.
    pub start_offset: Option<i64>,
    /// Its unfinished records.
    #[serde(flatten)]
    pub counts: Counts,
}

/// The queue's dead letters that are not settled.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Dead {
    /// Null without a dead-letter topic.
    pub dead: Option<i64>,
    /// Whether that number may include other records of the topic. Left out if not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    dead_is_upper_bound: bool,
}

impl Dead {
    /// The number, and whether it is exact.
    pub fn count(self) -> Option<Count> {
        self.dead.map(|letters| Count { letters, is_exact: !self.dead_is_upper_bound })
    }
}

/// A queue at one moment.
#[derive(Debug, Default)]
pub struct QueueDescription {
    /// Those in which it has begun.
    pub partitions: Vec<Partition>,
    /// The settings of its group.
    pub settings: Vec<Setting>,
    /// Its dead letters.
    pub dead: Dead,
    /// The questions without an answer. The other answers are shown all the same.
    pub failures: Vec<PositionError>,
}

impl QueueDescription {
    /// Whether records wait in a queue that has due times. The broker reads those only when a consumer fetches.
    pub fn may_count_early(&self) -> bool {
        let delays = self.settings.iter().any(|it| match (&*it.name, it.value.as_deref()) {
            ("share.delay.ms", Some(delay_ms)) => delay_ms != "0",
            ("share.not.before.header", Some(header)) => !header.is_empty(),
            _ => false,
        });
        delays && self.total().waiting > Some(0)
    }

    /// Asks by Kafka's APIs.
    pub async fn ask(admin: &Admin, name: &str) -> Self {
        let mut state = Self::default();
        match share_offsets(admin, name).await {
            Ok(offsets) => {
                let partitions = offsets.iter().map(|(partition, progress)| Partition::ask(admin, partition, progress));
                state.partitions = join_all(partitions).await;
            }
            Err(error) => state.failures.push(error.into()),
        }
        let asked = state.ask_for_dead_letters(admin, name).await;
        state.failures.extend(asked.err());
        state
    }

    async fn ask_for_dead_letters(&mut self, admin: &Admin, name: &str) -> Result<(), PositionError> {
        self.settings = settings(admin, &ConfigResource::Group(name.to_owned())).await?;
        let Some(topic) = dead_letters::topic_in(&self.settings) else { return Ok(()) };
        let partitions = match admin.client().metadata_of(topic).await {
            Ok(metadata) => metadata.topics.get(topic).map(|it| it.partitions.clone()).unwrap_or_default(),
            Err(error) if error.is_unknown_topic() => return Ok(()),
            Err(error) => return Err(Failed::new(format!("find topic {topic}"), error).into()),
        };
        let partitions: Vec<_> = partitions.into_keys().map(|index| TopicPartition::new(topic, index)).collect();
        let letters = dead_letters::letters(admin, Owner::Queue(name), &partitions).await?;
        let count = letters.count_of(admin, name).await;
        self.dead = Dead { dead: Some(count.letters), dead_is_upper_bound: !count.is_exact };
        Ok(())
    }

    /// The sums over the partitions whose numbers are known.
    pub fn total(&self) -> Counts {
        Counts::total(self.partitions.iter().map(|partition| partition.counts))
    }
}

impl Partition {
    async fn ask(admin: &Admin, partition: &TopicPartition, progress: &ShareProgress) -> Self {
        let oldest_age_ms = match (progress.backlog.and_then(|it| it.oldest_ms), progress.start_offset) {
            (None, Some(start)) if progress.lag > Some(0) => {
                record_age_ms(admin, partition, start).await.ok().flatten()
            }
            (oldest_ms, _) => oldest_ms.map(age_ms),
        };
        Self {
            topic: partition.topic.to_string(),
            partition: partition.partition.get(),
            start_offset: progress.start_offset,
            counts: Counts::new(progress, oldest_age_ms),
        }
    }
}

impl Counts {
    /// Divides a partition's lag, as far as its broker tells the parts.
    pub fn new(progress: &ShareProgress, oldest_age_ms: Option<i64>) -> Self {
        let backlog = progress.backlog;
        let [held, delayed, dying] =
            [backlog.map(|it| it.held), backlog.map(|it| it.delayed), backlog.map(|it| it.dying)];
        let others = [held, delayed, dying].into_iter().flatten().fold(0, i64::saturating_add);
        let waiting = progress.lag.map(|lag| lag.saturating_sub(others).max(0));
        let missed = backlog.map(|it| it.missed).filter(|count| *count > 0);
        let unreadable_due_times = backlog.map(|it| it.unreadable_times).filter(|count| *count > 0);
        Self { waiting, held, delayed, dying, oldest_age_ms, missed, unreadable_due_times }
    }

    /// The sums over the partitions whose numbers are known.
    pub fn total(partitions: impl Iterator<Item = Self> + Clone) -> Self {
        let sum = |part: fn(Self) -> Option<i64>| partitions.clone().filter_map(part).reduce(i64::saturating_add);
        Self {
            waiting: sum(|it| it.waiting),
            held: sum(|it| it.held),
            delayed: sum(|it| it.delayed),
            dying: sum(|it| it.dying),
            oldest_age_ms: partitions.clone().filter_map(|it| it.oldest_age_ms).max(),
            missed: sum(|it| it.missed),
            unreadable_due_times: sum(|it| it.unreadable_due_times),
        }
    }
}
