//! The clocks of this machine. Cores get the time as an argument; their shells read it here.

use std::time::Instant;

use weir_protocol::clock::now_ms;

/// One reading of both clocks, in milliseconds.
///
/// Timers run on the monotonic clock, so that a change of the wall clock expires no member; records carry the wall
/// clock.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Now {
    /// Since some fixed moment in this process.
    pub monotonic_ms: i64,
    /// Since the Unix epoch.
    pub wall_ms: i64,
}

/// The source of time for the shell.
pub trait Clock: Send + Sync + 'static {
    /// Reads both clocks.
    fn now(&self) -> Now;
}

/// The operating system's clocks.
#[derive(Debug)]
pub struct SystemClock {
    start: Instant,
}

impl SystemClock {
    /// A clock whose monotonic side starts at zero.
    pub fn start() -> Self {
        SystemClock { start: Instant::now() }
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Now {
        let monotonic_ms = i64::try_from(self.start.elapsed().as_millis()).unwrap_or(i64::MAX);
        Now { monotonic_ms, wall_ms: now_ms() }
    }
}
