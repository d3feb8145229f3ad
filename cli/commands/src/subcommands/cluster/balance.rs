//! `weir cluster balance`: spreads the load evenly over brokers, or shows the moves it would make and why.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use weir_admin::moves::survey::survey;
use weir_client::Admin;
use weir_controller::balance::{BrokerSummary, Goals, Plan, Resource, Step, Stuck, plan};
use weir_protocol::ids::BrokerId;

use crate::admin::moving::{MoveOptions, Mover};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, joined, numbers, words};

/// Spread replicas, leaders, disk and throughput evenly over brokers, without crowding zones.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster balance --dry-run", "weir cluster balance --throttle 50MiB"])]
pub(super) struct Arguments {
    /// Change nothing: show each step and its reason.
    #[arg(long)]
    dry_run: bool,
    /// How long writes are measured before throughput is judged; 0 leaves it out.
    #[arg(long, default_value_t = 5, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(0..=3600))]
    sample: u32,
    #[command(flatten)]
    moving: MoveOptions,
}

/// The JSON form of a plan.
#[derive(Debug, Serialize)]
struct Shown {
    steps: Vec<ShownStep>,
    stuck: Vec<ShownStuck>,
    brokers: Vec<ShownBroker>,
    copied_bytes: u64,
}

#[derive(Debug, Serialize)]
struct ShownStep {
    partition: String,
    from: Vec<i32>,
    to: Vec<i32>,
    replica_bytes: u64,
    reason: String,
}

#[derive(Debug, Serialize)]
struct ShownStuck {
    partition: String,
    broker: i32,
    /// True if the partition moves already; false if no other broker can take the replica.
    is_moving: bool,
}

#[derive(Debug, Serialize)]
struct ShownBroker {
    broker: i32,
    before: Carried,
    after: Carried,
}

#[derive(Debug, Serialize)]
struct Carried {
    replicas: u64,
    disk_bytes: u64,
    write_bytes_per_s: u64,
    leaders: u64,
    leader_bytes_per_s: u64,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let load = survey(admin, Duration::from_secs(arguments.sample.into())).await?;
    let plan = plan(&load, &Goals { is_levelled: true, ..Goals::default() });
    show(&plan, format)?;
    if arguments.dry_run || plan.is_empty() {
        return Ok(());
    }
    Mover::new(admin, arguments.moving).carry_out(plan.moves()).await
}

/// Prints a plan.
pub(super) fn show(plan: &Plan, format: Format) -> Result<(), CommandError> {
    match format {
        Format::Json => output::print_json(&Shown::of(plan)),
        Format::Table => output::print(&text(plan)),
    }
}

fn text(plan: &Plan) -> String {
    let text = if plan.is_empty() {
        format!("{}\n\nnothing needs to move", brokers(plan))
    } else {
        format!("{}\n\n{}", steps(plan), brokers(plan))
    };
    let nowhere = "no other broker can take them";
    let later = "their partitions are already moving, and a later plan can include them";
    let left = [(false, nowhere), (true, later)].into_iter().filter_map(|(is_moving, why)| {
        let mut stuck = plan.stuck.iter().filter(|it| it.is_moving == is_moving);
        let first = stuck.next()?;
        let (count, first, broker) = (1 + stuck.count(), &first.partition, first.broker);
        Some(format!("\n\n{count} replicas stay, that of {first} on broker {broker} among them: {why}"))
    });
    text + &left.collect::<String>()
}

fn ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|id| id.get()).collect()
}

fn steps(plan: &Plan) -> String {
    let row = |step: &Step| {
        let copies = step.to.iter().filter(|id| !step.from.contains(id)).count() as u64;
        let bytes = Resource::DiskBytes.figure((step.replica_bytes * copies) as f64).to_string();
        let copied = if copies == 0 { "-".to_owned() } else { bytes };
        let (from, to) = (joined(&ids(&step.from)), joined(&ids(&step.to)));
        [step.partition.to_string(), from, to, copied, step.reason.to_string()]
    };
    let columns = [words("PARTITION"), words("REPLICAS"), words("NEW REPLICAS"), numbers("COPIED"), words("REASON")];
    output::table(columns, plan.steps.iter().map(row))
}

/// A table of each broker's load, before the plan and after it.
fn brokers(plan: &Plan) -> String {
    const SHOWN: [Resource; 4] = [Resource::Replicas, Resource::Leaders, Resource::DiskBytes, Resource::WriteRate];
    let row = |(before, after): (&BrokerSummary, &BrokerSummary)| {
        let [replicas, leaders, disk, writes] = SHOWN.map(|resource| {
            let [before, after] = [before, after].map(|it| resource.figure(it.amount(resource)).to_string());
            if before == after { before } else { format!("{before} -> {after}") }
        });
        [before.broker.to_string(), replicas, leaders, disk, writes]
    };
    let columns = [numbers("BROKER"), numbers("REPLICAS"), numbers("LEADERS"), numbers("DISK"), numbers("WRITES")];
    output::table(columns, plan.before.iter().zip(&plan.after).map(row))
}

impl Shown {
    fn of(plan: &Plan) -> Self {
        let step = |step: &Step| ShownStep {
            partition: step.partition.to_string(),
            from: ids(&step.from),
            to: ids(&step.to),
            replica_bytes: step.replica_bytes,
            reason: step.reason.to_string(),
        };
        let broker = |(before, after): (&BrokerSummary, &BrokerSummary)| ShownBroker {
            broker: before.broker.get(),
            before: Carried::of(before),
            after: Carried::of(after),
        };
        let stuck = |it: &Stuck| ShownStuck {
            partition: it.partition.to_string(),
            broker: it.broker.get(),
            is_moving: it.is_moving,
        };
        Self {
            steps: plan.steps.iter().map(step).collect(),
            stuck: plan.stuck.iter().map(stuck).collect(),
            brokers: plan.before.iter().zip(&plan.after).map(broker).collect(),
            copied_bytes: plan.copied_bytes(),
        }
    }
}

impl Carried {
    fn of(summary: &BrokerSummary) -> Self {
        let amount = |resource| summary.amount(resource) as u64;
        Self {
            replicas: amount(Resource::Replicas),
            disk_bytes: amount(Resource::DiskBytes),
            write_bytes_per_s: amount(Resource::WriteRate),
            leaders: amount(Resource::Leaders),
            leader_bytes_per_s: amount(Resource::LeaderRate),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{PartitionIndex, TopicPartition};

    use super::*;

    #[test]
    fn a_plan_that_leaves_replicas_on_a_drained_broker_says_so() {
        let stuck = |index, is_moving| {
            let partition = TopicPartition::new("orders", PartitionIndex(index));
            Stuck { partition, broker: BrokerId(2), is_moving }
        };
        let text = |stuck| text(&Plan { stuck, ..Plan::default() });
        assert!(text(Vec::new()).ends_with("nothing needs to move"));
        assert!(text(vec![stuck(0, true), stuck(1, false), stuck(2, true)]).ends_with(
            "nothing needs to move\n\n\
             1 replicas stay, that of orders-1 on broker 2 among them: no other broker can take them\n\n\
             2 replicas stay, that of orders-0 on broker 2 among them: their partitions are already moving, and a \
             later plan can include them"
        ));
    }
}
