//! A leader's view of one follower: its log end offset, and the time when it was last caught up.
//!
//! ```text
//!  fetch at the leader's end             -> caught up now
//!  fetch at or past the end of last time -> caught up when it fetched last time
//! ```
//!
//! A follower that keeps fetching under constant load never reaches the leader's end. It still counts as in sync while
//! each of its fetches reaches the leader's end at the time of its previous fetch (KAFKA-2213, Kafka's
//! `Replica.updateFetchStateOrThrow`).

use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset};

use super::pulse::Pulse;

/// The most log ends that are kept for a delayed follower, and the least time between two of them.
const MAX_GOALS: usize = 64;
const GOAL_SPACING_MS: i64 = 50;

/// The number of a broker's roll call (`partition/roll_call.rs`). They rise, over all its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RollCall(pub u64);

impl RollCall {
    /// Before the first.
    pub const NONE: Self = Self(0);
}

/// The fields of a fetch that describe its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    /// The follower's broker id.
    pub broker: BrokerId,
    /// The follower's broker epoch (KIP-903), or -1 if the request has none.
    pub broker_epoch: BrokerEpoch,
    /// The leader epoch that the follower knows.
    pub current_leader_epoch: LeaderEpoch,
    /// The follower's log end offset.
    pub fetch_offset: Offset,
    /// The epoch of its last record, or -1.
    pub last_fetched_epoch: LeaderEpoch,
    /// The follower's log start offset.
    pub log_start_offset: Offset,
    /// Whether the follower has room for records.
    pub takes_records: bool,
    /// The last roll call that the fetch is known to have been sent after.
    pub sent_after: RollCall,
}

/// A fetch from an earlier process of the broker. It says nothing about the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("broker {broker} fetched in its epoch {fetched}, but is known in epoch {known}")]
pub struct StaleFetch {
    /// The broker.
    pub broker: BrokerId,
    /// The epoch of the fetch.
    pub fetched: BrokerEpoch,
    /// The epoch of an earlier fetch.
    pub known: BrokerEpoch,
}

/// A follower, as its leader sees it since this leader's epoch began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowerProgress {
    broker: BrokerId,
    broker_epoch: BrokerEpoch,
    /// Whether the follower may join the ISR, by the metadata.
    is_eligible: bool,
    log_end_offset: Option<Offset>,
    log_start_offset: Offset,
    last_fetch_ms: i64,
    /// Whether the follower had room for records at its last fetch.
    takes_records: bool,
    /// The leader's log end offset at the follower's last fetch.
    seen_end: Offset,
    /// Whether it gets the records for its last fetch with a delay.
    is_delayed: bool,
    /// For a delayed follower: the earlier ends of the leader's log that it has yet to reach, with their times.
    goals: Vec<(Offset, i64)>,
    last_caught_up_ms: i64,
    answered: RollCall,
    /// While the follower has the whole log: the session whose requests repeat its last fetch.
    pulse: Option<Pulse>,
}

impl FollowerProgress {
    /// A follower that has not fetched in this epoch. One that was in sync when the epoch began keeps that status for
    /// the allowed lag after `now_ms`.
    pub(super) fn new(broker: BrokerId, was_in_sync: bool, now_ms: i64) -> Self {
        Self {
            broker,
            broker_epoch: BrokerEpoch::NONE,
            is_eligible: false,
            log_end_offset: None,
            log_start_offset: Offset::NONE,
            last_fetch_ms: i64::MIN,
            takes_records: true,
            seen_end: Offset::NONE,
            is_delayed: false,
            goals: Vec::new(),
            last_caught_up_ms: if was_in_sync { now_ms } else { i64::MIN },
            answered: RollCall::NONE,
            pulse: None,
        }
    }

    /// The follower's broker id.
    pub fn broker(&self) -> BrokerId {
        self.broker
    }

    /// The broker epoch of the last fetch, or -1.
    pub fn broker_epoch(&self) -> BrokerEpoch {
        self.broker_epoch
    }

