//! Reads and changes the subjects of a schema registry. Only the registry can tell whether two texts are one schema.

use std::collections::BTreeMap;

use serde_json::json;

use super::files::Declaration;
use super::item::{Actual, Cluster, Item, Subject, Wanted};
use crate::error::{CommandError, Failure};
use crate::registry::{Definition, Reference, Registry, RegistryError, Setting, Version, found};

/// The version that has the declared schema of each subject, or `None` until it is registered. After a revert of the
/// files, that is not the latest version.
pub(super) type Versions = BTreeMap<String, Option<i32>>;

#[derive(Debug, thiserror::Error)]
#[error("the files declare schemas, and this node serves no registry")]
pub(super) struct NoRegistry;

impl Failure for NoRegistry {
    fn hint(&self) -> Option<String> {
        Some("set web.listener, or run `weir apply` with --registry URL".to_owned())
    }
}

/// Adds the latest version of every subject. A reference to a latest version loses its number, which another registry
/// would not share.
pub(crate) async fn add_all(registry: &Registry, cluster: &mut Cluster) -> Result<(), RegistryError> {
    // It needs a right on the cluster, and is only named as left out.
    cluster.registry_level = level(registry, None).await.unwrap_or_default();
    let mut latest = BTreeMap::new();
    for name in registry.subjects(false).await? {
        let stored = registry.version(&name, Version::Latest).await?;
        latest.insert(name, stored);
    }
    for (name, stored) in &latest {
        let mut definition = Box::new(stored.definition.clone());
        for reference in &mut definition.references {
            if latest.get(&reference.place(name).subject).is_some_and(|it| it.version == Some(reference.version)) {
                reference.version = Reference::LATEST;
            }
        }
        let subject = Subject { definition: Some(definition), level: level(registry, Some(name)).await? };
        cluster.items.insert(Item::Schema(name.clone()), Actual::Schema(subject));
    }
    Ok(())
}

/// Adds the declared subjects that exist, each with the declared definition if one of its versions has that.
pub(super) async fn add_declared(
    registry: Option<&Registry>,
    declaration: &Declaration,
    cluster: &mut Cluster,
) -> Result<(), CommandError> {
    for (name, wanted) in in_order(declaration) {
        let actual = compare(registry.ok_or(NoRegistry)?, name, wanted, &mut cluster.versions).await;
        let actual = actual.map_err(|error| error.at(format!("read subject {name}")))?;
        cluster.items.extend(actual.map(|it| (Item::Schema(name.to_owned()), Actual::Schema(it))));
    }
    Ok(())
}

/// Adds the subject to `versions`. It needs a new version if it refers to a subject that is about to get one.
async fn compare(
    registry: &Registry,
    name: &str,
    wanted: &Subject,
    versions: &mut Versions,
) -> Result<Option<Subject>, RegistryError> {
    versions.insert(name.to_owned(), None);
    if found(registry.versions(name, false).await)?.is_none() {
        return Ok(None);
    }
    let mut actual = Subject { definition: None, level: level(registry, Some(name)).await? };
    let will_move =
        |it: &Reference| it.version == Reference::LATEST && versions.get(&it.place(name).subject) == Some(&None);
    if let Some(definition) = wanted.definition.as_ref().filter(|it| !it.references.iter().any(will_move))
        && let Some(known) = registry.look_up(name, &pinned(registry, name, definition, versions).await?, false).await?
    {
        versions.insert(name.to_owned(), known.version);
        actual.definition = Some(definition.clone());
    }
    Ok(Some(actual))
}

/// Sets the level first, so that it judges the new version. If that is rejected, the former level is put back.
pub(super) async fn change(
    registry: &Registry,
    name: &str,
    wanted: &Subject,
    versions: &mut Versions,
) -> Result<(), RegistryError> {
    let Some(new) = &wanted.level else { return register(registry, name, wanted, versions).await };
    let former = level(registry, Some(name)).await?;
    set_level(registry, name, Some(new)).await?;
    let registered = register(registry, name, wanted, versions).await;
    if registered.is_err() {
        // The first error is the one to report, and the next run sets the level again.
        let _ = set_level(registry, name, former.as_deref()).await;
    }
    registered
}

async fn register(
    registry: &Registry,
    name: &str,
    wanted: &Subject,
    versions: &mut Versions,
) -> Result<(), RegistryError> {
    let Some(definition) = &wanted.definition else { return Ok(()) };
    let registered = registry.register(name, &pinned(registry, name, definition, versions).await?, false).await?;
    versions.insert(name.to_owned(), registered.version);
    Ok(())
}

/// A registry removes only a subject's whole config, so its other fields are set again.
async fn set_level(registry: &Registry, name: &str, level: Option<&str>) -> Result<(), RegistryError> {
    let route = Setting::Config.route(Some(name));
    if let Some(level) = level {
        return registry.put(route, &json!({ "compatibility": level })).await;
    }
    let mut others = registry.setting(Setting::Config, Some(name)).await?.unwrap_or_default();
    others.remove("compatibilityLevel");
    registry.unset(Setting::Config, Some(name)).await?;
    if others.is_empty() { Ok(()) } else { registry.put(route, &others).await }
}

/// The declared subjects, each after those that it refers to. Subjects in a circle come last, for the registry to judge.
pub(super) fn in_order(declaration: &Declaration) -> Vec<(&str, &Subject)> {
    let mut left = BTreeMap::new();
    for (item, declared) in &declaration.items {
        if let (Item::Schema(name), Wanted::Schema(subject)) = (item, &declared.wanted) {
            left.insert(name.as_str(), subject);
        }
    }
    let mut ordered = Vec::new();
    while let Some(name) = left.iter().find_map(|(name, subject)| {
        let mut references = subject.definition.iter().flat_map(|it| &it.references);
        references.all(|it| !left.contains_key(&*it.place(name).subject)).then_some(*name)
    }) {
        ordered.extend(left.remove_entry(name));
    }
    ordered.extend(left);
    ordered
}

async fn level(registry: &Registry, subject: Option<&str>) -> Result<Option<String>, RegistryError> {
    let config = registry.setting(Setting::Config, subject).await?;
    Ok(config.and_then(|it| Some(it.get("compatibilityLevel")?.as_str()?.to_owned())))
}

/// Gives each reference without a number the declared version of its subject, or else the latest one.
async fn pinned(
    registry: &Registry,
    name: &str,
    definition: &Definition,
    versions: &Versions,
) -> Result<Definition, RegistryError> {
    let mut definition = definition.clone();
    for reference in definition.references.iter_mut().filter(|it| it.version == Reference::LATEST) {
        let subject = reference.place(name).subject;
        reference.version = match versions.get(&subject) {
            Some(Some(declared)) => *declared,
            _ => registry.version(&subject, Version::Latest).await?.version.unwrap_or(Reference::LATEST),
        };
    }
    Ok(definition)
}
