//! Tracks whether other nodes may have given this process up: because it was away (the process stopped, or its machine
//! asleep), or because it is not heard.
//!
//! Uses the time since the machine's boot, sleep included (CLOCK_BOOTTIME), and no other machine's clock. A process
//! that was away finds requests in its sockets that were sent to a leader, and would answer them although another
//! broker has led since. So until a heartbeat has been answered and the metadata of the meantime are applied, it does
//! not acknowledge records that only it has, and returns no records to consumers.
//!
//! A broker that is cut off still runs, and clients may still reach it: it must refuse them, or they would wait. It
//! counts as heard for one session after it sent the last answered heartbeat; the controller counts from a later
//! moment. Not being heard is not enough to be cut off: without any controller no broker is fenced, and produce and
//! fetch go on. So a leader refuses clients only if the controller does not hear this broker and no follower that may
//! be elected has fetched ([`crate::partition::decide::LeaderState::is_followed_since`]). It accepts them again once one of
//! the two is back ([`crate::partition::Partition::refuse_if_cut_off`]). A partition without other replicas, and a node
//! that is alone, are never cut off. An active controller that loses its quorum answers no heartbeats, not even its
//! own.
//!
//! Invariant: from the process's return until it is confirmed, [`Presence::is_certain`] is false, even before any other
//! thread of the process has run.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use rustix::time::clock_gettime;
use tokio::sync::Notify;

/// Times after which other nodes give this one up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Patience {
    /// The time for a process that does not run. The heartbeat thread runs more often than that.
    pub(crate) away: Duration,
    /// The time for a broker that the controller does not hear.
    pub(crate) session: Duration,
    /// The time that followers may be silent while the controller does not hear the broker. It is shorter than a
    /// session: followers that are told to follow another broker stop fetching when the session is over, and their
    /// silence begins only then.
    pub(crate) followers: Duration,
}

impl Patience {
    /// Computes the times. A follower that has nothing to fetch asks again after `fetch_wait`.
    pub(crate) fn new(session: Duration, heartbeat_interval: Duration, fetch_wait: Duration) -> Self {
        Self {
            // The last heartbeat was sent at most one interval before the thread last ran. The thread waits for one
            // answer half a session at most.
            away: session.saturating_sub(heartbeat_interval).max(session / 2 + heartbeat_interval),
            session,
            followers: (session / 2).max(fetch_wait + fetch_wait / 2),
        }
    }
}

/// The times when this process last ran and was last heard.
#[derive(Debug)]
pub(crate) struct Presence {
    /// Time that the process may be away before other nodes give it up.
    patience_ms: i64,
    session_ms: i64,
    followers_ms: i64,
    /// Time at which the last answered heartbeat was sent; before the first one, the start of the process.
    last_heard_ms: AtomicI64,
    /// Time at which the heartbeat thread last ran.
    last_ran_ms: AtomicI64,
    was_away: AtomicBool,
    confirmed: Notify,
    clock: fn() -> i64,
}

impl Presence {
    /// The presence of a running process. Without `patience`, no other node can give it up.
    pub(crate) fn new(patience: Option<Patience>) -> Self {
        Self::with_clock(patience, since_boot_ms)
    }

    fn with_clock(patience: Option<Patience>, clock: fn() -> i64) -> Self {
        let millis = |of: fn(Patience) -> Duration| {
            patience.map_or(i64::MAX, |patience| i64::try_from(of(patience).as_millis()).unwrap_or(i64::MAX))
        };
        let now_ms = clock();
        Self {
            patience_ms: millis(|patience| patience.away),
            session_ms: millis(|patience| patience.session),
            followers_ms: millis(|patience| patience.followers),
            last_heard_ms: AtomicI64::new(now_ms),
            last_ran_ms: AtomicI64::new(now_ms),
            was_away: AtomicBool::new(false),
            confirmed: Notify::new(),
            clock,
        }
    }

    /// The current time of its clock.
    pub(crate) fn now_ms(&self) -> i64 {
        (self.clock)()
    }

    /// Whether the active controller still hears this broker, as far as this broker can know.
    pub(crate) fn is_heard(&self) -> bool {
        self.session_ms == i64::MAX || self.now_ms() - self.last_heard_ms.load(Ordering::Acquire) <= self.session_ms
    }

    /// The time that followers may be silent while the controller does not hear this broker.
    pub(crate) fn followers_patience_ms(&self) -> i64 {
        self.followers_ms
    }

    /// Notes an answer to the heartbeat that was sent at `sent_ms`. If the broker was not heard, the caller first
    /// applies the metadata up to that answer.
    pub(crate) fn on_heard(&self, sent_ms: i64) {
        self.last_heard_ms.fetch_max(sent_ms, Ordering::AcqRel);
    }

    /// Whether it is certain that no other node has given this process up for being away.
    pub(crate) fn is_certain(&self) -> bool {
        // The gap is read first: `on_run` sets the flag before it closes the gap.
        self.patience_ms == i64::MAX || (self.gap_ms() <= self.patience_ms && !self.was_away())
    }

    /// Waits until [`Presence::is_certain`].
    pub(crate) async fn until_certain(&self) {
        loop {
            let confirmed = self.confirmed.notified();
            tokio::pin!(confirmed);
            confirmed.as_mut().enable();
            if self.is_certain() {
                return;
            }
            confirmed.await;
        }
    }

