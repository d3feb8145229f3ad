//! `weir transaction`: the transactions that keep readers waiting, and their abort. Replaces `list`, `describe` and
//! `forceTerminateTransaction` of Kafka's `kafka-transactions.sh`.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde::Serialize;
use weir_admin::text::quantity::rough_duration;
use weir_client::{Admin, TransactionDescription};
use weir_protocol::clock;
use weir_protocol::error_code::ErrorCode;

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::input::name_pattern::NamePattern;
use crate::output::{self, Format, numbers, words};

/// Most partitions of a transaction that the table names.
const MAX_NAMED_PARTITIONS: usize = 4;

/// Show the transactions that block consumers, and abort them.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir transaction list", "weir transaction abort payments-1"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the unfinished transactions: their ids, their age and their partitions.
    #[command(alias = "ls", after_help = examples!["weir transaction list", "weir transaction list '^payments-' --all"])]
    List {
        /// Only transactional ids that match this regular expression.
        pattern: Option<NamePattern>,
        /// Also the transactional ids that have no unfinished transaction.
        #[arg(long)]
        all: bool,
    },
    /// Abort an open transaction. Its producer is fenced, and must be started again.
    #[command(after_help = examples!["weir transaction abort payments-1"])]
    Abort {
        /// Its transactional id.
        id: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Serialize)]
struct Listed {
    id: String,
    state: String,
    producer_id: i64,
    producer_epoch: i16,
    /// Null if the broker does not report it.
    client: Option<String>,
    /// Time since the transaction began; null if it is finished.
    open_ms: Option<u64>,
    timeout_ms: u64,
    partitions: Vec<Partition>,
}

#[derive(Debug, Serialize)]
struct Partition {
    topic: String,
    partition: i32,
}

#[derive(Debug, thiserror::Error)]
enum AbortError {
    #[error("there is no transactional id {0}")]
    Unknown(String),
    #[error("{id} has no open transaction: its state is {state}")]
    NotOpen { id: String, state: String },
}

impl Failure for AbortError {
    fn hint(&self) -> Option<String> {
        Some("`weir transaction list` shows the open ones as Ongoing".to_owned())
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let admin = Admin::new(arguments.cluster.connect().await?);
    match arguments.action {
        Action::List { pattern, all } => list(&admin, pattern, all, format).await,
        Action::Abort { id, confirmation } => abort(&admin, id, confirmation, format).await,
    }
}

async fn list(admin: &Admin, pattern: Option<NamePattern>, all: bool, format: Format) -> Result<(), CommandError> {
    let found = admin.list_transactions(all).await.map_err(|error| CommandError::client("list transactions", error))?;
    let wanted = found.into_iter().filter(|it| pattern.as_ref().is_none_or(|pattern| pattern.matches(&it.id)));
    let listed: Vec<_> = wanted.map(|transaction| Listed::new(transaction, clock::now_ms())).collect();
    match format {
        Format::Json => output::print_json(&listed),
        Format::Table => output::print(&table(&listed)),
    }
}

async fn abort(admin: &Admin, id: String, confirmation: Confirmation, format: Format) -> Result<(), CommandError> {
    let transaction = match admin.describe_transaction(&id).await {
        Ok(transaction) if transaction.state == "Ongoing" => transaction,
        Ok(transaction) => return Err(AbortError::NotOpen { id, state: transaction.state }.into()),
        Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {
            return Err(AbortError::Unknown(id).into());
        }
        Err(error) => return Err(CommandError::client(format!("describe {id}"), error)),
    };
    confirmation.ask(&format!("abort the transaction of {id}, and fence its producer?"))?;
    admin.fence_producer(&transaction).await.map_err(|error| CommandError::client(format!("fence {id}"), error))?;
    // The producer may have committed at the last moment.
    output::done(format, &format!("fenced the producer of {id}: what it had not committed is aborted"))
}

impl Listed {
    fn new(transaction: TransactionDescription, now_ms: i64) -> Self {
        let started_ms = transaction.started_ms.filter(|_| transaction.is_unfinished());
        let partitions = transaction.partitions.iter();
        let partitions = partitions.map(|it| Partition { topic: it.topic.to_string(), partition: it.partition.get() });
        Listed {
            open_ms: started_ms.map(|started_ms| now_ms.saturating_sub(started_ms).try_into().unwrap_or(0)),
            timeout_ms: transaction.timeout_ms.try_into().unwrap_or(0),
            partitions: partitions.collect(),
            id: transaction.id,
            state: transaction.state,
            producer_id: transaction.producer_id,
            producer_epoch: transaction.producer_epoch,
            client: transaction.client,
        }
    }

    fn partitions_in_words(&self) -> Option<String> {
        let named = self.partitions.iter().take(MAX_NAMED_PARTITIONS);
        let named = named.map(|it| format!("{}-{}", it.topic, it.partition)).collect::<Vec<_>>().join(", ");
        match self.partitions.len() {
            0 => None,
            count if count > MAX_NAMED_PARTITIONS => Some(format!("{named} and {} more", count - MAX_NAMED_PARTITIONS)),
            _ => Some(named),
        }
    }
}

fn table(listed: &[Listed]) -> String {
    let columns =
        [words("ID"), words("STATE"), words("CLIENT"), numbers("OPEN FOR"), numbers("TIMEOUT"), words("PARTITIONS")];
    let duration = |ms| rough_duration(Duration::from_millis(ms));
    let row = |it: &Listed| {
        let (client, open) = (output::or_dash(it.client.as_ref()), output::or_dash(it.open_ms.map(duration)));
        let partitions = output::or_dash(it.partitions_in_words());
        [it.id.clone(), it.state.clone(), client, open, duration(it.timeout_ms), partitions]
    };
    output::table(columns, listed.iter().map(row))
}
