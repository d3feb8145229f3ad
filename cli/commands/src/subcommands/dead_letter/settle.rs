//! `weir dead-letter retry` and `discard`.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use weir_admin::queues::redrive::single::{Correction, Retry};
use weir_admin::text::quantity;
use weir_client::Admin;
use weir_delivery::api::RedriveState;
use weir_delivery::api::letter::{Keeper, Retried, standing};

use super::source::{ChosenLetter, Refusal};
use crate::admin::redriving::Appending;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Send one dead letter again, as it is or with another value.
///
/// A delivery's letter goes to that delivery's target alone. A queue gets its original again. A corrected record of a
/// queue, and any other letter, is appended to its topic, where every reader gets it. No later redrive sends the letter again.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir dead-letter retry 0 --queue jobs --value 'resize photo 18'"])]
pub(super) struct RetryArguments {
    #[command(flatten)]
    letter: ChosenLetter,
    /// Send this value instead of the letter's. The key and the headers stay.
    #[arg(long, short, value_name = "TEXT", allow_hyphen_values = true)]
    value: Option<String>,
    /// The same with the bytes of this file.
    #[arg(long, value_name = "FILE", conflicts_with = "value")]
    value_file: Option<PathBuf>,
    /// Send it although its key has a later record. A mirror and a keyed index never get such a record.
    #[arg(long)]
    include_superseded: bool,
    #[command(flatten)]
    appending: Appending,
    /// Longest wait for a delivery's outcome.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = quantity::duration)]
    wait: Duration,
}

/// Mark one dead letter, so that no redrive sends it.
///
/// It stays in the dead-letter topic until the retention deletes it.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir dead-letter discard 1 --queue jobs"])]
pub(super) struct DiscardArguments {
    #[command(flatten)]
    letter: ChosenLetter,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl RetryArguments {
    fn retry(&self) -> Result<Retry, CommandError> {
        let value = match &self.value_file {
            Some(path) => Some(fs::read(path).map_err(|source| CommandError::File { path: path.clone(), source })?),
            None => self.value.clone().map(String::into_bytes),
        };
        let correction = value.map(|value| Correction { value: value.into(), stale_header: None });
        Ok(Retry {
            correction,
            includes_superseded: self.include_superseded,
            at_least_once: self.appending.at_least_once,
        })
    }
}

pub(super) async fn retry(admin: &Admin, arguments: &RetryArguments, format: Format) -> Result<(), CommandError> {
    let chosen = &arguments.letter;
    let retry = arguments.retry()?;
    let topic = chosen.source.topic(admin).await?;
    let letter = chosen.read(admin, &topic).await?;
    let keeper = standing(admin, &letter).await.map_err(|error| chosen.failed("retry", error))?.keeper;
    let name = letter.place.to_string();
    if chosen.source.names_delivery() && !matches!(keeper, Keeper::Delivery(_)) {
        let cause = format!("it lacks the delivery's signature; with --topic {topic} it goes back to the source topic");
        return Err(Refusal { doing: format!("retry dead letter {name}"), cause }.into());
    }
    let retried = if let Keeper::Bookmark(owner) = keeper {
        let planned = letter.plan_retry(admin, owner, &retry).await.map_err(|error| chosen.failed("retry", error))?;
        if planned.appends() {
            arguments.appending.confirm("the letter", &planned.target.topic)?;
        }
        Retried::by(planned).await.map_err(Into::into)
    } else {
        keeper.retry(admin, &letter, &retry, arguments.wait).await
    };
    let tell = |topic: &str, outcome: String| match format {
        Format::Json => output::print_json(&json!({"letter": name, "state": "retried", "topic": topic})),
        Format::Table => output::print(&format!("retried dead letter {name}: {outcome}")),
    };
    let (redrive, new_letter) = match retried.map_err(|error| chosen.failed("retry", error))? {
        Retried::Revived(partition) => return tell(&partition.topic, "the queue has its record again".to_owned()),
        Retried::Appended(partition) => return tell(&partition.topic, format!("its record is in {partition} again")),
        Retried::Ordered { redrive, notes, new_letter } => {
            notes.iter().for_each(|note| output::remark(note));
            (redrive, new_letter)
        }
    };
    match format {
        Format::Json => output::print_json(&json!({"letter": name, "state": "retried", "redrive": redrive}))?,
        Format::Table => output::print(&format!("retried dead letter {name}: {}", output::or_dash(redrive.as_ref())))?,
    }
    let Some(redrive) = redrive.filter(|_| !arguments.wait.is_zero()) else { return Ok(()) };
    let failure = match new_letter {
        Some(new) => format!("the record has failed again, and is now dead letter {}: {}", new.place, new.cause),
        None => "the record has failed again; `weir dead-letter list` shows its new letter with the cause".to_owned(),
    };
    let cause = match redrive.counts {
        _ if redrive.state != RedriveState::Finished => "the delivery goes on with it; see `weir delivery describe`",
        counts if counts.failed > 0 => failure.as_str(),
        counts if counts.delivered + counts.present + counts.filtered == 0 => "the delivery has skipped the record",
        _ => return Ok(()),
    };
    Err(Refusal { doing: format!("confirm that dead letter {name} is delivered"), cause: cause.to_owned() }.into())
}

pub(super) async fn discard(admin: &Admin, arguments: &DiscardArguments, format: Format) -> Result<(), CommandError> {
    let chosen = &arguments.letter;
    let topic = chosen.source.topic(admin).await?;
    let letter = chosen.read(admin, &topic).await?;
    let keeper = standing(admin, &letter).await.map_err(|error| chosen.failed("discard", error))?.keeper;
    let name = letter.place.to_string();
    arguments.confirmation.ask(&format!("discard dead letter {name} in topic {topic} for good?"))?;
    keeper.discard(admin, &letter).await.map_err(|error| chosen.failed("discard", error))?;
    if chosen.source.names_delivery() && !matches!(keeper, Keeper::Delivery(_)) {
        output::remark(
            "the letter lacks the delivery's signature, so only `weir topic redrive` leaves it out; \
             `weir delivery redrive` to a table may still send it",
        );
    }
    match format {
        Format::Json => output::print_json(&json!({"letter": name, "state": "discarded"})),
        Format::Table => output::print(&format!("discarded dead letter {name}")),
    }
}
