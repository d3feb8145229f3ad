//! `weir export`.

use clap::Args;
use weir_client::Admin;

use crate::connection::ConnectionOptions;
use crate::declarative::export::export;
use crate::declarative::survey;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output;

/// Print the topics, users, ACLs and other items as YAML for `weir apply`.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir export > cluster.yaml"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    connection: ConnectionOptions,
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let admin = Admin::new(arguments.connection.connect().await?);
    let exported = export(&survey::everything(&admin).await?);
    exported.omissions.iter().for_each(|omission| output::remark(omission));
    output::print(&exported.yaml)
}
