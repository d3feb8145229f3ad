//! The times at which a leader hands out the last deliveries of suspects.
//!
//! A last delivery is alone in its fetch. But most clients fetch from all leaders at once, and a crash would use up the last
//! delivery of a record of each. So the leaders take turns by the wall clock, and need no message for that:
//!
//! ```text
//! place 0  ████············████
//! place 1  ········████············
//! ```
//!
//! The gap lets the fetches of one poll end before the next turn begins. Clocks that differ by more weaken only this isolation.

/// The length of a turn, and of the gap after it. Clients let a fetch wait for 500 ms by default.
const TURN_MS: i64 = 1_000;
const GAP_MS: i64 = 1_000;

/// The place of a share partition in the round of its topic's leaders.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Turn {
    /// From 0. Partitions with different leaders have different places.
    pub place: u32,
    /// The number of places.
    pub places: u32,
}

impl Turn {
    /// The turn of the only leader, which never ends.
    pub const ALWAYS: Self = Self { place: 0, places: 1 };

    /// The start of the next turn; `None` during a turn.
    pub(super) fn next_ms(self, wall_ms: i64) -> Option<i64> {
        if self.places <= 1 {
            return None;
        }
        let round_ms = i64::from(self.places) * (TURN_MS + GAP_MS);
        let since_ms = (wall_ms - i64::from(self.place) * (TURN_MS + GAP_MS)).rem_euclid(round_ms);
        (since_ms >= TURN_MS).then_some(wall_ms - since_ms + round_ms)
    }
}
