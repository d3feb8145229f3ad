//! `kafka-storage format`: leaves the first users and the cluster's id for the first start ([`Formatted`]).
//!
//! A node starts without a format. So a format without users succeeds whatever it meets, and remarks what it could not
//! do; one with users fails unless they will exist. A node that has run keeps every byte.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use weir_broker::cluster::features::FEATURES;
use weir_config::BrokerConfig;
use weir_controller::image::METADATA_VERSION_FEATURE;
use weir_node::server::Formatted;
use weir_quorum::ConfiguredVoters;
use weir_storage::identity::{Owner, inspect};

use super::super::{ToolError, features, metadata_version};
use super::node_config;
use crate::error::CommandError;
use crate::node::data_owner;
use crate::output;

/// The options of `format`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("quorum").args(["standalone", "no_initial_controllers", "initial_controllers"]))]
pub(super) struct Arguments {
    /// The node's server.properties.
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The id of the cluster, if this node founds it alone; several controllers take it from cluster.id.
    #[arg(long, short = 't', value_name = "ID")]
    cluster_id: Option<String>,
    /// A first user, such as `SCRAM-SHA-512=[name=admin,password=...]`; may be given many times.
    #[arg(long, short = 'S', value_name = "CREDENTIAL")]
    add_scram: Vec<String>,
    /// Succeed without a change if the node has run before.
    #[arg(long, short = 'g')]
    ignore_formatted: bool,
    /// Has no effect: a new cluster has the newest features.
    #[arg(long, short, value_name = "RELEASE")]
    release_version: Option<String>,
    /// Has no effect: kafka-features changes the features of a running cluster.
    #[arg(long, short, value_name = "NAME=LEVEL", value_parser = features::name_and_level)]
    feature: Vec<(String, i16)>,
    /// This node founds the cluster alone.
    #[arg(long, short)]
    standalone: bool,
    /// This node joins a cluster.
    #[arg(long, short = 'N')]
    no_initial_controllers: bool,
    /// Has no effect: the controllers in controller.quorum.bootstrap.servers form the quorum.
    #[arg(long, short = 'I', value_name = "ID@HOST:PORT:DIRECTORY,...")]
    initial_controllers: Option<String>,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let mut wanted = Formatted::default();
    for (number, text) in (1..).zip(&arguments.add_scram) {
        wanted.add_user(text).map_err(|reason| ToolError(format!("--add-scram number {number} {reason}")))?;
    }
    match format(arguments, wanted) {
        Err(error) if arguments.add_scram.is_empty() => {
            output::remark(&format!("nothing is formatted, and a start needs no format: {error}"));
            Ok(())
        }
        outcome => output::print(&outcome?),
    }
}

/// Returns the line to print.
fn format(arguments: &Arguments, mut wanted: Formatted) -> Result<String, ToolError> {
    let failed = |error: &dyn std::error::Error| ToolError(error.to_string());
    let config = node_config(arguments.config.as_deref())?;
    let dir = &config.metadata_log_dir;
    let owner = Owner { node_id: config.node_id, cluster_id: None, boot_id: None };
    // A start that failed before the node belonged to a cluster has left no id.
    if inspect(dir, &owner).map_err(|error| failed(&error))?.is_some_and(|meta| meta.cluster_id.is_some()) {
        return arguments.already_formatted(&config);
    }
    // Formats as the owner of the data. Otherwise the image's broker would find a file of root's, and keep running as
    // root.
    if let Err(error) = data_owner::become_owner(&config) {
        output::remark(&format!("formatting as root, for lack of a way to become the owner of the data: {error}"));
    }
    arguments.without_effect(&config).for_each(output::remark);
    wanted.cluster_id = arguments.cluster_id.clone().filter(|id| !id.is_empty() && arguments.founds_alone(&config));
    if wanted != Formatted::default() {
        let mut formatted = Formatted::read(dir).map_err(|error| failed(&error))?;
        formatted.merge(wanted);
        formatted.write(dir).map_err(|error| failed(&error))?;
    }
    let newest =
        FEATURES.iter().find(|feature| feature.name == METADATA_VERSION_FEATURE).map_or(0, |feature| feature.max);
    Ok(format!(
        "Formatting metadata directory {} with metadata.version {}.",
        dir.display(),
        metadata_version::name(newest)
    ))
}

impl Arguments {
    fn already_formatted(&self, config: &BrokerConfig) -> Result<String, ToolError> {
        if !self.add_scram.is_empty() {
            let instead =
                "--add-scram counts only before a node's first start; afterwards `weir user create` adds users";
            if !self.ignore_formatted {
                let dir = config.metadata_log_dir.display();
                return Err(ToolError(format!(
                    "Log directory {dir} is already formatted. Use --ignore-formatted to ignore it. {instead}"
                )));
            }
            output::remark(instead);
        }
        Ok("All of the log directories are already formatted.".to_owned())
    }

    /// Whether no other node has a say in the cluster's id. Any other node must be free to join a cluster that has
    /// chosen its id itself.
    fn founds_alone(&self, config: &BrokerConfig) -> bool {
        config.quorum.as_ref().is_none_or(|quorum| match &quorum.voters {
            ConfiguredVoters::Named(voters) => config.roles.controller && voters.len() == 1,
            ConfiguredVoters::Bootstrap(_) => config.roles.controller && self.standalone,
        })
    }

    /// Remarks about the options that change nothing.
    fn without_effect(&self, config: &BrokerConfig) -> impl Iterator<Item = &'static str> {
        let is_id_lost = match &config.cluster_id {
            Some(set) => self.cluster_id.as_ref().is_some_and(|id| id != set),
            None => self.cluster_id.is_some() && !self.founds_alone(config),
        };
        let remarks = [
            (
                is_id_lost,
                "--cluster-id has no effect here: the controllers take the id from cluster.id or CLUSTER_ID, or choose one",
            ),
            (
                self.release_version.is_some() || !self.feature.is_empty(),
                "--release-version and --feature have no effect: a new cluster has the newest features, and kafka-features changes them",
            ),
            (
                self.initial_controllers.is_some(),
                "--initial-controllers has no effect: the controllers in controller.quorum.bootstrap.servers form the quorum",
            ),
        ];
        remarks.into_iter().filter_map(|(is_due, remark)| is_due.then_some(remark))
    }
}
