//! `weir cluster quorum`: members of the metadata quorum (DescribeQuorum).

use weir_admin::quorum::{AWAY_AFTER_MS, Quorum};
use weir_client::Admin;

use crate::error::CommandError;
use crate::output::{self, Format, numbers, words};

pub(super) async fn run(admin: &Admin, format: Format) -> Result<(), CommandError> {
    let described = admin.describe_quorum().await;
    let quorum = Quorum::from(&described.map_err(|error| CommandError::client("describe the metadata quorum", error))?);
    match format {
        Format::Json => output::print_json(&quorum),
        Format::Table => output::print(&table(&quorum)),
    }
}

fn table(quorum: &Quorum) -> String {
    let columns =
        [numbers("NODE"), words("ROLE"), numbers("LOG END"), numbers("LAG"), numbers("LAST SEEN"), words("DIRECTORY")];
    let rows = quorum.members.iter().map(|member| {
        [
            member.node.to_string(),
            member.role.to_owned(),
            output::or_dash(member.log_end_offset),
            output::or_dash(member.lag),
            member.silent_ms.map_or_else(|| "-".to_owned(), ago),
            output::or_dash(member.directory.as_ref()),
        ]
    });
    format!("{}\n\n{}", summary(quorum), output::table(columns, rows))
}

/// Names the leader, and tells how many voters may still be lost.
fn summary(quorum: &Quorum) -> String {
    let (voters, majority) = (quorum.voters, quorum.voters / 2 + 1);
    let (Some(leader), Some(away)) = (quorum.leader, quorum.voters_away) else {
        return format!(
            "no leader: {majority} of the {voters} voters must run and reach each other; until then no metadata can be \
             changed"
        );
    };
    let state = format!(
        "node {leader} leads in epoch {}, committed below offset {}",
        quorum.leader_epoch, quorum.high_watermark
    );
    let answering = voters - away;
    match away {
        0 => state,
        _ if answering > majority => format!("{state}\n{answering} of {voters} voters answer"),
        _ => format!("{state}\n{answering} of {voters} voters answer: if one more is lost, no metadata can be changed"),
    }
}

/// A time in the past, in words.
fn ago(ms: i64) -> String {
    match ms {
        ..AWAY_AFTER_MS => "now".to_owned(),
        AWAY_AFTER_MS..120_000 => format!("{} s ago", ms / 1_000),
        _ => format!("{} min ago", ms / 60_000),
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::BrokerId;
    use weir_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};

    use super::*;

    fn state(id: i32, end: i64, heard: i64) -> ReplicaState {
        let state = ReplicaState::default().with_replica_id(BrokerId(id)).with_log_end_offset(end);
        state.with_last_fetch_timestamp(heard)
    }

    #[test]
    fn lag_is_told_against_the_leader_and_not_where_it_is_unknown() {
        let described = PartitionData::default()
            .with_leader_id(BrokerId(2))
            .with_leader_epoch(7)
            .with_high_watermark(40)
            .with_current_voters(vec![state(1, 38, 99_000), state(2, 41, 99_800)])
            .with_observers(vec![state(9, -1, -1)]);
        let expected = "node 2 leads in epoch 7, committed below offset 40\n\n\
                        NODE  ROLE      LOG END  LAG  LAST SEEN  DIRECTORY\n   \
                        1  voter          38    3        now  -\n   \
                        2  leader         41    0        now  -\n   \
                        9  observer        -    -          -  -";
        assert_eq!(table(&Quorum::from(&described)), expected);
    }

    #[test]
    fn voters_that_are_away_are_counted_by_the_clock_of_the_leader() {
        let quorum = |leader, heard: [i64; 3]| {
            let voters = heard.into_iter().zip(1..).map(|(heard, id)| state(id, 5, heard)).collect();
            Quorum::from(&PartitionData::default().with_leader_id(BrokerId(leader)).with_current_voters(voters))
        };
        let one_away = quorum(1, [500_000, 499_900, 460_000]);
        assert_eq!((one_away.voters_away, one_away.members[2].silent_ms), (Some(1), Some(40_000)));
        assert!(table(&one_away).contains("2 of 3 voters answer: if one more is lost"), "{}", table(&one_away));
        assert!(table(&one_away).contains("40 s ago"), "{}", table(&one_away));
        let lost = quorum(-1, [500_000, -1, -1]);
        assert_eq!(lost.voters_away, None);
        assert!(table(&lost).starts_with("no leader: 2 of the 3 voters must run"), "{}", table(&lost));
    }
}
