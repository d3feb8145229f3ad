//! `weir topic delete`.

use clap::Args;
use weir_admin::dependents;
use weir_admin::topics::losses::state_in;
use weir_admin::undo;
use weir_client::{Admin, TopicSelector};
use weir_delivery::api;
use weir_private::undo::Kind;
use weir_protocol::error_code::ErrorCode;

use crate::admin::topic_lookup::unknown;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses::{self, Undoing};
use crate::output::deletions::Deletions;
use crate::output::{Format, remark};

/// Delete topics and everything in them.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic delete orders", "weir topic delete orders payments --if-exists --yes"])]
pub(super) struct Arguments {
    /// Their names.
    #[arg(required = true, add = candidates::topics())]
    names: Vec<String>,
    /// Succeed if a topic does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Remove the records at once, so that `weir undo` cannot bring them back.
    #[arg(long)]
    purge: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// Deletes every topic that can be deleted, and reports the failures at the end.
pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    if arguments.confirmation.will_ask() {
        for warning in dependents::warnings(admin, &arguments.names, |_| true).await {
            remark(&warning);
        }
        for delivery in api::list_unless_kafka(admin.client()).await.unwrap_or_default() {
            arguments.names.iter().filter_map(|topic| delivery.use_of(topic)).for_each(|warning| remark(&warning));
        }
        let records = losses::all_records(admin, &arguments.names).await;
        let mut deletion = format!("delete {} and {records} in it", arguments.names.join(", "));
        deletion
            .extend(arguments.names.iter().filter_map(|name| state_in(name)).map(|state| format!(", and so {state}")));
        losses::ask(admin, arguments.confirmation, (&deletion, &arguments.names), arguments.purge).await?;
    }
    let targets: Vec<_> = arguments.names.iter().cloned().map(TopicSelector::Name).collect();
    let doing = || format!("delete {}", arguments.names.join(", "));
    let answers = admin.delete_topics(&targets).await.map_err(|error| CommandError::client(doing(), error))?;
    let mut deletions = Deletions::of("topic");
    for (name, answer) in answers {
        match answer {
            Ok(()) if arguments.purge => {
                // An earlier topic of this name may be hidden too.
                let mut is_first = true;
                let is_meant = |it: &weir_private::undo::Change| {
                    matches!(it.kind, Kind::Topic { .. }) && std::mem::take(&mut is_first)
                };
                match undo::purge_of_topic(admin.client(), &name, is_meant).await {
                    Ok(()) => deletions.deleted(name),
                    Err(error) => {
                        deletions.failed(Undoing::failed(format!("purge the deleted topic {name}"))(error).into())
                    }
                }
            }
            Ok(()) => deletions.deleted(name),
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                if arguments.if_exists {
                    deletions.absent(name)
                } else {
                    deletions.failed(unknown(admin, &name).await)
                }
            }
            Err(error) => deletions.failed(CommandError::client(format!("delete topic {name}"), error)),
        }
    }
    deletions.report(format)
}
