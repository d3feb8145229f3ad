//! Topics, groups or deliveries: the present figures of all, and a series for each of the largest.
//!
//! A subject whose figures are 0 needs no series. One that goes without a series although it has figures remembers that,
//! so a gap is never shown as a 0.

use std::hash::Hash;
use std::ops::Deref;

use ahash::{AHashMap, RandomState};
use hashbrown::HashTable;

use super::partitions::{Figures, Partitions};
use super::series::{DECAY, HOLDER_ADVANTAGE, Series, Step, Tick};

/// The most subjects with a series.
pub(super) const MAX_SERIES: usize = 100;

pub(super) struct Entry<K, const N: usize> {
    pub(super) name: K,
    pub(super) present: [f32; N],
    /// The sum of its figures, with less weight on older ones.
    weight: f32,
    first_seen_ms: i64,
    last_seen_ms: i64,
    /// The time of the last reading that is lost for lack of a series.
    lost_until_ms: i64,
    series: Option<Box<Past<N>>>,
}

#[derive(Default)]
struct Past<const N: usize> {
    whole: Series<N>,
    /// Counts the readings that lacked the subject.
    absences: Series<1>,
    partitions: Partitions,
}

impl<K, const N: usize> Entry<K, N> {
    fn new(name: K, present: [f32; N], time_ms: i64) -> Self {
        Self {
            name,
            present,
            weight: 0.0,
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            lost_until_ms: i64::MIN,
            series: None,
        }
    }

    /// `None` if readings of the step are lost.
    pub(super) fn mean(&self, step: Step) -> Option<[f32; N]> {
        (step.start_ms > self.lost_until_ms).then(|| self.series.as_ref().map_or([0.0; N], |it| it.whole.mean(step)))
    }

    /// `None` unless the subject has a series.
    pub(super) fn partitions(&self) -> Option<&Partitions> {
        self.series.as_ref().map(|it| &it.partitions)
    }

    pub(super) fn was_here(&self, step: Step) -> bool {
        self.first_seen_ms < step.end_ms && step.start_ms <= self.last_seen_ms
    }

    /// Whether a reading of the step lacked it, after its series had begun.
    pub(super) fn was_absent(&self, step: Step) -> bool {
        self.series.as_ref().is_some_and(|it| it.absences.mean(step)[0] > 0.0)
    }

    pub(super) fn is_active(&self) -> bool {
        self.present.iter().any(|figure| *figure > 0.0)
    }

    fn claim(&self) -> f32 {
        if self.series.is_some() { self.weight * HOLDER_ADVANTAGE } else { self.weight }
    }
}

/// Has the subjects of the last reading, and at most [`MAX_SERIES`] earlier ones.
pub(super) struct Subjects<K, const N: usize> {
    entries: HashTable<Entry<K, N>>,
    hasher: RandomState,
}

impl<K: Deref<Target = str> + Eq + Hash, const N: usize> Subjects<K, N> {
    pub(super) fn new() -> Self {
        Self { entries: HashTable::new(), hasher: RandomState::new() }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Entry<K, N>> {
        self.entries.iter()
    }

    pub(super) fn get(&self, name: &str) -> Option<&Entry<K, N>> {
        self.entries.find(self.hasher.hash_one(name), |entry| *entry.name == *name)
    }

    /// Adds a reading, which names each subject once.
    pub(super) fn add(&mut self, tick: Tick, reading: impl IntoIterator<Item = (K, [f32; N])>) {
        let hash = |entry: &Entry<K, N>| self.hasher.hash_one(&*entry.name);
        self.entries.iter_mut().for_each(|entry| entry.present = [0.0; N]);
        for (name, figures) in reading {
            let place = self.entries.entry(self.hasher.hash_one(&*name), |entry| *entry.name == *name, hash);
            let entry = place.or_insert_with(|| Entry::new(name, figures, tick.time_ms)).into_mut();
            (entry.present, entry.last_seen_ms) = (figures, tick.time_ms);
        }
        // A series outlives the move of its subject to another broker, which has only the time after that.
        self.entries.retain(|it| it.last_seen_ms >= if it.series.is_some() { tick.horizon_ms } else { tick.time_ms });
        self.entries.shrink_to_fit(hash);
        self.extend_series(tick);
    }

    /// The subjects that have a series. Only their partitions are read.
    pub(super) fn largest(&self) -> impl Iterator<Item = &K> {
        self.entries.iter().filter(|it| it.series.is_some()).map(|it| &it.name)
    }

    /// Adds the partitions of the last reading.
    pub(super) fn add_partitions(&mut self, tick: Tick, reading: &AHashMap<K, Figures>) {
        for entry in &mut self.entries {
            if let Some(past) = &mut entry.series {
                past.partitions.add(tick, reading.get(&entry.name).map_or(&[], Vec::as_slice));
            }
        }
    }

    fn extend_series(&mut self, tick: Tick) {
        for entry in &mut self.entries {
            entry.weight = entry.weight * DECAY + entry.present.iter().sum::<f32>();
        }
        let mut claimants: Vec<_> =
            self.entries.iter_mut().filter(|it| it.is_active() || it.series.is_some()).collect();
        if claimants.len() > MAX_SERIES {
            claimants.select_nth_unstable_by(MAX_SERIES, |one, other| other.claim().total_cmp(&one.claim()));
            for entry in claimants.drain(MAX_SERIES..) {
                (entry.series, entry.lost_until_ms) = (None, tick.time_ms);
            }
        }
        for entry in claimants {
            let past = entry.series.get_or_insert_default();
            past.whole.add(tick, entry.present);
            past.absences.add(tick, [f32::from(entry.last_seen_ms < tick.time_ms)]);
        }
    }
}
