//! The calls that differ by target. They are boxed, since a target's future is large.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};

use crate::halt::Halt;
use crate::job::{Definition, Job, KeyForms, Node, Progress};
use crate::position::Positions;
use crate::settings::{Settings, Target};
use crate::{files, push, tables, topics};

pub(super) fn run(job: &Arc<Job>) -> BoxFuture<'_, Result<(), Halt>> {
    match &job.settings.target {
        Target::Table(_) => tables::run(job).boxed(),
        Target::Files(_) => files::run(job).boxed(),
        Target::Topic(target) => topics::run(job, target).boxed(),
        Target::Http(_) | Target::Lambda(_) | Target::Search(_) => push::run(job).boxed(),
    }
}

/// Refuses a definition that cannot work.
pub(super) fn check<'a>(
    node: &'a Arc<Node>,
    definition: &'a Definition,
    settings: &'a Settings,
) -> BoxFuture<'a, Result<(), String>> {
    match &settings.target {
        Target::Table(_) => tables::check(node, definition, settings).boxed(),
        Target::Files(_) => files::check(node, definition, settings).boxed(),
        Target::Topic(target) => topics::check(node, definition, target).boxed(),
        Target::Http(_) | Target::Lambda(_) | Target::Search(_) => push::check(node, definition, settings).boxed(),
    }
}

/// The remarks for a user who creates or alters a delivery.
pub(super) fn notes(definition: &Definition, settings: &Settings) -> Vec<String> {
    Vec::from_iter(tables::notes::on_snapshots(&definition.options, settings))
}

/// The remarks on a target that exists already, before a new delivery begins.
pub(super) fn notes_on_existing<'a>(
    node: &'a Arc<Node>,
    definition: &'a Definition,
    settings: &'a Settings,
) -> BoxFuture<'a, Vec<String>> {
    tables::notes::on_existing(node, definition, settings).boxed()
}

/// The ends of the records in the target. The stored progress of a table lags behind its commits.
pub(super) async fn delivered(
    node: &Arc<Node>,
    definition: &Definition,
    settings: &Settings,
) -> Result<Positions, Halt> {
    match settings.target {
        Target::Table(_) => tables::positions(node, definition, settings).boxed().await,
        _ => Ok(Progress::load(&node.state, definition)?.positions),
    }
}

/// The latest rollback of the target, which only a table can have.
pub(super) async fn last_rollback(node: &Arc<Node>, settings: &Settings) -> Result<Option<(i64, i64)>, Halt> {
    match settings.target {
        Target::Table(_) => tables::last_rollback(node, settings).boxed().await,
        _ => Ok(None),
    }
}

/// The forms in which the target has got its keys.
pub(super) fn key_forms(node: &Node, definition: &Definition, settings: &Settings) -> Result<KeyForms, Halt> {
    let table = match &settings.target {
        Target::Table(table) => tables::uuid(&node.state, table)?,
        _ => None,
    };
    KeyForms::load(&node.state, KeyForms::key(definition, settings, table).as_deref())
}

/// The URL of the table or of the files.
pub(super) fn place(node: &Node, definition: &Definition) -> Option<String> {
    let settings = definition.settings(&*node.host).ok()?;
    match &settings.target {
        Target::Table(table) => tables::location(&node.state, table),
        Target::Files(_) => files::place(node, definition, &settings),
        Target::Topic(_) | Target::Http(_) | Target::Lambda(_) | Target::Search(_) => None,
    }
}
