//! `weir partition`: moves replicas and elects leaders (KIP-455, KIP-460).

mod changes;
mod directories;
mod moves;
mod throttled;

use clap::{Args, Subcommand};
use weir_admin::moves::throttle::parse_rate;
use weir_client::{Admin, Election, ItemResults};
use weir_private::balancer::Unpin;
use weir_protocol::ids::{BrokerId, TopicPartition};

use crate::connection::{ClusterOptions, balancer};
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

use changes::{Named, NewReplicas};

/// Move partitions between brokers and elect their leaders.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir partition move orders-0=1,2,3", "weir partition moves"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Give partitions new replicas, the preferred leader first; records are copied before the old ones go.
    #[command(after_help = examples![
        "weir partition move orders-0=1,2,3",
        "weir partition move orders-0=1,2,3 --throttle 50MiB",
    ])]
    Move {
        /// The new replicas of each partition: TOPIC-PARTITION=BROKER,BROKER,...
        #[arg(required = true, value_name = "PARTITION=BROKERS")]
        moves: Vec<NewReplicas>,
        /// The bytes per second that every broker may send, and may fetch, for these moves, such as 50MiB (KIP-73).
        /// The command then waits for the end of the moves, and removes the throttle.
        #[arg(long, value_name = "BYTES", value_parser = parse_rate)]
        throttle: Option<u64>,
    },
    /// Move a broker's replicas to another of its log directories; partitions are served meanwhile.
    #[command(after_help = examples!["weir partition move-dir orders-0 --broker 1 --to /disk2/weir"])]
    MoveDir {
        /// The partitions, as TOPIC-PARTITION.
        #[arg(required = true, value_name = "PARTITION")]
        partitions: Vec<Named>,
        /// The broker's `node.id`.
        #[arg(long)]
        broker: i32,
        /// The directory, as `weir cluster dirs` lists it.
        #[arg(long, value_name = "DIRECTORY")]
        to: String,
    },
    /// Show the moves that are under way, between brokers and between their directories.
    #[command(after_help = examples!["weir partition moves"])]
    Moves,
    /// Cancel moves that are under way, between brokers and between their directories: the replicas stay where they were.
    #[command(after_help = examples!["weir partition cancel orders-0"])]
    Cancel {
        /// The partitions, as TOPIC-PARTITION.
        #[arg(required = true, value_name = "PARTITION")]
        partitions: Vec<Named>,
    },
    /// Let the balancer move partitions again that were moved, or whose move was cancelled, by hand.
    #[command(after_help = examples!["weir partition unpin orders-0", "weir partition unpin --all"])]
    Unpin {
        /// The partitions, as TOPIC-PARTITION.
        #[arg(required_unless_present = "all", conflicts_with = "all", value_name = "PARTITION")]
        partitions: Vec<Named>,
        /// Unpin every partition.
        #[arg(long)]
        all: bool,
    },
    /// Remove the throttle of moves, for example after an interrupted command; moves under way continue as fast as they
    /// can, except the cluster's own.
    #[command(after_help = examples!["weir partition unthrottle"])]
    Unthrottle,
    /// Make the preferred replica of each partition its leader, where it is in sync.
    #[command(after_help = examples!["weir partition elect", "weir partition elect orders-0 --unclean"])]
    Elect {
        /// The partitions, as TOPIC-PARTITION; every partition by default.
        #[arg(value_name = "PARTITION", required_if_eq("unclean", "true"))]
        partitions: Vec<Named>,
        /// Elect any live replica if no replica in sync is alive: acknowledged records can be lost.
        #[arg(long)]
        unclean: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let admin = Admin::new(arguments.cluster.connect().await?);
    match arguments.action {
        Action::Move { moves, throttle: Some(bytes_per_s) } => {
            let (moved, failures) = throttled::carry_out(&admin, moves, bytes_per_s).await?;
            tell(&moved, failures, format, "has moved")
        }
        Action::Move { moves, throttle: None } => {
            let moves: Vec<_> = moves.into_iter().map(|it| (it.partition, Some(it.replicas))).collect();
            let outcome = admin.move_partitions(&moves).await;
            let outcome = outcome.map_err(|error| CommandError::client("move partitions", error))?;
            each(outcome, format, "move", "is moving")
        }
        Action::MoveDir { partitions, broker, to } => {
            let partitions: Vec<TopicPartition> = partitions.into_iter().map(|Named(partition)| partition).collect();
            directories::move_to(&admin, BrokerId(broker), &to, &partitions, format).await
        }
        Action::Moves => moves::show(&admin, format).await,
        Action::Cancel { partitions } => {
            let partitions = partitions.into_iter().map(|Named(partition)| partition).collect();
            let outcome = weir_admin::moves::cancel(&admin, partitions, output::remark).await?;
            let ended: Vec<_> = outcome.iter().filter(|(_, done)| done.is_ok()).map(|(it, _)| it.clone()).collect();
            let each = each(outcome, format, "cancel the move of", "stays where it was");
            CommandError::both(each, throttled::clear_if_nothing_moves(&admin, &ended).await)
        }
        Action::Unpin { partitions, all } => {
            let partitions = (!all).then(|| partitions.into_iter().map(|Named(partition)| partition).collect());
            let count = balancer::ask(admin.client(), &Unpin { partitions }, "unpin").await?;
            output::done(format, &format!("unpinned {count} {}", if count == 1 { "partition" } else { "partitions" }))
        }
        Action::Unthrottle => throttled::clear(&admin, format).await,
        Action::Elect { partitions, unclean, confirmation } => {
            let partitions: Vec<TopicPartition> = partitions.into_iter().map(|Named(partition)| partition).collect();
            if unclean {
                let names = Vec::from_iter(partitions.iter().map(ToString::to_string)).join(", ");
                confirmation.ask(&format!(
                    "elect a leader of {names} that is not in sync, and lose the acknowledged records that it lacks?"
                ))?;
            }
            let election = if unclean { Election::Unclean } else { Election::Preferred };
            let asked = (!partitions.is_empty()).then_some(&*partitions);
            let outcome = admin.elect_leaders(election, asked).await;
            let outcome = outcome.map_err(|error| CommandError::client("elect leaders", error))?;
            each(outcome, format, "elect a leader of", "has a new leader")
        }
    }
}

/// Prints the partitions that succeeded, and fails with the errors of the others.
fn each(outcome: ItemResults<TopicPartition, ()>, format: Format, doing: &str, done: &str) -> Result<(), CommandError> {
    let mut failures = Vec::new();
    let mut succeeded = Vec::new();
    for (partition, result) in outcome {
        match result {
            Ok(()) => succeeded.push(partition.to_string()),
            Err(error) => failures.push(CommandError::client(format!("{doing} {partition}"), error)),
        }
    }
    tell(&succeeded, failures, format, done)
}

fn tell(succeeded: &[String], failures: Vec<CommandError>, format: Format, done: &str) -> Result<(), CommandError> {
    match format {
        Format::Json => output::print_json(&succeeded)?,
        Format::Table if succeeded.is_empty() && failures.is_empty() => output::print("nothing to do")?,
        Format::Table => succeeded.iter().try_for_each(|it| output::print(&format!("{it} {done}")))?,
    }
    CommandError::all(failures)
}
