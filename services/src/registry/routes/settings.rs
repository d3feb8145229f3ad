//! `/config`, `/mode` and `/contexts`.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use weir_json::tree::Tree;
use weir_protocol::acl::Operation;

use super::call::{Call, Outcome, malformed};
use crate::registry::decide::{configure, delete};
use crate::registry::errors;
use crate::registry::names::{self, DEFAULT_CONTEXT, GLOBAL};
use crate::registry::state::{Config, Mode, State, named};
use crate::web::{self, Body, Refusal};

impl Call<'_> {
    pub(super) async fn config(&self, scope: &str) -> Outcome {
        self.rights().check(Operation::DescribeConfigs, scope)?;
        let question = |state: &State| {
            let inherited = self.request.flag("defaultToGlobal").then(|| state.config(scope));
            inherited.or_else(|| configure::shown_config(state, scope)).ok_or_else(|| errors::no_config(scope))
        };
        self.json(&self.store().read(question).await?)
    }

    /// The level is `compatibility` in this request and its answer, and `compatibilityLevel` everywhere else.
    pub(super) async fn set_config(&self, scope: &str, body: Body) -> Outcome {
        self.rights().check(Operation::AlterConfigs, scope)?;
        let (Tree(mut fields), _charged) = self.read(body).await?;
        // A user may send back an edited answer of GET.
        let as_read = take_named(&mut fields, "compatibilityLevel", errors::invalid_level)?;
        let compatibility_level = take_named(&mut fields, "compatibility", errors::invalid_level)?.or(as_read);
        let compatibility_policy = take_named(&mut fields, "compatibilityPolicy", errors::invalid_policy)?;
        let others = Config { compatibility_policy, ..Config::deserialize(fields).map_err(malformed)? };
        let update = Config { compatibility_level, ..others.clone() };
        self.store().change(self.rights().0, |state| configure::set_config(state, scope, &update)).await?;
        let mut answer = json!(others);
        // An empty request changes nothing, and is told the level that applies.
        let current = || self.store().state().ok()?.config(scope).compatibility_level;
        if let Some(level) = if update == Config::default() { current() } else { compatibility_level } {
            answer["compatibility"] = json!(level);
        }
        self.json(&answer)
    }

    pub(super) async fn delete_config(&self, scope: &str) -> Outcome {
        self.rights().check(Operation::AlterConfigs, scope)?;
        self.json(&self.store().change(self.rights().0, |state| configure::delete_config(state, scope)).await?)
    }

    pub(super) async fn mode(&self, scope: &str) -> Outcome {
        self.rights().check(Operation::DescribeConfigs, scope)?;
        let question = |state: &State| {
            let inherited = self.request.flag("defaultToGlobal").then(|| state.mode(scope));
            inherited.or_else(|| configure::shown_mode(state, scope)).ok_or_else(|| errors::no_mode(scope))
        };
        self.show_mode(self.store().read(question).await?)
    }

    pub(super) async fn set_mode(&self, scope: &str, body: Body) -> Outcome {
        self.rights().check(Operation::AlterConfigs, scope)?;
        let (Tree(mut fields), _charged) = self.read(body).await?;
        let mode = take_named(&mut fields, "mode", errors::invalid_mode)?;
        let (mode, is_forced) = (mode.ok_or_else(errors::invalid_mode)?, self.request.flag("force"));
        if mode == Mode::Import && !names::is_wide(scope) {
            // An import chooses ids, which all subjects of a context share. It could use them up.
            self.rights().check(Operation::AlterConfigs, GLOBAL)?;
        }
        self.store().change(self.rights().0, |state| configure::set_mode(state, scope, mode, is_forced)).await?;
        self.show_mode(mode)
    }

    pub(super) async fn delete_mode(&self, scope: &str) -> Outcome {
        self.rights().check(Operation::AlterConfigs, scope)?;
        self.show_mode(self.store().change(self.rights().0, |state| configure::delete_mode(state, scope)).await?)
    }

    fn show_mode(&self, mode: Mode) -> Outcome {
        self.json(&json!({"mode": mode}))
    }

    pub(super) async fn list_contexts(&self) -> Outcome {
        let prefix = self.request.parameter("contextPrefix").unwrap_or_default();
        let prefix = names::context_named(&prefix);
        let knows = |scope: &str| self.rights().may(Operation::Describe, scope);
        let question = |state: &State| {
            let known = state.named_contexts().filter(|context| {
                knows(GLOBAL) || state.subjects(&names::qualify(context, "")).flatten().any(|it| knows(&it.subject))
            });
            let contexts = [DEFAULT_CONTEXT].into_iter().chain(known);
            self.page(contexts.filter(|context| context.starts_with(&*prefix)).map(str::to_owned))
        };
        self.json(&self.store().read(question).await?)
    }

    pub(super) async fn delete_context(&self, context: &str) -> Outcome {
        self.rights().check(Operation::AlterConfigs, GLOBAL)?;
        self.store().change(self.rights().0, |state| delete::context(state, context)).await?;
        Ok(web::empty())
    }
}

/// Takes a field whose value is one of a few names.
fn take_named<T: DeserializeOwned>(
    fields: &mut Value,
    field: &str,
    invalid: fn() -> Refusal,
) -> Result<Option<T>, Refusal> {
    let value = fields.get_mut(field).map(Value::take).filter(|value| !value.is_null());
    value.map(|value| value.as_str().and_then(named).ok_or_else(invalid)).transpose()
}
