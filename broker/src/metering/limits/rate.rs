//! A meter whose rate changes while network threads charge it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use weir_controller::quota::{Limit, Meter};

/// Time whose amount an idle client may use at once.
const BURST: Duration = Duration::from_secs(1);
/// The least rate: a limit of 0 lets next to nothing through.
const MIN_PER_SECOND: f64 = 1.0;

/// The use of a rate. Without a limit it counts nothing.
#[derive(Debug)]
pub(super) struct Rate {
    meter: Meter,
    /// The bits of the amount per second, which may be infinite.
    per_second: AtomicU64,
    max_debt: Duration,
}

impl Rate {
    /// A rate without a limit, whose debt piles up to `max_debt` once it has one.
    pub(super) fn new(max_debt: Duration) -> Self {
        Self { meter: Meter::default(), per_second: AtomicU64::new(f64::INFINITY.to_bits()), max_debt }
    }

    pub(super) fn per_second(&self) -> f64 {
        f64::from_bits(self.per_second.load(Ordering::Relaxed))
    }

    pub(super) fn set(&self, per_second: f64, now_ns: u64) {
        let per_second = per_second.max(MIN_PER_SECOND);
        if self.per_second() != per_second {
            let before = f64::from_bits(self.per_second.swap(per_second.to_bits(), Ordering::Relaxed));
            self.meter.change_limit(&self.limit(before), &self.limit(per_second), now_ns);
        }
    }

    /// Counts a use. Returns the debt after it.
    pub(super) fn charge(&self, amount: u64, now_ns: u64) -> Duration {
        match self.per_second() {
            f64::INFINITY => Duration::ZERO,
            per_second => self.meter.charge(&self.limit(per_second), amount as f64, now_ns),
        }
    }

    pub(super) fn debt(&self, now_ns: u64) -> Duration {
        self.meter.debt(&self.limit(self.per_second()), now_ns)
    }

    /// Whether clients that have lately used `used_per_s` press against the rate: they use nine tenths of it, or have
    /// used nine tenths of the burst.
    pub(super) fn is_exhausted(&self, used_per_s: u64, now_ns: u64) -> bool {
        let per_second = self.per_second();
        let left = self.meter.allowance(&self.limit(per_second), now_ns);
        per_second.is_finite()
            && (used_per_s as f64 >= 0.9 * per_second || left < 0.1 * per_second * BURST.as_secs_f64())
    }

    pub(super) fn is_idle(&self, now_ns: u64) -> bool {
        self.meter.is_idle(now_ns)
    }

    fn limit(&self, per_second: f64) -> Limit {
        Limit::new(per_second, BURST, self.max_debt)
    }
}
