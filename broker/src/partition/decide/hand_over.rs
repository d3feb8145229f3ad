//! One replica's part in a hand-over: which writes it holds, and when a step is done. [`weir_controller::hand_over`] tells
//! the steps.
//!
//! Invariant: from [`Step::Drain`] on, no client's batch is appended until the leader epoch ends or the hold is over. So a
//! batch that is rejected after the election was not appended, and its retry doubles nothing.

use weir_controller::hand_over::{HOLD_LIMIT, Notice, Step};
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::leader::LeaderState;

/// The next stage of a client's batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It is about to leave on a longer way to the leader's log, which the election may change.
    Transit,
    /// It is about to be appended.
    Append,
}

/// The state of a hand-over at one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HandOver {
    leader_epoch: LeaderEpoch,
    until_ms: i64,
    /// The end of the leader's log when appends were held; `None` before that. Coordinators go on appending, and acknowledge
    /// only what is committed.
    log_end: Option<Offset>,
}

impl HandOver {
    /// The state after a step, which is taken while no append runs. The replica is in `leader_epoch`, and has the state
    /// `leader` if it leads.
    pub fn after_step(
        before: Option<Self>,
        step: Step,
        notice: &Notice,
        leader_epoch: LeaderEpoch,
        leader: Option<&LeaderState>,
        now_ms: i64,
    ) -> Option<Self> {
        let before = before.filter(|it| it.lasts(leader_epoch, now_ms));
        if notice.leader_epoch < leader_epoch || before.is_some_and(|it| notice.leader_epoch < it.leader_epoch) {
            return before;
        }
        let log_end = match step {
            // Another controller may have got further, and its election may still be committed.
            Step::Finish => before.and_then(|it| it.log_end),
            Step::Drain => Some(leader.map_or(Offset(0), LeaderState::log_end)),
            Step::Resume => return None,
            Step::Settle | Step::End => return before,
        };
        debug_assert!(
            log_end.is_some() || before.is_none_or(|it| it.log_end.is_none()),
            "appends stay held until the hold ends"
        );
        Some(Self { leader_epoch: notice.leader_epoch, until_ms: now_ms + HOLD_LIMIT.as_millis() as i64, log_end })
    }

    /// Whether a replica that is in `leader_epoch` has seen the election. It may also lag behind the controller, and reach the
    /// epoch of the notice only later.
    pub fn has_ended(&self, leader_epoch: LeaderEpoch) -> bool {
        leader_epoch > self.leader_epoch
    }

    /// Whether its hold is in force at a replica that is in `leader_epoch`.
    pub fn lasts(&self, leader_epoch: LeaderEpoch, now_ms: i64) -> bool {
        !self.has_ended(leader_epoch) && now_ms < self.until_ms
    }

    /// The latest time until which a batch at this stage waits; `None` if it goes on.
    pub fn holds_until_ms(&self, stage: Stage, leader_epoch: LeaderEpoch, now_ms: i64) -> Option<i64> {
        let is_held = stage == Stage::Transit || self.log_end.is_some();
        (is_held && self.lasts(leader_epoch, now_ms)).then_some(self.until_ms)
    }

    /// Whether a replica whose hold lasts has finished `step`. It has `in_transit` requests on their way to the leader's log.
    pub fn is_done(&self, step: Step, in_transit: u32, leader: Option<&LeaderState>) -> bool {
        match step {
            Step::Finish => in_transit == 0,
            Step::Drain => leader.zip(self.log_end).is_none_or(|(leader, end)| is_replicated(leader, end)),
            Step::Settle => false,
            Step::Resume | Step::End => true,
        }
    }
}

/// Whether every follower that may be elected has the records below `end`, and they are committed if they can be.
fn is_replicated(leader: &LeaderState, end: Offset) -> bool {
    if !leader.is_under_min_isr() {
        return leader.high_watermark() >= end;
    }
    let mut successors = leader.followers().iter().filter(|it| leader.in_sync().is_in_maximal(it.broker()));
    successors.all(|it| it.log_end_offset() >= Some(end))
}
