//! The records of a queue in numbers, as `list` and `describe` show them.

use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use weir_admin::groups::lag::{age_ms, record_age_ms};
use weir_admin::queues::count::Count;
use weir_admin::queues::dead_letters::{self, Owner};
use weir_admin::queues::share_offsets::share_offsets;
use weir_admin::setting::{Setting, settings};
use weir_admin::text::quantity::rough_duration;
use weir_client::{Admin, ConfigResource, ShareProgress};
use weir_protocol::ids::TopicPartition;

use crate::error::CommandError;
use crate::output;

/// The unfinished records of a queue or a partition. Null is unknown: Apache Kafka tells only their sum, as `waiting`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Counts {
    /// Records that are not known to be held or delayed.
    pub(super) waiting: Option<i64>,
    /// Records that consumers hold.
    pub(super) held: Option<i64>,
    /// Records that wait for a time, or for an earlier record with their key.
    pub(super) delayed: Option<i64>,
    /// Records that were given up, and are not in the dead-letter topic yet.
    pub(super) dying: Option<i64>,
    /// Age of the oldest of all these, by its timestamp; null also if there is none.
    pub(super) oldest_age_ms: Option<i64>,
    /// Offsets that were deleted before they were finished, since the queue was last purged or reset. Left out if 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) missed: Option<i64>,
    /// Records whose due time could not be read, counted and left out in the same way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unreadable_due_times: Option<i64>,
}

#[derive(Debug, Serialize)]
pub(super) struct Partition {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// The first unfinished record.
    pub(super) start_offset: Option<i64>,
    #[serde(flatten)]
    pub(super) counts: Counts,
}

/// The queue's dead letters that are not settled.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Dead {
    /// Null without a dead-letter topic.
    pub(super) dead: Option<i64>,
    /// Whether that number may include other records of the topic. Left out if not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    dead_is_upper_bound: bool,
}

impl Dead {
    pub(super) fn count(self) -> Option<Count> {
        self.dead.map(|letters| Count { letters, is_exact: !self.dead_is_upper_bound })
    }
}

/// A queue at one moment.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) partitions: Vec<Partition>,
    pub(super) settings: Vec<Setting>,
    pub(super) dead: Dead,
    /// The questions without an answer. The other answers are shown all the same.
    pub(super) failures: Vec<CommandError>,
}

/// The note on the figures of a queue that [may count early](State::may_count_early).
pub(super) const EARLY_COUNT: &str = "a record that is not due yet counts as waiting until a consumer reaches it";

impl State {
    /// Whether records wait in a queue that has due times. The broker reads those only when a consumer fetches.
    pub(super) fn may_count_early(&self) -> bool {
        let delays = self.settings.iter().any(|it| match (&*it.name, it.value.as_deref()) {
            ("share.delay.ms", Some(delay_ms)) => delay_ms != "0",
            ("share.not.before.header", Some(header)) => !header.is_empty(),
            _ => false,
        });
        delays && self.total().waiting > Some(0)
    }

    pub(super) async fn ask(admin: &Admin, name: &str) -> Self {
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

    async fn ask_for_dead_letters(&mut self, admin: &Admin, name: &str) -> Result<(), CommandError> {
        self.settings = settings(admin, &ConfigResource::Group(name.to_owned())).await?;
        let Some(topic) = dead_letters::topic_in(&self.settings) else { return Ok(()) };
        let partitions = match admin.client().metadata_of(topic).await {
            Ok(metadata) => metadata.topics.get(topic).map(|it| it.partitions.clone()).unwrap_or_default(),
            Err(error) if error.is_unknown_topic() => return Ok(()),
            Err(error) => return Err(CommandError::client(format!("find topic {topic}"), error)),
        };
        let partitions: Vec<_> = partitions.into_keys().map(|index| TopicPartition::new(topic, index)).collect();
        let letters = dead_letters::letters(admin, Owner::Queue(name), &partitions).await?;
        let count = letters.count_of(admin, name).await;
        self.dead = Dead { dead: Some(count.letters), dead_is_upper_bound: !count.is_exact };
        Ok(())
    }

    /// Says so if [`Self::total`] omits partitions, such as an offline one.
    pub(super) fn remark_on_omitted(&self, name: &str) {
        let all = self.partitions.len();
        let omitted = self.partitions.iter().filter(|it| it.counts.waiting.is_none()).count();
        if (1..all).contains(&omitted) {
            output::remark(&format!("queue {name}: the sums omit {omitted} of {all} partitions, whose lag is unknown"));
        }
    }

    /// The sums over the partitions whose numbers are known.
    pub(super) fn total(&self) -> Counts {
        let counts = || self.partitions.iter().map(|partition| &partition.counts);
        let sum = |part: fn(&Counts) -> Option<i64>| counts().filter_map(part).reduce(i64::saturating_add);
        Counts {
            waiting: sum(|it| it.waiting),
            held: sum(|it| it.held),
            delayed: sum(|it| it.delayed),
            dying: sum(|it| it.dying),
            oldest_age_ms: counts().filter_map(|it| it.oldest_age_ms).max(),
            missed: sum(|it| it.missed),
            unreadable_due_times: sum(|it| it.unreadable_due_times),
        }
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
    fn new(progress: &ShareProgress, oldest_age_ms: Option<i64>) -> Self {
        let backlog = progress.backlog;
        let [held, delayed, dying] =
            [backlog.map(|it| it.held), backlog.map(|it| it.delayed), backlog.map(|it| it.dying)];
        let others = [held, delayed, dying].into_iter().flatten().fold(0, i64::saturating_add);
        let waiting = progress.lag.map(|lag| lag.saturating_sub(others).max(0));
        let missed = backlog.map(|it| it.missed).filter(|count| *count > 0);
        let unreadable_due_times = backlog.map(|it| it.unreadable_times).filter(|count| *count > 0);
        Self { waiting, held, delayed, dying, oldest_age_ms, missed, unreadable_due_times }
    }

    /// The cells WAITING, HELD, DELAYED and OLDEST.
    pub(super) fn cells(&self) -> [String; 4] {
        let oldest = self.oldest_age_ms.map(|ms| rough_duration(Duration::from_millis(ms.unsigned_abs())));
        let [waiting, held, delayed] = [self.waiting, self.held, self.delayed].map(output::or_dash);
        [waiting, held, delayed, output::or_dash(oldest)]
    }
}

#[cfg(test)]
mod tests {
    use weir_private::share::Backlog;

    use super::*;

    #[test]
    fn the_lag_is_divided_where_the_broker_tells_its_parts() {
        let cells = |lag, backlog| Counts::new(&ShareProgress { start_offset: None, lag, backlog }, None).cells();
        let backlog = Backlog { held: 3, delayed: 2, dying: 1, given_up: 50, ..Backlog::default() };
        assert_eq!(cells(Some(10), Some(backlog)), ["4", "3", "2", "-"]);
        assert_eq!(cells(Some(5), Some(backlog)), ["0", "3", "2", "-"], "the parts are a little older than the lag");
        assert_eq!(cells(Some(10), None), ["10", "-", "-", "-"]);
        assert_eq!(cells(None, None), ["-"; 4]);
    }
}
