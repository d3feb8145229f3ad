//! Heartbeat v0–v4: keeps a member alive, and tells it whether it must join again.

use thiserror::Error;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::HeartbeatRequest;

use super::{ClassicState, GroupCoordinatorShard, Now};
use crate::group::classic::MembershipError;

/// The reason why a heartbeat is answered with an error.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum HeartbeatError {
    /// No such group or member.
    #[error("no such member")]
    UnknownMember,
    /// Another member took over the instance id.
    #[error("another member has this instance id")]
    Fenced,
    /// The member belongs to another generation.
    #[error("the member is of another generation")]
    IllegalGeneration,
    /// The heartbeat counts, and the member must join again.
    #[error("the group rebalances")]
    RebalanceInProgress,
    /// The answer of a consumer group to its classic member.
    #[error("the consumer group answers with an error")]
    Consumer(ErrorCode),
}

impl HeartbeatError {
    /// The code in the answer to the member.
    pub fn code(self) -> ErrorCode {
        match self {
            HeartbeatError::UnknownMember => ErrorCode::UnknownMemberId,
            HeartbeatError::Fenced => ErrorCode::FencedInstanceId,
            HeartbeatError::IllegalGeneration => ErrorCode::IllegalGeneration,
            HeartbeatError::RebalanceInProgress => ErrorCode::RebalanceInProgress,
            HeartbeatError::Consumer(code) => code,
        }
    }
}

impl From<MembershipError> for HeartbeatError {
    fn from(error: MembershipError) -> Self {
        match error {
            MembershipError::UnknownMember => HeartbeatError::UnknownMember,
            MembershipError::Fenced => HeartbeatError::Fenced,
        }
    }
}

impl GroupCoordinatorShard {
    /// Handles a Heartbeat. It emits nothing, because its answer concerns only the current moment.
    pub fn heartbeat(&mut self, now: Now, request: &HeartbeatRequest) -> Result<(), HeartbeatError> {
        let Some(group) = self.soft.classic.get(request.group_id.as_str()) else {
            let outcome = self.heartbeat_in_consumer_group(now, request).ok_or(HeartbeatError::UnknownMember)?;
            return outcome.map_err(HeartbeatError::Consumer);
        };
        let member = group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != group.generation() {
            return Err(HeartbeatError::IllegalGeneration);
        }
        self.soft.timers.schedule_session(group.id(), &member.id, member.session_end_ms(now));
        match group.state() {
            ClassicState::Empty => Err(HeartbeatError::UnknownMember),
            ClassicState::PreparingRebalance => Err(HeartbeatError::RebalanceInProgress),
            ClassicState::CompletingRebalance | ClassicState::Stable => Ok(()),
        }
    }
}
