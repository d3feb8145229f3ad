//! Tells a cleaner thread when to yield the processor.
//!
//! A thread that wakes on the cleaner's processor may wait for the end of the cleaner's time slice, whatever its
//! niceness: milliseconds, for a request that takes microseconds. So the cleaner yields often. But each yield costs it the
//! rest of its slice, and beside threads that never sleep it would hardly run. So a long absence is followed by a longer
//! time without yields.
//!
//! Pure: the caller passes the time, and yields.

use std::time::{Duration, Instant};

/// Time from one yield to the next.
const TURN: Duration = Duration::from_micros(50);

/// Absence from which the processor counts as busy.
const LONG_ABSENCE: Duration = Duration::from_millis(2);

/// The time without yields after a long absence, as a multiple of it.
const MAKE_UP_FACTOR: u32 = 10;

/// The longest time without yields.
const LONGEST_TURN: Duration = Duration::from_secs(1);

/// The time for which a thread keeps the processor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    end: Instant,
}

impl Turn {
    /// The turn of a thread that yielded at `left` and runs again at `now`.
    pub(super) fn after_absence(left: Instant, now: Instant) -> Self {
        let absence = now.saturating_duration_since(left);
        let length = if absence < LONG_ABSENCE { TURN } else { LONGEST_TURN.min(absence * MAKE_UP_FACTOR) };
        Self { end: now + length }
    }

    pub(super) fn is_over(self, now: Instant) -> bool {
        now >= self.end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_are_short_unless_a_yield_has_cost_much_time() {
        let (micros, millis) = (Duration::from_micros, Duration::from_millis);
        let cases = [(micros(0), TURN), (micros(300), TURN), (millis(20), millis(200)), (millis(60_000), LONGEST_TURN)];
        for (absence, length) in cases {
            let left = Instant::now();
            let (turn, end) = (Turn::after_absence(left, left + absence), left + absence + length);
            assert!(!turn.is_over(end - micros(1)) && turn.is_over(end), "{absence:?}");
        }
    }
}
