//! Tells from the outcomes of renewals whether the record in progress is still locked. Pure.

use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;

/// A lock as its holder sees it.
#[derive(Debug)]
pub(super) struct Lock {
    duration: Duration,
    /// The time from which another consumer may have the record.
    pub(super) ends_at: Instant,
    /// The time of the earliest renewal that has no outcome yet.
    renewed_at: Option<Instant>,
}

impl Lock {
    pub(super) fn new(now: Instant, duration: Duration) -> Self {
        Self { duration, ends_at: now + duration, renewed_at: None }
    }

    pub(super) fn on_renewal(&mut self, now: Instant) {
        self.renewed_at.get_or_insert(now);
    }

    /// A renewal has its outcome. An error without a code is one of the connection.
    pub(super) fn on_outcome(&mut self, now: Instant, outcome: Result<(), Option<ErrorCode>>) {
        let renewed_at = self.renewed_at.take();
        self.ends_at = match outcome {
            // The time-out is that of the write. The leader has renewed the lock, which it keeps only in memory.
            Ok(()) | Err(Some(ErrorCode::RequestTimedOut)) => renewed_at.map_or(self.ends_at, |at| at + self.duration),
            // A group that allows no renewals has this code too, and its locks last until their end.
            Err(Some(ErrorCode::InvalidRecordState)) => self.ends_at,
            // The session or the leadership has ended, and all its locks with it.
            Err(_) => now,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_lasts_from_its_last_renewal_that_the_leader_took_and_ends_with_its_session() {
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let end_after = |outcome| {
            let mut lock = Lock::new(began, Duration::from_secs(30));
            lock.on_renewal(at(3));
            lock.on_renewal(at(6));
            lock.on_outcome(at(7), outcome);
            lock.ends_at
        };
        assert_eq!([Ok(()), Err(Some(ErrorCode::RequestTimedOut))].map(end_after), [at(33); 2]);
        assert_eq!(end_after(Err(Some(ErrorCode::InvalidRecordState))), at(30));
        assert_eq!([Err(None), Err(Some(ErrorCode::NotLeaderOrFollower))].map(end_after), [at(7); 2]);
    }
}
