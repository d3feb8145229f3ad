//! The use of one rate: a token bucket that can go into debt, kept as a single point in time (the generic cell rate
//! algorithm).
//!
//! Each use moves that point on by the time that the amount takes at the rate. Threads share a meter without a lock.
//!
//! ```text
//!   now           now + burst            paid_at
//!    |--- allowed ahead ---|---- debt ----|
//! ```

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const NANOS_PER_SECOND: f64 = 1e9;
/// Bounds of a rate. They keep every product and quotient a number.
const MIN_RATE: f64 = 1e-9;
const MAX_RATE: f64 = 1e19;

/// A rate, and how far its use may deviate from it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Limit {
    per_second: f64,
    burst_ns: u64,
    max_debt_ns: u64,
}

impl Limit {
    /// A limit of `per_second` units. An idle meter allows what the rate gives in `burst`. Debt piles up to `max_debt`
    /// at most, except that one use always costs its whole time.
    pub fn new(per_second: f64, burst: Duration, max_debt: Duration) -> Self {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let per_second = if per_second >= MIN_RATE { per_second.min(MAX_RATE) } else { MIN_RATE };
        Self { per_second, burst_ns: nanos(burst), max_debt_ns: nanos(max_debt) }
    }

    /// Units per second.
    pub fn per_second(&self) -> f64 {
        self.per_second
    }
}

/// The use of a rate.
#[derive(Debug, Default)]
pub struct Meter {
    /// The time at which the rate has paid for everything that was used.
    paid_at_ns: AtomicU64,
}

impl Meter {
    /// Counts a use, whether or not the limit allows it. Returns the debt after it.
    pub fn charge(&self, limit: &Limit, amount: f64, now_ns: u64) -> Duration {
        let cost_ns = (amount * NANOS_PER_SECOND / limit.per_second) as u64;
        let latest_ns = now_ns.saturating_add(limit.burst_ns).saturating_add(limit.max_debt_ns.max(cost_ns));
        let after = |paid_at_ns: u64| paid_at_ns.max(now_ns).saturating_add(cost_ns).min(latest_ns).max(paid_at_ns);
        debt(limit, self.update(after), now_ns)
    }

    /// Time until the use is within the limit again; zero if it is.
    pub fn debt(&self, limit: &Limit, now_ns: u64) -> Duration {
        debt(limit, self.paid_at_ns.load(Ordering::Relaxed), now_ns)
    }

    /// The amount that can be used without debt; below zero in debt.
    pub fn allowance(&self, limit: &Limit, now_ns: u64) -> f64 {
        let used_ns = self.paid_at_ns.load(Ordering::Relaxed).saturating_sub(now_ns);
        (limit.burst_ns as f64 - used_ns as f64) * limit.per_second / NANOS_PER_SECOND
    }

    /// Whether the meter is the same as a new one.
    pub fn is_idle(&self, now_ns: u64) -> bool {
        self.paid_at_ns.load(Ordering::Relaxed) <= now_ns
    }

    /// Changes the limit. A higher rate pays for the past use sooner. A lower one does not make it take longer: that
    /// would silence a client for hours, for use that was allowed.
    pub fn change_limit(&self, before: &Limit, after: &Limit, now_ns: u64) {
        if after.per_second > before.per_second {
            let share = before.per_second / after.per_second;
            self.update(|paid_at_ns| now_ns.saturating_add((paid_at_ns.saturating_sub(now_ns) as f64 * share) as u64));
        }
    }

    /// Replaces the time of payment, and returns the new one.
    fn update(&self, after: impl Fn(u64) -> u64) -> u64 {
        let (Ok(before) | Err(before)) =
            self.paid_at_ns.try_update(Ordering::Relaxed, Ordering::Relaxed, |before| Some(after(before)));
        after(before)
    }
}

fn debt(limit: &Limit, paid_at_ns: u64, now_ns: u64) -> Duration {
    Duration::from_nanos(paid_at_ns.saturating_sub(now_ns).saturating_sub(limit.burst_ns))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;

    fn limit(per_second: f64) -> Limit {
        Limit::new(per_second, Duration::from_secs(10), Duration::from_secs(60))
    }

    #[test]
    fn a_burst_is_free_and_the_excess_takes_its_time_at_the_rate() {
        let (meter, limit) = (Meter::default(), limit(100.0));
        assert_eq!(meter.allowance(&limit, 0), 1000.0);
        assert_eq!(meter.charge(&limit, 1000.0, 0), Duration::ZERO);
        assert_eq!(meter.charge(&limit, 250.0, 0), Duration::from_millis(2500));
        assert_eq!(meter.debt(&limit, 2 * SECOND_NS), Duration::from_millis(500));
        assert_eq!(meter.allowance(&limit, 2 * SECOND_NS), -50.0);
        assert!(!meter.is_idle(12 * SECOND_NS) && meter.is_idle(13 * SECOND_NS));
        assert_eq!(meter.allowance(&limit, 1000 * SECOND_NS), 1000.0, "a long pause saves no more than one burst");
    }

    #[test]
    fn a_client_that_waits_out_its_debt_gets_the_rate() {
        let (meter, limit) = (Meter::default(), limit(1000.0));
        let mut now_ns = 0;
        for _ in 0..1000 {
            now_ns += meter.charge(&limit, 110.0, now_ns).as_nanos() as u64;
        }
        assert_eq!(now_ns, 100 * SECOND_NS);
    }

    #[test]
    fn debt_piles_up_to_its_bound_and_one_large_use_costs_its_whole_time() {
        let (meter, limit) = (Meter::default(), limit(1.0));
        assert_eq!((0..1000).map(|_| meter.charge(&limit, 1.0, 0)).max(), Some(Duration::from_secs(60)));
        assert_eq!(meter.charge(&limit, 500.0, 0), Duration::from_secs(500));
        assert_eq!(meter.charge(&limit, 1.0, 0), Duration::from_secs(500), "a small use forgives nothing");
    }

    #[test]
    fn a_higher_rate_shortens_the_debt_and_a_lower_one_leaves_it() {
        let meter = Meter::default();
        meter.charge(&limit(100.0), 4000.0, 0);
        meter.change_limit(&limit(100.0), &limit(200.0), 0);
        assert_eq!(meter.debt(&limit(200.0), 0), Duration::from_secs(10));
        meter.change_limit(&limit(200.0), &limit(1.0), 0);
        assert_eq!(meter.debt(&limit(1.0), 0), Duration::from_secs(10));
    }

    #[test]
    fn extreme_limits_overflow_nothing() {
        for per_second in [f64::INFINITY, f64::MAX, f64::MIN_POSITIVE, 0.0, f64::NAN] {
            for burst in [Duration::ZERO, Duration::MAX] {
                let (meter, limit) = (Meter::default(), Limit::new(per_second, burst, burst));
                meter.charge(&limit, 1e18, 7);
                meter.charge(&limit, 1e18, u64::MAX);
                assert!(meter.allowance(&limit, 7).is_finite());
            }
        }
    }
}
