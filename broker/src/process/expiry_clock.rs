//! The clock by which records, offsets and backups expire. No single wrong wall clock moves it ahead.
//!
//! It runs with the monotonic clock from the last time that was trusted. `broker/undo` sets that time: to the median of the
//! brokers' clocks, or on a lone broker to its own, once a jump is stored as a change that can be undone.

use std::time::Instant;

use parking_lot::Mutex;
use weir_controller::image::MetadataImage;
use weir_protocol::clock::now_ms;

/// A wall clock that is this far from the trusted time is wrong. Any time service stays far below that.
const MAX_ERROR_MS: i64 = 60_000;

/// The trusted time of a node.
#[derive(Debug)]
pub struct ExpiryClock(Mutex<Anchor>);

#[derive(Clone, Copy, Debug)]
struct Anchor {
    at: Instant,
    trusted_ms: i64,
    /// `None` until the time is set in this process. Before that, it is only known not to be ahead.
    source: Option<Source>,
    /// A step of the wall clock since then, which no other broker could confirm or refute.
    tolerated_ms: i64,
}

/// The clocks from which the trusted time was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// The wall clock of this broker, which is the only one in its cluster.
    Own,
    /// The median of the wall clocks of the brokers that have answered.
    Median,
}

impl ExpiryClock {
    /// A clock that continues from the last time at which the node is known to have run.
    pub fn since(last_run_ms: Option<i64>) -> Self {
        let trusted_ms = now_ms().min(last_run_ms.unwrap_or(i64::MAX));
        Self(Mutex::new(Anchor { at: Instant::now(), trusted_ms, source: None, tolerated_ms: 0 }))
    }

    /// The time by which data are removed.
    pub fn expiry_ms(&self, image: &MetadataImage) -> i64 {
        let visible_ms = self.visible_ms();
        visible_ms.saturating_sub(image.undo().skipped_ms(visible_ms))
    }

    /// The time by which records expire for clients.
    pub(crate) fn visible_ms(&self) -> i64 {
        self.trusted_ms().min(now_ms())
    }

    pub(crate) fn trusted_ms(&self) -> i64 {
        let Anchor { at, trusted_ms, .. } = *self.0.lock();
        trusted_ms.saturating_add(at.elapsed().as_millis() as i64)
    }

    /// The time by which the wall clock is ahead of the trusted one. `None` until that is set.
    pub(crate) fn ahead_ms(&self) -> Option<i64> {
        self.source().map(|_| now_ms().saturating_sub(self.trusted_ms()))
    }

    pub(crate) fn source(&self) -> Option<Source> {
        self.0.lock().source
    }

    /// Whether the wall clock is far from the trusted time.
    pub(crate) fn is_off(&self) -> bool {
        self.ahead_ms().is_some_and(|ahead_ms| ahead_ms.saturating_abs() > MAX_ERROR_MS)
    }

    /// Whether the wall clock is known to be wrong, or has just jumped.
    pub fn is_wrong(&self) -> bool {
        self.is_off() && self.step_ms().saturating_abs() > MAX_ERROR_MS
    }

    /// The time by which the wall clock has stepped ahead since the trusted time was set, or a step was tolerated.
    pub(crate) fn step_ms(&self) -> i64 {
        let tolerated_ms = self.0.lock().tolerated_ms;
        now_ms().saturating_sub(self.trusted_ms()).saturating_sub(tolerated_ms)
    }

    /// Accepts a step of the wall clock until the time is set again. The trusted time stays, so nothing expires by it.
    pub(crate) fn tolerate(&self, step_ms: i64) {
        let mut anchor = self.0.lock();
        anchor.tolerated_ms = anchor.tolerated_ms.saturating_add(step_ms);
    }

    pub(crate) fn set(&self, trusted_ms: i64, source: Source) {
        *self.0.lock() = Anchor { at: Instant::now(), trusted_ms, source: Some(source), tolerated_ms: 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEEK_MS: i64 = 7 * 86_400_000;

    #[test]
    fn a_tolerated_step_is_not_wrong_and_expires_nothing_until_other_clocks_refute_it() {
        let clock = ExpiryClock::since(None);
        clock.set(now_ms() - WEEK_MS, Source::Median);
        assert!(clock.is_wrong());

        clock.tolerate(clock.step_ms());
        assert!(!clock.is_wrong() && clock.is_off());
        assert!(clock.expiry_ms(&MetadataImage::default()) < now_ms() - WEEK_MS / 2);

        clock.set(now_ms() - WEEK_MS, Source::Median);
        assert!(clock.is_wrong());
    }
}
