//! Limits the connections accepted per second (`max.connection.creation.rate`).
//!
//! A generic cell rate algorithm: the connections of a burst may arrive at once, and after that the rate holds. A pure
//! core: time is an argument.

use std::time::Duration;

use tokio::time::Instant;

/// State of the limiter: the time up to which the rate is used up.
#[derive(Debug, Default)]
pub(super) struct CreationRate {
    used_until: Option<Instant>,
}

/// The time at which the next connection may be accepted. A later time compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Next {
    Now,
    At(Instant),
    Never,
}

impl CreationRate {
    /// The time of the next connection, at a rate of `per_second`. The connections of the time `burst` may come at once.
    pub(super) fn next(&self, per_second: u32, burst: Duration, now: Instant) -> Next {
        let until = self.used_with_one_more(per_second, now);
        match per_second {
            0 => Next::Never,
            _ if until - now > burst => Next::At(until - burst),
            _ => Next::Now,
        }
    }

    /// Counts a connection.
    pub(super) fn count(&mut self, per_second: u32, now: Instant) {
        self.used_until = Some(self.used_with_one_more(per_second, now));
    }

    fn used_with_one_more(&self, per_second: u32, now: Instant) -> Instant {
        self.used_until.map_or(now, |until| until.max(now)) + Duration::from_secs(1) / per_second.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BURST: Duration = Duration::from_secs(2);

    #[test]
    fn a_burst_comes_at_once_and_then_the_rate_holds() {
        let start = Instant::now();
        let mut rate = CreationRate::default();
        let mut now = start;
        let mut taken = Vec::new();
        while taken.len() < 30 {
            match rate.next(10, BURST, now) {
                Next::Now => {
                    rate.count(10, now);
                    taken.push(now - start);
                }
                Next::At(at) => now = at,
                Next::Never => unreachable!(),
            }
        }
        assert_eq!(taken[19], Duration::ZERO);
        assert_eq!((taken[20], taken[29]), (Duration::from_millis(100), Duration::from_millis(1000)));
    }

    #[test]
    fn a_rate_of_nothing_takes_nobody_until_it_is_raised() {
        let now = Instant::now();
        let rate = CreationRate::default();
        assert_eq!((rate.next(0, BURST, now), rate.next(1, BURST, now)), (Next::Never, Next::Now));
    }
}
