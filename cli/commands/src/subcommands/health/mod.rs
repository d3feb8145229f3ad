//! `weir health`: whether all is well with a cluster, and what to do if not.
//!
//! The survey and the checks are those of [`weir_admin::health`]. `report` prints the findings.

mod report;
#[cfg(test)]
mod tests;

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use weir_admin::health::{self, Replicas, readers};
use weir_admin::text::quantity;
use weir_client::Admin;

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};
use report::Report;

/// Most attempts at a request.
const ATTEMPTS: u32 = 3;
/// Shortest time for which groups are watched. Consumers commit every 5 s by default (`auto.commit.interval.ms`).
const SHORTEST_WATCH: Duration = Duration::from_secs(6);

/// Check the cluster's health, and show how to fix each problem. The exit status is 0 if it is healthy, and 1 if not.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir health", "weir health --verbose", "weir health --watch-groups 1m"])]
pub(crate) struct Arguments {
    /// List every check, also those that found nothing and those that the cluster cannot answer.
    #[arg(long, short)]
    verbose: bool,
    /// How long to wait for answers. A broker that gives none in time counts as unreachable.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = quantity::duration)]
    timeout: Duration,
    /// Watch consumer groups for this long too, and fail if an offset does not move although records wait. Most consumers commit
    /// every 5s, those of Kafka Streams every 30s, and those of Kafka Connect every 60s.
    #[arg(long, value_name = "DURATION", value_parser = watch_duration)]
    watch_groups: Option<Duration>,
    #[command(flatten)]
    cluster: ClusterOptions,
}

/// Refuses a time that is too short to tell a member that reads from one that does not.
fn watch_duration(text: &str) -> Result<Duration, String> {
    let duration = quantity::duration(text)?;
    if duration < SHORTEST_WATCH {
        Err("consumers commit every 5s by default: watch them for longer".to_owned())
    } else {
        Ok(duration)
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let within = arguments.timeout;
    let client = arguments.cluster.connect_with(|mut config| {
        config.connect_timeout = config.connect_timeout.min(within);
        config.request_timeout = config.request_timeout.min(within);
        // Retries are few, so that a failing broker is reported instead of waited for.
        config.max_attempts = ATTEMPTS;
        config
    });
    let admin = Admin::new(client.await?);
    let readers = readers::ask(&admin, within, arguments.watch_groups, |watch| {
        if io::stderr().is_terminal() {
            output::remark(&format!("watching consumer groups for {}", humantime::format_duration(watch)));
        }
    });
    let survey = health::ask(&admin, within, &|_, _| true, Replicas::All, readers).await?;
    let report = Report::new(&survey);
    match arguments.cluster.output {
        Format::Json => output::print_json(&report)?,
        Format::Table => output::print(&report.screen(arguments.verbose))?,
    }
    if report.healthy { Ok(()) } else { Err(CommandError::Told) }
}
