//! `weir cluster autoscale simulate`: replays a recorded load through the decisions of serverless mode.
//!
//! Clients count as throttled while the load is above a limit, or above the capacity of the brokers that serve.
//! Requests, CPU and the size of disks are ignored. The controller's `autoscale/replay.rs` has the other assumptions.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use weir_admin::finding::counted;
use weir_admin::text::{quantity, timestamp};
use weir_config::{Settings, SettingsWarning, serverless};
use weir_controller::autoscale::{Limited, Replay, replay};
use weir_controller::balance::Resource;
use weir_node::serverless::replayed::Shape;

use super::trace;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_value::NameValue;
use crate::output::{self, Format, numbers, words};

/// The earliest time that counts as a date, in 2001. Smaller times count from the start of the trace.
const LEAST_DATE_MS: i64 = 1_000_000_000_000;
const MAX_DELAY_S: u64 = 3_600;
/// The keys that change the outcome.
const USED_KEYS: [&str; 15] = [
    "bucket.upload.interval.ms",
    "bucket.url",
    "serverless.broker.bytes.in",
    "serverless.broker.bytes.out",
    "serverless.brokers.max",
    "serverless.brokers.min",
    "serverless.headroom.percent",
    "serverless.limit.cluster.bytes.in",
    "serverless.limit.cluster.bytes.out",
    "serverless.limit.partition.bytes.in",
    "serverless.limit.partition.bytes.out",
    "serverless.move.bytes.per.second",
    "serverless.scale.in.after.ms",
    "serverless.schedule",
    "serverless.sleep.after.ms",
];

/// Replay a recorded load, without a cluster, and compare the result with ideal scaling (the oracle).
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir cluster autoscale simulate day.csv",
    "weir cluster autoscale simulate day.csv --replicas 3 --bucket",
    "weir cluster autoscale simulate day.csv --set serverless.brokers.max=2",
    "weir cluster autoscale simulate --in in.json --out out.json",
])]
pub(super) struct Arguments {
    #[command(flatten)]
    files: trace::TraceFiles,
    /// Set a key of serverless mode; may be given many times.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<NameValue>,
    /// The partitions that share the load.
    #[arg(long, default_value_t = 48, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    partitions: u32,
    /// The replicas of each partition.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    replicas: u8,
    /// The time from a decision until a new broker serves; without a unit, seconds. It then copies its share.
    #[arg(long, default_value = "5s", value_name = "TIME", value_parser = delay_s)]
    delay: u64,
    /// The time for which topics keep their records, or -1 for ever. The disks are empty at the start.
    #[arg(long, default_value = "7d", value_name = "TIME", value_parser = retention, allow_negative_numbers = true)]
    retention: Duration,
    /// Keep the records in a bucket, so that a move copies only the newest.
    #[arg(long)]
    bucket: bool,
}

/// The outcome, with the trace as it was read.
#[derive(Serialize)]
struct Simulation {
    trace: trace::Summary,
    #[serde(flatten)]
    replay: Replay,
}

pub(super) fn run(arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let settings = settings(&arguments.set).map_err(CommandError::Usage)?;
    if let Some(warning) = without_effect(&arguments.set) {
        output::remark(&warning);
    }
    let policy = serverless::policy_at_start(&settings).map_err(|error| CommandError::Usage(error.to_string()))?;
    let has_bucket = arguments.bucket || settings.set("bucket.url").is_some();
    let shape = Shape {
        partitions: arguments.partitions as usize,
        replication_factor: arguments.replicas.into(),
        delay_s: arguments.delay,
        retention_s: (!has_bucket).then_some(arguments.retention.as_secs()),
    };
    let trace = arguments.files.read()?;
    let replay = replay(&trace.points, &policy, shape.with(&settings));
    match format {
        Format::Json => output::print_json(&Simulation { trace: trace.summary, replay }),
        Format::Table => output::print(&format!("{}\n\n{}", trace.summary, text(&replay, has_bucket))),
    }
}

