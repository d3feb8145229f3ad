//! The schedule on which a request is sent again after an error that may pass. Callers retry beyond it.
//!
//! A retry sends the same bytes, so it does not matter which attempt the store keeps. It also has the same signature, which
//! stores accept for 15 minutes.

use std::time::Duration;

use object_store::RetryConfig;

/// How long each request to a store is retried. Each page of a listing is a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retries {
    /// Twice, within a third of a second: for requests that a client or a user waits for.
    Quick,
    /// Seven times, over five to ten seconds: for background work, which a failure would set back.
    Patient,
}

impl Retries {
    /// The pause before a request is sent again; `None` to give it up. `elapsed` counts from its first attempt.
    pub(super) fn pause(self, earlier_retries: usize, elapsed: Duration) -> Option<Duration> {
        let pause_ms = *self.pauses_ms().get(earlier_retries)?;
        (elapsed < self.window(earlier_retries)).then(|| Duration::from_millis(fastrand::u64(pause_ms / 2..=pause_ms)))
    }

    /// The limits within which `object_store` requests the rest of a body that has broken off, if the ETag is unchanged. It
    /// retries nothing else, because the connector gives every error a kind that it takes for final.
    pub(super) fn of_bodies(self) -> RetryConfig {
        RetryConfig { max_retries: self.pauses_ms().len(), retry_timeout: self.window(0), ..RetryConfig::default() }
    }

    /// The longest pause before each retry. The real one is at least half of it.
    fn pauses_ms(self) -> &'static [u64] {
        match self {
            Self::Quick => &[40, 300],
            Self::Patient => &[100, 200, 400, 800, 1600, 3200, 3200],
        }
    }

    /// The time since the first attempt after which a failure is final.
    fn window(self, earlier_retries: usize) -> Duration {
        Duration::from_secs(match self {
            Self::Quick => 5,
            // A request that has run into its timeout is retried too.
            Self::Patient if earlier_retries == 0 => 300,
            Self::Patient => 15,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of attempts and the sum of the pauses, if each attempt fails after `attempt_s`.
    fn until_given_up(retries: Retries, attempt_s: u32) -> (u32, Duration) {
        let mut paused = Duration::ZERO;
        let mut attempts: u32 = 1;
        while let Some(pause) =
            retries.pause(attempts as usize - 1, paused + Duration::from_secs(u64::from(attempts * attempt_s)))
        {
            paused += pause;
            attempts += 1;
        }
        (attempts, paused)
    }

    #[test]
    fn quick_retries_end_within_a_third_of_a_second_and_patient_ones_within_ten() {
        let (attempts, paused) = until_given_up(Retries::Quick, 0);
        assert!(attempts == 3 && paused.as_millis() <= 340, "{attempts} {paused:?}");
        let (attempts, paused) = until_given_up(Retries::Patient, 0);
        assert!(attempts == 8 && (4750..10_000).contains(&paused.as_millis()), "{attempts} {paused:?}");
    }

    #[test]
    fn only_a_patient_request_is_retried_after_its_timeout_and_never_with_a_stale_signature() {
        assert_eq!(until_given_up(Retries::Quick, 10).0, 1);
        assert_eq!([10, 30, 600].map(|attempt_s| until_given_up(Retries::Patient, attempt_s).0), [2, 2, 1]);
    }
}
