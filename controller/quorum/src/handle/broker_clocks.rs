//! Differences between the clocks of the brokers and that of the active controller.
//!
//! A pure core; times are arguments. Brokers send their wall-clock time with each heartbeat. A broker with a wrong
//! clock writes wrong timestamps, and deletes records by them too early or too late; nothing else reveals that. The
//! difference is logged and displayed, and no decision depends on it. A heartbeat may be late, and a link that was
//! stalled delivers many late heartbeats at once. So a difference counts only after heartbeats have shown it for a while.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use weir_protocol::ids::BrokerId;

/// Largest difference that counts as none. Any time service stays far below it, and heartbeats are not late by as much.
const MAX_DIFFERENCE_MS: i64 = 5_000;

/// Heartbeats in a row that must agree before the log reports a change.
const MIN_AGREEING_HEARTBEATS: u32 = 3;

/// Least time between the arrivals of the first and the last of those heartbeats.
const MIN_AGREEING_TIME: Duration = Duration::from_secs(10);

/// Time for which the difference in a heartbeat is displayed.
const SHOWN_FOR: Duration = Duration::from_secs(60);

/// A change of a broker's clock that the log should report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockChange {
    /// The clock is ahead by this many milliseconds, or behind if the number is negative.
    Differs(i64),
    /// The clock is right again.
    Agrees,
}

#[derive(Debug)]
struct BrokerClock {
    heard: Instant,
    ahead_ms: i64,
    /// Heartbeats in a row that contradict `is_difference_logged`.
    contradictions: u32,
    /// Arrival of the first of those heartbeats.
    contradicted_since: Instant,
    /// Whether the log's last line on this clock says that it differs.
    is_difference_logged: bool,
}

/// Clock differences from heartbeats. The caller passes only those of registered brokers, which bounds the size.
#[derive(Debug, Default)]
pub(crate) struct BrokerClocks(BTreeMap<BrokerId, BrokerClock>);

impl BrokerClocks {
    /// Compares a broker's clock with this node's: a heartbeat was sent at `theirs_ms` by the broker's clock and
    /// received at `own_ms` by this node's. Returns a change that the log should report.
    pub(crate) fn on_heartbeat(
        &mut self,
        now: Instant,
        broker: BrokerId,
        theirs_ms: i64,
        own_ms: i64,
    ) -> Option<ClockChange> {
        self.0.retain(|_, clock| now.saturating_duration_since(clock.heard) < SHOWN_FOR);
        let ahead_ms = theirs_ms.saturating_sub(own_ms);
        let new = BrokerClock {
            heard: now,
            ahead_ms,
            contradictions: 0,
            contradicted_since: now,
            is_difference_logged: false,
        };
        let clock = self.0.entry(broker).or_insert(new);
        (clock.heard, clock.ahead_ms) = (now, ahead_ms);
        let differs = ahead_ms.saturating_abs() > MAX_DIFFERENCE_MS;
        if differs == clock.is_difference_logged {
            clock.contradictions = 0;
            return None;
        }
        if clock.contradictions == 0 {
            clock.contradicted_since = now;
        }
        clock.contradictions += 1;
        let lasted = now.saturating_duration_since(clock.contradicted_since);
        if clock.contradictions < MIN_AGREEING_HEARTBEATS || lasted < MIN_AGREEING_TIME {
            return None;
        }
        (clock.contradictions, clock.is_difference_logged) = (0, differs);
        Some(if differs { ClockChange::Differs(ahead_ms) } else { ClockChange::Agrees })
    }

    /// Milliseconds by which the clock of each recently heard broker is ahead.
    pub(crate) fn differences(&self, now: Instant) -> Vec<(BrokerId, i64)> {
        let lately = |clock: &BrokerClock| now.saturating_duration_since(clock.heard) < SHOWN_FOR;
        self.0.iter().filter(|(_, clock)| lately(clock)).map(|(broker, clock)| (*broker, clock.ahead_ms)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BROKER: BrokerId = BrokerId(4);
    const OWN_MS: i64 = 1_700_000_000_000;
    const HOUR_MS: i64 = 3_600_000;

    #[test]
    fn a_clock_that_is_an_hour_ahead_is_told_of_once_and_so_is_its_return() {
        let mut clocks = BrokerClocks::default();
        let mut now = Instant::now();
        let mut hear = |ahead_ms: i64| {
            now += MIN_AGREEING_TIME / 2;
            clocks.on_heartbeat(now, BROKER, OWN_MS + ahead_ms, OWN_MS)
        };
        let said: Vec<_> = (0..5).map(|_| hear(HOUR_MS)).collect();
        assert_eq!(said, [None, None, Some(ClockChange::Differs(HOUR_MS)), None, None]);
        let said: Vec<_> = (0..4).map(|_| hear(-3)).collect();
        assert_eq!(said, [None, None, Some(ClockChange::Agrees), None]);
        assert_eq!(clocks.differences(now), [(BROKER, -3)]);
    }

    #[test]
    fn a_heartbeat_that_is_late_says_nothing() {
        let (mut clocks, now) = (BrokerClocks::default(), Instant::now());
        for _ in 0..10 {
            assert_eq!(clocks.on_heartbeat(now, BROKER, OWN_MS - 20_000, OWN_MS), None);
            assert_eq!(clocks.on_heartbeat(now, BROKER, OWN_MS - 20, OWN_MS), None);
        }
    }

    #[test]
    fn heartbeats_that_a_stalled_link_delivers_together_say_nothing() {
        let mut clocks = BrokerClocks::default();
        let start = Instant::now();
        for stall in 1..4 {
            for late_ms in (0..16).rev().map(|place| place * 750) {
                let arrival = start + Duration::from_secs(12) * stall;
                assert_eq!(clocks.on_heartbeat(arrival, BROKER, OWN_MS - late_ms, OWN_MS), None);
            }
        }
    }

    #[test]
    fn a_broker_that_is_not_heard_any_more_is_not_shown() {
        let (mut clocks, now) = (BrokerClocks::default(), Instant::now());
        clocks.on_heartbeat(now, BROKER, OWN_MS, OWN_MS);
        assert!(clocks.differences(now + SHOWN_FOR).is_empty());
        clocks.on_heartbeat(now + SHOWN_FOR, BrokerId(5), OWN_MS, OWN_MS);
        assert_eq!(clocks.0.len(), 1);
    }
}
