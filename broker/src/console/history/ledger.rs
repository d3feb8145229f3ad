//! The core of the history: turns readings of counters and gauges into samples. It has no clock and no lock.

use std::sync::Arc;
use std::time::Duration;

use ahash::{AHashMap, AHashSet};
use weir_client::host::DeliveryFigures;
use weir_coordinator::group::GroupId;
use weir_private::history::{Coverage, Lag, PartitionSeries, Rates, Sample, Subject};
use weir_protocol::ids::TopicPartition;

use super::meter::Meter;
use super::partitions::Figures;
use super::series::{Series, Step, Tick, Timeline};
use super::subjects::{Entry, Subjects};

/// Bytes written, bytes read, records written and records read, since the broker's start.
pub(super) type Counters = [u64; 4];

/// The state of the broker at one moment.
#[derive(Default)]
pub(super) struct Reading {
    /// A multiple of the interval.
    pub(super) time_ms: i64,
    /// The time since the sampler began, by a clock that is never set.
    pub(super) uptime: Duration,
    pub(super) topics: Vec<(Arc<str>, Counters)>,
    pub(super) groups: AHashMap<GroupId, Lag>,
    /// The bytes written to each partition that the broker leads, of [`Ledger::largest_topics`].
    pub(super) partition_bytes: Vec<(TopicPartition, u64)>,
    /// The lag in each partition, of [`Ledger::largest_groups`].
    pub(super) partition_lags: Arc<AHashMap<GroupId, Figures>>,
    pub(super) deliveries: Vec<DeliveryFigures>,
    pub(super) stored_bytes: u64,
    pub(super) connections: u64,
    pub(super) brokers: usize,
}

/// The counters at the last reading.
#[derive(Default)]
struct LastCounters {
    uptime: Duration,
    /// Only of the topics that had any traffic until then.
    topics: Meter<Arc<str>, 4>,
    partitions: AHashMap<TopicPartition, u64>,
    deliveries: Meter<String, 2>,
}

/// The history of a broker.
pub struct Ledger {
    timeline: Timeline,
    last: LastCounters,
    traffic: Series<4>,
    lag: Series<2>,
    /// Stored bytes, connections and brokers.
    gauges: Series<3>,
    topics: Subjects<Arc<str>, 4>,
    groups: Subjects<GroupId, 2>,
    /// Delivered records, dead letters and lag, by `TOPIC/NAME`: the topic decides which users see a delivery.
    deliveries: Subjects<String, 3>,
    /// The topics whose lag is in the figures of each group.
    topics_of_groups: AHashMap<GroupId, Vec<Arc<str>>>,
}

impl Ledger {
    /// With an interval of 0 it gets no readings.
    pub fn new(interval_ms: i64) -> Self {
        Self {
            timeline: Timeline::new(interval_ms),
            last: LastCounters::default(),
            traffic: Series::default(),
            lag: Series::default(),
            gauges: Series::default(),
            topics: Subjects::new(),
            groups: Subjects::new(),
            deliveries: Subjects::new(),
            topics_of_groups: AHashMap::new(),
        }
    }

    pub fn is_off(&self) -> bool {
        self.interval_ms() == 0
    }

    pub fn interval_ms(&self) -> i64 {
        self.timeline.interval_ms
    }

    /// Notes the topics whose lag the next readings count for each group. Forgets groups without figures, and deleted topics.
    pub(super) fn note_topics(&mut self, counted: Vec<(GroupId, Arc<str>)>, topic_exists: impl Fn(&str) -> bool) {
        self.topics_of_groups.retain(|group, topics| {
            topics.retain(|topic| topic_exists(topic));
            self.groups.get(group).is_some()
        });
        for (group, topic) in counted {
            let topics = self.topics_of_groups.entry(group).or_insert_with(|| Vec::with_capacity(1));
            if let Err(at) = topics.binary_search(&topic) {
                topics.insert(at, topic);
            }
        }
    }

    /// Whether the figures of a group count only topics that a user may see.
    pub fn may_show(&self, group: &str, may_see: impl Fn(&str) -> bool) -> bool {
        self.topics_of_groups.get(group).into_iter().flatten().all(|topic| may_see(topic))
    }

