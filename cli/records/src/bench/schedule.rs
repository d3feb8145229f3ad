//! When records are due. Pure: a moment is the time since the start.
//!
//! The times depend on nothing but the rate. A slow cluster does not move them, so the latency of a record that had to
//! wait for its turn includes the wait (no "coordinated omission").

use std::num::NonZeroU64;
use std::time::Duration;

const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// The records of one producer among several that take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    /// Records per second of all producers together; `None` for as many as possible.
    pub(super) rate: Option<NonZeroU64>,
    /// Records of all producers together; `None` for no end.
    pub(super) records: Option<u64>,
    /// When to end, whether or not all records were sent.
    pub(super) until: Option<Duration>,
    /// Number of producers.
    pub(super) producers: u64,
    /// This one, counted from 0.
    pub(super) producer: u64,
}

/// How batches are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Batching {
    /// Records in a full batch.
    pub(super) records: u64,
    /// `linger.ms`: how long the first record of a batch waits for others.
    pub(super) linger: Duration,
}

/// The next action of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Send this many records.
    Send(u64),
    /// Do nothing until then.
    Wait(Duration),
    /// Everything was sent, or the time is over.
    End,
}

impl Schedule {
    /// The step of a producer that has sent `sent` records.
    pub(super) fn step(&self, sent: u64, now: Duration, batching: Batching) -> Step {
        let left = self.total().saturating_sub(sent);
        let full = batching.records.min(left);
        let is_over = self.until.is_some_and(|until| now >= until);
        // Records that are due at the very end may take one more batch.
        if left == 0 || (is_over && (self.rate.is_none() || left > batching.records)) {
            return Step::End;
        }
        if self.rate.is_none() {
            return Step::Send(full);
        }
        let due = self.due_by(now).saturating_sub(sent).min(full);
        let closes = (self.due(sent) + batching.linger).min(self.due(sent + full - 1));
        if due == full || now >= closes { Step::Send(due.max(1)) } else { Step::Wait(closes) }
    }

    /// When a record of this producer is due. Without a rate that is at once.
    pub(super) fn due(&self, record: u64) -> Duration {
        let Some(rate) = self.rate else { return Duration::ZERO };
        let turn = u128::from(record) * u128::from(self.producers) + u128::from(self.producer);
        let nanos = (turn * NANOS_PER_SECOND).div_ceil(u128::from(rate.get()));
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }

    /// Number of this producer's records that are due by `now`.
    fn due_by(&self, now: Duration) -> u64 {
        let Some(rate) = self.rate else { return u64::MAX };
        let turns = now.as_nanos() * u128::from(rate.get()) / NANOS_PER_SECOND + 1;
        self.share(u64::try_from(turns).unwrap_or(u64::MAX))
    }

    /// Number of records that this producer has to send.
    pub(super) fn total(&self) -> u64 {
        self.records.map_or(u64::MAX, |records| self.share(records))
    }

    /// This producer's part of the first `records` records.
    fn share(&self, records: u64) -> u64 {
        records.saturating_sub(self.producer).div_ceil(self.producers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn schedule(rate: u64, records: Option<u64>, producer: u64) -> Schedule {
        Schedule { rate: NonZeroU64::new(rate), records, until: None, producers: 2, producer }
    }

    fn batching(records: u64, linger: Duration) -> Batching {
        Batching { records, linger }
    }

    #[test]
    fn producers_take_turns() {
        let due = |producer, record| schedule(1000, None, producer).due(record);
        assert_eq!([due(0, 0), due(1, 0), due(0, 1), due(1, 1)], [0, 1, 2, 3].map(|ms| ms * MS));
        assert_eq!([0, 1].map(|producer| schedule(0, Some(5), producer).total()), [3, 2]);
    }

    #[test]
    fn a_record_is_sent_when_it_is_due_and_waits_for_others_as_long_as_it_may() {
        let schedule = schedule(1000, None, 0);
        assert_eq!(schedule.step(1, MS, batching(10, Duration::ZERO)), Step::Wait(2 * MS));
        assert_eq!(schedule.step(1, 2 * MS, batching(10, Duration::ZERO)), Step::Send(1));
        assert_eq!(schedule.step(1, 2 * MS, batching(10, 5 * MS)), Step::Wait(7 * MS));
        assert_eq!(schedule.step(1, 7 * MS, batching(10, 5 * MS)), Step::Send(3));
        assert_eq!(schedule.step(1, 2 * MS, batching(2, 5 * MS)), Step::Wait(4 * MS), "a full batch does not wait");
    }

    #[test]
    fn what_was_held_up_is_sent_in_full_batches() {
        let schedule = schedule(1000, Some(1000), 0);
        assert_eq!(schedule.step(0, 100 * MS, batching(10, Duration::ZERO)), Step::Send(10));
        assert_eq!(schedule.step(495, 2000 * MS, batching(10, Duration::ZERO)), Step::Send(5));
        assert_eq!(schedule.step(500, 2000 * MS, batching(10, Duration::ZERO)), Step::End);
    }

    #[test]
    fn the_end_cuts_off_what_is_late_but_not_the_last_batch() {
        let late = Schedule { until: Some(100 * MS), ..schedule(1000, Some(100), 0) };
        assert_eq!(late.step(20, 101 * MS, batching(10, Duration::ZERO)), Step::End);
        assert_eq!(late.step(45, 101 * MS, batching(10, Duration::ZERO)), Step::Send(5));
        let fast = Schedule { until: Some(100 * MS), ..schedule(0, None, 0) };
        assert_eq!([99, 100].map(|ms| fast.step(7, ms * MS, batching(10, MS))), [Step::Send(10), Step::End]);
    }
}
