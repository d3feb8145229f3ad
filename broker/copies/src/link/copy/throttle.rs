//! This broker's share of a link's rate. It follows from the partitions that the broker leads, so the shares of all brokers
//! add up to the rate without a message between them.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// An answer holds at most the bytes of this part of a second, or one batch.
const ANSWERS_PER_SECOND: u64 = 5;

/// Spaces the fetches of all fetchers of one link.
#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<Option<Limit>>);

#[derive(Debug)]
struct Limit {
    bytes_per_second: u64,
    /// The time at which all fetched bytes are paid for.
    free_at: Instant,
}

impl Throttle {
    /// Sets the link's rate, of whose `total` partitions this broker leads `own`.
    pub(super) fn set_share(&self, rate: Option<u64>, own: usize, total: usize) {
        let share = rate.map(|rate| ((u128::from(rate) * own as u128 / total.max(1) as u128) as u64).max(1));
        let (mut limit, now) = (self.0.lock(), Instant::now());
        *limit = share.map(|bytes_per_second| {
            // The bytes that are owed are paid for at the new rate.
            let owed =
                limit.as_ref().map_or(0.0, |old| (old.free_at - now).as_secs_f64() * old.bytes_per_second as f64);
            Limit { bytes_per_second, free_at: now + Duration::from_secs_f64(owed / bytes_per_second as f64) }
        });
    }

    /// The time until the next fetch.
    pub(super) fn delay(&self) -> Duration {
        self.0.lock().as_ref().map_or(Duration::ZERO, |limit| limit.free_at - Instant::now())
    }

    /// The most bytes that a fetch asks for, if that is less than `usual`.
    pub(super) fn max_bytes(&self, usual: i32) -> i32 {
        let limited = self.0.lock().as_ref().map(|limit| (limit.bytes_per_second / ANSWERS_PER_SECOND).max(1));
        limited.and_then(|bytes| i32::try_from(bytes).ok()).map_or(usual, |bytes| bytes.min(usual))
    }

    /// Pays for the bytes of a fetch that was `sent` at that time.
    pub(super) fn charge(&self, bytes: usize, sent: Instant) {
        if let Some(limit) = &mut *self.0.lock() {
            limit.free_at =
                limit.free_at.max(sent) + Duration::from_secs_f64(bytes as f64 / limit.bytes_per_second as f64);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_gets_the_share_of_its_partitions_and_a_higher_rate_shortens_its_wait() {
        let throttle = Throttle::default();
        let seconds = || throttle.delay().as_secs_f64().round();
        throttle.set_share(Some(3_000), 1, 3);
        throttle.charge(100_000, Instant::now());
        assert_eq!((seconds(), throttle.max_bytes(1 << 20)), (100.0, 200));
        throttle.set_share(Some(30_000), 1, 3);
        assert_eq!(seconds(), 10.0);
        throttle.set_share(None, 1, 3);
        assert_eq!((seconds(), throttle.max_bytes(1 << 20)), (0.0, 1 << 20));
    }
}
