//! `weir backup verify`: has a broker read every object that a backup needs.

use clap::Args;
use serde_json::json;
use weir_admin::text::timestamp;
use weir_client::Client;
use weir_private::lost::{Answer, Task};
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeClusterRequest;

use crate::admin::lost;
use crate::error::CommandError;
use crate::input::backup_time;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Read every object that a backup needs, and name the offsets that a restore would lack.
///
/// The exit status is 1 if an object is missing or corrupt.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir backup verify"])]
pub(super) struct Arguments {
    /// Use the newest backup of this time or before: a time such as 2026-01-02T03:04:05Z, or an age such as 2h.
    #[arg(long, value_name = "TIME", value_parser = backup_time::parse)]
    at: Option<i64>,
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let cluster = client.ask_any(&DescribeClusterRequest::default()).await;
    let cluster = cluster.map_err(|error| CommandError::client("find a broker", error))?;
    // That broker makes the backups, and so can copy a damaged log again.
    let broker = cluster.brokers.iter().map(|broker| BrokerId(broker.broker_id.0)).min().unwrap_or(BrokerId::NONE);
    let Answer { backup_ms, read_bytes, lost, recovered, .. } =
        lost::run(client, broker, Task::Verify { at_ms: arguments.at }).await?;
    let time = timestamp::format(backup_ms.unwrap_or_default());
    let is_whole = lost.is_empty() && recovered.is_empty();
    match format {
        Format::Json => output::print_json(&json!({
            "time": time,
            "time_ms": backup_ms,
            "is_whole": is_whole,
            "read_bytes": read_bytes,
            "lost": lost,
            "recoverable": recovered,
        }))?,
        Format::Table if is_whole => {
            output::print(&format!("the backup of {time} is intact: {read_bytes} bytes were read"))?
        }
        Format::Table => output::print(&format!(
            "the backup of {time} needs objects that are missing or corrupt: a restore would lack {} \
             offsets\n\n{}\n\nRestore these objects from an earlier version or a copy of the bucket. If they are gone \
             for good, `weir topic skip-lost TOPIC` repairs what it can, and asks before it skips the rest.",
            lost::count(&lost),
            lost::table(&[("lost", &lost), ("recoverable", &recovered)]),
        ))?,
    }
    if is_whole { Ok(()) } else { Err(CommandError::Told) }
}
