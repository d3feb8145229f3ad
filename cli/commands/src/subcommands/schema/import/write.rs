//! Carries out a plan in the mode IMPORT, and puts the modes back: also after a failure, Ctrl-C or SIGTERM.
//!
//! Whole contexts enter that mode, so that no client is given an id that the import still needs. A change that the registry
//! refuses does not hold up the others.

use serde::Serialize;
use serde::de::IgnoredAny;
use weir_admin::text::shell::quoted;
use weir_protocol::ordered::Ordered;

use super::plan::Plan;
use super::survey::scope_above;
use crate::error::CommandError;
use crate::output::remark;
use crate::process::interrupted::{end_by, signalled};
use crate::registry::{Definition, Registry, RegistryError, Route, Setting};
use crate::terminal::progress::LateBar;

const IMPORT: &str = "IMPORT";

#[derive(Serialize)]
struct Imported<'a> {
    /// Without one, the registry gives the next id.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<i32>,
    version: i32,
    /// Registries compute GUIDs differently, and records may carry this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<&'a str>,
    #[serde(flatten)]
    definition: &'a Definition,
}

/// The mode that a scope had; `None` if it inherited one.
struct EarlierMode<'a> {
    scope: Option<&'a str>,
    mode: Option<String>,
}

pub(super) async fn run(registry: &Registry, plan: &Plan<'_>) -> Result<(), CommandError> {
    let (mut changed, mut failures) = (Vec::new(), Vec::new());
    let work = async {
        enter_import(registry, plan, &mut changed).await.map_err(|error| error.at("set the mode IMPORT"))?;
        write(registry, plan, &mut failures).await
    };
    let (signal, failure) = tokio::select! {
        biased;
        signal = signalled() => (Some(signal), None),
        outcome = work => (None, outcome.err()),
    };
    failures.extend(failure);
    for earlier in changed.iter().rev() {
        failures.extend(earlier.restore(registry).await.err());
    }
    CommandError::all(failures)?;
    let Some(signal) = signal else { return Ok(()) };
    remark("stopped; the same command continues from here");
    end_by(signal)
}

/// Notes each scope in `changed` before its mode is set, because a request without an answer may have had its effect.
async fn enter_import<'a>(
    registry: &Registry,
    plan: &Plan<'a>,
    changed: &mut Vec<EarlierMode<'a>>,
) -> Result<(), RegistryError> {
    let places = plan.copies.iter().map(|(place, _)| *place).chain(plan.deletes.iter().copied());
    let written = places.map(|it| Some(&*it.subject)).chain(plan.configs.iter().map(|it| it.0)).into_set();
    let contexts = written.iter().map(|scope| scope.and_then(scope_above)).into_set();
    // All modes are read first: some registries show an inherited mode as the scope's own.
    let mut to_change = Vec::new();
    for scope in written.union(&contexts).copied() {
        let fields = registry.setting(Setting::Mode, scope).await?;
        let mode = fields.and_then(|fields| Some(fields.get("mode")?.as_str()?.to_owned()));
        if mode.as_deref() == Some(IMPORT) {
            let remedy = config_command(scope, "--mode readwrite");
            remark(&format!("the mode is IMPORT already, and stays so: {remedy} lets clients register"));
        } else if mode.is_some() || contexts.contains(&scope) {
            to_change.push(EarlierMode { scope, mode });
        }
    }
    for earlier in to_change {
        let scope = earlier.scope;
        changed.push(earlier);
        if let Err(error) = registry.set_mode(scope, IMPORT).await {
            changed.pop_if(|_| matches!(error.status(), Some(400..500)));
            return Err(error);
        }
    }
    Ok(())
}

async fn write(registry: &Registry, plan: &Plan<'_>, refusals: &mut Vec<CommandError>) -> Result<(), CommandError> {
    let (mut bar, mut left) = (LateBar::new("importing"), plan.copies.len() + plan.deletes.len() + plan.configs.len());
    let mut note = |outcome: Result<(), RegistryError>, doing: String| {
        left -= 1;
        bar.set_left(left as u64);
        match outcome {
            Err(error) if matches!(error.status(), Some(400..500)) => refusals.push(error.at(doing)),
            outcome => outcome.map_err(|error| error.at(doing))?,
        }
        Ok::<_, CommandError>(())
    };
    for (place, stored) in &plan.copies {
        let body = Imported {
            id: stored.id,
            version: place.version,
            guid: stored.guid.as_deref(),
            definition: &stored.definition,
        };
        let route = Route::to(&["subjects", &place.subject, "versions"]);
        note(registry.post::<IgnoredAny>(route, &body).await.map(drop), format!("import {place}"))?;
    }
    for place in &plan.deletes {
        note(registry.remove(&place.subject, Some(place.version), false).await, format!("soft-delete {place}"))?;
    }
    // Configs come last: an alias, `normalize` or default metadata would change what is registered.
    for &(scope, config) in &plan.configs {
        let mut config = config.clone();
        if let Some(level) = config.remove("compatibilityLevel") {
            config.insert("compatibility".to_owned(), level);
        }
        let doing = format!("set the config of {}", scope.unwrap_or("the registry"));
        note(registry.put(Setting::Config.route(scope), &config).await, doing)?;
    }
    Ok(())
}

impl EarlierMode<'_> {
    async fn restore(&self, registry: &Registry) -> Result<(), CommandError> {
        let (outcome, option) = match &self.mode {
            Some(mode) => (registry.set_mode(self.scope, mode).await, format!("--mode {}", mode.to_lowercase())),
            None => (registry.unset(Setting::Mode, self.scope).await, "--unset mode".to_owned()),
        };
        let hint = format!("clients cannot register until {} ends it", config_command(self.scope, &option));
        outcome.map_err(|error| error.at("end the mode IMPORT").with_hint(Some(hint)))
    }
}

fn config_command(scope: Option<&str>, option: &str) -> String {
    format!("`weir schema config {}{option}`", scope.map_or_else(String::new, |scope| quoted(scope) + " "))
}
