//! `weir delivery redrive`. The nodes do the work, so the redrive goes on if the command is interrupted.

use std::ops::ControlFlow;
use std::time::Duration;

use clap::Args;
use weir_admin::finding::counted;
use weir_admin::text::quantity;
use weir_client::Client;
use weir_delivery::api::{
    self, Description, FoundLetters, RedriveAction, RedriveAnswer, RedriveOptions, RedriveState, RedriveStatus,
};
use weir_delivery::settings::Start;

use super::shown;
use super::watch::watch;
use crate::admin::deliveries::failed;
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

/// Deliver a delivery's dead letters again, to its target alone.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir delivery redrive orders --dry-run", "weir delivery redrive orders"])]
pub(super) struct Arguments {
    /// Its name.
    #[arg(add = candidates::deliveries())]
    name: String,
    /// Only count the dead letters that would be redriven.
    #[arg(long)]
    dry_run: bool,
    /// Suspend the running redrive, so that new records are delivered. The next redrive continues it.
    #[arg(long, conflicts_with = "dry_run")]
    stop: bool,
    /// Send a topic or an endpoint also the records whose key has a later record, as events need.
    #[arg(long, conflicts_with = "stop")]
    include_superseded: bool,
    /// Skip those records, so that no key goes back to an earlier state. The default with a compacted topic.
    #[arg(long, conflicts_with_all = ["stop", "include_superseded"])]
    skip_superseded: bool,
    /// Also give an appending table the topic's records that it lacks, from `beginning`, a time, or an age such as 2h.
    #[arg(long, value_name = "TIME", conflicts_with = "stop", value_parser = Start::parse_time_ms)]
    from_topic: Option<i64>,
    /// Go on although erased keys may be delivered again. Repeat the erasure afterwards.
    #[arg(long, conflicts_with = "stop")]
    despite_erasure: bool,
    /// Longest wait for the outcome. With 0s, only start the redrive.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = quantity::duration)]
    wait: Duration,
}

#[derive(Debug, thiserror::Error)]
enum RedriveError {
    #[error("the redrive has not finished")]
    Unfinished { name: String },
    #[error("{} could not be delivered", counted(*.count as usize, "dead letter"))]
    Undelivered { count: u64, name: String },
    #[error("{} could not be verified", counted(*.count as usize, "dead letter"))]
    Unsigned { count: u64 },
    /// Letters that a restore has lost may have been redriven before it.
    #[error("{} could not be found, so the target may lack those records", counted(*.count as usize, "dead letter"))]
    Missing { count: u64 },
}

impl Failure for RedriveError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Unfinished { name } => {
                format!("`weir delivery describe {name}` shows its state, and repeating this command waits for it")
            }
            Self::Undelivered { name, .. } => format!(
                "the topic that `weir delivery describe {name}` names still has them; the next redrive takes those that \
                 failed again"
            ),
            Self::Missing { .. } => {
                "an appending table gets the records that the topic still has with --from-topic, and so does a new target".to_owned()
            }
            Self::Unsigned { .. } => {
                "`weir topic redrive` appends such letters to the source topic without that check, so \
                 use it only if you trust every writer of the dead-letter topic"
                    .to_owned()
            }
        })
    }
}

/// Redrives a delivery, or the children of a pattern one after the other.
pub(super) async fn run(client: &Client, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let Some(topics) = api::describe(client, &arguments.name).await.ok().and_then(|it| it.topics) else {
        return run_one(client, arguments, format).await;
    };
    let mut failures = Vec::new();
    for name in topics.into_iter().filter(|topic| !topic.is_excluded).filter_map(|topic| topic.delivery) {
        if format == Format::Table {
            output::print(&format!("delivery {name}:"))?;
        }
        failures.extend(run_one(client, Arguments { name, ..arguments }, format).await.err());
    }
    CommandError::all(failures)
}

async fn run_one(client: &Client, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { name, dry_run, stop, include_superseded, skip_superseded, from_topic, despite_erasure, wait } =
        arguments;
    let action = if dry_run {
        RedriveAction::DryRun
    } else if stop {
        RedriveAction::Stop
    } else {
        RedriveAction::Start
    };
    let failure = |error| failed(format!("redrive delivery {name}"), error);
    let skips_superseded = (include_superseded || skip_superseded).then_some(skip_superseded);
    let options = RedriveOptions { skips_superseded, from_topic_ms: from_topic, despite_erasure };
    let RedriveAnswer { mut redrive, found, notes } =
        api::redrive(client, &name, action, options).await.map_err(failure)?;
    found.iter().flat_map(FoundLetters::remarks).chain(notes).for_each(|note| output::remark(&note));
    let waits = action == RedriveAction::Start && !wait.is_zero();
    if let Some(redrive) = redrive.as_mut().filter(|it| waits && it.state == RedriveState::Running) {
        watch(client, &name, wait, |delivery| follow(redrive, delivery)).await.map_err(failure)?;
    }
    match (format, &redrive, &found) {
        (Format::Json, ..) => {
            let shown = serde_json::json!({ "name": name, "dry_run": dry_run, "found": found, "redrive": redrive });
            output::print_json(&shown)?;
        }
        (_, _, Some(found)) if dry_run => output::print(&preview(found))?,
        (_, _, Some(found)) if found.is_empty() => {
            output::print(&format!("delivery {name} has no dead letters to redrive"))?;
        }
        (_, Some(redrive), _) => output::print(&shown::redrive(redrive))?,
        (_, None, _) => output::print(&format!("delivery {name} has no redrive"))?,
    }
    let Some(RedriveStatus { state, counts, .. }) = redrive.filter(|_| waits) else { return Ok(()) };
    match counts.failed + counts.unverifiable + counts.unavailable {
        _ if state != RedriveState::Finished => Err(RedriveError::Unfinished { name }.into()),
        0 => match found {
            Some(FoundLetters { missing: count @ 1.., .. }) => Err(RedriveError::Missing { count }.into()),
            Some(FoundLetters { unsigned: count @ 1.., .. }) => Err(RedriveError::Unsigned { count }.into()),
            _ => Ok(()),
        },
        count => Err(RedriveError::Undelivered { count, name }.into()),
    }
}

/// Keeps `latest` up to date while it runs.
fn follow(latest: &mut RedriveStatus, delivery: Description) -> ControlFlow<()> {
    if let Some(redrive) = delivery.redrive.filter(|redrive| redrive.number >= latest.number) {
        *latest = redrive;
    }
    if latest.state == RedriveState::Running { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
}

fn preview(found: &FoundLetters) -> String {
    let bound = if found.is_partial { "at least " } else { "" };
    let skipped = match found.superseded.zip(found.unverifiable) {
        Some((0, 0)) => String::new(),
        Some((superseded, 0)) => format!(", and skip {superseded} of them as superseded"),
        Some((superseded, unverifiable)) => format!(
            ", and skip {superseded} of them as superseded and {unverifiable} because retention hides whether they are"
        ),
        None => ", and skip those whose key has a later record, which takes too long to count here".to_owned(),
    };
    let rescan = match found.topic_offsets {
        0 => String::new(),
        count => {
            format!(", and check {} of the topic for records that the table lacks", counted(count as usize, "offset"))
        }
    };
    format!("would redrive {bound}{}{skipped}{rescan}", counted(found.letters as usize, "dead letter"))
}
