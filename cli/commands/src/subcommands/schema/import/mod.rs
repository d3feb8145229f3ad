//! `weir schema import`: copies another registry, so that the ids in existing records keep their meaning.
//!
//! ```text
//! survey.rs: both registries ──► plan.rs: what is missing, and conflicts ──► write.rs ──► survey and plan again
//! ```
//!
//! `glue` surveys a registry of AWS Glue. Its versions have GUIDs and no ids, so they never conflict.
//!
//! Nothing is written if there is a conflict. The source is only read, and gets no credential of the cluster. A run keeps no
//! state, so the next one goes on after any failure.
//!
//! The user needs AlterConfigs and DescribeConfigs on the cluster, and the rights to write, delete and configure each
//! subject. The global config is not copied if this registry has subjects that the source lacks.

mod glue;
mod plan;
mod survey;
mod write;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use serde_json::json;

use crate::connection::{RegistryChoice, RegistryUrl};
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format, numbers, or_dash, remark, words};
use crate::registry::{Registry, RegistryError, Stored, context_of};
use plan::Plan;
use survey::Survey;

/// The most ids that get a warning each.
const MAX_NAMED_IDS: usize = 10;

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema import http://old.example:8081 --dry-run",
    "weir schema import http://old.example:8081",
    "weir schema import glue:default-registry --region eu-west-1",
])]
pub(super) struct Arguments {
    /// The URL of the registry to copy from, or glue:NAME for a registry of AWS Glue. Glue is read with the keys in
    /// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
    #[arg(value_name = "URL")]
    source: OtherRegistry,
    /// A client file with its login and TLS settings: basic.auth.user.info, schema.registry.ssl.*.
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Glue's region; by default AWS_REGION.
    #[arg(long)]
    region: Option<String>,
    /// Name each subject as its schema in Glue, and do not append -value.
    #[arg(long)]
    keep_names: bool,
    /// Put its default context into this context of the registry, which has ids of its own.
    #[arg(long, value_name = "CONTEXT", value_parser = context)]
    into: Option<String>,
    /// Show the changes and conflicts, and write nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Debug)]
enum OtherRegistry {
    Url(RegistryUrl),
    /// The name of a registry of AWS Glue.
    Glue(String),
}

impl FromStr for OtherRegistry {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_name = |name: &str| name.chars().all(|it| it.is_ascii_alphanumeric() || "-_$#.".contains(it));
        match text.strip_prefix("glue:") {
            Some(name) if is_name(name) && !name.is_empty() => Ok(Self::Glue(name.to_owned())),
            None if !text.starts_with("arn:") => text.parse().map(Self::Url),
            _ => Err("write glue: and the name of the registry, such as glue:default-registry"),
        }
    }
}

impl Arguments {
    async fn survey(&self) -> Result<Survey, CommandError> {
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        match &self.source {
            OtherRegistry::Glue(_) if self.source_config.is_some() => {
                usage("Glue takes no --source-config: set AWS's variables")
            }
            OtherRegistry::Glue(name) => glue::survey(name, self.region.as_deref(), self.keep_names).await,
            OtherRegistry::Url(_) if self.region.is_some() || self.keep_names => {
                usage("--region and --keep-names need glue:NAME")
            }
            OtherRegistry::Url(url) => {
                let source = Registry::new(RegistryChoice::apart(url.clone(), self.source_config.as_deref())?);
                Survey::of(&source).await.map_err(unreadable_source)
            }
        }
    }
}

/// The prefix of the subjects in a context.
fn context(text: &str) -> Result<String, &'static str> {
    let name = text.trim_matches(':').trim_start_matches('.');
    let is_name = !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
    if is_name { Ok(format!(":.{name}:")) } else { Err("write a name of letters, digits and . _ -") }
}

#[derive(Debug, thiserror::Error)]
enum ImportError {
    #[error("the registries are in conflict, so nothing was written")]
    Conflicts,
    #[error("the registry has accepted the import, but does not show all of it")]
    Incomplete,
}

impl Failure for ImportError {
    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Conflicts => {
                "--into CONTEXT keeps the imported ids apart; `weir schema delete SUBJECT --permanent` frees those that no record uses"
            }
            Self::Incomplete => "--dry-run shows what differs",
        };
        Some(hint.to_owned())
    }
}

pub(super) async fn run(target: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let mut wanted = arguments.survey().await?;
    if let Some(context) = &arguments.into {
        wanted = wanted.moved_into(context)?;
    }
    let present = async || Survey::of(target).await.map_err(|error| error.at("read the registry"));
    let before = present().await?;
    if matches!(arguments.source, OtherRegistry::Glue(_)) {
        glue::keep_levels(&mut wanted, &before);
        glue::warn_about_shared_subjects(&wanted, &before);
    }
    let placed = wanted.placed_beside(&before);
    let plan = Plan::new(&placed, &before);
    if plan.keeps_global_config {
        remark(
            "the source has another global config, which is not copied: it would also apply to the subjects that are only here",
        );
    }
    warn_about_keys(&wanted);
    warn_about_patterns(&placed, &plan);
    warn_about_hidden_ids(&plan, &before);
    let writes = !arguments.dry_run && plan.conflicts.is_empty();
    if writes {
        write::run(target, &plan).await?;
        if !plan.has_all_versions() {
            let after = present().await?;
            verify(&Plan::new(&wanted.placed_beside(&after), &after))?;
        }
    }
    match format {
        Format::Json => output::print_json(&json!({
            "written": writes,
            "versions": plan.copies.iter().map(|(place, _)| place).collect::<Vec<_>>(),
            "soft_deletes": plan.deletes,
            "configs": plan.configs.iter().map(|(scope, _)| scope).collect::<Vec<_>>(),
            "present": plan.present,
            "conflicts": plan.conflicts,
        }))?,
        Format::Table => output::print(&text(&plan, writes))?,
    }
    if plan.conflicts.is_empty() { Ok(()) } else { Err(ImportError::Conflicts.into()) }
}

