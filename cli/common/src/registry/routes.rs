//! The requests that several commands make. They use only routes that every registry has, or do without the others.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use clap_complete::engine::ArgValueCandidates;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};
use weir_json::tree::Tree;
use weir_protocol::ordered::Ordered;
use weir_schema::frame::SchemaId;
use weir_schema::limits::{MAX_IMPORTED_BYTES, MAX_IMPORTS};

use super::{Catalog, Definition, Place, Registry, RegistryError, Route, Stored, Version, code, found};
use crate::connection::candidates;

/// The levels of compatibility.
pub const LEVELS: [&str; 7] =
    ["backward", "backward_transitive", "forward", "forward_transitive", "full", "full_transitive", "none"];

/// A setting of the registry, a context or a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Setting {
    /// The level of compatibility, with the rest of the config.
    #[value(name = "level")]
    Config,
    /// The mode.
    Mode,
}

impl Setting {
    /// `scope` is a subject or a `:.context:`; `None` is the whole registry.
    pub fn route(self, scope: Option<&str>) -> Route {
        Route::to(&[if self == Self::Mode { "mode" } else { "config" }]).and(scope)
    }
}

/// The answer to a registration. Older registries name no version.
#[derive(Debug, Deserialize)]
pub struct Registration {
    pub id: i32,
    pub version: Option<i32>,
    #[serde(skip)]
    pub is_new: bool,
}

/// Completes the names of subjects.
pub fn subject_candidates() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        candidates::listed(async |options| {
            let subjects = Registry::new(options.registry().ok()?).subjects(false).await.ok()?;
            Some(subjects.into_iter().collect())
        })
    })
}

impl Registry {
    /// The subjects of all contexts.
    pub async fn subjects(&self, with_deleted: bool) -> Result<BTreeSet<String>, RegistryError> {
        self.get(Route::to(&["subjects"]).flag("deleted", with_deleted)).await
    }

    pub async fn versions(&self, subject: &str, with_deleted: bool) -> Result<BTreeSet<i32>, RegistryError> {
        self.get(Route::to(&["subjects", subject, "versions"]).flag("deleted", with_deleted)).await
    }

    /// A number also finds a soft-deleted version.
    pub async fn version(&self, subject: &str, version: Version) -> Result<Stored, RegistryError> {
        let route = Route::to(&["subjects", subject, "versions", &version.to_string()]);
        self.get(route.flag("deleted", version != Version::Latest)).await
    }

    /// Every version of these subjects, the soft-deleted ones too.
    pub async fn catalog(&self, subjects: &BTreeSet<String>) -> Result<Catalog, RegistryError> {
        let histories = stream::iter(subjects).map(|subject| self.history(subject)).buffer_unordered(Self::AT_ONCE);
        Ok(Catalog { versions: histories.try_concat().await?.into_iter().into_map() })
    }

    async fn history(&self, subject: &str) -> Result<Vec<(Place, Stored)>, RegistryError> {
        // In this order, a version that is registered between the two requests is not taken for deleted.
        let all = found(self.versions(subject, true).await)?.unwrap_or_default();
        let live = found(self.versions(subject, false).await)?.unwrap_or_default();
        let mut history = Vec::new();
        for version in all {
            let stored = self.version(subject, Version::Number(version)).await?;
            history.push((
                Place { subject: subject.to_owned(), version },
                Stored { deleted: !live.contains(&version), ..stored },
            ));
        }
        Ok(history)
    }

    /// `subject` tells the registry the context of the id.
    pub async fn by_id(&self, id: SchemaId, subject: Option<&str>) -> Result<Stored, RegistryError> {
        let SchemaId::Number(number) = id else {
            return self.get(Route::to(&["schemas", "guids", &id.to_string()])).await;
        };
        let route = Route::to(&["schemas", "ids", &id.to_string()]);
        let route = if let Some(subject) = subject { route.with("subject", subject) } else { route };
        Ok(Stored { id: Some(number), ..self.get(route).await? })
    }

