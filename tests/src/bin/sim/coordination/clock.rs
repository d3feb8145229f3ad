//! A machine's clocks, as its coordinator reads them.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use weir_coordinator::clock::{Clock, Now};

/// Wall-clock time at which this world begins.
pub(crate) const WALL_MS: i64 = 1_700_000_000_000;

/// The clocks as they were when the broker last did something.
#[derive(Clone, Default)]
pub(crate) struct MachineClock(Arc<Times>);

#[derive(Default)]
struct Times {
    monotonic_ms: AtomicI64,
    /// Milliseconds by which the time of day was changed.
    set_by_ms: AtomicI64,
}

impl MachineClock {
    pub(crate) fn advance_to(&self, now_ms: i64) {
        self.0.monotonic_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(crate) fn set_time_of_day(&self, by_ms: i64) {
        self.0.set_by_ms.store(by_ms, Ordering::Relaxed);
    }
}

impl Clock for MachineClock {
    fn now(&self) -> Now {
        let monotonic_ms = self.0.monotonic_ms.load(Ordering::Relaxed);
        Now { monotonic_ms, wall_ms: WALL_MS + monotonic_ms + self.0.set_by_ms.load(Ordering::Relaxed) }
    }
}