    /// Adds a reading. If the clock was set back, the history begins anew.
    pub(super) fn add(&mut self, reading: Reading, topic_exists: impl Fn(&str) -> bool) {
        if self.timeline.newest_ms() == Some(reading.time_ms) {
            return;
        }
        if self.timeline.newest_ms() > Some(reading.time_ms) {
            let last = std::mem::take(&mut self.last);
            let topics_of_groups = std::mem::take(&mut self.topics_of_groups);
            *self = Self { last, topics_of_groups, ..Self::new(self.interval_ms()) };
        }
        let tick = self.timeline.advance(reading.time_ms);
        let elapsed = reading.uptime.saturating_sub(self.last.uptime).max(Duration::from_millis(1));
        self.last.uptime = reading.uptime;
        let used = reading.topics.into_iter().filter(|(_, now)| *now != Counters::default());
        let topics = Vec::from_iter(used.map(|(name, now)| (name.clone(), self.last.topics.rates(name, now, elapsed))));
        // The counters of a topic that has only left this broker may go on when it comes back.
        self.last.topics.prune(topics.len(), |name| topic_exists(name));
        self.traffic.add(tick, std::array::from_fn(|index| topics.iter().map(|(_, rates)| rates[index]).sum()));
        self.topics.add(tick, topics);
        self.add_partition_bytes(tick, reading.partition_bytes, elapsed);
        self.add_deliveries(tick, &reading.deliveries, elapsed);

        let (mut total, figures) = (Lag::default(), |lag: Lag| [lag.records as f32, lag.seconds as f32]);
        reading.groups.values().for_each(|lag| total += *lag);
        self.lag.add(tick, figures(total));
        self.groups.add(tick, reading.groups.into_iter().map(|(group, lag)| (group, figures(lag))));
        self.groups.add_partitions(tick, &reading.partition_lags);
        self.gauges.add(tick, [reading.stored_bytes as f32, reading.connections as f32, reading.brokers as f32]);
    }

    /// A partition has a rate from its second reading on: its counter has grown before it was first read.
    fn add_partition_bytes(&mut self, tick: Tick, partitions: Vec<(TopicPartition, u64)>, elapsed: Duration) {
        let mut rates = AHashMap::<_, Figures>::new();
        for (partition, now) in &partitions {
            if let Some(growth) = self.last.partitions.get(partition).and_then(|before| now.checked_sub(*before)) {
                let rate = growth as f32 / elapsed.as_secs_f32();
                rates.entry(partition.topic.clone()).or_default().push((partition.clone(), rate));
            }
        }
        self.last.partitions = partitions.into_iter().collect();
        self.topics.add_partitions(tick, &rates);
    }

    fn add_deliveries(&mut self, tick: Tick, deliveries: &[DeliveryFigures], elapsed: Duration) {
        let figures = deliveries.iter().map(|it| {
            let [records, letters] = self.last.deliveries.rates(it.name.clone(), [it.records, it.letters], elapsed);
            (format!("{}/{}", it.topic, it.name), [records, letters, it.lag as f32])
        });
        self.deliveries.add(tick, figures);
        self.last.deliveries.prune(deliveries.len(), |name| deliveries.iter().any(|it| it.name == *name));
    }

    pub(super) fn largest_topics(&self) -> Vec<Arc<str>> {
        self.topics.largest().cloned().collect()
    }

    pub(super) fn largest_groups(&self) -> AHashSet<GroupId> {
        self.groups.largest().cloned().collect()
    }

    /// The last `period_ms` of a subject. `may_see` chooses the topics of [`Subject::Topics`], and hides a group that has
    /// other topics.
    pub fn samples(&self, subject: &Subject, period_ms: i64, may_see: impl Fn(&str) -> bool) -> Vec<Sample> {
        let steps = self.timeline.steps(period_ms);
        match subject {
            Subject::Broker => steps.map(|step| self.of_broker(step)).collect(),
            Subject::Topics => {
                let topics: Vec<_> = self.topics.iter().filter(|topic| may_see(&topic.name)).collect();
                steps.map(|step| self.of_topics(&topics, step)).collect()
            }
            Subject::Topic(name) => steps.map(|step| self.of_topics(self.topics.get(name).as_slice(), step)).collect(),
            Subject::Group(id) if !self.may_show(id, &may_see) => Vec::new(),
            Subject::Group(id) => steps.map(|step| of_group(self.groups.get(id), step)).collect(),
        }
    }

