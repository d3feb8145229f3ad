//! Chooses the network thread for a new connection.
//!
//! Few connections share a thread while it is not busy, because a wake-up between threads costs more than the work of a
//! small request. Once the thread is busy, or has more than a few connections, new ones go to other threads.
//!
//! In a rush of connections the threads fill from the last, which has the acceptors. Connections that end at once are then
//! not handed over, and their handshakes and logins delay no request on the other threads. Connections that stay are spread
//! as ever.

use std::time::{Duration, Instant};

/// Load above which a thread gets no new connection while another is less busy.
const BUSY_PERMILLE: u64 = 400;
/// The same in a rush. Its handshakes and logins had better wait for each other than delay requests on other threads.
const BUSY_IN_RUSH_PERMILLE: u64 = 900;
/// Number of connections that may share a thread while another has fewer. Connections stay on their thread, and a
/// starting client opens its connections while everything is quiet, so the number is small: a client or two with their
/// bootstrap connections.
const FEW_CONNECTIONS: u64 = 8;

/// Window in which a listener's new connections are counted.
const RUSH_WINDOW: Duration = Duration::from_millis(250);
/// Connections in a window that make a rush: more than a few starting clients open.
const RUSH_CONNECTIONS: u32 = 32;

/// The recent connections of a listener.
#[derive(Debug)]
pub(super) struct Arrivals {
    window_began: Instant,
    in_window: u32,
    in_window_before: u32,
}

impl Arrivals {
    pub(super) fn new(now: Instant) -> Self {
        Self { window_began: now, in_window: 0, in_window_before: 0 }
    }

    /// Counts a connection. Returns whether it is part of a rush.
    pub(super) fn note(&mut self, now: Instant) -> bool {
        let age = now.saturating_duration_since(self.window_began);
        if age >= RUSH_WINDOW {
            let in_window_before = if age < 2 * RUSH_WINDOW { self.in_window } else { 0 };
            *self = Self { in_window_before, ..Self::new(now) };
        }
        self.in_window += 1;
        self.in_window.max(self.in_window_before) >= RUSH_CONNECTIONS
    }
}

/// The load of a thread, as placement uses it.
#[derive(Debug, Clone, Copy)]
pub(super) struct ThreadView {
    /// Share of the last second in which the thread was not asleep, in thousandths.
    pub(super) load_permille: u64,
    /// Number of its open connections.
    pub(super) connections: u64,
}

/// The index of the chosen thread: the first one that is not busy and has few connections, in a rush the last such one;
/// or else the least loaded one.
pub(super) fn choose(threads: &[ThreadView], is_rush: bool) -> usize {
    let busy_permille = if is_rush { BUSY_IN_RUSH_PERMILLE } else { BUSY_PERMILLE };
    let roomy = |thread: &ThreadView| thread.load_permille < busy_permille && thread.connections < FEW_CONNECTIONS;
    let found = if is_rush { threads.iter().rposition(roomy) } else { threads.iter().position(roomy) };
    found.unwrap_or_else(|| {
        let cost = |thread: &ThreadView| (thread.load_permille / (BUSY_PERMILLE / 2), thread.connections);
        (0..threads.len()).min_by_key(|&index| cost(&threads[index])).unwrap_or(0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(threads: &[(u64, u64)]) -> usize {
        let view = |&(load_permille, connections)| ThreadView { load_permille, connections };
        choose(&threads.iter().map(view).collect::<Vec<_>>(), false)
    }

    #[test]
    fn a_rush_goes_to_the_last_thread_until_its_connections_stay() {
        let threads = |last| [1, 0, last].map(|connections| ThreadView { load_permille: 100, connections });
        assert_eq!([choose(&threads(1), true), choose(&threads(FEW_CONNECTIONS), true)], [2, 1]);
    }

    #[test]
    fn a_rush_stays_on_the_last_thread_until_that_is_nearly_full() {
        let threads = |last| [100, last].map(|load_permille| ThreadView { load_permille, connections: 1 });
        assert_eq!([choose(&threads(800), true), choose(&threads(950), true)], [1, 0]);
    }

    #[test]
    fn a_rush_lasts_while_connections_come_fast() {
        let start = Instant::now();
        let mut arrivals = Arrivals::new(start);
        let mut note = |ms| arrivals.note(start + Duration::from_millis(ms));
        assert!(!(0..20).any(&mut note), "a few clients start");
        assert_eq!((1000..3000).filter(|ms| !note(*ms)).count(), RUSH_CONNECTIONS as usize - 1);
        assert!(!note(4000));
    }

    #[test]
    fn quiet_connections_share_the_first_thread() {
        assert_eq!(chosen(&[(100, 5), (0, 0), (0, 0)]), 0);
    }

    #[test]
    fn a_busy_thread_is_passed_over() {
        assert_eq!(chosen(&[(700, 3), (100, 1), (0, 0)]), 1);
    }

    #[test]
    fn when_all_are_busy_the_least_loaded_is_taken_and_near_ties_go_by_connections() {
        assert_eq!(chosen(&[(900, 3), (650, 9), (950, 1)]), 1);
        assert_eq!(chosen(&[(910, 3), (905, 9), (990, 1)]), 2);
    }

    #[test]
    fn many_spread_evenly_however_quiet() {
        assert_eq!(chosen(&[(0, 8), (0, 7), (0, 0)]), 1);
        assert_eq!(chosen(&[(0, 300), (0, 256), (0, 280)]), 1);
    }
}
