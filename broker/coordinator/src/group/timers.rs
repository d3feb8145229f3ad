//! The deadlines of one shard, each with a name.
//!
//! A timer that is moved later keeps its place in the order until that place comes up. So a heartbeat, which moves a
//! session a little further every few seconds, costs one map update, and the first place may be early but never late.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

use ahash::RandomState;
use hashbrown::{Equivalent, HashMap};

use super::ids::{GroupId, MemberId};

/// The purpose of a deadline.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Timer {
    /// A member, joined or pending, has been silent for its session timeout.
    Session(GroupId, MemberId),
    /// A rebalance has waited long enough for members to rejoin.
    Join(GroupId),
    /// A generation has waited long enough for its members' SyncGroup.
    Sync(GroupId),
    /// A member of a consumer or streams group has had its rebalance timeout for a step of a rebalance.
    Step(GroupId, MemberId),
    /// The next check for expired offsets and groups.
    OffsetExpiry,
    /// A transaction has ended while offsets of deleted topics wait for that.
    DeletedTopics,
}

impl Hash for Timer {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        match self {
            Timer::Session(group, member) | Timer::Step(group, member) => SessionOf(group, member).hash(hasher),
            Timer::Join(group) | Timer::Sync(group) => group.hash(hasher),
            Timer::OffsetExpiry | Timer::DeletedTopics => {}
        }
    }
}

/// Finds a [`Timer::Session`] without copies of its ids.
#[derive(Hash)]
struct SessionOf<'a>(&'a GroupId, &'a MemberId);

impl Equivalent<Timer> for SessionOf<'_> {
    fn equivalent(&self, timer: &Timer) -> bool {
        matches!(timer, Timer::Session(group, member) if (group, member) == (self.0, self.1))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Timers {
    deadlines: HashMap<Timer, Deadline, RandomState>,
    order: BTreeSet<(i64, Timer)>,
}

#[derive(Clone, Copy, Debug)]
struct Deadline {
    due_ms: i64,
    /// Its place in `order`, at or before `due_ms`.
    place_ms: i64,
}

impl Timers {
    /// Sets or moves a timer.
    pub(crate) fn schedule(&mut self, timer: Timer, due_ms: i64) {
        if let Some(deadline) = self.deadlines.get_mut(&timer) {
            deadline.due_ms = due_ms;
            if deadline.place_ms <= due_ms {
                return;
            }
            let place_ms = std::mem::replace(&mut deadline.place_ms, due_ms);
            self.order.remove(&(place_ms, timer.clone()));
        } else {
            self.deadlines.insert(timer.clone(), Deadline { due_ms, place_ms: due_ms });
        }
        self.order.insert((due_ms, timer));
    }

    /// Sets or moves the end of a member's session.
    pub(crate) fn schedule_session(&mut self, group: &GroupId, member: &MemberId, due_ms: i64) {
        match self.deadlines.get_mut(&SessionOf(group, member)) {
            Some(deadline) if deadline.place_ms <= due_ms => deadline.due_ms = due_ms,
            _ => self.schedule(Timer::Session(group.clone(), member.clone()), due_ms),
        }
    }

    /// Sets a timer, unless it is set.
    pub(crate) fn schedule_if_absent(&mut self, timer: Timer, due_ms: i64) {
        if !self.deadlines.contains_key(&timer) {
            self.schedule(timer, due_ms);
        }
    }

    /// Removes a timer, if it was set.
    pub(crate) fn cancel(&mut self, timer: &Timer) {
        if let Some(deadline) = self.deadlines.remove(timer) {
            self.order.remove(&(deadline.place_ms, timer.clone()));
        }
    }

    /// The time of the next call of [`Timers::pop_due`]: at or before the first deadline.
    pub(crate) fn next_deadline_ms(&self) -> Option<i64> {
        self.order.first().map(|(place_ms, _)| *place_ms)
    }

    /// Removes and returns one timer that is due.
    pub(crate) fn pop_due(&mut self, now_ms: i64) -> Option<Timer> {
        while self.next_deadline_ms().is_some_and(|place_ms| place_ms <= now_ms) {
            let (_, timer) = self.order.pop_first()?;
            let deadline = self.deadlines.get_mut(&timer)?;
            if deadline.due_ms <= now_ms {
                self.deadlines.remove(&timer);
                return Some(timer);
            }
            deadline.place_ms = deadline.due_ms;
            self.order.insert((deadline.due_ms, timer));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sync(group: &str) -> Timer {
        Timer::Sync(GroupId::from(group))
    }

    #[test]
    fn timers_come_up_in_order_and_once() {
        let mut timers = Timers::default();
        timers.schedule(sync("b"), 20);
        timers.schedule(sync("a"), 10);
        assert_eq!(timers.next_deadline_ms(), Some(10));
        assert_eq!(timers.pop_due(9), None);
        assert_eq!(timers.pop_due(20), Some(sync("a")));
        assert_eq!(timers.pop_due(20), Some(sync("b")));
        assert_eq!((timers.pop_due(20), timers.next_deadline_ms()), (None, None));
    }

    #[test]
    fn a_timer_moved_later_does_not_fire_at_its_old_time() {
        let mut timers = Timers::default();
        timers.schedule(sync("a"), 10);
        timers.schedule(sync("a"), 30);
        assert_eq!(timers.next_deadline_ms(), Some(10));
        assert_eq!(timers.pop_due(10), None);
        assert_eq!(timers.next_deadline_ms(), Some(30));
        assert_eq!(timers.pop_due(30), Some(sync("a")));
    }

    #[test]
    fn a_timer_moved_earlier_fires_early() {
        let mut timers = Timers::default();
        timers.schedule(sync("a"), 30);
        timers.schedule(sync("a"), 10);
        assert_eq!(timers.pop_due(10), Some(sync("a")));
        assert_eq!(timers.pop_due(30), None);
    }

    #[test]
    fn a_session_moves_both_ways_and_leaves_the_members_step_alone() {
        let (mut timers, group, member) = (Timers::default(), GroupId::from("g"), MemberId::from("m"));
        let (session, step) =
            (Timer::Session(group.clone(), member.clone()), Timer::Step(group.clone(), member.clone()));
        timers.schedule(step.clone(), 5);
        for (moves, end_ms) in [([10, 30], 30), ([50, 40], 40)] {
            moves.into_iter().for_each(|due_ms| timers.schedule_session(&group, &member, due_ms));
            assert_eq!(timers.pop_due(end_ms - 1), (end_ms == 30).then(|| step.clone()));
            assert_eq!((timers.pop_due(end_ms - 1), timers.pop_due(end_ms)), (None, Some(session.clone())));
        }
    }

    #[test]
    fn a_cancelled_timer_never_fires() {
        let mut timers = Timers::default();
        timers.schedule(sync("a"), 10);
        timers.schedule(sync("a"), 15);
        timers.cancel(&sync("a"));
        timers.cancel(&sync("a"));
        assert_eq!((timers.pop_due(20), timers.next_deadline_ms()), (None, None));
    }
}
