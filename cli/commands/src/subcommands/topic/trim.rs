//! `weir topic trim`: deletes the oldest records of a topic (DeleteRecords, KIP-107).

use clap::Args;
use serde::Serialize;
use weir_admin::log_position::LogPosition;
use weir_admin::topics::trim::Trim;
use weir_admin::undo;
use weir_client::Admin;

use crate::admin::topic_lookup;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses::{self, Undoing};
use crate::output::{self, Format, numbers};

/// Delete the records before a point in the log, whatever the topic's retention.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic trim orders --before 7d"])]
pub(super) struct Arguments {
    /// The topic.
    #[arg(add = candidates::topics())]
    name: String,
    /// The first record to keep: an offset, a time such as 2026-01-02T03:04:05Z (UTC unless it says otherwise) or
    /// @MILLISECONDS, an age such as 7d, or -N to keep the last N records of each partition; latest keeps none.
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true)]
    before: LogPosition,
    /// Only in this partition; may be given many times.
    #[arg(long = "partition", short, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partitions: Vec<i32>,
    /// Remove the records at once, with all that the topic has hidden before, so that `weir undo` cannot bring them back.
    #[arg(long)]
    purge: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, Serialize)]
struct Trimmed {
    partition: i32,
    previous_start_offset: i64,
    start_offset: i64,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    let partitions = topic_lookup::partitions(admin, name, &arguments.partitions).await?;
    let trim = Trim::plan(admin.client(), partitions, arguments.before).await?;
    let Trim { starts: previous, first_kept } = &trim;
    let mut starts = previous.clone();
    let mut failures = Vec::new();
    if !first_kept.is_empty() {
        if arguments.confirmation.will_ask() {
            let deletion = format!("delete the oldest {} records of topic {name}", trim.offsets());
            losses::ask(admin, arguments.confirmation, (&deletion, std::slice::from_ref(name)), arguments.purge)
                .await?;
        }
        let failed = |error| CommandError::client(format!("delete records of topic {name}"), error);
        for (partition, deleted) in admin.delete_records(first_kept).await.map_err(failed)? {
            match deleted {
                Ok(start) => drop(starts.insert(partition, start)),
                Err(error) => {
                    starts.remove(&partition);
                    failures.push(CommandError::client(format!("delete the records of {partition}"), error));
                }
            }
        }
    }
    if arguments.purge {
        let purged = undo::purge_records(admin.client(), name).await;
        failures.extend(
            purged.err().map(|error| Undoing::failed(format!("purge the records of topic {name}"))(error).into()),
        );
    }
    let trimmed = starts.iter().map(|(partition, start_offset)| Trimmed {
        partition: partition.partition.get(),
        previous_start_offset: previous[partition],
        start_offset: *start_offset,
    });
    let trimmed: Vec<_> = trimmed.collect();
    match format {
        Format::Json => output::print_json(&trimmed)?,
        Format::Table if trimmed.is_empty() => {}
        Format::Table => output::print(&table(&trimmed))?,
    }
    CommandError::all(failures)
}

fn table(trimmed: &[Trimmed]) -> String {
    let columns = [numbers("PARTITION"), numbers("OLD START"), numbers("START")];
    let row =
        |it: &Trimmed| [it.partition.into(), it.previous_start_offset, it.start_offset].map(|it: i64| it.to_string());
    output::table(columns, trimmed.iter().map(row))
}
