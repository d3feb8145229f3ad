//! Description of the quorum as this node sees it (Kafka: DescribeQuorum).
//!
//! Decides nothing. Only the leader knows the log end offsets of the other members; they are `None` on other nodes.
//! Times are durations before now, by this node's clock alone. `lag_entries` is the metadata lag of this node.

use std::time::Duration;

use openraft::RaftMetrics;
use serde::{Deserialize, Serialize};

use crate::raft::status::acknowledged_ago;
use crate::raft::types::{ControllerEndpoint, RaftNodeId, RaftTypes};

/// One member of the quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaState {
    /// Id of the member.
    pub id: RaftNodeId,
    /// Its controller listeners.
    pub endpoints: Vec<ControllerEndpoint>,
    /// Whether it is a voter; Kafka calls the others observers.
    pub voter: bool,
    /// Offset after the last entry that it is known to have.
    pub log_end_offset: Option<u64>,
    /// Time since its last acknowledgement.
    pub acknowledged_ago: Option<Duration>,
}

/// The quorum as this node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumDescription {
    /// The leader, if it is known.
    pub leader: Option<RaftNodeId>,
    /// The current term.
    pub leader_epoch: u64,
    /// Offset after the last committed entry that this node knows of.
    pub high_watermark: u64,
    /// Number of committed entries that this node has not applied yet.
    pub lag_entries: u64,
    /// The members by id.
    pub replicas: Vec<ReplicaState>,
}

/// Time without an acknowledgement after which a voter counts as away: longer than several heartbeats.
const AWAY_AFTER: Duration = Duration::from_secs(3);

impl QuorumDescription {
    /// The members that vote.
    pub fn voters(&self) -> impl Iterator<Item = &ReplicaState> {
        self.replicas.iter().filter(|member| member.voter)
    }

    /// Number of voters that have acknowledged nothing to this node lately. Meaningful only on the leader.
    pub fn voters_away(&self) -> usize {
        self.voters().filter(|voter| voter.acknowledged_ago.is_none_or(|ago| ago > AWAY_AFTER)).count()
    }

    pub(crate) fn of(metrics: &RaftMetrics<RaftTypes>) -> Self {
        let membership = metrics.membership_config.membership();
        let voters = membership.voter_ids().collect::<Vec<_>>();
        let replicas = membership.nodes().map(|(id, node)| {
            let own = *id == metrics.id;
            let matched = metrics.replication.as_ref().and_then(|replication| *replication.get(id)?);
            let last = if own { metrics.last_log_index } else { matched.map(|matched| matched.index()) };
            ReplicaState {
                id: *id,
                endpoints: node.endpoints.clone(),
                voter: voters.contains(id),
                log_end_offset: last.map(|last| last + 1),
                acknowledged_ago: if own { Some(Duration::ZERO) } else { acknowledged_ago(metrics, id) },
            }
        });
        let high_watermark = metrics.cluster_committed.map_or(0, |committed| committed.index() + 1);
        let applied = metrics.last_applied.map_or(0, |applied| applied.index() + 1);
        Self {
            leader: metrics.current_leader,
            leader_epoch: metrics.current_term,
            high_watermark,
            lag_entries: high_watermark.saturating_sub(applied),
            replicas: replicas.collect(),
        }
    }
}
