//! Keeps records away from a store that has failed, until a probe succeeds. So an outage delays writes only once.

const FIRST_PAUSE_MS: i64 = 500;
const MAX_PAUSE_MS: i64 = 8_000;
/// Time without a failure after which the next pause is short again.
const CALM_MS: i64 = 2 * MAX_PAUSE_MS;

/// One broker's trust in the store.
#[derive(Clone, Debug, Default)]
pub struct Breaker {
    is_tripped: bool,
    failed_ms: i64,
    pause_ms: i64,
}

impl Breaker {
    /// Whether records avoid the store.
    pub fn is_tripped(&self) -> bool {
        self.is_tripped
    }

    /// Notes a failed upload or download. Requests that fail together count once.
    pub fn on_failure(&mut self, now_ms: i64) {
        if !self.is_tripped {
            self.trip(now_ms);
        }
    }

    /// The time of the next probe.
    pub fn next_deadline(&self) -> Option<i64> {
        self.is_tripped.then_some(self.failed_ms + self.pause_ms)
    }

    /// Notes the outcome of a probe.
    pub fn on_probe(&mut self, now_ms: i64, has_succeeded: bool) {
        if has_succeeded {
            self.is_tripped = false;
        } else {
            self.trip(now_ms);
        }
    }

    fn trip(&mut self, now_ms: i64) {
        let doubled = if now_ms - self.failed_ms < CALM_MS { 2 * self.pause_ms } else { 0 };
        *self = Self { is_tripped: true, failed_ms: now_ms, pause_ms: doubled.clamp(FIRST_PAUSE_MS, MAX_PAUSE_MS) };
    }
}
