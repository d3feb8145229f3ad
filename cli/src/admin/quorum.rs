//! The metadata quorum as DescribeQuorum tells it: who leads, who is away, and how far each member is.

use serde::Serialize;
use weir_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};
use weir_storage::identity::format_uuid;

/// Silence after which a voter counts as away.
pub(crate) const AWAY_AFTER_MS: i64 = 3_000;

/// The quorum; `-o json` prints it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Quorum {
    pub(crate) leader: Option<i32>,
    pub(crate) leader_epoch: i32,
    pub(crate) high_watermark: i64,
    pub(crate) voters: usize,
    /// Null without a leader, because only the leader hears the other voters.
    pub(crate) voters_away: Option<usize>,
    pub(crate) members: Vec<Member>,
}

/// A voter or an observer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Member {
    pub(crate) node: i32,
    pub(crate) directory: Option<String>,
    pub(crate) role: &'static str,
    pub(crate) log_end_offset: Option<i64>,
    pub(crate) lag: Option<i64>,
    /// Time since the leader last heard it; null if it never did.
    pub(crate) silent_ms: Option<i64>,
}

impl Member {
    pub(crate) fn is_away(&self) -> bool {
        self.silent_ms.is_none_or(|silent| silent > AWAY_AFTER_MS)
    }
}

impl From<&PartitionData> for Quorum {
    fn from(described: &PartitionData) -> Self {
        let leader = Some(described.leader_id.0).filter(|&id| id >= 0);
        let all = described.current_voters.iter().chain(&described.observers);
        // Times are those of the leader's clock, not of the local one. The leader has just heard itself, so the latest
        // time is now.
        let now_ms = all.clone().map(|member| member.last_fetch_timestamp).max().unwrap_or(-1);
        let leader_end = all.clone().find(|member| Some(member.replica_id.0) == leader);
        let leader_end = leader_end.map(|member| member.log_end_offset).filter(|&end| end >= 0);
        let member = |state: &ReplicaState, role| {
            let end = Some(state.log_end_offset).filter(|&end| end >= 0);
            Member {
                node: state.replica_id.0,
                directory: (!state.replica_directory_id.is_nil()).then(|| format_uuid(&state.replica_directory_id)),
                role: if Some(state.replica_id.0) == leader { "leader" } else { role },
                log_end_offset: end,
                lag: leader_end.zip(end).map(|(leader, end)| (leader - end).max(0)),
                silent_ms: Some(state.last_fetch_timestamp).filter(|&heard| heard >= 0).map(|heard| now_ms - heard),
            }
        };
        let mut members: Vec<_> = described.current_voters.iter().map(|state| member(state, "voter")).collect();
        let (voters, away) = (members.len(), members.iter().filter(|voter| voter.is_away()).count());
        members.extend(described.observers.iter().map(|state| member(state, "observer")));
        Self {
            leader,
            leader_epoch: described.leader_epoch,
            high_watermark: described.high_watermark,
            voters,
            voters_away: leader.map(|_| away),
            members,
        }
    }
}