    /// The same of a delivery, if `may_see` its topic.
    pub fn delivery_samples(&self, name: &str, period_ms: i64, may_see: impl Fn(&str) -> bool) -> Vec<Sample> {
        let is_wanted =
            |key: &str| key.split_once('/').is_some_and(|(topic, delivery)| delivery == name && may_see(topic));
        let entries = Vec::from_iter(self.deliveries.iter().filter(|it| is_wanted(&it.name)));
        let add = |sum: &mut Sample, [records, letters, lag]: [f32; 3]| {
            sum.rates.records_out += f64::from(records);
            sum.dead_letters += f64::from(letters);
            sum.lag.records += f64::from(lag);
        };
        self.timeline.steps(period_ms).map(|step| self.sum(&entries, step, add)).collect()
    }

    /// The same of the largest partitions of a topic or a group.
    pub fn partitions(
        &self,
        subject: &Subject,
        period_ms: i64,
        may_see: impl Fn(&str) -> bool,
    ) -> Vec<PartitionSeries> {
        let partitions = match subject {
            Subject::Topic(name) => self.topics.get(name).and_then(Entry::partitions),
            Subject::Group(id) => self.groups.get(id).and_then(Entry::partitions),
            Subject::Broker | Subject::Topics => None,
        };
        let steps = Vec::from_iter(self.timeline.steps(period_ms));
        partitions.into_iter().flat_map(|it| it.series(&steps)).filter(|it| may_see(&it.partition.topic)).collect()
    }

    fn of_topics(&self, topics: &[&Entry<Arc<str>, 4>], step: Step) -> Sample {
        self.sum(topics, step, |sum, mean| sum.rates += rates(mean))
    }

    fn sum<K, const N: usize>(&self, entries: &[&Entry<K, N>], step: Step, add: fn(&mut Sample, [f32; N])) -> Sample {
        let [_, _, brokers] = self.gauges.mean(step).map(f64::from);
        let mut sum = Sample { brokers, ..blank(step, Coverage::Whole) };
        for entry in entries {
            let Some(mean) = entry.mean(step) else { return blank(step, Coverage::Partial) };
            add(&mut sum, mean);
        }
        sum
    }

    fn of_broker(&self, step: Step) -> Sample {
        let [stored_bytes, connections, brokers] = self.gauges.mean(step).map(f64::from);
        let (rates, lag) = (rates(self.traffic.mean(step)), lag(self.lag.mean(step)));
        Sample { rates, lag, stored_bytes, connections, brokers, ..blank(step, Coverage::Whole) }
    }

    /// The topics that had traffic in the last interval.
    pub fn busy_topics(&self) -> impl Iterator<Item = (&str, Rates)> {
        self.topics.iter().filter(|it| it.is_active()).map(|it| (&*it.name, rates(it.present)))
    }

    /// The groups that had lag at the last reading.
    pub fn lagging_groups(&self) -> impl Iterator<Item = (&str, Lag)> {
        self.groups.iter().filter(|it| it.is_active()).map(|it| (&*it.name, lag(it.present)))
    }
}

fn of_group(group: Option<&Entry<GroupId, 2>>, step: Step) -> Sample {
    let Some(group) = group.filter(|it| it.was_here(step)) else { return blank(step, Coverage::Elsewhere) };
    let Some(mean) = group.mean(step) else { return blank(step, Coverage::Partial) };
    // The mean still counts if another broker has the rest of the step.
    let coverage = if group.was_absent(step) { Coverage::Elsewhere } else { Coverage::Whole };
    Sample { lag: lag(mean), ..blank(step, coverage) }
}

fn blank(step: Step, coverage: Coverage) -> Sample {
    Sample { time_ms: step.start_ms, coverage, ..Sample::default() }
}

fn rates(figures: [f32; 4]) -> Rates {
    let [bytes_in, bytes_out, records_in, records_out] = figures.map(f64::from);
    Rates { bytes_in, bytes_out, records_in, records_out }
}

fn lag(figures: [f32; 2]) -> Lag {
    let [records, seconds] = figures.map(f64::from);
    Lag { records, seconds }
}
