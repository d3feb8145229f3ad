//! The role that this broker has taken for a partition, with the state of its leadership.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use weir_controller::image::PartitionRegistration;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::LeaderEpoch;

use super::PartitionError;
use crate::partition::decide::{LeaderState, Role, RoleChange, RoleHolder, TakenRole};

/// The time in which this broker has one role for a partition.
#[derive(Debug)]
pub(super) struct Tenure {
    taken: TakenRole,
    /// State of a leadership with followers, created once the log is open. Empty in every other role.
    leader_state: OnceLock<Mutex<LeaderState>>,
}

impl Tenure {
    /// The tenure of a replica that is new here.
    pub(super) fn new(registration: Arc<PartitionRegistration>, holder: RoleHolder) -> Self {
        Self { taken: TakenRole::new(registration, holder), leader_state: OnceLock::new() }
    }

    /// Takes the role that the core of replication decides.
    pub(super) fn take(&mut self, registration: Arc<PartitionRegistration>, holder: RoleHolder) -> RoleChange {
        let (taken, change) = self.taken.next(registration, holder);
        self.taken = taken;
        if change != RoleChange::None {
            self.forget_leader_state();
        }
        change
    }

    /// Ends the role of a replica that is no longer here.
    pub(super) fn end(&mut self) {
        self.taken.role = Role::Idle;
        self.forget_leader_state();
    }

    /// Drops the state of a leadership that has ended, or whose log has started over.
    pub(super) fn forget_leader_state(&mut self) {
        if let Some(state) = self.leader_state.take() {
            state.into_inner().stop_pulses();
        }
    }

    /// The role, and the metadata that gave it.
    pub(super) fn taken(&self) -> &TakenRole {
        &self.taken
    }

    /// The newest registration of the partition that this broker has acted on.
    pub(super) fn registration(&self) -> &Arc<PartitionRegistration> {
        &self.taken.registration
    }

    pub(super) fn role(&self) -> Role {
        self.taken.role
    }

    /// The state of a leadership with followers, if it has been needed yet.
    pub(super) fn known_leader_state(&self) -> Option<&Mutex<LeaderState>> {
        self.leader_state.get()
    }

    /// The same state, created by `create` if need be; `None` if this broker does not lead followers.
    pub(super) fn leader_state_or(&self, create: impl FnOnce() -> LeaderState) -> Option<&Mutex<LeaderState>> {
        (self.role() == Role::Leader).then(|| self.leader_state.get_or_init(|| Mutex::new(create())))
    }

    /// Checks the leader epoch that a client names (KIP-320).
    pub(super) fn check_epoch(&self, believed: LeaderEpoch) -> Result<LeaderEpoch, PartitionError> {
        let epoch = self.registration().leader_epoch;
        if believed != LeaderEpoch::NONE && believed < epoch {
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }
        if believed > epoch {
            return Err(ErrorCode::UnknownLeaderEpoch.into());
        }
        Ok(epoch)
    }

    /// Checks that this broker leads, and at the client's leader epoch if it names one.
    pub(super) fn check_leadership(&self, believed: LeaderEpoch) -> Result<LeaderEpoch, PartitionError> {
        let epoch = self.check_epoch(believed)?;
        match self.role() {
            Role::Sole | Role::Leader => Ok(epoch),
            Role::Idle | Role::Follower => Err(ErrorCode::NotLeaderOrFollower.into()),
        }
    }
}
