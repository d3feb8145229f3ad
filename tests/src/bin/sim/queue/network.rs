//! The messages between members, leaders and the coordinator, and their fate on the way.

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_coordinator::share::{MemberNumber, State, StateRequest};
use weir_private::settlement::Revival;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::share::AcknowledgeType;

use crate::schedule::Schedule;

/// The longest way of a late message. It outlasts locks and leaders.
const MAX_LATE_MS: i64 = 1_500;

/// A member's verdicts, by ascending offset.
pub(super) type Verdicts = Vec<(Offset, AcknowledgeType)>;

/// A leader is named by its epoch.
#[derive(Clone, Debug)]
pub(super) enum Event {
    Tick,
    Fetch { to: LeaderEpoch, member: MemberNumber, max_records: usize, is_exact: bool },
    Records { from: LeaderEpoch, member: MemberNumber, offsets: Vec<Offset> },
    Acknowledge { to: LeaderEpoch, member: MemberNumber, verdicts: Verdicts },
    SessionEnd(MemberNumber),
    Revive { to: LeaderEpoch, revival: Revival },
    StateRequest { from: LeaderEpoch, id: u64, request: StateRequest },
    StateAnswer { to: LeaderEpoch, id: u64, answer: Result<State, ErrorCode> },
}

pub(super) struct Network {
    pub(super) schedule: Schedule<Event>,
    /// The chance that a message is lost, and likewise that it is late or repeated.
    pub(super) fault_rate: f64,
    rng: SmallRng,
}

impl Network {
    pub(super) fn new(mut rng: SmallRng) -> Self {
        Self { schedule: Schedule::new(), fault_rate: rng.random_range(0.0..0.15), rng }
    }

    pub(super) fn send(&mut self, message: Event) {
        if self.rng.random_bool(self.fault_rate) {
            self.schedule.add(self.rng.random_range(0..MAX_LATE_MS), message.clone());
        }
        if !self.rng.random_bool(self.fault_rate) {
            let most_ms = if self.rng.random_bool(self.fault_rate) { MAX_LATE_MS } else { 5 };
            self.schedule.add(self.rng.random_range(0..most_ms), message);
        }
    }
}
