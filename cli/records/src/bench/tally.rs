//! The measurements of a run so far: records, bytes, and the latency of each record.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use serde::Serialize;

/// The longest latency that is told apart, in microseconds; longer ones count as this one.
const LONGEST_US: u64 = 3_600_000_000;
/// Latencies are exact to this many digits.
const DIGITS: u8 = 3;

/// A tally that several threads add to.
#[derive(Debug)]
pub(super) struct Tally(Mutex<Parts>);

#[derive(Debug)]
struct Parts {
    /// Everything that [`Tally::take_recent`] has returned.
    earlier: Counts,
    recent: Counts,
}

/// Records of some time and their latencies.
#[derive(Clone, Debug)]
pub(super) struct Counts {
    from: Instant,
    /// When the last record was counted.
    until: Instant,
    pub(super) records: u64,
    pub(super) bytes: u64,
    latencies: Histogram<u64>,
}

/// Latencies in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(super) struct Percentiles {
    pub(super) p50: f64,
    pub(super) p95: f64,
    pub(super) p99: f64,
    pub(super) p99_9: f64,
    pub(super) max: f64,
}

impl Tally {
    pub(super) fn new() -> Self {
        let now = Instant::now();
        Self(Mutex::new(Parts { earlier: Counts::new(now), recent: Counts::new(now) }))
    }

    fn lock(&self) -> MutexGuard<'_, Parts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Forgets everything, and counts from now on.
    pub(super) fn restart(&self) {
        let now = Instant::now();
        *self.lock() = Parts { earlier: Counts::new(now), recent: Counts::new(now) };
    }

    /// Adds records, and the latencies of those that have one.
    pub(super) fn add(&self, records: u64, bytes: u64, latencies: impl Iterator<Item = Duration>) {
        let mut parts = self.lock();
        let counts = &mut parts.recent;
        counts.records += records;
        counts.bytes += bytes;
        counts.until = Instant::now();
        for latency in latencies {
            counts.latencies.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(LONGEST_US));
        }
    }

    /// Number of records so far.
    pub(super) fn records(&self) -> u64 {
        let parts = self.lock();
        parts.earlier.records + parts.recent.records
    }

    /// Time since the last record.
    pub(super) fn idle(&self) -> Duration {
        let parts = self.lock();
        let latest = if parts.recent.records > 0 { &parts.recent } else { &parts.earlier };
        latest.until.elapsed()
    }

    /// The counts since the last call.
    pub(super) fn take_recent(&self) -> Counts {
        let mut parts = self.lock();
        let now = Instant::now();
        let mut taken = std::mem::replace(&mut parts.recent, Counts::new(now));
        parts.earlier.merge(&taken);
        taken.until = now;
        taken
    }

    /// All counts.
    pub(super) fn total(&self) -> Counts {
        let parts = self.lock();
        let mut total = parts.earlier.clone();
        total.merge(&parts.recent);
        total
    }
}

impl Counts {
    fn new(from: Instant) -> Self {
        let latencies = Histogram::new_with_bounds(1, LONGEST_US, DIGITS).expect("the bounds are those of a histogram");
        Self { from, until: from, records: 0, bytes: 0, latencies }
    }

    fn merge(&mut self, later: &Self) {
        if later.records == 0 {
            return;
        }
        self.records += later.records;
        self.bytes += later.bytes;
        self.until = self.until.max(later.until);
        self.latencies.add(&later.latencies).expect("all histograms have the same bounds");
    }

    pub(super) fn seconds(&self) -> f64 {
        (self.until - self.from).as_secs_f64()
    }

    /// An amount in each second.
    pub(super) fn per_second(&self, amount: f64) -> f64 {
        if self.until > self.from { amount / self.seconds() } else { 0.0 }
    }

    /// `None` if no record had a latency.
    pub(super) fn percentiles(&self) -> Option<Percentiles> {
        let ms = |us: u64| us as f64 / 1000.0;
        let at = |quantile| ms(self.latencies.value_at_quantile(quantile));
        let max = ms(self.latencies.max());
        (!self.latencies.is_empty()).then(|| Percentiles {
            p50: at(0.5),
            p95: at(0.95),
            p99: at(0.99),
            p99_9: at(0.999),
            max,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_counts_are_taken_once_and_stay_in_the_total() {
        let tally = Tally::new();
        let add = |ms: u64| tally.add(1, 100, [Duration::from_millis(ms)].into_iter());
        (1..=99).for_each(add);
        assert_eq!(tally.take_recent().records, 99);
        add(1000);
        assert_eq!((tally.take_recent().records, tally.take_recent().records), (1, 0));
        let total = tally.total();
        assert_eq!((total.records, total.bytes, tally.records()), (100, 10_000, 100));
        let latencies = total.percentiles().unwrap();
        assert!((latencies.p50 - 50.0).abs() < 0.1 && (latencies.max - 1000.0).abs() < 1.0, "{latencies:?}");
        tally.restart();
        assert_eq!((tally.records(), tally.total().percentiles()), (0, None));
    }
}
