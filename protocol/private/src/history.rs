//! The last hours of a broker: traffic, disks, connections and lag.
//!
//! Brokers sample at the multiples of `console.history.interval.ms` on their clocks, so that their series [`add_up`].

use std::collections::BTreeMap;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::TopicPartition;

use crate::Question;
use crate::numbers::PrivateApi;

/// The most steps of a series.
pub const MAX_STEPS: usize = 90;
/// The intervals in a step, at each resolution. With the default of 10 s, series span 15 minutes, 2 hours and 12 hours.
pub const STRIDES: [i64; 3] = [1, 8, 48];

/// Asks a broker for its history. The answer leaves out the topics and groups that the user may not describe.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryQuestion {
    /// The series that is wanted, if any.
    pub subject: Option<Subject>,
    /// Its length. A longer one has coarser steps.
    pub intervals: i64,
    /// The most topics whose present rates are wanted: the busiest.
    pub max_topics: usize,
    /// The most groups whose present lag is wanted: those with the oldest unread records.
    pub max_groups: usize,
    /// Whether the largest partitions of a topic or a group are wanted too.
    pub with_partitions: bool,
    /// The delivery whose series is wanted in place of a subject's.
    pub delivery: Option<String>,
}

impl Question for HistoryQuestion {
    const API: PrivateApi = PrivateApi::History;
    type Answer = History;
}

/// The subject of a series.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Subject {
    /// Every figure of the broker. Needs Describe on the cluster.
    Broker,
    /// The traffic of all topics that the user may describe.
    Topics,
    /// The traffic of a topic.
    Topic(String),
    /// The lag of a group in all its topics.
    Group(String),
}

/// A broker's answer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The time between its samples; 0 if it takes none.
    pub interval_ms: i64,
    /// The newest sample of the subject.
    pub present: Option<Sample>,
    /// The series, oldest first.
    pub samples: Vec<Sample>,
    /// Topics that had traffic in the last interval.
    pub topics: Vec<(String, Rates)>,
    /// Groups that had lag at the last sample.
    pub groups: Vec<(String, Lag)>,
    /// Whether the series of a group is left out, because it counts a topic that the user may not describe.
    pub is_withheld: bool,
    /// The largest partitions of the subject.
    pub partitions: Vec<PartitionSeries>,
}

/// The bytes written to a topic's partition in a second, or a group's lag in it in records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PartitionSeries {
    /// The partition.
    pub partition: TopicPartition,
    /// The time and the mean of each step that the broker has read whole, oldest first.
    pub points: Vec<(i64, f64)>,
}

/// The traffic of clients in a second. That between replicas does not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rates {
    /// Bytes written.
    pub bytes_in: f64,
    /// Bytes read.
    pub bytes_out: f64,
    /// Records written.
    pub records_in: f64,
    /// Records read.
    pub records_out: f64,
}

impl AddAssign for Rates {
    fn add_assign(&mut self, other: Self) {
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
        self.records_in += other.records_in;
        self.records_out += other.records_out;
    }
}

/// The records that wait for one group or for several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Lag {
    /// Their number.
    pub records: f64,
    /// The age of the oldest one whose time is known.
    pub seconds: f64,
}

impl AddAssign for Lag {
    fn add_assign(&mut self, other: Self) {
        self.records += other.records;
        self.seconds = self.seconds.max(other.seconds);
    }
}

/// The means over one step of a series. A figure that its subject lacks is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    /// The step's time, in milliseconds since 1970.
    pub time_ms: i64,
    /// Whether the figures can be shown.
    pub coverage: Coverage,
    /// The traffic.
    pub rates: Rates,
    /// The lag.
    pub lag: Lag,
    /// The size of the logs on disks.
    pub stored_bytes: f64,
    /// Open connections.
    pub connections: f64,
    /// The records that a delivery made dead letters in a second. Those that it delivered are `rates.records_out`.
    pub dead_letters: f64,
    /// The cluster's brokers in service, each of which has a part of the subject. A group is at one broker, and has 0.
    pub brokers: f64,
}

/// Adds the sample of another broker.
impl AddAssign for Sample {
    fn add_assign(&mut self, other: Self) {
        self.coverage = self.coverage.max(other.coverage);
        self.rates += other.rates;
        self.lag += other.lag;
        self.stored_bytes += other.stored_bytes;
        self.connections += other.connections;
        self.dead_letters += other.dead_letters;
        self.brokers = self.brokers.max(other.brokers);
    }
}

/// The part of its subject that a sample covers. A sum has the greatest of its parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Coverage {
    /// The broker did not have the group's offsets, or did not know its lag.
    Elsewhere,
    /// All that the broker had of it.
    #[default]
    Whole,
    /// Larger subjects had taken all series, so the figures are too low.
    Partial,
}

/// Joins the series of brokers. A step is left out if a broker that ran then has not sampled it: it would look like a drop.
pub fn add_up(series: &[&[Sample]]) -> Vec<Sample> {
    let mut sums = BTreeMap::<i64, (usize, Sample)>::new();
    for sample in series.iter().copied().flatten() {
        let none = Sample { time_ms: sample.time_ms, coverage: Coverage::Elsewhere, ..Sample::default() };
        let (parts, sum) = sums.entry(sample.time_ms).or_insert((0, none));
        *parts += 1;
        *sum += *sample;
    }
    let running = |time_ms| series.iter().filter_map(|it| it.first()).filter(|first| first.time_ms <= time_ms).count();
    sums.into_values().filter(|(parts, sum)| *parts == running(sum.time_ms)).map(|(_, sum)| sum).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(time_ms: i64) -> Sample {
        Sample { time_ms, lag: Lag { records: 5.0, seconds: 7.0 }, brokers: 2.0, ..Sample::default() }
    }

    #[test]
    fn amounts_add_up_and_ages_do_not() {
        let sum = add_up(&[&[sample(1)], &[sample(1)]])[0];
        assert_eq!((sum.lag, sum.brokers), (Lag { records: 10.0, seconds: 7.0 }, 2.0));
    }

    #[test]
    fn a_step_that_a_running_broker_lacks_is_left_out() {
        let sums = add_up(&[&[1, 2, 3, 4, 5].map(sample), &[2, 4].map(sample), &[]]);
        assert_eq!(Vec::from_iter(sums.iter().map(|it| it.time_ms)), [1, 2, 4]);
    }

    #[test]
    fn a_sum_is_whole_if_one_broker_had_the_subject_and_none_lost_a_part() {
        let beside_whole = |coverage| add_up(&[&[Sample { coverage, ..sample(1) }], &[sample(1)]])[0].coverage;
        assert_eq!([Coverage::Elsewhere, Coverage::Partial].map(beside_whole), [Coverage::Whole, Coverage::Partial]);
    }
}
