//! The options and the course of `weir queue redrive` and `weir topic redrive`.

use std::pin::pin;

use clap::Args;
use weir_admin::finding::counted;
use weir_admin::queues::dead_letters::{LetterError, Owner};
use weir_admin::queues::doubt::Decision;
use weir_admin::queues::redrive::{Limits, Redrive, Report};
use weir_admin::text::shell::quoted;
use weir_client::Admin;
use weir_delivery::api::letter::leave_out_marked;

use super::deliveries;
use crate::error::{CommandError, Failure};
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
    /// Decide about the letters that the last run named as perhaps sent: `send` them again, or `discard` them.
    #[arg(long, value_name = "DECISION", conflicts_with = "dry_run")]
    in_doubt: Option<Decision>,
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
        if matches!(self, Self::Letters(LetterError::InDoubt(_))) {
            let hint = "once that command has ended, redrive with `--in-doubt send`, which may double their records, or \
                        with `--in-doubt discard`, which may leave them unsent";
            return Some(hint.to_owned());
        }
        let Self::Unsendable { topic, .. } = self else { return None };
        Some(format!(
            "`weir consume {} --from earliest -e -o json` shows all dead letters; none is deleted",
            quoted(topic)
        ))
    }
}

impl From<LetterError> for CommandError {
    fn from(error: LetterError) -> Self {
        match error {
            LetterError::Failed(failed) => failed.into(),
            LetterError::Position(error) => error.into(),
            LetterError::Copy(error) => error.into(),
            LetterError::Shortened(_)
            | LetterError::Busy(_)
            | LetterError::TooFar
            | LetterError::InDoubt(_)
            | LetterError::Stale => RedriveError::Letters(error).into(),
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
        let limits = Limits {
            max_letters: self.max.map_or(usize::MAX, |max| usize::try_from(max).unwrap_or(usize::MAX)),
            max_batch_bytes: None,
            dry_run: self.dry_run,
        };
        let mut redrive = Redrive::new(admin, topic, owner, limits).await?;
        if matches!(owner, Owner::Topic(_)) {
            let asked = leave_out_marked(admin.client(), topic, &mut redrive).await;
            asked.map_err(|error| deliveries::failed("find the letters that were retried or discarded", error))?;
        }
        redrive.decide(self.in_doubt);
        if includes_superseded {
            redrive.include_superseded();
        }
        let (mut outcome, mut ended_by) = (Ok(()), None);
        while !redrive.is_done() && outcome.is_ok() && ended_by.is_none() {
            let mut portion = pin!(redrive.send_portion(|remark| output::remark(&remark)));
            // A signal ends the run after this portion, and a second one at once.
            (ended_by, outcome) = tokio::select! {
                biased;
                signal = signalled() => (Some(signal), portion.await),
                sent = &mut portion => (None, sent),
            };
        }
        let report = redrive.report();
        print(report, owner, format)?;
        if let Some(signal) = ended_by {
            end_by(signal);
        }
        let unsendable = RedriveError::Unsendable { count: report.unsendable, topic: topic.to_owned() };
        let all_sent = if report.unsendable == 0 { Ok(()) } else { Err(unsendable.into()) };
        CommandError::both(outcome.map_err(CommandError::from), all_sent)
    }
}

fn print(report: &Report, owner: Owner<'_>, format: Format) -> Result<(), CommandError> {
    let topics = report.topics.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    let verb = if report.dry_run { "would redrive" } else { "redrove" };
    match format {
        Format::Json => output::print_json(report)?,
        Format::Table if report.sent == 0 => output::print(&format!("{verb} no dead letters of {owner}"))?,
        Format::Table => output::print(&format!("{verb} {} to {topics}", counted(report.sent, "dead letter")))?,
    }
    report.remarks().iter().for_each(|remark| output::remark(remark));
    if report.sent > 0 {
        output::remark(&format!("every other group that reads {topics} gets these records again too"));
    }
    Ok(())
}
