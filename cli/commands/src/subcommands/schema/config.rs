//! `weir schema config`: the level of compatibility and the mode of the registry, a context or a subject.

use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};

use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, remark, words};
use crate::registry::{LEVELS, Registry, RegistryError, Setting, context_of, subject_candidates};

const MODES: [&str; 3] = ["readwrite", "readonly", "import"];

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema config",
    "weir schema config orders-value --level full",
    "weir schema config orders-value --unset level",
])]
pub(super) struct Arguments {
    /// A subject, or :.NAME: for a context of the registry; the whole registry by default.
    #[arg(add = subject_candidates())]
    subject: Option<String>,
    /// Set the level. Backward: a new version reads the records of the last one. Forward: the reverse. Full: both.
    /// Transitive: of all versions.
    #[arg(long, alias = "compatibility", value_parser = LEVELS, ignore_case = true)]
    level: Option<String>,
    /// Set the mode.
    #[arg(long, value_parser = MODES, ignore_case = true)]
    mode: Option<String>,
    /// Let the inherited value apply again.
    #[arg(long, value_enum, value_name = "SETTING", requires = "subject", conflicts_with_all = ["level", "mode"])]
    unset: Option<Setting>,
}

#[derive(Debug, Serialize)]
struct Shown {
    name: String,
    value: Value,
    inherited: bool,
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let scope = arguments.subject.as_deref();
    let owner = scope.unwrap_or("the registry");
    change(registry, arguments).await.map_err(|error| error.at(format!("change the settings of {owner}")))?;
    let shown = settings(registry, scope).await.map_err(|error| error.at(format!("get the settings of {owner}")))?;
    if let Some(subject) = scope.filter(|scope| context_of(scope) != *scope)
        && registry.versions(subject, false).await.is_err_and(|error| error.is_absence())
    {
        remark(&format!("{subject} has no version yet"));
    }
    let row = |it: &Shown| {
        let value = it.value.as_str().map_or_else(|| it.value.to_string(), str::to_owned);
        [it.name.clone(), value, if it.inherited { "yes" } else { "-" }.to_owned()]
    };
    match format {
        Format::Json => output::print_json(&shown),
        Format::Table => {
            output::print(&output::table(["SETTING", "VALUE", "INHERITED"].map(words), shown.iter().map(row)))
        }
    }
}

async fn change(registry: &Registry, arguments: &Arguments) -> Result<(), RegistryError> {
    let (scope, mode) = (arguments.subject.as_deref(), arguments.mode.as_deref().map(str::to_uppercase));
    // A level cannot change in READONLY, so that mode begins last and ends first.
    let (before, after) = if mode.as_deref() == Some("READONLY") { (None, mode) } else { (mode, None) };
    if let Some(mode) = before {
        registry.set_mode(scope, &mode).await?;
    }
    if let Some(level) = &arguments.level {
        registry.put(Setting::Config.route(scope), &json!({ "compatibility": level.to_uppercase() })).await?;
    }
    if let Some(mode) = after {
        registry.set_mode(scope, &mode).await?;
    }
    if let Some(setting) = arguments.unset {
        registry.unset(setting, scope).await?;
    }
    Ok(())
}

async fn settings(registry: &Registry, scope: Option<&str>) -> Result<Vec<Shown>, RegistryError> {
    let mut shown = Vec::new();
    for setting in [Setting::Config, Setting::Mode] {
        let effective = match registry.fields(setting.route(scope).flag("defaultToGlobal", true)).await {
            // Not every registry has modes.
            Err(error) if setting == Setting::Mode && error.status() == Some(404) => continue,
            outcome => outcome?,
        };
        let own = registry.setting(setting, scope).await?.unwrap_or_default();
        for (key, value) in effective {
            let inherited = own.get(&key) != Some(&value);
            shown.push(Shown {
                name: if key == "compatibilityLevel" { "level".to_owned() } else { key },
                value,
                inherited,
            });
        }
    }
    Ok(shown)
}
