//! Decides whether a failed operation is tried again, and after which pause.
//!
//! Pauses double up to a maximum, give or take a fifth (KIP-144, KIP-580). Only errors that Kafka calls retriable are
//! repeated: `max_attempts` times or, if the caller set `retry_for`, for that time.

use weir_protocol::backoff::Backoff;

use crate::{ClientConfig, ClientError};
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

type Listener = dyn Fn(&ClientError, Duration) + Send + Sync;

/// Is told of each failure that is followed by another attempt, and for how long the operation has not succeeded.
#[derive(Clone)]
pub struct RetryListener(Arc<Listener>);

impl RetryListener {
    /// Calls `listener` on the task that tries again, so it must not wait.
    pub fn new(listener: impl Fn(&ClientError, Duration) + Send + Sync + 'static) -> Self {
        Self(Arc::new(listener))
    }
}

impl fmt::Debug for RetryListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RetryListener")
    }
}

/// One of the attempts of an operation.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attempt {
    /// Number of attempts before it.
    pub number: u32,
    /// Whether brokers may have carried out an earlier attempt, because its answer was lost.
    pub is_repetition: bool,
}

impl Attempt {
    /// The attempt that follows this one, which has failed.
    pub(crate) fn next(self, error: &ClientError) -> Self {
        Self { number: self.number + 1, is_repetition: self.is_repetition || error.is_outcome_unknown() }
    }
}

/// The failures in a row of one operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failures {
    count: u32,
    /// Number of failures at the end of the row that say that a topic is unknown.
    unknown_topic: u32,
    since: Instant,
}

impl Failures {
    /// None yet: the operation begins now, or has just succeeded.
    pub(crate) fn none(now: Instant) -> Self {
        Self { count: 0, unknown_topic: 0, since: now }
    }

    /// Counts a failure. Returns the pause before the next attempt, or the error that ends the operation.
    pub(crate) fn add(
        &mut self,
        config: &ClientConfig,
        now: Instant,
        error: ClientError,
    ) -> Result<Duration, ClientError> {
        let is_worth_another_attempt = error.is_retriable() || (self.count == 0 && is_silence(&error));
        if !is_worth_another_attempt {
            return Err(error);
        }
        self.count += 1;
        self.unknown_topic = if error.is_unknown_topic() { self.unknown_topic + 1 } else { 0 };
        let lasting = now.saturating_duration_since(self.since);
        let is_enough = match config.retry_for {
            Some(limit) if self.unknown_topic == 0 => lasting >= limit,
            // A topic that stays unknown was deleted, so no restart brings it back. A broker that has just restarted may
            // not know it yet.
            Some(_) => self.unknown_topic >= config.max_attempts,
            None => self.count >= config.max_attempts,
        };
        if is_enough {
            return Err(ClientError::RetriesExhausted { attempts: self.count, last: Arc::new(error) });
        }
        if let Some(RetryListener(listener)) = &config.on_retry {
            listener(&error, lasting);
        }
        Ok(pause(config, self.count))
    }
}

/// Whether an address that the cluster gives has never answered. It may be wrong, or its broker has just failed, and
/// another leads by the next attempt.
fn is_silence(error: &ClientError) -> bool {
    matches!(error, ClientError::ToldAddress { source, .. } if matches!(&**source, ClientError::ConnectTimeout { .. }))
}

/// The pause after this many failed attempts.
pub(crate) fn pause(config: &ClientConfig, failed_attempts: u32) -> Duration {
    // `RandomState` is the standard library's only source of random bits. Without them, clients that failed together
    // would also retry together.
    let random = RandomState::new().hash_one(failed_attempts);
    jittered(config.retry_backoff, config.retry_backoff_max, failed_attempts, random)
}

fn jittered(first: Duration, longest: Duration, failed_attempts: u32, random: u64) -> Duration {
    let doublings = failed_attempts.saturating_sub(1).min(16);
    let pause = Backoff::new(first, longest).pause_after(doublings);
    let percent = 80 + (random % 41) as u32;
    pause.saturating_mul(percent) / 100
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::BrokerId;

    use super::*;
    use crate::Address;

    #[test]
    fn pauses_double_up_to_the_longest_and_stray_by_a_fifth() {
        let ms = Duration::from_millis;
        let at = |failed, random| jittered(ms(100), ms(1000), failed, random);
        assert_eq!([1, 2, 3, 4, 5, 100].map(|failed| at(failed, 20)), [100, 200, 400, 800, 1000, 1000].map(ms));
        assert_eq!([at(1, 0), at(1, 40), at(9, 40)], [80, 120, 1200].map(ms));
    }

    fn no_broker() -> ClientError {
        ClientError::NoBroker { attempts: Vec::new() }
    }

    fn unknown_topic() -> ClientError {
        ClientError::UnknownTopicOrPartition { subject: "t".to_owned() }
    }

    #[test]
    fn attempts_end_by_their_number_or_by_their_time() {
        let start = Instant::now();
        let attempts = |config: &ClientConfig, error: fn() -> ClientError| {
            let mut failures = Failures::none(start);
            (0..1000)
                .take_while(|&second| failures.add(config, start + Duration::from_secs(second), error()).is_ok())
                .count()
        };
        let mut config = ClientConfig::new(Vec::new());
        config.max_attempts = 3;
        assert_eq!(attempts(&config, no_broker), 2);
        config.retry_for = Some(Duration::from_secs(60));
        assert_eq!((attempts(&config, no_broker), attempts(&config, unknown_topic)), (60, 2));
    }

    #[test]
    fn a_topic_may_be_unknown_for_a_moment_after_a_long_outage() {
        let mut config = ClientConfig::new(Vec::new());
        (config.max_attempts, config.retry_for) = (3, Some(Duration::from_secs(60)));
        let start = Instant::now();
        let mut failures = Failures::none(start);
        assert!((0..9).all(|_| failures.add(&config, start, no_broker()).is_ok()));
        let unknown = [(); 3].map(|()| failures.add(&config, start, unknown_topic()).is_ok());
        assert_eq!(unknown, [true, true, false]);
    }

    #[test]
    fn a_told_address_that_does_not_answer_has_a_second_chance() {
        let silent = || {
            let (address, timeout) = (Address::new("b", 1), Duration::from_secs(10));
            let source = Arc::new(ClientError::ConnectTimeout { address: address.clone(), timeout });
            ClientError::ToldAddress { broker: BrokerId(1), address, working: None, source }
        };
        let config = ClientConfig::new(Vec::new());
        let mut failures = Failures::none(Instant::now());
        let chances = [(); 2].map(|()| failures.add(&config, Instant::now(), silent()).is_ok());
        assert_eq!(chances, [true, false]);
    }

    #[test]
    fn each_repeated_failure_is_told_with_the_time_since_the_last_success() {
        let told = Arc::new(std::sync::Mutex::new(Vec::new()));
        let mut config = ClientConfig::new(Vec::new());
        config.max_attempts = 3;
        let listened = told.clone();
        config.on_retry = Some(RetryListener::new(move |_, lasting| listened.lock().unwrap().push(lasting.as_secs())));
        let start = Instant::now();
        let mut failures = Failures::none(start);
        for second in 0..3 {
            let _ = failures.add(&config, start + Duration::from_secs(second), no_broker());
        }
        assert_eq!(*told.lock().unwrap(), [0, 1]);
    }
}
