//! `weir cluster usage`: the limits of serverless mode with their present use, or the usage over a period.

mod bill;
mod period;
mod present;

use clap::Args;
use weir_admin::log_position::LogPosition;

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::Format;
use bill::Grouping;

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir cluster usage",
    "weir cluster usage --from 24h --by principal",
    "weir cluster usage --from 2026-01-01 --to 2026-02-01 --csv",
])]
pub(super) struct Arguments {
    /// Add up the usage from this time on: a date or a time in UTC, or how long ago, such as 24h.
    #[arg(long, value_name = "TIME", value_parser = time_ms)]
    from: Option<i64>,
    /// The end of that period; by default now.
    #[arg(long, value_name = "TIME", value_parser = time_ms, requires = "from")]
    to: Option<i64>,
    /// One row for each principal, or for each topic; by default one for each pair of both.
    #[arg(long, value_enum, requires = "from")]
    by: Option<Grouping>,
    /// Print the period as CSV.
    #[arg(long, requires = "from")]
    csv: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("the cluster is not in serverless mode, so it has no limits and counts no usage")]
struct NotServerless;

impl Failure for NotServerless {
    fn hint(&self) -> Option<String> {
        Some("`weir quota list` shows the quotas, which every cluster has".to_owned())
    }
}

pub(super) async fn run(cluster: &ClusterOptions, arguments: &Arguments) -> Result<(), CommandError> {
    let format = cluster.output;
    let Some(from_ms) = arguments.from else { return present::run(cluster.client_config()?, format).await };
    let to_ms = arguments.to.unwrap_or(i64::MAX);
    if to_ms <= from_ms {
        return Err(CommandError::Usage("--to must be later than --from".to_owned()));
    }
    if arguments.csv && format == Format::Json {
        return Err(CommandError::Usage("choose one of --csv and --output json".to_owned()));
    }
    let lines = period::read(&cluster.connect().await?, from_ms..to_ms, arguments.by).await?;
    period::print(&lines, format, arguments.csv)
}

fn time_ms(text: &str) -> Result<i64, String> {
    match text.parse() {
        Ok(LogPosition::At(time_ms)) => Ok(time_ms),
        Ok(LogPosition::Earliest) => Ok(0),
        _ => {
            Err("say earliest, a date or a time such as 2026-01-02T03:04:05Z, or how long ago, such as 24h".to_owned())
        }
    }
}

/// A size in powers of 1,000, in which the limits have their defaults and bills are made.
fn size(bytes: u64) -> String {
    let units = [("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3)];
    match units.into_iter().find(|(_, unit_bytes)| bytes as f64 >= *unit_bytes) {
        Some((unit, unit_bytes)) => format!("{:.1} {unit}", bytes as f64 / unit_bytes),
        None => format!("{bytes} B"),
    }
}
