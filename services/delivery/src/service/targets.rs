//! The calls that differ by target. They are boxed, since a target's future is large.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};

use crate::halt::Halt;
use crate::job::{Definition, Job, KeyForms, Node, Progress};
use crate::settings::{Settings, Target};
use crate::tables::Contents;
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

/// The stored progress of a table lags behind its commits, so the table itself is asked.
pub(super) async fn contents(node: &Arc<Node>, definition: &Definition, settings: &Settings) -> Result<Contents, Halt> {
    match settings.target {
        Target::Table(_) => tables::contents(node, definition, settings).boxed().await,
        _ => Ok(Contents { positions: Progress::load(&node.state, definition)?.positions, ..Contents::default() }),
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
