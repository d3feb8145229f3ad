//! Counts and durations of requests, by API.
//!
//! Network threads write to different sets of counters, so that they do not slow each other down. A scrape adds them
//! up.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use weir_protocol::api::ApiKey;

/// One more than the highest API key that is counted.
const API_SLOTS: usize = 128;
/// Number of sets of counters. More threads than these share them.
const SETS: usize = 8;
/// Upper bounds of the histograms' buckets, in microseconds. A last bucket has no bound.
const BOUNDS_US: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000,
];

/// Counters of all requests.
#[derive(Debug)]
pub struct RequestMetrics {
    sets: [[OnceLock<Box<ApiCounters>>; API_SLOTS]; SETS],
    pub refused: AtomicU64,
}

/// Counters of one API.
#[derive(Debug, Default)]
struct ApiCounters {
    received: AtomicU64,
    work: DurationCounters,
    total: DurationCounters,
}

#[derive(Debug, Default)]
struct DurationCounters {
    buckets: [AtomicU64; BOUNDS_US.len() + 1],
    sum_ns: AtomicU64,
}

/// The requests of one API since the start.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ApiRequests {
    /// Requests that were received.
    pub received: u64,
    /// Time that this broker worked on each, without waits for other brokers, for records or for a flush.
    pub work: Histogram,
    /// Time from the arrival of each until its answer was ready.
    pub total: Histogram,
}

/// A distribution of durations.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Histogram {
    /// Number of durations in each bucket.
    counts: [u64; BOUNDS_US.len() + 1],
    sum: Duration,
}

impl Default for RequestMetrics {
    fn default() -> Self {
        Self { sets: [const { [const { OnceLock::new() }; API_SLOTS] }; SETS], refused: AtomicU64::new(0) }
    }
}

impl RequestMetrics {
    /// Counts a request.
    pub(crate) fn count(&self, api: ApiKey) {
        if let Some(counters) = self.counters(api) {
            counters.received.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a request that was refused because it could not be decoded.
    pub(crate) fn count_refused(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    /// Notes the time for which the broker worked on a request.
    pub(crate) fn note_work(&self, api: ApiKey, duration: Duration) {
        if let Some(counters) = self.counters(api) {
            counters.work.add(duration);
        }
    }

    /// Notes the time after which the answer to a request was ready.
    pub(crate) fn note_total(&self, api: ApiKey, duration: Duration) {
        if let Some(counters) = self.counters(api) {
            counters.total.add(duration);
        }
    }

    /// The requests of each API that was called.
    pub fn by_api(&self) -> impl Iterator<Item = (ApiKey, ApiRequests)> {
        (0..API_SLOTS).filter_map(|slot| {
            let mut requests = ApiRequests::default();
            for counters in self.sets.iter().filter_map(|set| set[slot].get()) {
                requests.received += counters.received.load(Ordering::Relaxed);
                counters.work.add_to(&mut requests.work);
                counters.total.add_to(&mut requests.total);
            }
            (requests.received > 0).then_some((ApiKey::try_from(slot as i16).ok()?, requests))
        })
    }

    fn counters(&self, api: ApiKey) -> Option<&ApiCounters> {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local! {
            static SET: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SETS;
        }
        Some(self.sets[SET.with(|set| *set)].get(api as usize)?.get_or_init(Box::default))
    }
}

impl DurationCounters {
    fn add(&self, duration: Duration) {
        let bucket = BOUNDS_US.partition_point(|bound| Duration::from_micros(*bound) < duration);
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.sum_ns.fetch_add(duration.as_nanos() as u64, Ordering::Relaxed);
    }

    fn add_to(&self, histogram: &mut Histogram) {
        for (sum, bucket) in histogram.counts.iter_mut().zip(&self.buckets) {
            *sum += bucket.load(Ordering::Relaxed);
        }
        histogram.sum += Duration::from_nanos(self.sum_ns.load(Ordering::Relaxed));
    }
}

impl Histogram {
    /// Number of durations.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Sum of the durations, in seconds.
    pub fn sum_seconds(&self) -> f64 {
        self.sum.as_secs_f64()
    }

    /// The upper bound of each bucket in seconds, and the number of durations in it.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = BOUNDS_US.iter().map(|bound| *bound as f64 / 1e6).chain([f64::INFINITY]);
        bounds.zip(self.counts).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_of_all_threads_are_added_up() {
        let metrics = RequestMetrics::default();
        std::thread::scope(|scope| {
            for _ in 0..2 * SETS {
                scope.spawn(|| {
                    metrics.count(ApiKey::Produce);
                    metrics.note_work(ApiKey::Produce, Duration::from_micros(100));
                    metrics.note_total(ApiKey::Produce, Duration::from_secs(11));
                });
            }
        });
        let (api, requests) = metrics.by_api().next().unwrap();
        let count = 2 * SETS as u64;
        assert_eq!((api, requests.received), (ApiKey::Produce, count));
        assert_eq!(requests.work.buckets()[..2], [(0.0001, count), (0.00025, 0)], "a bound belongs to its bucket");
        assert_eq!(requests.total.buckets().last(), Some(&(f64::INFINITY, count)));
        assert_eq!((requests.total.count(), requests.total.sum_seconds()), (count, 11.0 * count as f64));
        assert_eq!(metrics.by_api().count(), 1);
    }
}
