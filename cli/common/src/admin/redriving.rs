//! The options and the course of `weir queue redrive` and `weir topic redrive`.

use std::pin::pin;

use clap::Args;
use weir_admin::finding::counted;
use weir_admin::queues::dead_letters::{LetterError, Owner};
use weir_admin::queues::redrive::{Options, Redrive, Report};
use weir_admin::text::shell::quoted;
use weir_client::Admin;
use weir_delivery::api::letter::writers_of;

use super::deliveries;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::output::{self, Format};
use crate::process::interrupted::{end_by, signalled};

#[derive(Debug, Args)]
pub struct RedriveOptions {
    /// Redrive at most this many dead letters.
    #[arg(long, short = 'n', value_name = "N", alias = "limit", value_parser = clap::value_parser!(u64).range(1..))]
    max: Option<u64>,
    /// Only count the dead letters that would be redriven.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    appending: Appending,
}

/// The options for records that are appended to their topic.
#[derive(Clone, Copy, Debug, Args)]
pub struct Appending {
    /// Append records without a transaction. An interrupted or overlapping command can then append them twice.
    #[arg(long)]
    pub at_least_once: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl Appending {
    /// Says that all readers of `topic` will get the records that are `what`, and asks a terminal.
    pub fn confirm(self, what: &str, topic: &str) -> Result<(), CommandError> {
        output::remark(&format!(
            "{what} is appended to topic {topic} as a new record, which every reader of the topic gets"
        ));
        self.confirmation.ask(&format!("append to topic {topic}?"))
    }
}

#[derive(Debug, thiserror::Error)]
enum RedriveError {
    #[error("{} could not be redriven", counted(*.count, "dead letter"))]
    Unsendable { count: usize, topic: String },
    #[error(transparent)]
    Letters(LetterError),
}

impl Failure for RedriveError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Letters(LetterError::NoTransaction(_)) => {
                Some("grant those rights, or add --at-least-once, which can append a record twice".to_owned())
            }
            Self::Letters(_) => None,
            Self::Unsendable { topic, .. } => Some(format!(
                "`weir consume {} --from earliest -e -o json` shows all dead letters; none is deleted",
                quoted(topic)
            )),
        }
    }
}

impl From<LetterError> for CommandError {
    fn from(error: LetterError) -> Self {
        match error {
            LetterError::Failed(failed) => failed.into(),
            LetterError::Position(error) => error.into(),
            LetterError::Copy(error) => error.into(),
            error => RedriveError::Letters(error).into(),
        }
    }
}

impl RedriveOptions {
    /// Sends the letters of `owner` in `topic` back.
    pub async fn run(
        &self,
        admin: &Admin,
        topic: &str,
        owner: Owner<'_>,
        includes_superseded: bool,
        format: Format,
    ) -> Result<(), CommandError> {
        let mut options = Options {
            max_letters: self.max.and_then(|max| max.try_into().ok()),
            dry_run: self.dry_run,
            at_least_once: self.appending.at_least_once,
            includes_superseded,
            ..Options::default()
        };
        if matches!(owner, Owner::Topic(_)) {
            let found = writers_of(admin.client(), topic).await;
            options.deliveries = found.map_err(|error| deliveries::failed("list the deliveries", error))?;
        }
        let mut redrive = Redrive::new(admin, topic, owner, options).await?;
        // The user of `weir topic redrive` has asked for new records.
        let mut may_append = self.dry_run || matches!(owner, Owner::Topic(_));
        let mut ended_by = None;
        let run = async {
            while ended_by.is_none()
                && let Some(portion) = redrive.next_portion(|remark| output::remark(&remark)).await?
            {
                if let Some(target) = portion.appends_to().filter(|_| !may_append) {
                    self.appending.confirm("a dead letter whose original the queue cannot get back", target)?;
                    may_append = true;
                }
                let mut sending = pin!(redrive.send(portion));
                // A signal ends the run after this portion, and a second one at once.
                tokio::select! {
                    biased;
                    signal = signalled() => {
                        ended_by = Some(signal);
                        sending.await?;
                    }
                    sent = &mut sending => sent?,
                }
            }
            Ok::<_, CommandError>(())
        };
        let outcome = run.await;
        redrive.finish().await;
        let report = redrive.report();
        if outcome.is_ok() || report.sent > 0 {
            print(report, owner, format)?;
        }
        if let Some(signal) = ended_by {
            end_by(signal);
        }
        let unsendable = RedriveError::Unsendable { count: report.unsendable, topic: topic.to_owned() };
        CommandError::both(outcome, if report.unsendable == 0 { Ok(()) } else { Err(unsendable.into()) })
    }
}

fn print(report: &Report, owner: Owner<'_>, format: Format) -> Result<(), CommandError> {
    let verb = if report.dry_run { "would redrive" } else { "redrove" };
    let letters = counted(report.sent, "dead letter");
    let line = match (owner, report.appended) {
        _ if report.sent == 0 => format!("{verb} no dead letters of {owner}"),
        (Owner::Topic(name), _) | (Owner::Queue(name), 0) => format!("{verb} {letters} to {name}"),
        (Owner::Queue(name), count) => {
            format!("{verb} {letters} to {name}, with {} for every reader of its topic", counted(count, "new record"))
        }
    };
    match format {
        Format::Json => output::print_json(report)?,
        Format::Table => output::print(&line)?,
    }
    report.remarks().iter().for_each(|remark| output::remark(remark));
    Ok(())
}
