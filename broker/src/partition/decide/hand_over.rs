//! One replica's part in a hand-over: what it does with a client's write at each step, and when a step is done.
//! [`weir_controller::hand_over`] tells the steps.
//!
//! Invariants: from [`Step::Drain`] on, no client's batch is appended until the leader epoch ends or the hold is over. A
//! batch is rejected only if it was not appended, so its retry doubles nothing.

use weir_controller::hand_over::{Fate, HOLD_LIMIT, Notice, Step};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batch::BatchHeader;

use super::leader::LeaderState;

/// A client's batch, as a hand-over sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Write {
    /// Whether it has a sequence, by which the next leader keeps its order.
    pub is_idempotent: bool,
    /// Its next stage.
    pub stage: Stage,
}

impl Write {
    /// Reads the header of `batch`. The log rejects one that cannot be read.
    pub fn new(batch: &[u8], stage: Stage) -> Self {
        Self { is_idempotent: BatchHeader::parse(batch).is_ok_and(|header| header.has_producer_id()), stage }
    }
}

/// The next stage of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It is about to be forwarded or uploaded.
    Relay {
        /// Whether its client is in the zone of this broker.
        is_near: bool,
    },
    /// It is about to be appended.
    Append,
}

/// The treatment of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    /// It goes on.
    Open,
    /// It waits, and is judged again at the next step or at this time.
    Held {
        /// The end of the hold.
        until_ms: i64,
        /// Whether [`Step::Release`] will reject it.
        is_to_be_rejected: bool,
    },
    /// It gets NOT_LEADER_OR_FOLLOWER.
    Closed,
}

/// The numbers of requests that a step may have to wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unfinished {
    /// Those that are forwarded or uploaded, and not in the leader's log yet.
    pub relayed: u32,
    /// Those that are held, and will be rejected.
    pub to_be_rejected: u32,
}

/// The state of a hand-over at one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HandOver {
    leader_epoch: LeaderEpoch,
    fate: Fate,
    step: Step,
    until_ms: i64,
    /// The end of the leader's log at the last step. Coordinators go on appending, and acknowledge only what is committed.
    log_end: Offset,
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
        if step == Step::Resume {
            return None;
        }
        Some(Self {
            leader_epoch: notice.leader_epoch,
            // A second hand-over in the same epoch begins where the first has got to. An append after a rejection would
            // overtake the rejected batch.
            fate: before.map_or(notice.fate, |it| it.fate.max(notice.fate)),
            step: before.map_or(step, |it| it.step.max(step)),
            until_ms: now_ms + HOLD_LIMIT.as_millis() as i64,
            log_end: leader.map_or(Offset(0), LeaderState::log_end),
        })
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

    /// The treatment of a batch at a replica that is in `leader_epoch`.
    pub fn gate(&self, write: Write, leader_epoch: LeaderEpoch, now_ms: i64) -> Gate {
        if !self.lasts(leader_epoch, now_ms) || (self.step == Step::Finish && write.stage == Stage::Append) {
            return Gate::Open;
        }
        let client_stays = match self.fate {
            Fate::Stays => true,
            Fate::StandsIn => write.stage == Stage::Relay { is_near: true },
            Fate::Leaves => false,
        };
        // An idempotent batch is rejected after the election instead, with the name of the new leader (KIP-951).
        let is_to_be_rejected = !client_stays && !write.is_idempotent;
        if is_to_be_rejected && self.step == Step::Release {
            Gate::Closed
        } else {
            Gate::Held { until_ms: self.until_ms, is_to_be_rejected }
        }
    }

    /// Whether the replica has finished `step`.
    pub fn is_done(&self, step: Step, unfinished: Unfinished, leader: Option<&LeaderState>) -> bool {
        match step {
            Step::Finish => unfinished.relayed == 0,
            Step::Drain => self.fate == Fate::Stays || leader.is_none_or(|leader| is_replicated(leader, self.log_end)),
            Step::Release => unfinished.to_be_rejected == 0,
            Step::Resume => true,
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
