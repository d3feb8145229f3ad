//! `kafka-cluster` (Kafka: `ClusterTool`): the cluster's id and its brokers.

use clap::{Arg, Parser, Subcommand};
use weir_client::Admin;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeClusterResponse;

use super::connection::Connection;
use super::{Words, broker_api_versions, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;

/// Show the cluster's id or its brokers, or forget a broker.
#[derive(Debug, Parser)]
#[command(name = "kafka-cluster", infer_long_args = true)]
struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the versions of each API that the brokers speak.
    #[command(mut_arg("command_config", with_other_names))]
    ApiVersions(Connection),
    /// Show the cluster's id.
    #[command(mut_arg("command_config", with_other_names))]
    ClusterId(Connection),
    /// Show the addresses of the brokers.
    #[command(mut_arg("command_config", with_other_names))]
    ListEndpoints {
        #[command(flatten)]
        connection: Connection,
        /// Show brokers out of service too.
        #[arg(long)]
        include_fenced_brokers: bool,
    },
    /// Forget a broker that will not come back.
    #[command(mut_arg("command_config", with_other_names))]
    Unregister {
        #[command(flatten)]
        connection: Connection,
        /// Its node.id.
        #[arg(long, short)]
        id: i32,
    },
}

fn with_other_names(command_config: Arg) -> Arg {
    command_config.short('c').alias("config")
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir cluster");
    process::run(run(arguments.action))
}

async fn run(action: Action) -> Result<(), CommandError> {
    let (Action::ApiVersions(connection)
    | Action::ClusterId(connection)
    | Action::ListEndpoints { connection, .. }
    | Action::Unregister { connection, .. }) = &action;
    let admin = Admin::new(connection.connect_patiently().await?);
    let described = async || {
        let described = admin.describe_cluster().await;
        described.map_err(|error| CommandError::client("describe the cluster", error))
    };
    match action {
        Action::ApiVersions(_) => broker_api_versions::print(admin.client()).await,
        Action::ClusterId(_) => output::print(&format!("Cluster ID: {}", &*described().await?.cluster_id)),
        Action::ListEndpoints { include_fenced_brokers, .. } => {
            output::print(&endpoints(&described().await?, include_fenced_brokers))
        }
        Action::Unregister { id, .. } => {
            let done = admin.unregister_broker(BrokerId(id)).await;
            done.map_err(|error| CommandError::client(format!("unregister broker {id}"), error))?;
            output::print(&format!("Broker {id} is no longer registered."))
        }
    }
}

fn endpoints(cluster: &DescribeClusterResponse, with_fenced: bool) -> String {
    let brokers: Vec<_> = cluster.brokers.iter().filter(|broker| with_fenced || !broker.is_fenced).collect();
    let hosts = brokers.iter().map(|broker| broker.host.len()).max().unwrap_or(100);
    let racks = brokers.iter().filter_map(|broker| broker.rack.as_ref()).map(|rack| rack.len()).max().unwrap_or(10);
    let line = |id: &str, host: &str, port: &str, rack: &str, state: &str, kind: &str| {
        format!("{id:<10} {host:<hosts$} {port:<10} {rack:<racks$} {state:<10} {kind:<15}")
    };
    let head = line("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE");
    let rows = brokers.iter().map(|broker| {
        let rack = broker.rack.as_deref().unwrap_or("null");
        let state = if broker.is_fenced { "fenced" } else { "unfenced" };
        line(&broker.broker_id.0.to_string(), &broker.host, &broker.port.to_string(), rack, state, "broker")
    });
    std::iter::once(head).chain(rows).collect::<Vec<_>>().join("\n")
}
