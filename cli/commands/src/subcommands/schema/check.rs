//! `weir schema check`: the registry's verdict on a schema, which is not registered.
//!
//! A "no" has an exit status of its own, so that a pipeline can tell it from a registry that could not be asked.

use std::path::PathBuf;

use clap::Args;
use serde::Deserialize;
use serde_json::json;

use super::tree::{self, Input, TreeOptions};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, remark};
use crate::registry::warnings;
use crate::registry::{Definition, FileOptions, Registry, RegistryError, Route, Version, code, subject_candidates};

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema check orders-value order.avsc",
    "weir schema check orders-value order.avsc --against 1",
    "weir schema check proto",
])]
pub(super) struct Arguments {
    /// The subject. Without a file, a folder: each .proto file in it is checked against the subject with its path.
    #[arg(add = subject_candidates())]
    subject: String,
    /// The file with the schema; - is standard input.
    file: Option<PathBuf>,
    #[command(flatten)]
    options: FileOptions,
    #[command(flatten)]
    imports: TreeOptions,
    /// Compare with this version alone, instead of those that the subject's level names.
    #[arg(long, value_name = "VERSION", requires = "file", conflicts_with = "includes")]
    against: Option<Version>,
}

#[derive(Debug, Deserialize)]
struct CompatibilityAnswer {
    is_compatible: bool,
    messages: Option<Vec<String>>,
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { subject, file, options, imports, against } = arguments;
    let file = match imports.input(registry, subject, file.as_deref(), options).await? {
        Input::File(file) => file,
        Input::Tree(files) => return tree::check(registry, &files, format).await,
    };
    let schema = options.read(registry, subject, file).await?;
    warnings::warn(registry, subject, &schema, against.unwrap_or(Version::Latest)).await;
    let Outcome { is_compatible, reasons, is_new } = verdict(registry, subject, &schema, *against).await?;
    if is_new && is_compatible {
        remark(&format!("{subject} has no version yet, so there is nothing to compare with"));
    }
    match format {
        Format::Json => {
            output::print_json(&json!({ "subject": subject, "compatible": is_compatible, "reasons": reasons }))?
        }
        Format::Table => {
            let verdict =
                format!("{} {} compatible with {subject}", file.display(), if is_compatible { "is" } else { "is not" });
            output::print(&[vec![verdict], reasons].concat().join("\n  "))?;
        }
    }
    if is_compatible { Ok(()) } else { Err(CommandError::AnswerIsNo) }
}

/// The result of a check.
pub(super) struct Outcome {
    pub(super) is_compatible: bool,
    pub(super) reasons: Vec<String>,
    /// Whether the subject has no version yet.
    is_new: bool,
}

pub(super) async fn verdict(
    registry: &Registry,
    subject: &str,
    schema: &Definition,
    against: Option<Version>,
) -> Result<Outcome, CommandError> {
    let absence = registry.versions(subject, false).await.err().filter(RegistryError::is_absence);
    let is_new = absence.is_some();
    // A topic's name in the place of its subject would let every schema pass.
    if let Some(error) = absence
        && registry.versions(&format!("{subject}-value"), false).await.is_ok()
    {
        return Err(registry.explain(error, "check the schema against", subject).await);
    }
    let (is_compatible, reasons) = match ask(registry, subject, schema, against).await {
        Ok(verdict) => (verdict.is_compatible, verdict.messages.iter().flatten().map(|it| plain(it)).collect()),
        Err(RegistryError::Refused { code: code::INVALID_SCHEMA, message, .. }) => (false, vec![message]),
        Err(error) if error.is_absence() && is_new && against.is_none() => (true, Vec::new()),
        Err(error) => return Err(registry.explain(error, "check the schema against", subject).await),
    };
    Ok(Outcome { is_compatible, reasons, is_new })
}

/// A reason without the wrapping that Confluent's API has for it, if it has that.
fn plain(message: &str) -> String {
    let unwrapped = || {
        let (rule, rest) = message.strip_prefix("{errorType:'")?.split_once("', description:'")?;
        let (description, more) = rest.strip_suffix("'}")?.rsplit_once("', additionalInfo:'")?;
        Some(format!("{rule} ({more}): {description}"))
    };
    unwrapped().unwrap_or_else(|| message.to_owned())
}

async fn ask(
    registry: &Registry,
    subject: &str,
    schema: &Definition,
    against: Option<Version>,
) -> Result<CompatibilityAnswer, RegistryError> {
    let route = Route::to(&["compatibility", "subjects", subject, "versions"]).flag("verbose", true);
    match registry.post(route.clone().and(against), schema).await {
        // Some registries have this route only with a version.
        Err(error) if against.is_none() && !error.is_absence() && matches!(error.status(), Some(404 | 405)) => {
            let verdict = registry.post(route.and(Some(Version::Latest)), schema).await?;
            remark("this registry checks against one version at a time: the latest was used");
            Ok(verdict)
        }
        outcome => outcome,
    }
}
