//! Finds out whether a broker whose connection closed is dead, by dialling its listener, one dial at a time.
//!
//! ```text
//!            connection closes                 due               refused twice within DEATH_WINDOW
//!   Quiet ----------------------> Due(at) ------------> UnderWay -----------------------------------> Dead
//!     ^                             ^                      |
//!     |  heard, or connected again  +----------------------+ any other outcome, or the first refusal
//!     +--- from anywhere            +--- from Due and Dead, later: no broker can be fenced now
//! ```
//!
//! A dying process may still accept connections until its listener closes. A broker whose listener answered is
//! therefore dialled again until the broker is heard from or its deadline passes.

use std::time::{Duration, Instant};

/// Longest time between two refusals that prove a broker dead.
pub const DEATH_WINDOW: Duration = Duration::from_millis(50);

/// Delay between the first refusal and the second dial.
const REDIAL_AFTER_REFUSAL: Duration = Duration::from_millis(10);

/// Delay between any other outcome and the next dial.
const REDIAL_AFTER_ANSWER: Duration = Duration::from_millis(50);

/// Outcome of a dial to a broker's listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DialOutcome {
    /// The listener accepted the connection.
    Answered,
    /// The host is up, but no process listens on the port.
    Refused,
    /// The dial says nothing about the broker: it timed out, or found no route or no free file handle. Holds the
    /// reason.
    Unknown(String),
}

/// State of the check whether one broker process is dead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// No check is under way.
    Quiet,
    /// The next dial waits for its time.
    Due {
        /// Time at which the dial is due.
        at: Instant,
        /// Time of the refusal before it.
        refused: Option<Instant>,
    },
    /// A dial is under way.
    UnderWay {
        /// Number of the dial.
        number: u64,
        /// Time of the refusal before it.
        refused: Option<Instant>,
    },
    /// The process is dead.
    Dead,
}

impl Probe {
    /// Starts a check: the first dial is due at `now`.
    pub fn begin(now: Instant) -> Self {
        Self::Due { at: now, refused: None }
    }

    /// Starts dial `number` if one is due. Returns whether it did.
    pub fn take_due(&mut self, now: Instant, number: u64) -> bool {
        match *self {
            Self::Due { at, refused } if at <= now => {
                *self = Self::UnderWay { number, refused };
                true
            }
            _ => false,
        }
    }

    /// Takes the outcome of dial `number`; ignores it unless that dial is still awaited.
    pub fn on_dialled(&mut self, now: Instant, number: u64, outcome: &DialOutcome) {
        let Self::UnderWay { number: awaited, refused } = *self else { return };
        if awaited != number {
            return;
        }
        *self = match (outcome, refused) {
            (DialOutcome::Refused, Some(first)) if now.saturating_duration_since(first) <= DEATH_WINDOW => Self::Dead,
            (DialOutcome::Refused, _) => Self::Due { at: now + REDIAL_AFTER_REFUSAL, refused: Some(now) },
            _ => Self::Due { at: now + REDIAL_AFTER_ANSWER, refused: None },
        };
    }

    /// Postpones a dial that is due. A process found dead is checked again later, as it cannot be fenced now.
    pub(crate) fn put_off(&mut self, now: Instant) {
        let later = now + REDIAL_AFTER_ANSWER;
        *self = match *self {
            Self::Due { at, .. } => Self::Due { at: at.max(later), refused: None },
            Self::Dead => Self::begin(later),
            Self::Quiet | Self::UnderWay { .. } => return,
        };
    }

    /// Time of the next dial or fencing; `None` if none is due.
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        match self {
            Self::Quiet | Self::UnderWay { .. } => None,
            Self::Due { at, .. } => Some(*at),
            Self::Dead => Some(now),
        }
    }
}
