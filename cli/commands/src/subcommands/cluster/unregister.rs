//! `weir cluster unregister`: forgets a broker that does not run, and names the vote that it leaves behind.

use std::time::{Duration, Instant};

use clap::Args;
use weir_client::Admin;
use weir_protocol::ids::BrokerId;

use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

/// Longest time for which a broker that was just killed may count as running.
const PATIENCE: Duration = Duration::from_secs(1);
/// Interval between requests to the cluster during [`PATIENCE`].
const POLL: Duration = Duration::from_millis(50);

/// Unregister a broker that will not come back; its replicas stay where they are until they are moved.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster unregister 4"])]
pub(super) struct Arguments {
    /// The broker's `node.id`.
    broker: i32,
}

/// The broker still runs.
#[derive(Debug, thiserror::Error)]
#[error("broker {broker} runs, and would register again at once")]
struct StillRuns {
    broker: i32,
}

impl Failure for StillRuns {
    fn hint(&self) -> Option<String> {
        Some(
            "stop it first, then run this again; a broker whose host is gone counts as running for some seconds"
                .to_owned(),
        )
    }
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let broker = arguments.broker;
    // A running broker would register again at once, and its partitions would change their leaders for nothing, or lose
    // them.
    let begun = Instant::now();
    while is_in_service(admin, broker).await? {
        if begun.elapsed() >= PATIENCE {
            return Err(StillRuns { broker }.into());
        }
        tokio::time::sleep(POLL).await;
    }
    let done = admin.unregister_broker(BrokerId(broker)).await;
    done.map_err(|error| CommandError::client(format!("unregister broker {broker}"), error))?;
    // A cluster of another kind may have no quorum.
    let quorum = admin.describe_quorum().await.ok();
    if quorum.is_some_and(|quorum| quorum.current_voters.iter().any(|voter| voter.replica_id.0 == broker)) {
        output::remark(&format!(
            "node {broker} is still a voter of the metadata quorum, and counts there as unreachable: `weir cluster remove-voter {broker}` removes it"
        ));
    }
    output::done(format, &format!("broker {broker} is unregistered"))
}

async fn is_in_service(admin: &Admin, broker: i32) -> Result<bool, CommandError> {
    let described = admin.describe_cluster().await;
    let described = described.map_err(|error| CommandError::client("get the brokers", error))?;
    Ok(described.brokers.iter().any(|known| known.broker_id.0 == broker && !known.is_fenced))
}