    /// Whether the follower may join the ISR, by the metadata: its fetches carry the registered broker epoch, and it is
    /// unfenced and not shutting down (KIP-841, KIP-903).
    pub fn is_eligible(&self) -> bool {
        self.is_eligible
    }

    pub(super) fn set_eligible(&mut self, is_eligible: bool) {
        self.is_eligible = is_eligible;
    }

    /// The follower's log end offset, once it has fetched in this epoch.
    pub fn log_end_offset(&self) -> Option<Offset> {
        self.log_end_offset
    }

    /// The follower's log start offset, or -1.
    pub fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// The time when the follower last had the whole log.
    pub fn last_caught_up_ms(&self) -> i64 {
        self.last_caught_up_ms.max(self.last_beat_ms())
    }

    /// The time of the follower's last fetch.
    pub fn last_fetch_ms(&self) -> i64 {
        self.last_fetch_ms.max(self.last_beat_ms())
    }

    fn last_beat_ms(&self) -> i64 {
        self.pulse.as_ref().map_or(i64::MIN, Pulse::last_ms)
    }

    /// The last roll call after which the follower has sent a fetch.
    pub fn answered(&self) -> RollCall {
        self.answered
    }

    pub(super) fn on_fetch(
        &mut self,
        now_ms: i64,
        fetch: &FollowerFetch,
        leader_end: Offset,
    ) -> Result<(), StaleFetch> {
        if fetch.broker_epoch != BrokerEpoch::NONE && fetch.broker_epoch < self.broker_epoch {
            return Err(StaleFetch { broker: self.broker, fetched: fetch.broker_epoch, known: self.broker_epoch });
        }
        if fetch.fetch_offset >= leader_end {
            self.last_caught_up_ms = self.last_caught_up_ms.max(now_ms);
        } else if self.log_end_offset.is_some() && fetch.fetch_offset >= self.seen_end {
            self.last_caught_up_ms = self.last_caught_up_ms.max(self.last_fetch_ms);
        }
        self.broker_epoch = fetch.broker_epoch;
        self.log_end_offset = Some(fetch.fetch_offset);
        self.log_start_offset = fetch.log_start_offset;
        self.last_fetch_ms = now_ms;
        self.takes_records = fetch.takes_records;
        self.seen_end = leader_end;
        self.is_delayed = false;
        self.answered = self.answered.max(fetch.sent_after);
        Ok(())
    }

    /// Notes the session of the last fetch.
    pub(super) fn on_session(&mut self, pulse: &Pulse) {
        // This fetch may be a late one of an abandoned session. The other session must then correct it.
        if let Some(other) = self.take_pulse().filter(|other| other != pulse) {
            other.stop();
        }
        self.pulse = (self.log_end_offset == Some(self.seen_end)).then(|| pulse.clone());
    }

    pub(super) fn has_pulse(&self, pulse: &Pulse) -> bool {
        self.pulse.as_ref() == Some(pulse)
    }

    /// Keeps the beats so far, and ignores later ones.
    pub(super) fn take_pulse(&mut self) -> Option<Pulse> {
        (self.last_fetch_ms, self.last_caught_up_ms) = (self.last_fetch_ms(), self.last_caught_up_ms());
        self.pulse.take()
    }

    /// Judges the last fetch as that of a follower that gets its records with a delay. Under steady load such a follower
    /// is always behind, so it may take several fetches to reach an end that the leader's log has had.
    pub(super) fn on_delayed_fetch(&mut self) {
        self.is_delayed = true;
        debug_assert!(self.goals.is_sorted_by_key(|(end, _)| *end), "the goals rise with the leader's log");
        let reached = self.goals.partition_point(|(end, _)| self.log_end_offset >= Some(*end));
        for (_, at_ms) in self.goals.drain(..reached) {
            self.last_caught_up_ms = self.last_caught_up_ms.max(at_ms);
        }
        let is_due = self.goals.last().is_none_or(|(_, at_ms)| self.last_fetch_ms - at_ms >= GOAL_SPACING_MS);
        if is_due && self.goals.len() < MAX_GOALS {
            self.goals.push((self.seen_end, self.last_fetch_ms));
        }
    }

