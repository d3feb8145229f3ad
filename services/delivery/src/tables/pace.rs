//! The time of the next flush. Pure.
//!
//! The interval counts from the last flush. So the first records after a quiet time are committed at once, and so is the end
//! of a catch-up.

use std::time::Duration;

use tokio::time::Instant;

/// The wait for the rest of a burst, which would otherwise come a whole interval after its first record.
const LINGER: Duration = Duration::from_millis(200);
/// The time that a due flush gives the reader to reach the end of all partitions.
const PATIENCE: Duration = Duration::from_millis(500);

pub(super) struct Pace {
    interval: Duration,
    interval_ends: Instant,
    /// Whether the last flush left records unread.
    was_behind: bool,
    /// The arrival of the oldest buffered record.
    oldest: Option<Instant>,
}

impl Pace {
    pub(super) fn new(now: Instant, interval: Duration) -> Self {
        Self { interval, interval_ends: now, was_behind: false, oldest: None }
    }

    pub(super) fn on_records(&mut self, now: Instant) {
        self.oldest.get_or_insert(now);
    }

    pub(super) fn on_flush(&mut self, now: Instant, is_at_end: bool) {
        (self.interval_ends, self.was_behind, self.oldest) = (now + self.interval, !is_at_end, None);
    }

    /// `None` while nothing is buffered.
    pub(super) fn deadline(&self, is_at_end: bool) -> Option<Instant> {
        let earliest = self.oldest? + LINGER;
        Some(if !is_at_end {
            earliest.max(self.interval_ends) + PATIENCE
        } else if self.was_behind {
            earliest
        } else {
            earliest.max(self.interval_ends)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_steady_stream_waits_for_the_interval() {
        let (start, minute) = (Instant::now(), Duration::from_secs(60));
        let wait = |was_at_end, arrival, is_at_end| {
            let mut pace = Pace::new(start, minute);
            pace.on_flush(start, was_at_end);
            assert_eq!(pace.deadline(is_at_end), None);
            pace.on_records(arrival);
            pace.on_records(arrival + LINGER);
            pace.deadline(is_at_end).unwrap() - arrival
        };
        assert_eq!(wait(true, start, true), minute);
        assert_eq!(wait(false, start, false), minute + PATIENCE);
        assert_eq!(wait(false, start, true), LINGER);
        assert_eq!(wait(true, start + minute, true), LINGER);
    }
}
