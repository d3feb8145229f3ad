//! `weir backup create`.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::{Instant, sleep};
use weir_admin::text::{quantity, timestamp};
use weir_client::Client;
use weir_private::backups::{BackupAnswer, BackupRequest};

use crate::connection::backups::{ask, other_answer};
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

const DOING: &str = "make a backup";

/// Delay before the request is repeated after a failed attempt.
const RETRY: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
#[command(after_help = examples!["weir backup create"])]
pub(super) struct Arguments {
    /// Give up if attempts fail for this long. A backup that makes progress is waited for.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = quantity::duration)]
    retry_for: Duration,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {DOING}: {0}")]
struct NotMade(String);

impl Failure for NotMade {
    fn hint(&self) -> Option<String> {
        Some("see `weir health`; the cluster keeps retrying".to_owned())
    }
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let mut ticket = None;
    let mut failing_since = None;
    let (cut_ms, topics_without_copy) = loop {
        match ask(client, &BackupRequest::Create { ticket }, DOING).await? {
            BackupAnswer::Created { cut_ms, topics_without_copy } => break (cut_ms, topics_without_copy),
            BackupAnswer::Waiting { ticket: given, failure } => {
                ticket = Some(given);
                let Some(failure) = failure else {
                    failing_since = None;
                    continue;
                };
                if failing_since.get_or_insert_with(Instant::now).elapsed() >= arguments.retry_for {
                    return Err(NotMade(failure).into());
                }
                sleep(RETRY).await;
            }
            _ => return Err(other_answer(DOING)),
        }
    };
    let time = timestamp::format(cut_ms);
    if format == Format::Json {
        return output::print_json(
            &json!({ "time": time, "time_ms": cut_ms, "topics_without_copy": topics_without_copy }),
        );
    }
    output::print(&format!("made the backup of {time}"))?;
    super::without_copy(&topics_without_copy).map_or(Ok(()), |topics| output::print(&topics))
}
