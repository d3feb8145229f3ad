//! `weir restart-pods`: the program of the Helm chart's restarter. It is hidden, because only the chart runs it.

use clap::Args;
use tokio::signal::unix::{SignalKind, signal};
use weir_broker::process::logging::{self, LogFormat};
use weir_client::one_thread_runtime;
use weir_config::BrokerConfig;
use weir_node::serverless::provisioner::restart_outdated_pods;

use crate::node::NodeOptions;
use crate::terminal;

/// Replace the outdated pods of StatefulSets: broken pods first, then one at a time while no other is down.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The StatefulSets of one cluster, in the order of their restarts.
    #[arg(value_name = "SET", required = true)]
    sets: Vec<String>,
    #[command(flatten)]
    node: NodeOptions,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), String> {
    logging::init(LogFormat::Text, terminal::shows_styles(&std::io::stderr()));
    let (settings, _) = arguments.node.settings()?;
    let config = BrokerConfig::new(settings).map_err(|error| error.to_string())?;
    let unwatched = |error: std::io::Error| format!("cannot wait for signals: {error}");
    one_thread_runtime().map_err(unwatched)?.block_on(async {
        // The first process of a container ignores a signal that it does not handle.
        let mut terminate = signal(SignalKind::terminate()).map_err(unwatched)?;
        tokio::select! {
            outcome = restart_outdated_pods(&config, &arguments.sets) => outcome,
            _ = terminate.recv() => Ok(()),
        }
    })
}
