//! Answers to parked requests: JoinGroup and SyncGroup.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{JoinGroupResponse, StrBytes, SyncGroupResponse};

use super::GroupCoordinatorShard;
use crate::{ParkedAnswer, Ticket};

/// The effects that an operation returns to the runtime.
pub type Effects = crate::Effects<GroupCoordinatorShard>;

/// The answer to one JoinGroup or SyncGroup.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// To a JoinGroup.
    Join(Ticket, JoinGroupResponse),
    /// To a SyncGroup.
    Sync(Ticket, SyncGroupResponse),
}

impl ParkedAnswer for Answer {
    fn ticket(&self) -> Ticket {
        match self {
            Answer::Join(ticket, _) | Answer::Sync(ticket, _) => *ticket,
        }
    }

    fn refused(self, code: ErrorCode) -> Self {
        match self {
            Answer::Join(ticket, response) => Answer::Join(ticket, join_error(response.member_id, code)),
            Answer::Sync(ticket, _) => Answer::Sync(ticket, sync_error(code)),
        }
    }
}

impl Effects {
    pub(super) fn answer_join(&mut self, ticket: Ticket, response: JoinGroupResponse) {
        self.answers.push(Answer::Join(ticket, response));
    }

    pub(super) fn answer_sync(&mut self, ticket: Ticket, response: SyncGroupResponse) {
        self.answers.push(Answer::Sync(ticket, response));
    }
}

/// A JoinGroup's refusal. `member_id` is the id that the client should use from then on.
pub(crate) fn join_error(member_id: StrBytes, code: ErrorCode) -> JoinGroupResponse {
    JoinGroupResponse::default()
        .with_generation_id(-1)
        .with_protocol_name(None)
        .with_member_id(member_id)
        .with_error_code(code.code())
}

/// A SyncGroup's refusal.
pub(crate) fn sync_error(code: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse::default().with_error_code(code.code())
}