    /// Whether the follower has the whole log, or had it no longer than `max_lag_ms` ago. A follower without room is
    /// given no such time: it will not get closer.
    ///
    /// A delayed follower must also keep fetching. It may pass writes on, and if it cannot reach this leader, neither can
    /// the writes that would show it to be behind.
    pub(super) fn is_caught_up(&self, now_ms: i64, leader_end: Offset, max_lag_ms: i64) -> bool {
        if self.log_end_offset == Some(leader_end) {
            !self.is_delayed || !self.is_late(now_ms, max_lag_ms)
        } else {
            self.takes_records && !self.is_late(now_ms, max_lag_ms)
        }
    }

    /// Whether no fetch has shown for `max_lag_ms` that the follower has the whole log.
    pub(super) fn is_late(&self, now_ms: i64, max_lag_ms: i64) -> bool {
        now_ms.saturating_sub(self.last_caught_up_ms()) > max_lag_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_LAG_MS: i64 = 3_000;

    fn fetch(offset: i64) -> FollowerFetch {
        FollowerFetch {
            broker: BrokerId(2),
            broker_epoch: BrokerEpoch(7),
            current_leader_epoch: LeaderEpoch(5),
            fetch_offset: Offset(offset),
            last_fetched_epoch: LeaderEpoch(4),
            log_start_offset: Offset(3),
            takes_records: true,
            sent_after: RollCall::NONE,
        }
    }

    #[test]
    fn a_follower_that_was_in_sync_has_the_lag_that_is_allowed_to_show_itself() {
        let new = FollowerProgress::new(BrokerId(2), true, 500);
        assert!(new.is_caught_up(500 + MAX_LAG_MS, Offset(100), MAX_LAG_MS));
        assert!(!new.is_caught_up(501 + MAX_LAG_MS, Offset(100), MAX_LAG_MS));
        assert!(!FollowerProgress::new(BrokerId(2), false, 500).is_caught_up(500, Offset(100), MAX_LAG_MS));
    }

    #[test]
    fn a_fetch_tells_how_far_the_follower_is() {
        let mut follower = FollowerProgress::new(BrokerId(2), true, 0);
        assert_eq!((follower.log_end_offset(), follower.log_start_offset()), (None, Offset::NONE));
        follower.on_fetch(40, &fetch(90), Offset(100)).expect("a fetch of this life");
        assert_eq!((follower.log_end_offset(), follower.log_start_offset()), (Some(Offset(90)), Offset(3)));
        assert_eq!((follower.last_fetch_ms(), follower.last_caught_up_ms()), (40, 0));
        assert_eq!((follower.broker(), follower.broker_epoch()), (BrokerId(2), BrokerEpoch(7)));
    }

    /// KAFKA-2213.
    #[test]
    fn a_fetch_that_reaches_what_the_last_one_could_have_seen_was_caught_up_then() {
        let mut follower = FollowerProgress::new(BrokerId(2), false, 0);
        follower.on_fetch(10, &fetch(90), Offset(100)).expect("a fetch of this life");
        assert_eq!(follower.last_caught_up_ms(), i64::MIN, "nothing was seen before the first fetch");
        follower.on_fetch(20, &fetch(99), Offset(110)).expect("a fetch of this life");
        assert_eq!(follower.last_caught_up_ms(), i64::MIN, "one record short");
        follower.on_fetch(30, &fetch(110), Offset(120)).expect("a fetch of this life");
        assert_eq!(follower.last_caught_up_ms(), 20);
        follower.on_fetch(40, &fetch(120), Offset(120)).expect("a fetch of this life");
        assert_eq!(follower.last_caught_up_ms(), 40);
    }

    #[test]
    fn a_delayed_follower_is_in_sync_while_it_keeps_its_distance_and_not_if_it_falls_back() {
        let is_in_sync = |records_per_fetch: i64| {
            let mut follower = FollowerProgress::new(BrokerId(2), true, 0);
            (0..100).all(|round| {
                let leader_end = Offset(round * 10 + 15);
                follower.on_fetch(round * 250, &fetch(round * records_per_fetch), leader_end).unwrap();
                follower.on_delayed_fetch();
                follower.is_caught_up(round * 250, leader_end, MAX_LAG_MS)
            })
        };
        assert_eq!([is_in_sync(10), is_in_sync(8)], [true, false]);
    }

    #[test]
    fn a_delayed_follower_may_lag_by_more_than_half_of_the_allowed_time() {
        let mut follower = FollowerProgress::new(BrokerId(2), true, 0);
        for round in 0..20 {
            assert!(!follower.is_late(round * 650, MAX_LAG_MS), "before fetch {round}");
            follower.on_fetch(round * 650, &fetch(round), Offset(round + 3)).unwrap();
            follower.on_delayed_fetch();
        }
    }

    #[test]
    fn a_delayed_follower_with_the_whole_log_is_in_sync_only_while_it_fetches() {
        let is_in_sync = |follower: &FollowerProgress, now_ms| follower.is_caught_up(now_ms, Offset(100), MAX_LAG_MS);
        let mut follower = FollowerProgress::new(BrokerId(2), true, 0);
        let pulse = Pulse::default();
        follower.on_fetch(10, &fetch(100), Offset(100)).unwrap();
        follower.on_session(&pulse);
        follower.on_delayed_fetch();
        pulse.beat(5_000);
        assert!(is_in_sync(&follower, 5_000 + MAX_LAG_MS));
        assert!(!is_in_sync(&follower, 5_001 + MAX_LAG_MS));
        follower.on_fetch(9_000, &fetch(100), Offset(100)).unwrap();
        assert!(is_in_sync(&follower, 60_000), "the topic is direct again");
    }

    #[test]
    fn a_follower_without_room_is_caught_up_only_while_it_has_the_whole_log() {
        let mut follower = FollowerProgress::new(BrokerId(2), true, 0);
        let full = FollowerFetch { takes_records: false, ..fetch(100) };
        follower.on_fetch(10, &full, Offset(100)).expect("a fetch of this life");
        assert!(follower.is_caught_up(10_000, Offset(100), MAX_LAG_MS));
        assert!(!follower.is_caught_up(11, Offset(101), MAX_LAG_MS), "it will not fetch this record");
        follower.on_fetch(12, &fetch(100), Offset(101)).expect("a fetch of this life");
        assert!(follower.is_caught_up(13, Offset(101), MAX_LAG_MS), "there is room again");
    }

    #[test]
    fn fetches_of_earlier_lives_are_refused_and_those_that_name_none_are_not() {
        let mut follower = FollowerProgress::new(BrokerId(2), true, 0);
        follower.on_fetch(10, &fetch(90), Offset(100)).expect("a fetch of this life");
        follower.on_fetch(20, &fetch(91), Offset(100)).expect("another one");
        let earlier = FollowerFetch { broker_epoch: BrokerEpoch(6), ..fetch(95) };
        let stale = StaleFetch { broker: BrokerId(2), fetched: BrokerEpoch(6), known: BrokerEpoch(7) };
        assert_eq!(follower.on_fetch(30, &earlier, Offset(100)), Err(stale));
        assert_eq!(follower.log_end_offset(), Some(Offset(91)));
        let nameless = FollowerFetch { broker_epoch: BrokerEpoch::NONE, ..fetch(96) };
        assert_eq!(follower.on_fetch(40, &nameless, Offset(100)), Ok(()));
        assert_eq!(follower.log_end_offset(), Some(Offset(96)));
    }
}
