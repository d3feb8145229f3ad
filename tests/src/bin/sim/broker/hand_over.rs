//! A simulated broker's part in hand-overs. The core decides, as it does in the broker.

use weir_broker::partition::decide::hand_over::{HandOver, Stage};
use weir_controller::hand_over::{Notice, Step};
use weir_protocol::ids::LeaderEpoch;

use super::Broker;
use crate::message::{Address, Message};
use crate::planted::Bug;
use crate::replica::{Outbox, Replica};
use crate::topics::number;

impl Replica {
    /// Whether a hand-over holds its clients' writes.
    pub(super) fn holds_writes(&self, now_ms: i64) -> bool {
        self.hand_over.is_some_and(|it| it.holds_until_ms(Stage::Append, self.leader_epoch(), now_ms).is_some())
    }

    fn leader_epoch(&self) -> LeaderEpoch {
        self.taken.as_ref().map_or(LeaderEpoch::NONE, |taken| taken.registration.leader_epoch)
    }
}

impl Broker {
    pub(super) fn take_step(&mut self, step: Step, notices: Vec<Notice>, now_ms: i64) {
        for notice in &notices {
            let replica = &mut self.replicas[number(notice.topic_id, notice.partition)];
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
            let lasting = replica.hand_over.filter(|it| it.lasts(replica.leader_epoch(), now_ms));
            lasting.is_none_or(|it| it.is_done(*step, 0, replica.leader_state()))
        };
        let is_skipped = matches!(
            (step, self.bug),
            (Step::Drain, Some(Bug::YieldWithoutDrain)) | (Step::Settle, Some(Bug::SettleEarly))
        );
        if is_skipped || notices.iter().all(is_done) {
            self.step = None;
            out.push((Address::Controller, Message::StepDone(self.id)));
        }
    }
}
