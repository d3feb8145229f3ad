//! The list of commands, and a module for each.
//!
//! No command uses another: what several of them need is in the folders beside this one. Commands that talk to a
//! cluster speak the Kafka protocol and Confluent's API for schemas, so they work against any Kafka cluster.

mod acl;
mod apply;
mod backup;
mod bucket;
mod client;
mod cluster;
pub(crate) mod completions;
mod config;
mod console;
mod context;
mod dead_letter;
mod delivery;
mod export;
pub(crate) mod group;
mod health;
mod link;
mod log;
mod man;
mod partition;
mod queue;
mod quota;
mod recover_quorum;
mod restart_pods;
mod schema;
mod security;
pub(crate) mod serve;
pub(crate) mod sql;
mod topic;
mod transaction;
mod undo;
mod user;
pub(crate) mod welcome;

use clap::{ColorChoice, CommandFactory, Parser, Subcommand};
use weir_records::{bench, consume, produce};
use weir_services::NewConsole;

use crate::error::CommandError;
use crate::input::help::examples;
use crate::process::{run, run_with_schemas};

/// A Kafka-compatible message broker in one binary, and every command to run it.
#[derive(Debug, Parser)]
#[command(name = "weir", version, propagate_version = true)]
#[command(after_help = examples![
    "weir serve",
    "weir topic create greetings",
    "echo hello | weir produce greetings",
    "weir consume greetings --from earliest",
])]
pub(crate) struct Arguments {
    /// Colours: on a terminal (unless NO_COLOR is set), everywhere or nowhere.
    #[arg(long, global = true, value_enum, default_value_t = ColorChoice::Auto, value_name = "WHEN", display_order = 1001)]
    color: ColorChoice,
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
}

/// The commands, in the order in which a new user needs them.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a broker.
    Serve(serve::Arguments),
    /// Print the address of the console, as a link that signs you in.
    Console(console::Arguments),
    /// Create, list, describe, alter, trim and delete topics.
    #[command(alias = "topics")]
    Topic(topic::Arguments),
    /// Write records to a topic.
    Produce(Box<produce::Arguments>),
    /// Read records of topics: alone, in a consumer group, or from a queue.
    Consume(Box<consume::Arguments>),
    /// Create queues, show their backlog, and redrive dead letters.
    #[command(alias = "queues")]
    Queue(queue::Arguments),
    /// Register, show, compare and import schemas.
    #[command(alias = "schemas")]
    Schema(schema::Arguments),
    /// Deliver a topic to a table, files, an endpoint, a function or an index.
    #[command(alias = "deliveries")]
    Delivery(delivery::Arguments),
    /// Inspect, correct, retry and discard single dead letters.
    #[command(aliases = ["dead-letters", "dlq"])]
    DeadLetter(dead_letter::Arguments),
    /// Query the tables of deliveries with DuckDB.
    Sql(sql::Arguments),
    /// Copy another cluster with the same offsets, and take over from it.
    #[command(alias = "links")]
    Link(link::Arguments),
    /// Show consumer groups and their lag, and change their offsets.
    #[command(alias = "groups")]
    Group(group::Arguments),
    /// Show the transactions that block consumers, and abort them.
    #[command(alias = "transactions")]
    Transaction(transaction::Arguments),
    /// Show the connected clients, and which requests were rejected.
    #[command(alias = "clients")]
    Client(client::Arguments),
    /// Show and change the settings of topics, brokers and groups.
    #[command(alias = "configs")]
    Config(config::Arguments),
    /// Make the files of a secured cluster, and check the security of a running cluster.
    Security(security::Arguments),
    /// Create, list and delete users, and change their passwords and access keys.
    #[command(alias = "users")]
    User(user::Arguments),
    /// Manage the ACLs of topics, groups and the cluster.
    #[command(alias = "acls")]
    Acl(acl::Arguments),
    /// Limit the bytes, time, topic changes and connections of clients.
    #[command(alias = "quotas")]
    Quota(quota::Arguments),
    /// Give the cluster the topics, users, ACLs and other items of YAML files.
    Apply(apply::Arguments),
    /// Print the topics, users, ACLs and other items as YAML for `weir apply`.
    Export(export::Arguments),
    /// List the deletions of the last day, or take one back.
    Undo(undo::Arguments),
    /// Check the cluster's health, and show how to fix each problem.
    Health(health::Arguments),
    /// Show the cluster, its brokers and its quorum, and change its members.
    #[command(aliases = ["broker", "brokers"])]
    Cluster(cluster::Arguments),
    /// Move partitions between brokers and elect their leaders.
    #[command(alias = "partitions")]
    Partition(partition::Arguments),
    /// Measure the throughput and latency of producers and consumers.
    Bench(bench::Arguments),
    /// Show and check the files of a log directory.
    Log(log::Arguments),
    /// List, make and verify the cluster's backups in its bucket.
    #[command(alias = "backups")]
    Backup(backup::Arguments),
    /// Show the size of the bucket with tiered topics and backups, or test it.
    Bucket(bucket::Arguments),
    /// Restart a metadata quorum whose majority is lost for good.
    RecoverQuorum(recover_quorum::Arguments),
    #[command(hide = true)]
    RestartPods(restart_pods::Arguments),
    /// Name clusters, and choose the one that commands talk to.
    #[command(alias = "contexts")]
    Context(context::Arguments),
    /// Print the script that completes commands and names in a shell.
    Completions(completions::Arguments),
    /// Print the manual page, or write those of all commands.
    Man(man::Arguments),
}

