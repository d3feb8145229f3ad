//! The metadata quorum as DescribeQuorum tells it: who leads, who is away, and how far each member is.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde::Serialize;
use weir_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};

/// Silence after which a voter counts as away.
pub const AWAY_AFTER_MS: i64 = 3_000;

/// The quorum; `-o json` prints it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Quorum {
    /// The active controller.
    pub leader: Option<i32>,
    /// Its term.
    pub leader_epoch: i32,
    /// The end of the committed metadata.
    pub high_watermark: i64,
    /// The number of voters.
    pub voters: usize,
    /// Null without a leader, because only the leader hears the other voters.
    pub voters_away: Option<usize>,
    /// The voters, and then the observers.
    pub members: Vec<Member>,
}

/// A voter or an observer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Member {
    /// Its `node.id`.
    pub node: i32,
    /// The id of its metadata directory.
    pub directory: Option<String>,
    /// `leader`, `voter` or `observer`.
    pub role: &'static str,
    /// The end of its metadata log.
    pub log_end_offset: Option<i64>,
    /// The number of records that it is behind the leader.
    pub lag: Option<i64>,
    /// Time since the leader last heard it; null if it never did.
    pub silent_ms: Option<i64>,
}

impl Member {
    /// Whether the leader has not heard it lately.
    pub fn is_away(&self) -> bool {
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
                directory: (!state.replica_directory_id.is_nil())
                    .then(|| BASE64_URL_SAFE_NO_PAD.encode(state.replica_directory_id)),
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
