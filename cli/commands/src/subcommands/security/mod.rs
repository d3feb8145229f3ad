//! `weir security`: makes the files of a secured cluster, and says what is open in a running one.
//!
//! | file | owns |
//! |---|---|
//! | `init`, `add_node`, `renew` | the commands that write files, and what they say |
//! | `design` | the listeners and settings of a secured node |
//! | `rolling` | the steps from a plaintext cluster to that design |
//! | `present` | the nodes of a plaintext cluster, from their files or from the cluster |
//! | `authority` | the CA and the nodes' certificates |
//! | `clients` | the administrator's files |
//! | `node_file`, `folder` | the text of a node's file; writing without replacing |
//! | `check` | `weir security check` |

mod add_node;
mod authority;
mod check;
mod clients;
mod design;
mod folder;
mod init;
mod node_file;
mod present;
mod renew;
mod rolling;
mod web;

use clap::{Args, Subcommand};

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;

/// Make the files of a secured cluster, and check the security of a running cluster.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir security init", "weir security check"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Make certificates, configuration files and an administrator, for a new cluster or a running one.
    Init(init::Arguments),
    /// Make the files of one more broker for a cluster that init has secured.
    AddNode(add_node::Arguments),
    /// Replace the keys and certificates of the nodes that init has secured.
    Renew(renew::Arguments),
    /// Show what is unprotected, who can access it, and how to secure it: exit status 0 if nothing is, 1 otherwise.
    Check(check::Arguments),
}

/// Why no files were made.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
struct SetupError {
    reason: String,
    hint: Option<String>,
}

impl SetupError {
    fn new(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), hint: None }
    }

    fn hinting(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }
}

impl Failure for SetupError {
    fn hint(&self) -> Option<String> {
        self.hint.clone()
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    match &arguments.action {
        Action::Init(init) => init::run(init, &arguments.cluster).await,
        Action::AddNode(add_node) => add_node::run(add_node, arguments.cluster.output),
        Action::Renew(renew) => renew::run(renew, arguments.cluster.output),
        Action::Check(check) => check::run(check, &arguments.cluster).await,
    }
}
