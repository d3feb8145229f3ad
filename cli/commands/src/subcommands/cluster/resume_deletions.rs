//! `weir cluster resume-deletions`: ends the hold on deletions that follows a recovery.

use clap::Args;
use weir_admin::text::timestamp;
use weir_client::Client;
use weir_private::backups::{BackupAnswer, BackupRequest};

use crate::connection::backups::{ask, other_answer};
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

const DOING: &str = "resume deletions";
const EFFECT: &str = "retention deletes every record beyond its topic's settings, old backups expire, and serverless mode \
                      releases disks";

#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster resume-deletions"])]
pub(super) struct Arguments {
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let Some(until_ms) = resume(client, true).await? else { return output::done(format, "deletions are not on hold") };
    let until = timestamp::format(until_ms);
    arguments.confirmation.ask(&format!("end the hold that lasts until {until}? Then {EFFECT}."))?;
    resume(client, false).await?;
    output::done(format, &format!("ended the hold on deletions: from now on {EFFECT}"))
}

async fn resume(client: &Client, dry_run: bool) -> Result<Option<i64>, CommandError> {
    match ask(client, &BackupRequest::ResumeDeletions { dry_run }, DOING).await? {
        BackupAnswer::Hold(until_ms) => Ok(until_ms),
        _ => Err(other_answer(DOING)),
    }
}
