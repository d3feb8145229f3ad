//! `kafka-transactions` (Kafka: `TransactionsCommand`; KIP-664).
//!
//! `abort` writes no marker past the coordinator: a Weir broker aborts a hanging transaction by itself.

mod producers;

use std::ffi::OsString;

use clap::{Parser, Subcommand};
use weir_client::{Admin, CoordinatorKind, TransactionDescription};
use weir_protocol::clock;
use weir_protocol::error_code::ErrorCode;

use super::connection::Connection;
use super::{ToolError, Words, parse, tab_table};
use crate::error::CommandError;
use crate::input::name_pattern::NamePattern;
use crate::output;
use crate::process;

/// Show transactions and producers, and end a transaction.
#[derive(Debug, Parser)]
#[command(name = "kafka-transactions", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the transactional ids.
    List {
        /// Only those whose last transaction began more than this many milliseconds ago.
        #[arg(long, value_name = "MS")]
        duration_filter: Option<i64>,
        /// Only those that match this regular expression as a whole.
        #[arg(long, value_name = "PATTERN", value_parser = whole_names)]
        transactional_id_pattern: Option<NamePattern>,
    },
    /// Show the last transaction of an id.
    Describe {
        /// The id.
        #[arg(long, value_name = "ID")]
        transactional_id: String,
    },
    /// Show the producers that a partition knows.
    DescribeProducers(producers::OfPartition),
    /// Show the open transactions that no coordinator knows.
    FindHanging(producers::Search),
    /// Abort the open transaction of an id, and fence its producer.
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate {
        /// The id.
        #[arg(long = "transactionalId", alias = "transactional-id", value_name = "ID")]
        id: String,
    },
    #[command(hide = true)]
    Abort {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        _ignored: Vec<OsString>,
    },
}

/// An empty pattern matches every name, as in Kafka.
fn whole_names(pattern: &str) -> Result<NamePattern, String> {
    if pattern.is_empty() { pattern.parse() } else { format!("^(?:{pattern})$").parse() }
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir transaction");
    process::run(run(&arguments))
}

async fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let connect = async || arguments.connection.connect_patiently().await.map(Admin::new);
    match &arguments.action {
        Action::List { duration_filter, transactional_id_pattern } => {
            list(&connect().await?, *duration_filter, transactional_id_pattern.as_ref()).await
        }
        Action::Describe { transactional_id } => describe(&connect().await?, transactional_id).await,
        Action::DescribeProducers(partition) => producers::describe(&connect().await?, partition).await,
        Action::FindHanging(search) => producers::find_hanging(&connect().await?, search).await,
        Action::ForceTerminate { id } => terminate(&connect().await?, id).await,
        Action::Abort { .. } => {
            let instead = "there is no abort by partition here: brokers abort a hanging transaction by themselves, and \
                           forceTerminateTransaction or `weir transaction abort` ends any other";
            Err(ToolError(instead.to_owned()).into())
        }
    }
}

async fn list(admin: &Admin, older_than_ms: Option<i64>, pattern: Option<&NamePattern>) -> Result<(), CommandError> {
    let now_ms = clock::now_ms();
    let is_meant = |it: &TransactionDescription| {
        pattern.is_none_or(|pattern| pattern.matches(&it.id))
            && older_than_ms
                .is_none_or(|age_ms| age_ms < 0 || now_ms.saturating_sub(it.started_ms.unwrap_or(0)) > age_ms)
    };
    let mut rows = Vec::new();
    for &broker in admin.client().metadata().brokers.keys() {
        let listed = admin.client().retry(|_| admin.transactions_of(broker, true)).await;
        let listed = listed.map_err(|error| CommandError::client("list transactions", error))?;
        rows.extend(
            listed
                .into_iter()
                .filter(is_meant)
                .map(|it| [it.id, broker.to_string(), it.producer_id.to_string(), it.state]),
        );
    }
    rows.sort_unstable();
    output::print(&tab_table::table(["TransactionalId", "Coordinator", "ProducerId", "TransactionState"], rows))
}

async fn describe(admin: &Admin, id: &str) -> Result<(), CommandError> {
    let failed = |error| CommandError::client(format!("describe transactional-id `{id}`"), error);
    let transaction = admin.describe_transaction(id).await.map_err(failed)?;
    let coordinator = admin.client().coordinator(CoordinatorKind::Transaction, id).await.map_err(failed)?;
    let headings = [
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ];
    let row = [
        coordinator.to_string(),
        transaction.id,
        transaction.producer_id.to_string(),
        transaction.producer_epoch.to_string(),
        transaction.state,
        transaction.timeout_ms.to_string(),
        or_none(transaction.started_ms),
        or_none(transaction.started_ms.map(|started_ms| clock::now_ms() - started_ms)),
        transaction.partitions.iter().map(ToString::to_string).collect::<Vec<_>>().join(","),
    ];
    output::print(&tab_table::table(headings, [row]))
}

/// An id that is unknown has nothing to end.
async fn terminate(admin: &Admin, id: &str) -> Result<(), CommandError> {
    let fenced = match admin.describe_transaction(id).await {
        Ok(transaction) => admin.fence_producer(&transaction).await,
        Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {
            output::remark(&format!("there is no transactional id {id}"));
            Ok(())
        }
        Err(error) => Err(error),
    };
    fenced.map_err(|error| CommandError::client(format!("terminate transactionalId `{id}`"), error))
}

fn or_none(number: Option<i64>) -> String {
    number.map_or_else(|| "None".to_owned(), |number| number.to_string())
}
