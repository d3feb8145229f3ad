//! `weir schema diff`: two schemas line by line, and whether each reads the records of the other.
//!
//! Both are printed as Weir stores them, so blanks and comments are no difference. The verdicts are made here, whatever the
//! subject's level is; `weir schema check` asks the registry.

use clap::{Args, ValueHint};
use serde::Serialize;
use weir_admin::schemas::{Difference, Side};

use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};
use crate::registry::warnings;
use crate::registry::{FileOptions, Registry, SchemaChoice, Stored, Version, subject_candidates};

const LATEST: SchemaChoice = SchemaChoice::Version(Version::Latest);

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema diff orders-value",
    "weir schema diff orders-value order.avsc",
    "weir schema diff orders-value 1 2",
])]
pub(super) struct Arguments {
    /// The subject. Alone, it stands for its last two versions.
    #[arg(add = subject_candidates())]
    subject: String,
    /// A version, id:N or a file. Alone, it is compared with the latest version, and a file counts as the newer.
    #[arg(value_hint = ValueHint::FilePath)]
    old: Option<SchemaChoice>,
    /// A version, id:N or a file.
    #[arg(value_hint = ValueHint::FilePath)]
    new: Option<SchemaChoice>,
    #[command(flatten)]
    options: FileOptions,
}

#[derive(Debug, Serialize)]
struct Comparison {
    old: String,
    new: String,
    #[serde(flatten)]
    difference: Difference,
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let (old, new) = match (arguments.old.clone(), arguments.new.clone()) {
        (Some(old), Some(new)) => (old, new),
        (Some(file @ SchemaChoice::File(_)), None) => (LATEST, file),
        (Some(old), None) => (old, LATEST),
        (None, _) => (previous(registry, &arguments.subject).await?, LATEST),
    };
    let (old, old_side) = side(registry, arguments, &old).await?;
    let (new, new_side) = side(registry, arguments, &new).await?;
    let comparison = Comparison { old, new, difference: Difference::between(&old_side, &new_side) };
    warnings::show(&comparison.difference.warnings);
    match format {
        Format::Json => output::print_json(&comparison),
        Format::Table => output::print(&comparison.text()),
    }
}

/// The live version before the latest.
async fn previous(registry: &Registry, subject: &str) -> Result<SchemaChoice, CommandError> {
    match registry.versions(subject, false).await.map(|versions| versions.into_iter().nth_back(1)) {
        Ok(Some(number)) => Ok(SchemaChoice::Version(Version::Number(number))),
        Ok(None) => Err(CommandError::Usage(format!("{subject} has only one version: name a file to compare it with"))),
        Err(error) => Err(registry.explain(error, "list the versions of", subject).await),
    }
}

/// One of the two schemas, with its name.
async fn side(
    registry: &Registry,
    arguments: &Arguments,
    choice: &SchemaChoice,
) -> Result<(String, Side), CommandError> {
    let Stored { subject, version, definition, .. } =
        registry.chosen(&arguments.subject, choice, &arguments.options).await?;
    let subject = subject.as_ref().unwrap_or(&arguments.subject);
    let schema = registry.parsed(subject, &definition).await?;
    let mut side = Side::new(schema.into(), &definition.references);
    // A file has neither of these, and inherits them when it is registered.
    if ![&arguments.old, &arguments.new].iter().any(|it| matches!(it, Some(SchemaChoice::File(_)))) {
        side = side.annotated(definition.metadata.as_ref(), definition.rule_set.as_ref());
    }
    let name = match choice {
        SchemaChoice::Version(chosen) => format!("version {} of {subject}", version.map_or(*chosen, Version::Number)),
        SchemaChoice::Id(id) => format!("schema {id}"),
        SchemaChoice::File(path) => path.display().to_string(),
    };
    Ok((name, side))
}

impl Comparison {
    fn text(&self) -> String {
        let Self { old, new, difference: Difference { lines, breaks_backward, breaks_forward, .. } } = self;
        if lines.is_empty() {
            return format!("{old} and {new} are the same");
        }
        let verdict = |reasons: &[String]| match reasons {
            [] => "yes".to_owned(),
            _ => format!("no\n  {}", reasons.join("\n  ")),
        };
        format!(
            "--- {old}\n+++ {new}\n{}\n\nnew reads old (backward): {}\nold reads new (forward): {}",
            lines.join("\n"),
            verdict(breaks_backward),
            verdict(breaks_forward)
        )
    }
}
