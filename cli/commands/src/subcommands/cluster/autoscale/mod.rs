//! `weir cluster autoscale`: the number of brokers that a serverless cluster wants, why, and what would change it.

mod simulate;
mod trace;

use clap::{Args, Subcommand};
use weir_admin::scaling;
use weir_admin::text::timestamp;
use weir_controller::autoscale::{BrokerStatus, Decision, Status, Use};
use weir_controller::balance::Resource;

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, or_dash, words};

/// Show how many brokers a serverless cluster wants, why, and what would change that.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster autoscale", "weir cluster autoscale simulate day.csv"])]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Replay a recorded load, without a cluster, and compare the result with ideal scaling (the oracle).
    Simulate(simulate::Arguments),
}

pub(super) async fn run(cluster: &ClusterOptions, arguments: &Arguments) -> Result<(), CommandError> {
    if let Some(Action::Simulate(arguments)) = &arguments.action {
        return simulate::run(arguments, cluster.output);
    }
    let status = scaling::ask(&cluster.connect().await?).await?;
    match cluster.output {
        Format::Json => output::print_json(&status),
        Format::Table => output::print(&text(&status)),
    }
}

fn text(status: &Status) -> String {
    let Status { target, reason, floor, ceiling, moving_partitions, .. } = status;
    let noun = if *target == 1 { "broker" } else { "brokers" };
    let mut lines = vec![format!("target   {target} {noun}: {reason}"), format!("bounds   {floor} to {ceiling}")];
    lines.extend(status.outlook.iter().map(|outlook| format!("next     {outlook}")));
    lines.extend((*moving_partitions > 0).then(|| format!("moving   {moving_partitions} partitions")));
    lines.extend(status.problems.iter().map(|problem| format!("problem  {problem}")));
    let tables = [lines.join("\n"), load(&status.load), brokers(&status.brokers)];
    let decisions = (!status.decisions.is_empty()).then(|| decisions(&status.decisions, timestamp::format));
    tables.into_iter().chain(decisions).collect::<Vec<_>>().join("\n\n")
}

fn load(load: &[Use]) -> String {
    let row = |Use { measure, amount, capacity }: &Use| {
        let figure = |amount: &u64| measure.figure(*amount as f64).to_string();
        [measure.to_string(), figure(amount), figure(capacity), format!("{:.2}", *amount as f64 / *capacity as f64)]
    };
    let columns = [words("LOAD"), numbers("CLUSTER"), numbers("BROKER CAPACITY"), numbers("BROKERS NEEDED")];
    output::table(columns, load.iter().map(row))
}

fn brokers(brokers: &[BrokerStatus]) -> String {
    let row = |it: &BrokerStatus| {
        let is_away = !it.in_service && it.stage != "starting";
        [
            it.broker.to_string(),
            or_dash(it.zone.as_ref()),
            format!("{}{}", it.stage, if is_away { ", unreachable" } else { "" }),
            it.replicas.to_string(),
            or_dash(it.load_percent.map(|percent| format!("{percent} %"))),
            or_dash(it.connections),
            or_dash(it.stored_bytes.map(|bytes| Resource::DiskBytes.figure(bytes as f64))),
        ]
    };
    let [broker, replicas, load, connections, disk] =
        ["BROKER", "REPLICAS", "LOAD", "CONNECTIONS", "DISK"].map(numbers);
    output::table([broker, words("ZONE"), words("STAGE"), replicas, load, connections, disk], brokers.iter().map(row))
}

pub(super) fn decisions(decisions: &[Decision], time: impl Fn(i64) -> String) -> String {
    let row = |it: &Decision| [time(it.time_ms), it.change.clone(), it.reason.clone()];
    output::table([words("TIME"), words("DECISION"), words("REASON")], decisions.iter().map(row))
}
