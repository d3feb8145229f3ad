//! `weir export`.

use clap::Args;
use weir_client::Admin;

use crate::connection::ConnectionOptions;
use crate::declarative::export::export;
use crate::declarative::{links, subjects, survey};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output;
use crate::registry::Registry;

/// Print the topics, users, ACLs and other items as YAML for `weir apply`.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir export > cluster.yaml"])]
pub(crate) struct Arguments {
    /// Include the latest schema of each subject, without its id. `weir schema import` copies all versions and ids.
    #[arg(long)]
    schemas: bool,
    /// Include the links that still copy, in the place of their topics.
    #[arg(long)]
    links: bool,
    #[command(flatten)]
    connection: ConnectionOptions,
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let admin = Admin::new(arguments.connection.connect().await?);
    let mut cluster = survey::everything(&admin).await?;
    if arguments.schemas {
        let registry = Registry::new(arguments.connection.registry()?);
        subjects::add_all(&registry, &mut cluster).await.map_err(|error| error.at("read the schemas"))?;
    }
    if arguments.links {
        links::add_all(admin.client(), &mut cluster).await?;
        links::remove_copies(&mut cluster);
    }
    let exported = export(&cluster);
    exported.omissions.iter().for_each(|omission| output::remark(omission));
    output::print(&exported.yaml)
}
