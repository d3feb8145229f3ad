//! A member of the group: it fetches, works for a time, and sends its verdicts.

use rand::RngExt;
use rand::seq::IndexedRandom;
use weir_coordinator::share::MemberNumber;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::share::AcknowledgeType::{Accept, Reject, Release, Renew};

use super::leader::MAX_WAIT_MS;
use super::network::{Event, Verdicts};
use super::world::Surroundings;

/// One of so many records is released by every member, until the limit of deliveries ends that.
const POISON_EVERY: i64 = 29;

pub(super) struct Member {
    pub(super) number: MemberNumber,
    /// The time of its next request.
    pub(super) acts_ms: i64,
    /// The leader that it knows of.
    leader: LeaderEpoch,
    /// The records that it works on, in order.
    work: Vec<Offset>,
}

impl Member {
    pub(super) fn new(number: MemberNumber) -> Self {
        Self { number, acts_ms: 0, leader: LeaderEpoch(0), work: Vec::new() }
    }

    pub(super) fn on_records(&mut self, from: LeaderEpoch, offsets: Vec<Offset>, around: &mut Surroundings) {
        if from == self.leader {
            self.acts_ms = around.now_ms() + around.rng.random_range(0..40);
            self.work.extend(offsets);
            self.work.sort_unstable();
            self.work.dedup();
        }
    }

    pub(super) fn on_tick(&mut self, around: &mut Surroundings) {
        let (member, now_ms) = (self.number, around.now_ms());
        if now_ms < self.acts_ms {
            return;
        }
        if self.leader != around.leader_epoch && around.rng.random_bool(0.3) {
            self.leader = around.leader_epoch;
        }
        if !self.work.is_empty() {
            let verdicts = self.judge(around);
            around.network.send(Event::Acknowledge { to: self.leader, member, verdicts });
            self.acts_ms = now_ms + around.rng.random_range(0..40);
        }
        // Some members fetch ahead.
        if self.work.is_empty() || around.rng.random_bool(0.2) {
            let (max_records, is_exact) = (around.rng.random_range(1..12), around.rng.random());
            around.network.send(Event::Fetch { to: self.leader, member, max_records, is_exact });
            self.acts_ms = now_ms + MAX_WAIT_MS + 50;
        }
    }

    /// The verdicts on most of its records. It keeps the others, and those that it renews.
    fn judge(&mut self, around: &mut Surroundings) -> Verdicts {
        let (mut verdicts, rng) = (Vec::new(), &mut around.rng);
        self.work.retain(|offset| {
            if rng.random_bool(0.1) {
                return true;
            }
            let usual = [Accept, Accept, Accept, Accept, Accept, Release, Release, Renew, Reject];
            let verdict =
                if offset.get() % POISON_EVERY == 0 { Release } else { *usual.choose(rng).unwrap_or(&Accept) };
            verdicts.push((*offset, verdict));
            verdict == Renew
        });
        verdicts
    }
}