    /// All versions that a schema of `subject` refers to, also through others.
    pub async fn references(&self, subject: &str, definition: &Definition) -> Result<Catalog, RegistryError> {
        let (mut catalog, mut size_bytes) = (Catalog::default(), 0);
        let mut wanted: Vec<_> = definition.references.iter().map(|it| it.place(subject)).collect();
        while let Some(place) = wanted.pop() {
            if catalog.versions.contains_key(&place) {
                continue;
            }
            if catalog.versions.len() >= MAX_IMPORTS || size_bytes > MAX_IMPORTED_BYTES {
                let reason = format!("it refers to more than {MAX_IMPORTS} schemas, or {MAX_IMPORTED_BYTES} bytes");
                return Err(RegistryError::Impossible(reason));
            }
            let stored = self.version(&place.subject, Version::Number(place.version)).await?;
            size_bytes += stored.definition.schema.len();
            wanted.extend(stored.definition.references.iter().map(|it| it.place(&place.subject)));
            catalog.versions.insert(place, stored);
        }
        Ok(catalog)
    }

    /// The version of `subject` that has a schema. `None` also if the registry rejects the question: a registration or a
    /// check tells the reason.
    pub async fn look_up(
        &self,
        subject: &str,
        schema: &Definition,
        normalizes: bool,
    ) -> Result<Option<Registration>, RegistryError> {
        match self.post(Route::to(&["subjects", subject]).flag("normalize", normalizes), schema).await {
            Err(error) if matches!(error.status(), Some(403 | 404 | 422)) => Ok(None),
            known => known.map(Some),
        }
    }

    /// Registers a schema unless the subject has it. That case needs no right to write.
    pub async fn register(
        &self,
        subject: &str,
        schema: &Definition,
        normalizes: bool,
    ) -> Result<Registration, RegistryError> {
        if let Some(known) = self.look_up(subject, schema, normalizes).await? {
            return Ok(known);
        }
        let route = Route::to(&["subjects", subject, "versions"]).flag("normalize", normalizes);
        let Registration { id, mut version, .. } = self.post(route, schema).await?;
        if version.is_none() {
            version = self.look_up(subject, schema, normalizes).await.ok().flatten().and_then(|known| known.version);
        }
        Ok(Registration { id, version, is_new: true })
    }

    /// Deletes a version or a whole subject. A soft delete of what is soft-deleted succeeds.
    pub async fn remove(&self, subject: &str, version: Option<i32>, is_permanent: bool) -> Result<(), RegistryError> {
        let route = Route::to(&["subjects", subject]).and(version.map(|_| "versions")).and(version);
        match self.delete::<IgnoredAny>(route.flag("permanent", is_permanent)).await {
            Err(error)
                if matches!(error.code(), Some(code::SUBJECT_DELETED | code::VERSION_DELETED)) && !is_permanent =>
            {
                Ok(())
            }
            outcome => outcome.map(drop),
        }
    }

    /// The fields of an answer that are not null.
    pub async fn fields(&self, route: Route) -> Result<Map<String, Value>, RegistryError> {
        let fields: BTreeMap<String, Option<Tree>> = self.get(route).await?;
        Ok(fields.into_iter().filter_map(|(key, value)| Some((key, value?.0))).collect())
    }

    /// The fields of a setting, if `scope` itself has it and the registry knows such a setting.
    pub async fn setting(
        &self,
        setting: Setting,
        scope: Option<&str>,
    ) -> Result<Option<Map<String, Value>>, RegistryError> {
        match self.fields(setting.route(scope)).await {
            Ok(fields) => Ok(Some(fields)),
            Err(error) if error.status() == Some(404) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lets `scope` inherit a setting again.
    pub async fn unset(&self, setting: Setting, scope: Option<&str>) -> Result<(), RegistryError> {
        match self.delete::<IgnoredAny>(setting.route(scope)).await {
            Err(error) if error.status() == Some(404) => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    /// Sets a mode, also where there are schemas. Without `force`, IMPORT would erase the soft-deleted ones.
    pub async fn set_mode(&self, scope: Option<&str>, mode: &str) -> Result<(), RegistryError> {
        self.put(Setting::Mode.route(scope).flag("force", true), &json!({ "mode": mode })).await
    }
}
