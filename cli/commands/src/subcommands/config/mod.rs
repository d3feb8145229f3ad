//! `weir config`: the settings of topics, brokers and groups (DescribeConfigs, KIP-226; IncrementalAlterConfigs,
//! KIP-339).

mod change;
mod get;
mod target;
mod topics;

use clap::{Args, Subcommand};
use weir_client::{Admin, ConfigResource};
use weir_protocol::ids::BrokerId;

use crate::admin::topic_lookup;
use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use target::Target;

/// Show and change the settings of topics, brokers and groups.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir config get topic orders",
    "weir config set topic orders retention.ms=7d",
    "weir config unset topic orders retention.ms",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the settings that differ from their defaults, and where they were set.
    #[command(after_help = examples!["weir config get topic orders", "weir config get brokers"])]
    Get {
        #[command(subcommand)]
        asked: Asked,
    },
    /// Change settings: NAME=VALUE.
    #[command(after_help = examples!["weir config set topic orders retention.ms=7d segment.bytes=64MiB"])]
    Set {
        #[command(subcommand)]
        target: Target<change::SetArguments>,
    },
    /// Remove settings, so that the inherited values apply again.
    #[command(after_help = examples!["weir config unset topic orders retention.ms"])]
    Unset {
        #[command(subcommand)]
        target: Target<change::UnsetArguments>,
    },
}

#[derive(Debug, Subcommand)]
enum Asked {
    #[command(flatten)]
    Target(Target<get::Arguments>),
    /// Settings that topics have of their own, side by side.
    Topics(topics::Arguments),
}

/// Other brokers know neither the file of this one nor whether a value fits it.
#[derive(Debug, thiserror::Error)]
#[error("broker {0} is not in service, and no other one can show or change its settings")]
struct NotInService(BrokerId);

impl Failure for NotInService {
    fn hint(&self) -> Option<String> {
        Some("`weir cluster describe` lists the brokers".to_owned())
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let admin = Admin::new(arguments.cluster.connect().await?);
    match arguments.action {
        Action::Get { asked: Asked::Topics(arguments) } => topics::run(&admin, &arguments, format).await,
        Action::Get { asked: Asked::Target(target) } => {
            let (resource, arguments) = target.split();
            check_exists(&admin, &resource).await?;
            get::run(&admin, &resource, &arguments, format).await
        }
        Action::Set { target } => {
            let (resource, arguments) = target.split();
            check_exists(&admin, &resource).await?;
            change::run(&admin, &resource, &arguments.into(), format).await
        }
        Action::Unset { target } => {
            let (resource, arguments) = target.split();
            check_exists(&admin, &resource).await?;
            change::run(&admin, &resource, &arguments.into(), format).await
        }
    }
}

/// A group need not exist to have settings.
async fn check_exists(admin: &Admin, resource: &ConfigResource) -> Result<(), CommandError> {
    match resource {
        ConfigResource::Topic(name) => topic_lookup::find(admin, name).await.map(drop),
        ConfigResource::Broker(id) if !admin.client().metadata().brokers.contains_key(id) => {
            Err(NotInService(*id).into())
        }
        _ => Ok(()),
    }
}