/// Runs a command to its end.
pub(crate) fn carry_out(command: Command, new_console: NewConsole) -> Result<(), CommandError> {
    match command {
        Command::Serve(arguments) => serve::run(&arguments, new_console).map_err(CommandError::Serve),
        Command::Console(arguments) => run(console::run(arguments)),
        Command::Topic(arguments) => run(topic::run(arguments)),
        Command::Produce(arguments) => run_with_schemas(|| produce::run(*arguments)),
        Command::Consume(arguments) => run(consume::run(*arguments)),
        Command::Queue(arguments) => run(queue::run(arguments)),
        Command::Schema(arguments) => run_with_schemas(|| schema::run(arguments)),
        Command::Delivery(arguments) => run(delivery::run(arguments)),
        Command::DeadLetter(arguments) => run(dead_letter::run(arguments)),
        Command::Sql(arguments) => run(sql::run(arguments)),
        Command::Link(arguments) => run(link::run(arguments)),
        Command::Group(arguments) => run(group::run(arguments)),
        Command::Transaction(arguments) => run(transaction::run(arguments)),
        Command::Client(arguments) => run(client::run(arguments)),
        Command::Config(arguments) => run(config::run(arguments)),
        Command::Security(arguments) => run(security::run(arguments)),
        Command::User(arguments) => run(user::run(arguments)),
        Command::Acl(arguments) => run(acl::run(arguments)),
        Command::Quota(arguments) => run(quota::run(arguments)),
        Command::Apply(arguments) => run(apply::run(arguments)),
        Command::Export(arguments) => run(export::run(arguments)),
        Command::Undo(arguments) => run(undo::run(arguments)),
        Command::Health(arguments) => run(health::run(arguments)),
        Command::Cluster(arguments) => run(cluster::run(arguments)),
        Command::Partition(arguments) => run(partition::run(arguments)),
        Command::Bench(arguments) => run(bench::run(arguments)),
        Command::Log(arguments) => log::run(&arguments),
        Command::Backup(arguments) => run(backup::run(arguments)),
        Command::Bucket(arguments) => run(bucket::run(arguments)),
        Command::RecoverQuorum(arguments) => recover_quorum::run(&arguments),
        Command::RestartPods(arguments) => restart_pods::run(&arguments).map_err(CommandError::Serve),
        Command::Context(arguments) => context::run(arguments),
        Command::Completions(arguments) => completions::run(&arguments),
        Command::Man(arguments) => man::run(&arguments, Arguments::command()),
    }
}
