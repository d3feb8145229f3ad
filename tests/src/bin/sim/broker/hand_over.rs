//! A simulated broker's part in hand-overs. The core decides, as it does in the broker.

use weir_broker::partition::decide::hand_over::{Gate, HandOver, Stage, Unfinished, Write};
use weir_controller::hand_over::{Notice, Step};
use weir_protocol::ids::LeaderEpoch;

use super::Broker;
use crate::maintenance::is_idempotent;
use crate::message::{Address, Message};
use crate::planted::Bug;
use crate::replica::{Outbox, Replica};
use crate::topics::number;

impl Replica {
    /// The treatment of the write of `value`.
    pub(super) fn gate(&self, value: u64, now_ms: i64) -> Gate {
        let write = Write { is_idempotent: is_idempotent(value), stage: Stage::Append };
        self.hand_over.map_or(Gate::Open, |it| it.gate(write, self.leader_epoch(), now_ms))
    }

    fn leader_epoch(&self) -> LeaderEpoch {
        self.taken.as_ref().map_or(LeaderEpoch::NONE, |taken| taken.registration.leader_epoch)
    }
}

impl Broker {
    pub(super) fn take_step(&mut self, step: Step, notices: Vec<Notice>, now_ms: i64) {
        for notice in &notices {
            let replica = &mut self.replicas[number(notice.topic_id, notice.partition)];
            if step == Step::Release && self.bug == Some(Bug::HoldUntilElection) {
                continue;
            }
            let leader_epoch = replica.leader_epoch();
            replica.hand_over =
                HandOver::after_step(replica.hand_over, step, notice, leader_epoch, replica.leader_state(), now_ms);
        }
        self.step = Some((step, notices));
    }

    /// Judges the held writes again, and answers the controller once the step is done.
    pub(super) fn settle_hand_over(&mut self, now_ms: i64, out: &mut Outbox) {
        for partition in 0..self.replicas.len() {
            for value in std::mem::take(&mut self.replicas[partition].held) {
                self.on_produce(now_ms, partition, value, out);
            }
        }
        let Some((step, notices)) = &self.step else { return };
        let is_done = |notice: &Notice| {
            let replica = &self.replicas[number(notice.topic_id, notice.partition)];
            replica.hand_over.is_none_or(|it| it.is_done(*step, Unfinished::default(), replica.leader_state()))
        };
        if notices.iter().all(is_done) || self.bug == Some(Bug::YieldWithoutDrain) {
            self.step = None;
            out.push((Address::Controller, Message::StepDone(self.id)));
        }
    }
}
