//! `weir undo`: lists the destructive changes of the last day, and takes one back.

use clap::Args;
use serde::Serialize;
use weir_admin::text::timestamp;
use weir_admin::undo;
use weir_client::Admin;
use weir_private::undo::{Change, ChangeId, Kind, Placement};

use crate::admin::topic_lookup::until_usable;
use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses::{self, NameTaken, Undoing};
use crate::output::{self, Format, numbers, words};

/// List the deletions of the last day, or take one back.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir undo", "weir undo 1"])]
pub(crate) struct Arguments {
    /// The change to take back, as the list shows it.
    id: Option<ChangeId>,
    /// Bring a deleted topic back under this name.
    #[arg(long = "as", value_name = "NEW", requires = "id", conflicts_with_all = ["replace", "purge"])]
    new_name: Option<String>,
    /// Bring a deleted topic back in the place of one that has its name by now. That deletion can be undone in turn.
    #[arg(long, requires = "id", conflicts_with = "purge")]
    replace: bool,
    /// Make the change final instead, and remove its records from the disks.
    #[arg(long, requires = "id")]
    purge: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    cluster: ClusterOptions,
}

/// A change in the output of `-o json`.
#[derive(Debug, Serialize)]
struct Listed<'a> {
    id: ChangeId,
    change: &'a str,
    topic: Option<&'a str>,
    /// The records that an undo brings back. Null for a change that hides none.
    records: Option<u64>,
    removed_records: u64,
    time: String,
    user: &'a str,
    client_id: &'a str,
    until: String,
}

impl<'a> Listed<'a> {
    fn of(change: &'a Change) -> Self {
        Self {
            id: change.id,
            change: &change.what,
            topic: change.topic.as_deref(),
            records: change.records,
            removed_records: change.removed_records,
            time: timestamp::format(change.at_ms),
            user: &change.by.user,
            client_id: &change.by.client_id,
            until: timestamp::format(change.until_ms),
        }
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let admin = Admin::new(arguments.cluster.connect().await?);
    let Some(id) = arguments.id else { return list(&admin, format).await };
    let verb = if arguments.purge { "purge" } else { "undo" };
    let failed = Undoing::failed(format!("{verb} change {id}"));
    let change = undo::find(admin.client(), id).await.map_err(&failed)?;
    let Change { what, .. } = &change;
    let records = change.records.map_or_else(String::new, |count| format!(", with {count} records"));
    let done = if arguments.purge {
        arguments.confirmation.ask(&format!("make change {id} final ({what}{records})?"))?;
        undo::purge(admin.client(), id).await.map_err(&failed)?;
        format!("change {id} is final: {what}")
    } else {
        let placement = placement(&admin, &arguments, &change).await?;
        undo::revert(admin.client(), &change, placement).await.map_err(&failed)?;
        undo::shortfalls(&change).iter().for_each(|shortfall| output::remark(shortfall));
        match (&change.kind, arguments.new_name.as_ref().or(change.topic.as_ref())) {
            (Kind::Topic { .. }, Some(name)) => {
                until_usable(&admin, name).await;
                format!("topic {name} is back{records}")
            }
            _ => format!("undone: {what}{records}"),
        }
    };
    match format {
        Format::Json => output::print_json(&Listed::of(&change)),
        Format::Table => output::print(&done),
    }
}

async fn placement(admin: &Admin, arguments: &Arguments, change: &Change) -> Result<Placement, CommandError> {
    let is_name_taken = change.kind == Kind::Topic { is_name_taken: true };
    let name = change.topic.as_deref().unwrap_or_default();
    match &arguments.new_name {
        Some(new_name) => Ok(Placement::As(new_name.clone())),
        None if arguments.replace => {
            if is_name_taken && arguments.confirmation.will_ask() {
                let topics = [name.to_owned()];
                let records = losses::all_records(admin, &topics).await;
                let deletion = format!(
                    "delete the present topic {name} with {records}, and bring the former one back in its place"
                );
                losses::ask(admin, arguments.confirmation, (&deletion, &topics), false).await?;
            }
            Ok(Placement::Replacing)
        }
        None if is_name_taken => Err(NameTaken { id: change.id, name: name.to_owned() }.into()),
        None => Ok(Placement::AsBefore),
    }
}

async fn list(admin: &Admin, format: Format) -> Result<(), CommandError> {
    let listed =
        undo::list(admin.client(), None).await.map_err(Undoing::failed("list the changes that can be undone"))?;
    if listed.omitted > 0 {
        output::remark(&format!("{} older changes are not listed; they have lower ids", listed.omitted));
    }
    if listed.undo_ms == 0 {
        output::remark(
            "new deletions are final: undo.retention.ms is 0, or the feature weir.undo.version is not finalized yet",
        );
    }
    match format {
        Format::Json => output::print_json(&Vec::from_iter(listed.changes.iter().map(Listed::of))),
        Format::Table if listed.changes.is_empty() => output::print("nothing to undo"),
        Format::Table => {
            let columns =
                [numbers("ID"), words("CHANGE"), numbers("RECORDS"), words("TIME"), words("BY"), words("UNTIL")];
            let row = |change: &Change| {
                let Listed { id, time, until, .. } = Listed::of(change);
                [id.to_string(), change.what.clone(), output::or_dash(change.records), time, undo::actor(change), until]
            };
            output::print(&output::table(columns, listed.changes.iter().map(row)))
        }
    }
}
