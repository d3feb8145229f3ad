//! `weir delivery delete`.

use clap::Args;
use weir_client::Client;
use weir_delivery::api::{self, ApiError};
use weir_protocol::error_code::ErrorCode;

use crate::admin::deliveries::failed;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::deletions::Deletions;
use crate::output::{self, Format};

/// Delete deliveries. Their tables and files stay.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir delivery delete orders-http", "weir delivery delete orders --purge"])]
pub(super) struct Arguments {
    /// Their names.
    #[arg(required = true, add = candidates::deliveries())]
    names: Vec<String>,
    /// Delete the table too, or all tables of a pattern; also the table of a delivery which was deleted earlier.
    #[arg(long)]
    purge: bool,
    /// Succeed if a delivery does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// Deletes every delivery that can be deleted, and reports the failures at the end.
pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let data =
        if arguments.purge { "and every table that it feeds, with all rows" } else { "but keep the delivered data" };
    arguments.confirmation.ask(&format!("delete delivery {}, {data}?", arguments.names.join(", ")))?;
    let (mut deletions, mut notes) = (Deletions::of("delivery"), Vec::new());
    for name in &arguments.names {
        match api::delete(client, name, arguments.purge).await {
            Ok(deleted) => {
                deletions.deleted(deleted.name);
                notes.extend(deleted.notes);
            }
            Err(ApiError::Refused(refused)) if arguments.if_exists && refused.code == ErrorCode::ResourceNotFound => {
                deletions.absent(name.clone());
            }
            Err(error) => deletions.failed(failed(format!("delete delivery {name}"), error)),
        }
    }
    let reported = deletions.report(format);
    notes.iter().for_each(|note| output::remark(note));
    reported
}
