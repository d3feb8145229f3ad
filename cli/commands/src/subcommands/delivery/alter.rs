//! `weir delivery alter`. The node judges the change, since only it knows the stored secrets.

use clap::Args;
use clap_complete::engine::{ArgValueCandidates, CompletionCandidate};
use weir_delivery::api::{self, Alter};
use weir_delivery::settings;

use super::flags::{Flags, hide_if_fixed};
use super::shown;
use crate::admin::deliveries::failed;
use crate::connection::{ClusterOptions, candidates};
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;

/// Change a delivery's options. It then acts with your rights.
#[derive(Debug, Args)]
#[command(mut_args = hide_if_fixed, after_help = examples![
    "weir delivery alter orders --interval 10s",
    "weir delivery alter orders --unset interval",
])]
pub(super) struct Arguments {
    /// Its name.
    #[arg(add = candidates::deliveries())]
    name: String,
    /// Remove an option, such as filter; may be repeated.
    #[arg(long, value_name = "OPTION", allow_hyphen_values = true, add = option_names())]
    unset: Vec<String>,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    flags: Flags,
}

pub(super) async fn run(
    cluster: &ClusterOptions,
    Arguments { name, unset, confirmation, flags }: Arguments,
) -> Result<(), CommandError> {
    let unset = unset.iter().map(|option| option.trim_start_matches('-').to_owned()).collect();
    let alter = Alter { name: name.clone(), set: flags.read_files()?, unset };
    let client = cluster.connect().await?;
    let failure = |error| failed(format!("alter delivery {name}"), error);
    if alter.set.has("keep-rows") {
        let before = api::describe(&client, &name).await.map_err(failure)?.options;
        shown::confirm_row_loss(alter.set.row_loss(&before), confirmation)?;
    }
    let altered = api::alter(&client, alter).await.map_err(failure)?;
    shown::print_change(&altered, "altered", "has these options already", cluster.output)
}

fn option_names() -> ArgValueCandidates {
    ArgValueCandidates::new(|| settings::flags().map(|flag| CompletionCandidate::new(flag.name)).collect())
}
