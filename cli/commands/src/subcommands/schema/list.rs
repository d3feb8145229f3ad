//! `weir schema list`.

use std::collections::BTreeSet;

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;

use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_pattern::NamePattern;
use crate::output::{self, Format, numbers, or_dash, words};
use crate::registry::{Registry, RegistryError, Stored, Version, found};

#[derive(Debug, Args)]
#[command(after_help = examples!["weir schema list", "weir schema list '^orders' --all"])]
pub(super) struct Arguments {
    /// Only subjects whose name matches this regular expression.
    pattern: Option<NamePattern>,
    /// List every version, the soft-deleted ones too.
    #[arg(long, short)]
    all: bool,
}

/// A version. Only the subject is known without the right to read it.
#[derive(Debug, Default, Serialize)]
struct Listed<'a> {
    subject: &'a str,
    version: Option<i32>,
    id: Option<i32>,
    r#type: Option<String>,
    deleted: bool,
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let failed = |error: RegistryError| error.at("list the subjects");
    let mut subjects = registry.subjects(arguments.all).await.map_err(failed)?;
    subjects.retain(|subject| arguments.pattern.as_ref().is_none_or(|pattern| pattern.matches(subject)));
    let asked = stream::iter(&subjects).map(|subject| versions(registry, subject, arguments.all));
    let listed = asked.buffered(Registry::AT_ONCE).try_concat().await.map_err(failed)?;
    let row = |it: &Listed<'_>| {
        let state = if it.deleted { "deleted" } else { "live" };
        [it.subject.to_owned(), or_dash(it.version), or_dash(it.id), or_dash(it.r#type.as_ref()), state.to_owned()]
    };
    let columns = [words("SUBJECT"), numbers("VERSION"), numbers("ID"), words("TYPE"), words("STATE")];
    match format {
        Format::Json => output::print_json(&listed),
        Format::Table => output::print(&output::table(columns, listed.iter().map(row))),
    }
}

async fn versions<'a>(
    registry: &Registry,
    subject: &'a str,
    wants_all: bool,
) -> Result<Vec<Listed<'a>>, RegistryError> {
    let listed = |it: Stored| {
        let r#type = Some(it.definition.type_name().to_owned());
        Listed { subject, version: it.version, id: it.id, r#type, deleted: it.deleted }
    };
    let outcome = if wants_all {
        let catalog = registry.catalog(&BTreeSet::from([subject.to_owned()])).await;
        catalog.map(|it| it.versions.into_values().map(listed).collect())
    } else {
        registry.version(subject, Version::Latest).await.map(|latest| vec![listed(latest)])
    };
    match outcome {
        Err(error) if error.status() == Some(403) => Ok(vec![Listed { subject, ..Listed::default() }]),
        // The subject may have been deleted meanwhile.
        outcome => found(outcome).map(Option::unwrap_or_default),
    }
}
