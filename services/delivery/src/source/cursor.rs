//! The state of one partition in a source. Pure.

use tokio::time::Instant;
use weir_protocol::ids::BrokerId;

use super::fetch::Wanted;
use crate::position::Position;

pub(super) struct Cursor {
    /// The place after the last chunk that the target has got.
    pub(super) position: Position,
    /// The place after the batches that were fetched.
    pub(super) fetched: Position,
    pub(super) is_paused: bool,
    pub(super) is_at_end: bool,
    /// The leader and its epoch. After a failure it is `None`, until the next metadata has come.
    pub(super) leader: Option<(BrokerId, i32)>,
    /// The last leader epoch in which the log had the position.
    pub(super) checked_epoch: Option<i32>,
    /// The time of its last records. The partition that has waited longest comes first in a fetch.
    pub(super) served_at: Option<Instant>,
    pub(super) failing_since: Option<Instant>,
    /// Whether the job shows that failure.
    pub(super) is_reported: bool,
}

impl Cursor {
    pub(super) fn new(position: Position) -> Self {
        Self {
            position,
            fetched: position,
            is_paused: false,
            is_at_end: false,
            leader: None,
            checked_epoch: None,
            served_at: None,
            failing_since: None,
            is_reported: false,
        }
    }

    /// Its part in the next fetch, if it has one.
    pub(super) fn wanted(&self, partition: i32) -> Option<(BrokerId, Wanted)> {
        let (leader, leader_epoch) = self.leader.filter(|_| !self.is_paused)?;
        let is_checked = self.checked_epoch == Some(leader_epoch);
        Some((leader, Wanted { partition, position: self.fetched, leader_epoch, is_checked }))
    }

    /// Whether the target wants the records from `offset` on now. Otherwise they are dropped and fetched again later,
    /// so that a paused partition takes no memory.
    pub(super) fn takes(&mut self, offset: i64) -> bool {
        let takes = !self.is_paused && offset == self.position.offset;
        if !takes {
            self.fetched = self.position;
        }
        takes
    }
}
