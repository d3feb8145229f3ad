//! `kafka-metadata-quorum describe` (Kafka: `MetadataQuorumCommand`).

use clap::{Parser, Subcommand};
use weir_client::Admin;
use weir_protocol::clock;
use weir_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};
use weir_storage::identity::format_uuid;

use super::connection::Connection;
use super::{ToolError, Words, parse, tab_table};
use crate::error::CommandError;
use crate::output;
use crate::process;

/// Show the state of the metadata quorum.
#[derive(Debug, Parser)]
#[command(name = "kafka-metadata-quorum", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the quorum's leader and members, or how far each member is.
    Describe {
        /// Leader and members.
        #[arg(long, conflicts_with = "replication", required_unless_present = "replication")]
        status: bool,
        /// A line for each member.
        #[arg(long)]
        replication: bool,
        /// With --replication: show how long ago, in place of timestamps.
        #[arg(long, conflicts_with = "status")]
        human_readable: bool,
    },
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir cluster quorum");
    process::run(run(&arguments))
}

async fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let admin = Admin::new(arguments.connection.connect_patiently().await?);
    let quorum = admin.describe_quorum().await;
    let quorum = quorum.map_err(|error| CommandError::client("describe the metadata quorum", error))?;
    let leader = quorum.current_voters.iter().find(|voter| voter.replica_id == quorum.leader_id);
    let Some(leader) = leader else { return Err(ToolError("The metadata quorum has no leader.".to_owned()).into()) };
    let Action::Describe { replication, human_readable, .. } = arguments.action;
    if replication {
        return output::print(&members(&quorum, leader, human_readable.then(clock::now_ms)));
    }
    let cluster_id = admin.client().metadata().cluster_id.clone().unwrap_or_default();
    output::print(&status(&cluster_id, &quorum, leader))
}

fn status(cluster_id: &str, quorum: &PartitionData, leader: &ReplicaState) -> String {
    let last = quorum.current_voters.iter().min_by_key(|voter| voter.log_end_offset).unwrap_or(leader);
    let lag = leader.log_end_offset - last.log_end_offset;
    let lag_ms = match (leader.last_caught_up_timestamp, last.last_caught_up_timestamp) {
        _ if last.replica_id == leader.replica_id => 0,
        (leader, last) if leader >= 0 && last >= 0 => leader - last,
        _ => -1,
    };
    format!(
        "ClusterId:              {cluster_id}\n\
         LeaderId:               {}\n\
         LeaderEpoch:            {}\n\
         HighWatermark:          {}\n\
         MaxFollowerLag:         {lag}\n\
         MaxFollowerLagTimeMs:   {lag_ms}\n\
         CurrentVoters:          {}\n\
         CurrentObservers:       {}",
        quorum.leader_id.0,
        quorum.leader_epoch,
        quorum.high_watermark,
        list(&quorum.current_voters),
        list(&quorum.observers),
    )
}

fn list(replicas: &[ReplicaState]) -> String {
    let replica = |replica: &ReplicaState| match replica.replica_directory_id {
        id if id.is_nil() => format!("{{\"id\": {}}}", replica.replica_id.0),
        id => format!("{{\"id\": {}, \"directoryId\": \"{}\"}}", replica.replica_id.0, format_uuid(&id)),
    };
    format!("[{}]", replicas.iter().map(replica).collect::<Vec<_>>().join(", "))
}

/// A line for each member. With `now_ms`, times are counted back from it.
fn members(quorum: &PartitionData, leader: &ReplicaState, now_ms: Option<i64>) -> String {
    let time = |time_ms: i64| match now_ms {
        Some(now_ms) if time_ms >= 0 => format!("{} ms ago", (now_ms - time_ms).max(0)),
        _ => time_ms.to_string(),
    };
    let row = |replica: &ReplicaState, status: &str| {
        [
            replica.replica_id.0.to_string(),
            format_uuid(&replica.replica_directory_id),
            replica.log_end_offset.to_string(),
            (leader.log_end_offset - replica.log_end_offset).to_string(),
            time(replica.last_fetch_timestamp),
            time(replica.last_caught_up_timestamp),
            status.to_owned(),
        ]
    };
    let followers = quorum.current_voters.iter().filter(|voter| voter.replica_id != leader.replica_id);
    let head =
        ["NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"];
    let rows = std::iter::once(row(leader, "Leader"))
        .chain(followers.map(|it| row(it, "Follower")))
        .chain(quorum.observers.iter().map(|it| row(it, "Observer")));
    tab_table::table(head, rows)
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::BrokerId;

    use super::*;

    #[test]
    fn the_status_tells_the_leader_and_how_far_the_last_voter_is() {
        let voter = |id, end| ReplicaState::default().with_replica_id(BrokerId(id)).with_log_end_offset(end);
        let voter = |id, end, at| voter(id, end).with_last_caught_up_timestamp(at);
        let quorum = PartitionData::default()
            .with_leader_id(BrokerId(2))
            .with_leader_epoch(7)
            .with_high_watermark(40)
            .with_current_voters(vec![voter(1, 38, 900), voter(2, 41, 1000)]);
        let status = status("id", &quorum, &quorum.current_voters[1]);
        let expected = "ClusterId:              id\nLeaderId:               2\nLeaderEpoch:            7\n\
                        HighWatermark:          40\nMaxFollowerLag:         3\nMaxFollowerLagTimeMs:   100\n\
                        CurrentVoters:          [{\"id\": 1}, {\"id\": 2}]\nCurrentObservers:       []";
        assert_eq!(status, expected);
        let members = members(&quorum, &quorum.current_voters[1], Some(1005));
        assert!(members.contains("\t105 ms ago ") && members.contains("\t-1 "), "{members}");
    }
}
