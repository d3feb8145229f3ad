//! The record at which a share partition's start stands, and the reason why it is not finished.

use weir_protocol::ids::Offset;

use super::ledger::{MemberNumber, State};
use super::partition::SharePartition;
use crate::clock::Now;

/// The first unfinished record.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Blocker {
    /// Its offset.
    pub offset: Offset,
    /// Deliveries that have ended.
    pub deliveries: u8,
    /// The event that it waits for.
    pub wait: Wait,
}

/// The event that an unfinished record waits for. Times are the milliseconds that are left.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Wait {
    /// A member's fetch.
    Fetch,
    /// The verdict of the member that holds it, or the end of its lock.
    Verdict(MemberNumber, u64),
    /// The end of a delay or of a backoff.
    Delay(u64),
    /// The write of its dead letter.
    DeadLetter,
}

impl SharePartition {
    /// The first of the records that were looked at and are not finished.
    pub fn blocker(&self, now: Now) -> Option<Blocker> {
        let (offset, entry) = self.ledger.entries(Offset(0)).next()?;
        let left_ms = |until_ms: i64, now_ms| u64::try_from(until_ms.saturating_sub(now_ms)).unwrap_or(0);
        let wait = match entry.state {
            State::Available => Wait::Fetch,
            State::Held { member, until_ms } => Wait::Verdict(member, left_ms(until_ms, now.monotonic_ms)),
            State::Delayed { until_ms } | State::Blocked { until_ms } => Wait::Delay(left_ms(until_ms, now.wall_ms)),
            State::Dying(_) => Wait::DeadLetter,
        };
        Some(Blocker { offset, deliveries: entry.deliveries, wait })
    }
}