/// Clients keep the data keys of encrypted fields in the source's key registry, which is not copied.
fn warn_about_keys(source: &Survey) {
    let encrypting = source.catalog.versions.iter().filter(|(_, it)| it.definition.encrypts());
    let subjects: BTreeSet<_> = encrypting.map(|(place, _)| &place.subject).collect();
    if let Some(first) = subjects.first() {
        let others = if subjects.len() > 1 { format!(" and {} more", subjects.len() - 1) } else { String::new() };
        remark(&format!(
            "warning: rules of subject {first}{others} encrypt data, and their keys (/dek-registry) are not copied: \
             keep the source registry and leave those clients on it, or their records can never be decrypted"
        ));
    }
}

/// Names each unchecked pattern of the new versions once. A schema that cannot be parsed is left for the registry to report.
fn warn_about_patterns(source: &Survey, plan: &Plan<'_>) {
    let mut first_places = BTreeMap::new();
    for (place, stored) in &plan.copies {
        if weir_schema::Format::from_name(stored.definition.type_name()) == Some(weir_schema::Format::Json)
            && let Ok(schema) = source.catalog.parse(&place.subject, &stored.definition)
        {
            for warning in schema.warnings(None) {
                first_places.entry(warning).or_insert(place);
            }
        }
    }
    first_places.iter().for_each(|(warning, place)| remark(&format!("warning: in {place}, {warning}")));
}

/// Readers of a topic without a context prefer its subject in any context to the other subjects of the default one.
fn warn_about_hidden_ids(plan: &Plan<'_>, target: &Survey) {
    let in_default = target.catalog.versions.iter().filter(|(place, _)| context_of(&place.subject).is_empty());
    let in_default = BTreeMap::from_iter(in_default.filter_map(|(place, it)| Some((it.id?, (place, &it.definition)))));
    let mut hidden = plan.copies.iter().filter_map(|(place, stored)| {
        let name = &place.subject[context_of(&place.subject).len()..];
        let topic = name.strip_suffix("-value").or_else(|| name.strip_suffix("-key"))?;
        let (id, &(other, definition)) = in_default.get_key_value(&stored.id?)?;
        let is_found_first = name == place.subject || target.versions(name).any(|(_, it)| it.id == stored.id);
        (!is_found_first && *definition != stored.definition).then(|| {
            format!(
                "warning: in topic {topic}, id {id} will mean {place} and no longer {other}. If the topic has records of \
                 the latter, register that schema in {name} too"
            )
        })
    });
    hidden.by_ref().take(MAX_NAMED_IDS).for_each(|warning| remark(&warning));
    if let more @ 1.. = hidden.count() {
        remark(&format!("warning: the same holds for {more} more of the imported versions"));
    }
}

/// Checks the plan that remains after an import.
fn verify(rest: &Plan<'_>) -> Result<(), ImportError> {
    for place in &rest.other_guids {
        remark(&format!("{place} has another GUID here: records that name it by GUID, not by id, cannot be decoded"));
    }
    if rest.has_all_versions() { Ok(()) } else { Err(ImportError::Incomplete) }
}

fn unreadable_source(error: RegistryError) -> CommandError {
    let hint = "check its URL; --source-config FILE gives it basic.auth.user.info and schema.registry.ssl.* keys";
    error.at("read the source").with_hint(Some(hint.to_owned()))
}

fn text(plan: &Plan<'_>, is_written: bool) -> String {
    let table = |heading, rows: Vec<_>| output::table([words("SUBJECT"), numbers("VERSION"), words(heading)], rows);
    let row = |subject: &str, version: Option<i32>, text: &str| [subject.to_owned(), or_dash(version), text.to_owned()];
    if !plan.conflicts.is_empty() {
        let rows = plan.conflicts.iter().map(|it| row(&it.place.subject, Some(it.place.version), &it.reason));
        return table("CONFLICT", rows.collect());
    }
    let [copies, deletes, configs] = [plan.copies.len(), plan.deletes.len(), plan.configs.len()];
    let counts =
        format!("versions: {copies} new, {} there already, {deletes} soft-deleted; configs: {configs}", plan.present);
    if is_written {
        return format!("imported {counts}");
    }
    let copy = |stored: &Stored| match (stored.id, &stored.guid) {
        (None, Some(guid)) => format!("copy with GUID {guid}"),
        (id, _) => format!("copy with id {}", or_dash(id)),
    };
    let copies = plan.copies.iter().map(|(at, it)| row(&at.subject, Some(at.version), &copy(it)));
    let deletes = plan.deletes.iter().map(|at| row(&at.subject, Some(at.version), "soft-delete"));
    let configs = plan.configs.iter().map(|(scope, it)| row(scope.unwrap_or("-"), None, &format!("set {}", json!(it))));
    format!("{}\n\nwould import {counts}", table("CHANGE", copies.chain(deletes).chain(configs).collect()))
}
