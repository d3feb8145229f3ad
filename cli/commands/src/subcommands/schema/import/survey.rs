//! All versions and configs of a registry.

use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use serde_json::{Map, Value};
use weir_protocol::ordered::Ordered;

use crate::error::CommandError;
use crate::registry::{Catalog, Place, Registry, RegistryError, Setting, context_of};

/// The fields of a config, as a registry shows them.
pub(super) type Config = Map<String, Value>;

#[derive(Debug, Default)]
pub(super) struct Survey {
    pub(super) catalog: Catalog,
    /// By subject or `:.context:`; `None` is the global one. No route lists a subject that has only a config.
    pub(super) configs: BTreeMap<Option<String>, Config>,
}

/// The scope from which `subject` inherits its settings.
pub(super) fn scope_above(subject: &str) -> Option<&str> {
    Some(context_of(subject)).filter(|context| !context.is_empty())
}

impl Survey {
    pub(super) async fn of(registry: &Registry) -> Result<Self, RegistryError> {
        let subjects = registry.subjects(true).await?;
        let mut survey = Self { catalog: registry.catalog(&subjects).await?, configs: BTreeMap::new() };
        let scopes = subjects.iter().flat_map(|it| [Some(&**it), scope_above(it)]).chain([None]).into_set();
        let ask = |scope| async move { (scope, registry.setting(Setting::Config, scope).await) };
        let mut answers = stream::iter(scopes).map(ask).buffer_unordered(Registry::AT_ONCE);
        while let Some((scope, config)) = answers.next().await {
            survey.configs.extend(config?.map(|config| (scope.map(str::to_owned), config)));
        }
        Ok(survey)
    }

    /// The same, with the default context renamed. References name no context as a rule, and so move with it.
    pub(super) fn moved_into(self, context: &str) -> Result<Self, CommandError> {
        if self.catalog.versions.keys().any(|place| context_of(&place.subject) == context) {
            return Err(CommandError::Usage(format!("the source has a context {context} itself: give --into another")));
        }
        let moved = |name: String| if context_of(&name).is_empty() { format!("{context}{name}") } else { name };
        let mut survey = Self::default();
        for (Place { subject, version }, mut stored) in self.catalog.versions {
            for reference in &mut stored.definition.references {
                if let Some(name) = reference.subject.strip_prefix(":.:") {
                    reference.subject = moved(name.to_owned());
                }
            }
            survey.catalog.versions.insert(Place { subject: moved(subject), version }, stored);
        }
        survey.configs.extend(self.configs.into_iter().map(|(scope, it)| (Some(moved(scope.unwrap_or_default())), it)));
        Ok(survey)
    }
}
