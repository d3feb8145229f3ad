//! `cub kafka-ready` and `ub kafka-ready` of Confluent's images: wait until enough brokers answer.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand};
use tokio::time::Instant;
use weir_client::Admin;

use super::connection::Connection;
use super::{ToolError, Words, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;

const PAUSE: Duration = Duration::from_millis(250);

/// Wait for the brokers.
#[derive(Debug, Parser)]
#[command(name = "cub")]
struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Wait until this many brokers answer.
    KafkaReady(KafkaReady),
    /// Succeed: there is no ZooKeeper to wait for.
    ZkReady {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        _ignored: Vec<OsString>,
    },
}

#[derive(Debug, clap::Args)]
struct KafkaReady {
    /// The number of brokers.
    brokers: usize,
    /// How long to wait, in seconds.
    timeout: u64,
    /// Brokers to ask first: host:port, with commas between several [default: those of the file, or 127.0.0.1:9092].
    #[arg(long, short, value_name = "HOST:PORT", aliases = ["bootstrap_broker_list", "bootstrap-broker-list"])]
    bootstrap_servers: Option<String>,
    /// Ignored, as there is no ZooKeeper.
    #[arg(long = "zookeeper", short, hide = true)]
    _zookeeper: Option<String>,
    /// A properties file of a Kafka client.
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir cluster describe");
    match arguments.action {
        Action::KafkaReady(wanted) => process::run(kafka_ready(wanted)),
        Action::ZkReady { .. } => {
            output::remark("there is no ZooKeeper to wait for");
            Ok(())
        }
    }
}

async fn kafka_ready(wanted: KafkaReady) -> Result<(), CommandError> {
    let deadline = Instant::now() + Duration::from_secs(wanted.timeout);
    let mut connection = Connection { bootstrap_server: String::new(), command_config: wanted.config };
    let properties = connection.properties()?;
    let named = wanted.bootstrap_servers.as_deref().or(properties.value("bootstrap.servers"));
    named.unwrap_or("127.0.0.1:9092").clone_into(&mut connection.bootstrap_server);
    // Wrong settings fail at once, because retries would not help.
    connection.config(&properties)?;
    loop {
        let found = brokers(&connection).await;
        if found.as_ref().is_ok_and(|found| *found >= wanted.brokers) {
            return Ok(());
        }
        if Instant::now() >= deadline {
            let found = found?;
            return Err(ToolError(format!("Expected {} brokers but found only {found}.", wanted.brokers)).into());
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The number of brokers in service.
async fn brokers(connection: &Connection) -> Result<usize, CommandError> {
    let cluster = Admin::new(connection.connect().await?).describe_cluster().await;
    let cluster = cluster.map_err(|error| CommandError::client("describe the cluster", error))?;
    Ok(cluster.brokers.iter().filter(|broker| !broker.is_fenced).count())
}
