//! Exponential back-off between the attempts of an operation. Pure: the caller sleeps, and adds any jitter.

use std::time::Duration;

/// Pauses that double from a first one up to a longest one.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    last: Duration,
}

impl Backoff {
    /// A back-off that has not paused yet.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, last: Duration::ZERO }
    }

    /// Counts a failure, and returns the pause after it.
    pub fn next_pause(&mut self) -> Duration {
        self.last = self.last.saturating_mul(2).max(self.first).min(self.longest);
        self.last
    }

    /// The last pause; zero if nothing has failed since the start or the last reset.
    pub fn last_pause(&self) -> Duration {
        self.last
    }

    /// Makes the next pause the first one.
    pub fn reset(&mut self) {
        self.last = Duration::ZERO;
    }

    /// Makes every pause the longest one, until the next reset.
    pub fn skip_to_longest(&mut self) {
        self.last = self.longest;
    }

    /// The pause that follows this many earlier ones, for a caller that counts failures itself.
    pub fn pause_after(&self, earlier_pauses: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(earlier_pauses)).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn pauses_double_up_to_the_longest() {
        let mut backoff = Backoff::new(10 * MS, 50 * MS);
        let expected = [10, 20, 40, 50, 50].map(|ms| ms * MS);
        assert_eq!(expected.map(|_| backoff.next_pause()), expected);
        assert_eq!([0, 1, 2, 3, u32::MAX].map(|earlier| backoff.pause_after(earlier)), expected);
    }

    #[test]
    fn a_reset_ends_even_the_longest_pauses() {
        let mut backoff = Backoff::new(10 * MS, 50 * MS);
        backoff.skip_to_longest();
        assert_eq!(backoff.next_pause(), 50 * MS);
        backoff.reset();
        assert_eq!(backoff.last_pause(), Duration::ZERO);
        assert_eq!(backoff.next_pause(), 10 * MS);
    }
}
