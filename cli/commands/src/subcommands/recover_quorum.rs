//! `weir recover-quorum`: the last resort after the majority of the controllers is lost for good.

use clap::Args;
use weir_config::BrokerConfig;
use weir_node::server::recover_quorum;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use crate::error::CommandError;
use crate::input::help::examples;
use crate::node::{NodeOptions, data_owner};
use crate::output;

/// Restart the metadata quorum with this node alone, after the majority of the controllers is lost for good. The node
/// must not run.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir recover-quorum --config server.properties --lost 2,3"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    node: NodeOptions,
    /// The `node.id` of every other voter, with commas between. None of them may ever start again with the disk it had.
    #[arg(long, value_name = "IDS", required = true, value_delimiter = ',')]
    lost: Vec<i32>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let failed = |error: String| CommandError::Serve(format!("the quorum was not recovered: {error}"));
    let (settings, _) = arguments.node.settings().map_err(failed)?;
    let config = BrokerConfig::new(settings).map_err(|error| failed(error.to_string()))?;
    // The broker runs as the owner of its data, and could not change files of root.
    if let Err(error) = data_owner::become_owner(&config) {
        output::remark(&format!("this runs as root, as the broker does: {error}"));
    }
    let lost = arguments.lost.iter().copied().map(BrokerId).into_set();
    recover_quorum(&config, &lost).map_err(|error| failed(error.to_string()))?;
    output::print(&format!(
        "node {} is the only voter; start it, and then the other controllers, each with an empty metadata log directory",
        config.node_id
    ))
}
