//! The role that this broker has taken for a partition, with the state of its leadership.

use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use weir_controller::image::PartitionRegistration;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::PartitionError;
use crate::partition::decide::hand_over::HandOver;
use crate::partition::decide::{LeaderState, Role, RoleChange, RoleHolder, TakenRole};

/// The time in which this broker has one role for a partition.
#[derive(Debug)]
pub(super) struct Tenure {
    taken: TakenRole,
    /// State of a leadership with followers, created once the log is open. Empty in every other role.
    leader_state: OnceLock<Mutex<LeaderState>>,
    /// The leader epoch since which this broker has led without a break, if it leads. Its log has only grown since, so a new
    /// epoch of the same leader fails no write.
    leads_since: LeaderEpoch,
    /// The last leadership that has ended.
    ended: Option<Box<Ended>>,
    hand_over: Option<Box<HandOver>>,
}

/// A leadership that has ended. Its writes that were committed by then are still acknowledged: their requests may be woken
/// only later, or wait for another partition first.
#[derive(Debug)]
struct Ended {
    epochs: RangeInclusive<LeaderEpoch>,
    committed_end: Offset,
}

impl Tenure {
    /// The tenure of a replica that is new here.
    pub(super) fn new(registration: Arc<PartitionRegistration>, holder: RoleHolder) -> Self {
        let leads_since = registration.leader_epoch;
        let taken = TakenRole::new(registration, holder);
        Self { taken, leader_state: OnceLock::new(), leads_since, ended: None, hand_over: None }
    }

    /// Takes the role that the core of replication decides. The records below `committed_end` are committed.
    pub(super) fn take(
        &mut self,
        registration: Arc<PartitionRegistration>,
        holder: RoleHolder,
        committed_end: Offset,
    ) -> RoleChange {
        let (taken, change) = self.taken.next(registration, holder);
        if !self.leads() {
            self.leads_since = taken.registration.leader_epoch;
        } else if !matches!(taken.role, Role::Sole | Role::Leader) {
            self.end_leadership(committed_end);
        }
        self.hand_over.take_if(|it| it.has_ended(taken.registration.leader_epoch));
        self.taken = taken;
        if change != RoleChange::None {
            self.forget_leader_state();
        }
        debug_assert!(
            self.role() == Role::Leader || self.leader_state.get().is_none(),
            "a leader state ends with its role"
        );
        change
    }

    /// Ends the role of a replica that is no longer here.
    pub(super) fn end(&mut self, committed_end: Offset) {
        if self.leads() {
            self.end_leadership(committed_end);
        }
        self.taken.role = Role::Idle;
        self.hand_over = None;
        self.forget_leader_state();
    }

    fn end_leadership(&mut self, committed_end: Offset) {
        debug_assert!(self.leads(), "only a leadership leaves writes to acknowledge");
        let epochs = self.leads_since..=self.registration().leader_epoch;
        self.ended = Some(Box::new(Ended { epochs, committed_end }));
    }

    /// Notes that the log starts over or is truncated. The writes of earlier epochs are no longer at their offsets.
    pub(super) fn start_over(&mut self) {
        self.leads_since = self.registration().leader_epoch;
        self.forget_leader_state();
    }

    fn forget_leader_state(&mut self) {
        if let Some(state) = self.leader_state.take() {
            state.into_inner().stop_pulses();
        }
    }

    fn leads(&self) -> bool {
        matches!(self.role(), Role::Sole | Role::Leader)
    }

    /// Whether this broker has led without a break since it appended in `leader_epoch`.
    pub(super) fn leads_since(&self, leader_epoch: LeaderEpoch) -> bool {
        self.leads() && self.leads_since <= leader_epoch
    }

    /// Whether the leadership of `leader_epoch` had committed the records below `end` when it ended.
    pub(super) fn had_committed(&self, end: Offset, leader_epoch: LeaderEpoch) -> bool {
        self.ended.as_ref().is_some_and(|it| it.epochs.contains(&leader_epoch) && end <= it.committed_end)
    }

    /// The last hand-over in this leader epoch. Its hold may be over.
    pub(super) fn hand_over(&self) -> Option<&HandOver> {
        self.hand_over.as_deref()
    }

    pub(super) fn set_hand_over(&mut self, hand_over: Option<HandOver>) {
        self.hand_over = hand_over.map(Box::new);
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
        if self.leads() { Ok(epoch) } else { Err(ErrorCode::NotLeaderOrFollower.into()) }
    }
}