fn delay_s(text: &str) -> Result<u64, String> {
    let seconds = text.parse().or_else(|_| quantity::duration(text).map(|delay| delay.as_secs()))?;
    if seconds <= MAX_DELAY_S { Ok(seconds) } else { Err("it can be an hour at most".to_owned()) }
}

fn retention(text: &str) -> Result<Duration, String> {
    if text == "-1" { Ok(Duration::MAX) } else { quantity::duration(text) }
}

fn settings(set: &[NameValue]) -> Result<Settings, String> {
    let pairs: Vec<_> = set.iter().map(|NameValue { name, value }| format!("{name}={value}")).collect();
    let (settings, warnings) = Settings::load(None, std::iter::empty(), &pairs).map_err(|error| error.to_string())?;
    for warning in warnings {
        if let SettingsWarning::Unknown { key, nearest } = warning {
            let meant = nearest.map_or(String::new(), |nearest| format!("; did you mean {nearest}?"));
            return Err(format!("there is no key {key}{meant}"));
        }
    }
    Ok(settings)
}

/// The warning for keys that change nothing in the outcome.
fn without_effect(set: &[NameValue]) -> Option<String> {
    let unused: Vec<&str> = set.iter().map(|it| &*it.name).filter(|name| !USED_KEYS.contains(name)).collect();
    let (names, used) = (unused.join(", "), USED_KEYS.join(", "));
    (!unused.is_empty()).then(|| format!("warning: without effect on a simulation: {names}\n  it uses {used}"))
}

fn text(replay: &Replay, has_bucket: bool) -> String {
    let duration = |seconds| quantity::rough_duration(Duration::from_secs(seconds));
    let time = |time_ms: i64| match time_ms / 1000 {
        _ if time_ms >= LEAST_DATE_MS => timestamp::format(time_ms),
        seconds => format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60),
    };
    let row = |name: &str, hours: f64, throttled| [name.to_owned(), format!("{hours:.1}"), duration(throttled)];
    let rows = [
        row("Weir", replay.broker_hours, replay.throttled_seconds),
        row("oracle", replay.oracle_broker_hours, replay.oracle_throttled_seconds),
    ];
    let summary = format!(
        "{} with up to {}: {:.2} times the oracle's broker-hours, {:.2} % of the load throttled, {} replicas \
         moved ({:.1} for each broker-hour) with {}{}",
        duration(replay.seconds),
        counted(replay.most_brokers, "broker"),
        replay.broker_hours / replay.oracle_broker_hours,
        replay.throttled_percent,
        replay.moves,
        replay.moves as f64 / replay.broker_hours,
        Resource::DiskBytes.figure(replay.moved_bytes as f64),
        if has_bucket || replay.moves == 0 { "" } else { "; --bucket shows the same with a bucket" },
    );
    let limited = |it: &Limited| format!("the limit {} throttled the load for {}", it.limit, duration(it.seconds));
    let summary = [summary].into_iter().chain(replay.limited.iter().map(limited)).collect::<Vec<_>>().join("\n");
    let decisions = (!replay.decisions.is_empty()).then(|| super::decisions(&replay.decisions, time));
    let totals = output::table([words("SCALED BY"), numbers("BROKER-HOURS"), numbers("THROTTLED")], rows);
    decisions.into_iter().chain([totals, summary]).collect::<Vec<_>>().join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_may_have_a_unit_and_a_retention_may_be_endless() {
        assert_eq!(["5", "5s", "2m", "2h"].map(|text| delay_s(text).ok()), [Some(5), Some(5), Some(120), None]);
        assert_eq!(retention("-1"), Ok(Duration::MAX));
    }

    #[test]
    fn a_key_that_changes_nothing_gets_a_warning() {
        let warning = |text: &str| without_effect(&[text.parse().unwrap()]);
        assert_eq!(warning("serverless.brokers.max=2"), None);
        assert!(warning("serverless.broker.requests=2").unwrap().contains(": serverless.broker.requests\n"));
    }
}
