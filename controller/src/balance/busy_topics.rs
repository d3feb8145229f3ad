//! Topics that carry much of a cluster's load. Each is also spread over the brokers for itself.
//!
//! If only the totals counted, a new broker could get its share in idle replicas, and none of the topic that is about
//! to outgrow the others. Small topics are not spread for themselves: that would copy more than it gains.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::ids::BrokerId;

use super::load::PartitionLoad;
use super::resource::{Load, Resource};
use super::totals::{HotSpot, Totals};

/// Least share of all bytes on disk, or of all bytes written, that makes a topic busy.
const MIN_SHARE: f64 = 0.1;

/// The busy topics, and the spread of their replicas and leaders.
pub(super) struct BusyTopics {
    topics: Vec<BusyTopic>,
    /// Index into `topics` for each partition, in the order of the load; `None` if its topic is not busy.
    places: Vec<Option<usize>>,
}

struct BusyTopic {
    name: Arc<str>,
    /// Its share of the load, also used as the weight of its evenness beside that of the whole load.
    share: f64,
    totals: Totals,
}

impl BusyTopics {
    /// Finds the busy topics among `partitions`, whose replicas are on the brokers `replicas`.
    ///
    /// Only replicas on brokers with `is_spread` are to be spread, over the brokers of `totals`. The topics' own totals
    /// start empty.
    pub(super) fn of(
        partitions: &[PartitionLoad],
        replicas: &[Vec<BrokerId>],
        is_spread: impl Fn(&BrokerId) -> bool,
        totals: &Totals,
    ) -> Self {
        let mut topics: BTreeMap<&Arc<str>, [f64; 4]> = BTreeMap::new();
        let mut whole = [0.0; 4];
        for (partition, ids) in partitions.iter().zip(replicas) {
            let count = ids.iter().filter(|id| is_spread(id)).count() as f64;
            let leaders = f64::from(u8::from(ids.first().is_some_and(&is_spread)));
            let amounts = [partition.size_bytes as f64, partition.write_bytes_per_s as f64, count, leaders];
            for sums in [topics.entry(&partition.partition.topic).or_default(), &mut whole] {
                sums.iter_mut().zip(amounts).for_each(|(sum, amount)| *sum += amount);
            }
        }
        let busy = topics.into_iter().filter_map(|(name, [bytes, rate, replicas, leaders])| {
            let share = (bytes / whole[0].max(1.0)).max(rate / whole[1].max(1.0));
            let mut total = Load::default();
            total[Resource::Replicas as usize] = replicas;
            total[Resource::Leaders as usize] = leaders;
            let totals = Totals::new(totals.brokers(), &total, totals.tolerance);
            (share >= MIN_SHARE).then(|| BusyTopic { name: name.clone(), share, totals })
        });
        let topics: Vec<_> = busy.collect();
        let place = |it: &PartitionLoad| topics.iter().position(|topic| topic.name == it.partition.topic);
        let places = partitions.iter().map(place).collect();
        Self { topics, places }
    }

    fn topic(&self, partition: usize) -> Option<&BusyTopic> {
        self.topics.get(self.places[partition]?)
    }

    /// Whether the partition belongs to the topic at `place`.
    pub(super) fn is_of(&self, partition: usize, place: usize) -> bool {
        self.places[partition] == Some(place)
    }

    /// Name and totals of the topic at `place`.
    pub(super) fn get(&self, place: usize) -> (&Arc<str>, &Totals) {
        (&self.topics[place].name, &self.topics[place].totals)
    }

    /// See [`Totals::add`].
    pub(super) fn add(&mut self, partition: usize, broker: BrokerId, load: &Load, sign: f64) {
        if let Some(place) = self.places[partition] {
            self.topics[place].totals.add(broker, load, sign);
        }
    }

    /// See [`Totals::gain`].
    pub(super) fn gain(&self, partition: usize, from: BrokerId, to: BrokerId, load: &Load) -> f64 {
        self.topic(partition).map_or(0.0, |topic| topic.share * topic.totals.gain(from, to, load))
    }

    /// See [`Totals::strain`].
    pub(super) fn strain(&self, partition: usize, broker: BrokerId, load: &Load, sign: f64) -> f64 {
        self.topic(partition).map_or(0.0, |topic| topic.share * topic.totals.strain(broker, load, sign))
    }

    /// The hot spots of each busy topic: topics in order, the worst spot of each first.
    pub(super) fn hot_spots(&self) -> impl Iterator<Item = HotSpot> {
        let topics = self.topics.iter().enumerate();
        topics.flat_map(|(place, topic)| {
            topic.totals.hot_spots().into_iter().map(move |spot| HotSpot { topic: Some(place), ..spot })
        })
    }
}
