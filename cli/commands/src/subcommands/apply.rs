//! `weir apply`: prints the plan for a set of files, and carries it out.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use weir_admin::finding::counted;
use weir_client::{Admin, Client};

use crate::admin::moving::MoveOptions;
use crate::connection::ClusterOptions;
use crate::declarative::files;
use crate::declarative::plan::{Action, Change, Options, Plan};
use crate::declarative::run::{Actor, Run};
use crate::error::{CommandError, Failure};
use crate::input::confirm::{Confirmation, cluster_name};
use crate::input::help::examples;
use crate::losses;
use crate::output::{self, Format};
use crate::registry::Registry;

/// Give the cluster the topics, users, ACLs and other items of YAML files. If records would be lost, a script needs --yes.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir apply shop.yaml",
    "weir apply shop.yaml --check",
    "weir apply shop.yaml --prune",
])]
pub(crate) struct Arguments {
    /// A file, or a folder with .yaml and .yml files. Strimzi's KafkaTopic and KafkaUser are read too.
    path: PathBuf,
    /// Print the plan and change nothing. The exit status is 3 if the plan has changes.
    #[arg(long)]
    check: bool,
    /// Delete what this set of files has created and no longer declares, except queues, links and schemas.
    #[arg(long)]
    prune: bool,
    /// Set the passwords of existing users and the secrets of existing deliveries and links too. A cluster does not tell whether they differ.
    #[arg(long)]
    reset_secrets: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    moving: MoveOptions,
    #[command(flatten)]
    cluster: ClusterOptions,
}

#[derive(Debug, thiserror::Error)]
enum PruneError {
    #[error("--prune needs files that name their set")]
    Unnamed,
    #[error("the files declare nothing, so --prune would delete the whole set")]
    Empty,
    #[error("{} is empty, so --prune would delete what it has declared", .0.display())]
    EmptyFile(PathBuf),
}

impl Failure for PruneError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Unnamed => "check the path, or add `set: NAME`; the set owns what it creates from then on".to_owned(),
            Self::Empty => "check the path; delete the last item with its own command".to_owned(),
            Self::EmptyFile(_) => "restore the file, or remove it".to_owned(),
        })
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let declaration = files::read(&arguments.path)?;
    declaration.warnings.iter().for_each(|warning| output::remark(warning));
    if arguments.prune && declaration.set.is_none() {
        return Err(PruneError::Unnamed.into());
    }
    if declaration.items.is_empty() {
        if arguments.prune {
            return Err(PruneError::Empty.into());
        }
        output::remark("the files declare nothing");
    }
    if let Some(file) = declaration.empty_file.clone().filter(|_| arguments.prune) {
        return Err(PruneError::EmptyFile(file).into());
    }
    let admin = Admin::new(arguments.cluster.connect().await?);
    let options = Options { prune: arguments.prune, reset_secrets: arguments.reset_secrets };
    let registry = declaration.has_schemas().then(|| arguments.cluster.registry()).transpose()?.map(Registry::new);
    let run = Run::prepare(&admin, registry.as_ref(), &declaration, options).await?;
    print(&run.plan, admin.client(), arguments.cluster.output)?;
    let changes = run.plan.changes.len();
    if arguments.check {
        return if changes == 0 { Ok(()) } else { Err(CommandError::AnswerIsNo) };
    }
    confirm(&admin, &run, arguments.confirmation).await?;
    run.carry_out(Actor::Command(arguments.moving), &|_| ()).await?;
    if changes > 0 && arguments.cluster.output == Format::Table {
        output::print(&format!("applied {}", counted(changes, "change")))?;
    }
    Ok(())
}

fn print(plan: &Plan, client: &Client, format: Format) -> Result<(), CommandError> {
    if format == Format::Json {
        let changes = plan
            .changes
            .iter()
            .map(|it| json!({ "action": it.verb(), "item": it.item, "detail": it.detail(), "losses": it.losses }));
        let cluster_id = client.metadata().cluster_id.clone();
        return output::print_json(
            &json!({ "cluster_id": cluster_id, "changes": Vec::from_iter(changes), "notes": plan.notes }),
        );
    }
    plan.notes.iter().for_each(|note| output::remark(note));
    if plan.changes.is_empty() {
        return output::print("no changes");
    }
    output::remark(&format!("the plan for {}:", cluster_name(client)));
    output::print(&Vec::from_iter(plan.changes.iter().map(ToString::to_string)).join("\n"))
}

/// A script is stopped by a loss that follows from an omission in the files, and by any change that deletes existing records.
async fn confirm(admin: &Admin, run: &Run<'_>, confirmation: Confirmation) -> Result<(), CommandError> {
    let changes = &run.plan.changes;
    if !changes.iter().any(|it| it.action == Action::Delete || !it.losses.is_empty()) {
        return Ok(());
    }
    let is_omission = changes.iter().any(|it| it.is_repetition || it.action == Action::Delete && !it.losses.is_empty());
    let mut question = "apply this plan";
    if is_omission || run.harmful_change(Change::may_delete_data).await?.is_some() {
        question = "apply this plan with these consequences";
        confirmation.require(question)?;
    }
    let is_undoable =
        changes.iter().any(|it| it.is_undoable) && changes.iter().all(|it| it.losses.is_empty() || it.is_undoable);
    losses::ask(admin, confirmation, (question, &[]), !is_undoable).await
}
