//! `weir backup reclaim`.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use weir_admin::text::quantity::rough_duration;
use weir_admin::text::timestamp;
use weir_client::Client;
use weir_private::backups::{BackupAnswer, BackupRequest, Reclaimed};

use crate::connection::backups::{ask, other_answer};
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

const DOING: &str = "reclaim the bucket";

/// The most partitions that the question names.
const MAX_NAMED_PARTITIONS: usize = 100;

#[derive(Debug, Args)]
#[command(after_help = examples!["weir backup reclaim --dry-run", "weir backup reclaim"])]
pub(super) struct Arguments {
    /// Only show what would be lost.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let Some(mut reclaimed) = reclaim(client, true).await? else { return unchanged(format) };
    if format == Format::Table {
        output::print(&consequences(&reclaimed))?;
    }
    if !arguments.dry_run {
        arguments.confirmation.insist("make the bucket this cluster's?")?;
        let Some(done) = reclaim(client, false).await? else { return unchanged(format) };
        reclaimed = done;
    }
    match format {
        Format::Json => {
            let ahead =
                reclaimed.ahead.iter().map(|(partition, end)| json!({ "partition": partition, "end_offset": end }));
            output::print_json(&json!({
                "reclaimed": !arguments.dry_run,
                "cause": reclaimed.cause,
                "other_backup": reclaimed.foreign_cut_ms.map(timestamp::format),
                "ahead": ahead.collect::<Vec<_>>(),
            }))
        }
        Format::Table if arguments.dry_run => Ok(()),
        Format::Table => {
            output::print("the bucket is this cluster's again; `weir backup verify` checks its next backup")
        }
    }
}

async fn reclaim(client: &Client, dry_run: bool) -> Result<Option<Reclaimed>, CommandError> {
    match ask(client, &BackupRequest::Reclaim { dry_run }, DOING).await? {
        BackupAnswer::Reclaim(reclaimed) => Ok(reclaimed),
        _ => Err(other_answer(DOING)),
    }
}

fn unchanged(format: Format) -> Result<(), CommandError> {
    match format {
        Format::Json => output::print_json(&json!({ "reclaimed": false })),
        Format::Table => output::print("the bucket is this cluster's already"),
    }
}

fn consequences(Reclaimed { cause, foreign_cut_ms, ahead, retention_ms }: &Reclaimed) -> String {
    let Some(cut_ms) = foreign_cut_ms else {
        return format!(
            "{cause}.\nAfter a reclaim the cluster writes to this bucket, and any other cluster that uses it stops its backups. \
             Records in objects that it lacks stay unreadable, so first make sure that it is the right bucket, and that every \
             broker has it mounted."
        );
    };
    let time = timestamp::format(*cut_ms);
    let retention = rough_duration(Duration::from_millis(retention_ms.unsigned_abs()));
    let mut text = format!(
        "{cause}.\nA cluster that still writes to this bucket stops its uploads and backups after a reclaim.\n\
         Topics and records that only the backup of {time} has are LOST after {retention}. Until then, \
         `weir topic restore NAME --at {time} --as NEW` copies them into this cluster."
    );
    if !ahead.is_empty() {
        text.push_str("\nThat backup may have later or other records of these partitions:");
        let (named, more) = ahead.split_at(ahead.len().min(MAX_NAMED_PARTITIONS));
        text.extend(named.iter().map(|(partition, end)| format!("\n  {partition} up to offset {}", end - 1)));
        text.extend((!more.is_empty()).then(|| format!("\n  and {} more, which --dry-run -o json lists", more.len())));
    }
    text
}
