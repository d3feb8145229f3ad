//! Roll calls: how a leader learns, without writing a record, that no successor has committed anything (Raft's read index).
//!
//! A leader that was replaced goes on until it is told, or finds itself cut off. A write shows that by never being
//! committed; a read would be answered from old state. So a read that must be current calls the roll: the leader answers
//! its followers' waiting fetches, and the next fetch over each connection shows that its follower still followed after
//! the call. All reads that arrive meanwhile share that round trip.

use weir_protocol::ids::LeaderEpoch;

use super::{Partition, PartitionError};
use crate::partition::decide::{Role, RollCall};

impl Partition {
    /// Calls the roll as the leader of `leader_epoch`. Returns `None` if there are no other replicas.
    pub(crate) fn call_roll(&self, leader_epoch: LeaderEpoch) -> Result<Option<RollCall>, PartitionError> {
        if self.replica.with_tenure(|tenure| tenure.role() == Role::Sole) {
            return Ok(None);
        }
        let held = self.hold()?;
        held.tenure().check_leadership(leader_epoch)?;
        let Some(state) = held.leader_state() else { return Ok(None) };
        let call = self.local.next_roll_call();
        state.lock().on_roll_call(call, self.local.now_ms());
        drop(held);
        self.local.appended().notify(&self.key());
        Ok(Some(call))
    }

    /// Whether enough followers have answered `call`. Fails once this broker no longer leads in `leader_epoch`.
    pub(crate) fn is_confirmed(&self, leader_epoch: LeaderEpoch, call: RollCall) -> Result<bool, PartitionError> {
        self.replica.with_tenure(|tenure| {
            tenure.check_leadership(leader_epoch)?;
            Ok(tenure.known_leader_state().is_none_or(|state| state.lock().is_confirmed(call)))
        })
    }
}