    /// Notes that the heartbeat thread runs. Returns how long the process was away, if that was too long.
    pub(crate) fn on_run(&self) -> Option<Duration> {
        let gap_ms = self.gap_ms();
        let too_long = gap_ms > self.patience_ms;
        if too_long {
            // Set before the gap is closed, so that a reader sees one of the two.
            self.was_away.store(true, Ordering::Release);
        }
        self.last_ran_ms.store((self.clock)(), Ordering::Release);
        too_long.then(|| Duration::from_millis(gap_ms.unsigned_abs()))
    }

    /// Whether the process was away and is not confirmed yet.
    pub(crate) fn was_away(&self) -> bool {
        self.was_away.load(Ordering::Acquire)
    }

    /// Confirms the process: the controller has answered, and the metadata up to that answer are applied.
    pub(crate) fn on_confirmed(&self) {
        if self.gap_ms() <= self.patience_ms {
            self.was_away.store(false, Ordering::Release);
            self.confirmed.notify_waiters();
        }
    }

    fn gap_ms(&self) -> i64 {
        (self.clock)() - self.last_ran_ms.load(Ordering::Acquire)
    }
}

fn since_boot_ms() -> i64 {
    let now = clock_gettime(weir_os::CLOCK_WITH_SLEEP);
    now.tv_sec * 1_000 + now.tv_nsec / 1_000_000
}

#[cfg(test)]
impl Presence {
    /// The presence of a process that the controller has not heard for long, with followers that may be silent for
    /// `followers_ms`.
    pub(crate) fn unheard(followers_ms: i64) -> Self {
        Self { session_ms: -1, followers_ms, ..Self::new(None) }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use super::*;

    thread_local! {
        static NOW_MS: Cell<i64> = const { Cell::new(0) };
    }

    fn presence() -> Presence {
        let (session, interval, wait) = (1_500, 375, 500);
        let [session, interval, wait] = [session, interval, wait].map(Duration::from_millis);
        let patience = Patience { away: session, ..Patience::new(session, interval, wait) };
        Presence::with_clock(Some(patience), || NOW_MS.get())
    }

    #[test]
    fn it_stays_uncertain_if_the_heartbeat_thread_runs_during_the_check() {
        thread_local! {
            static RUNS_AT_NEXT_READING: Cell<Option<Rc<Presence>>> = const { Cell::new(None) };
        }
        let clock = || {
            if let Some(presence) = RUNS_AT_NEXT_READING.take() {
                presence.on_run();
            }
            NOW_MS.get()
        };
        let presence = Rc::new(Presence { clock, ..presence() });
        NOW_MS.set(10_000);
        RUNS_AT_NEXT_READING.set(Some(Rc::clone(&presence)));
        assert!(!presence.is_certain());
    }

    #[test]
    fn it_is_heard_for_a_session_from_when_the_last_answered_heartbeat_was_sent() {
        let presence = presence();
        NOW_MS.set(1_400);
        presence.on_heard(700);
        presence.on_heard(300);
        NOW_MS.set(2_200);
        assert!(presence.is_heard());
        NOW_MS.set(2_201);
        assert!(!presence.is_heard());
        presence.on_heard(2_000);
        assert!(presence.is_heard());
    }

    #[test]
    fn followers_may_be_silent_for_less_than_a_session_but_longer_than_they_wait() {
        let [session, interval] = [1_500, 375].map(Duration::from_millis);
        let of = |wait| Patience::new(session, interval, Duration::from_millis(wait)).followers.as_millis();
        assert_eq!((of(500), of(2_000)), (750, 3_000));
    }

    #[test]
    fn whoever_was_away_too_long_is_uncertain_before_any_other_thread_has_run() {
        let presence = presence();
        NOW_MS.set(1_500);
        assert!(presence.is_certain());
        NOW_MS.set(1_501);
        assert!(!presence.is_certain());
        assert_eq!(presence.on_run(), Some(Duration::from_millis(1_501)));
        assert!(!presence.is_certain(), "until it is confirmed");
        presence.on_confirmed();
        assert!(presence.is_certain());
    }

    #[test]
    fn a_thread_that_runs_often_enough_keeps_it_certain() {
        let presence = presence();
        for now_ms in (0..10_000).step_by(1_400) {
            NOW_MS.set(now_ms);
            assert_eq!(presence.on_run(), None);
            assert!(presence.is_certain());
        }
    }

    #[test]
    fn a_confirmation_from_before_it_was_away_again_confirms_nothing() {
        let presence = presence();
        NOW_MS.set(2_000);
        presence.on_run();
        NOW_MS.set(4_000);
        presence.on_confirmed();
        assert!(!presence.is_certain());
        presence.on_run();
        presence.on_confirmed();
        assert!(presence.is_certain());
    }

    #[test]
    fn a_node_that_is_alone_is_always_certain() {
        let presence = Presence::with_clock(None, || NOW_MS.get());
        NOW_MS.set(i64::MAX / 2);
        assert!(presence.is_certain() && presence.is_heard());
        assert_eq!(presence.on_run(), None);
    }

    #[tokio::test]
    async fn who_waits_for_certainty_hears_of_the_confirmation() {
        let presence = presence();
        NOW_MS.set(2_000);
        presence.on_run();
        let waiting = presence.until_certain();
        tokio::pin!(waiting);
        assert!(futures_poll(waiting.as_mut()).await.is_none());
        presence.on_confirmed();
        waiting.await;
    }

    /// Polls once.
    async fn futures_poll<F: Future + Unpin>(future: F) -> Option<F::Output> {
        tokio::select! {
            biased;
            output = future => Some(output),
            () = std::future::ready(()) => None,
        }
    }
}
