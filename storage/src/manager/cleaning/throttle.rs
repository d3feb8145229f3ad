//! Limits the rate at which all cleaner threads together read and write.
//!
//! Pure: the caller passes the time, and sleeps. The pauses follow each buffer, so the disk is never busy for long and
//! then idle for as long.

use std::time::{Duration, Instant};

/// The longest pause. A thread that has to wait longer asks again, so that it notices a higher rate, or its end.
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

/// The bytes that were spent, and the time that has paid for them.
#[derive(Debug, Default)]
pub(super) struct Throttle {
    /// Bytes that the rate has not allowed yet.
    owed_bytes: f64,
    asked_at: Option<Instant>,
}

impl Throttle {
    /// Notes that a thread is about to read or write this many bytes.
    pub(super) fn spend(&mut self, bytes: usize) {
        self.owed_bytes += bytes as f64;
    }

    /// The time for which the threads must sleep before they ask again; zero if they may go on.
    pub(super) fn pause(&mut self, bytes_per_second: f64, now: Instant) -> Duration {
        let since = self.asked_at.replace(now).map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
        self.owed_bytes = (self.owed_bytes - since.as_secs_f64() * bytes_per_second).max(0.0);
        let seconds = self.owed_bytes / bytes_per_second;
        // A rate of 0 takes for ever, and one that is no number or negative sets no limit.
        if seconds > 0.0 { Duration::from_secs_f64(seconds.min(LONGEST_PAUSE.as_secs_f64())) } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// The time that it takes to spend so many buffers of 1 MiB, and the longest time without any.
    fn spend(throttle: &mut Throttle, buffers: usize, bytes_per_second: f64, start: Instant) -> (Duration, Duration) {
        let (mut now, mut longest) = (start, Duration::ZERO);
        for _ in 0..buffers {
            let began = now;
            throttle.spend(MIB);
            loop {
                let pause = throttle.pause(bytes_per_second, now);
                if pause.is_zero() {
                    break;
                }
                assert!(pause <= LONGEST_PAUSE);
                // A clock of the operating system has whole nanoseconds.
                now += pause + Duration::from_nanos(1);
            }
            longest = longest.max(now - began);
        }
        (now - start, longest)
    }

    #[test]
    fn bytes_take_the_time_that_the_rate_gives_them_evenly() {
        let (took, longest) = spend(&mut Throttle::default(), 100, 10.0 * MIB as f64, Instant::now());
        assert!(took.abs_diff(Duration::from_secs(10)) < Duration::from_millis(1), "{took:?}");
        assert!(longest < Duration::from_millis(101), "{longest:?}");
    }

    #[test]
    fn time_without_work_allows_no_burst() {
        let (mut throttle, start) = (Throttle::default(), Instant::now());
        spend(&mut throttle, 1, MIB as f64, start);
        let (took, _) = spend(&mut throttle, 5, MIB as f64, start + Duration::from_secs(3600));
        assert!(took >= Duration::from_secs(4), "{took:?}");
    }

    #[test]
    fn a_higher_rate_holds_for_what_was_spent_before() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        throttle.spend(MIB);
        assert_eq!(throttle.pause(1.0, now), LONGEST_PAUSE);
        assert_eq!(throttle.pause(f64::MAX, now + LONGEST_PAUSE), Duration::ZERO);
    }

    #[test]
    fn rates_that_make_no_sense_do_no_harm() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        for (rate, pause) in [(0.0, LONGEST_PAUSE), (-1.0, Duration::ZERO), (f64::NAN, Duration::ZERO)] {
            throttle.spend(MIB);
            assert_eq!(throttle.pause(rate, now), pause, "{rate}");
        }
    }
}
