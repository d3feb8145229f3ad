//! `weir schema delete`.

use clap::Args;

use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::Format;
use crate::output::deletions::Deletions;
use crate::registry::{Registry, RegistryError, found, subject_candidates};

#[derive(Debug, Args)]
#[command(after_help = examples!["weir schema delete orders-value 1", "weir schema delete orders-value --permanent --yes"])]
pub(super) struct Arguments {
    /// The subject.
    #[arg(add = subject_candidates())]
    subject: String,
    /// Only the version with this number.
    // Not `latest`: a request that is repeated would delete two versions.
    #[arg(value_name = "VERSION", value_parser = clap::value_parser!(i32).range(1..))]
    number: Option<i32>,
    /// Delete the ids too, so that their records cannot be decoded any more.
    #[arg(long)]
    permanent: bool,
    /// Succeed if it does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let subject = &arguments.subject;
    let (kind, name) = match arguments.number {
        Some(number) => ("version", format!("{number} of {subject}")),
        None => ("subject", subject.clone()),
    };
    let effect = if arguments.permanent { " for good, so that its records cannot be decoded" } else { "" };
    if arguments.confirmation.will_ask()
        && let Err(error) = registry.name_in_questions().await
    {
        return Err(registry.explain(error, "delete from", subject).await);
    }
    arguments.confirmation.ask(&format!("delete {kind} {name}{effect}?"))?;
    let mut deletions = Deletions::of(kind);
    match delete(registry, arguments).await {
        Ok(()) => deletions.deleted(name),
        Err(error) if error.is_absence() && arguments.if_exists => deletions.absent(name),
        Err(error) => return Err(registry.explain(error, "delete from", subject).await),
    }
    deletions.report(format)
}

/// A registry deletes for good only what is soft-deleted.
async fn delete(registry: &Registry, arguments: &Arguments) -> Result<(), RegistryError> {
    let soft = registry.remove(&arguments.subject, arguments.number, false).await;
    if !arguments.permanent {
        return soft;
    }
    found(soft)?;
    registry.remove(&arguments.subject, arguments.number, true).await
}
