//! Reads and changes the subjects of a schema registry. Only the registry can tell whether two texts are one schema.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::files::Declaration;
use super::item::{Actual, Cluster, Item, Subject, Wanted};
use crate::error::{CommandError, Failure};
use crate::registry::{Definition, Reference, Registry, RegistryError, Setting, Version, found};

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
        let subject = Subject { definition: Some(definition), level: level(registry, name).await? };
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
    let mut outdated = BTreeSet::new();
    for (name, wanted) in in_order(declaration) {
        let actual = compare(registry.ok_or(NoRegistry)?, name, wanted, &outdated).await;
        let actual = actual.map_err(|error| error.at(format!("read subject {name}")))?;
        if actual.as_ref().is_none_or(|it| it.definition.is_none()) {
            outdated.insert(name);
        }
        cluster.items.extend(actual.map(|it| (Item::Schema(name.to_owned()), Actual::Schema(it))));
    }
    Ok(())
}

/// The `outdated` subjects are about to get a version, and so is each subject that refers to their latest one.
async fn compare(
    registry: &Registry,
    name: &str,
    wanted: &Subject,
    outdated: &BTreeSet<&str>,
) -> Result<Option<Subject>, RegistryError> {
    if found(registry.versions(name, false).await)?.is_none() {
        return Ok(None);
    }
    let mut actual = Subject { definition: None, level: level(registry, name).await? };
    let will_move = |it: &Reference| it.version == Reference::LATEST && outdated.contains(&*it.place(name).subject);
    if let Some(definition) = wanted.definition.as_ref().filter(|it| !it.references.iter().any(will_move))
        && registry.look_up(name, &pinned(registry, name, definition).await?, false).await?.is_some()
    {
        actual.definition = Some(definition.clone());
    }
    Ok(Some(actual))
}

/// Sets the level first, so that it judges the new version.
pub(super) async fn change(registry: &Registry, name: &str, wanted: &Subject) -> Result<(), RegistryError> {
    if let Some(level) = &wanted.level {
        registry.put(Setting::Config.route(Some(name)), &json!({ "compatibility": level })).await?;
    }
    if let Some(definition) = &wanted.definition {
        registry.register(name, &pinned(registry, name, definition).await?, false).await?;
    }
    Ok(())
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

async fn level(registry: &Registry, name: &str) -> Result<Option<String>, RegistryError> {
    let config = registry.setting(Setting::Config, Some(name)).await?;
    Ok(config.and_then(|it| Some(it.get("compatibilityLevel")?.as_str()?.to_owned())))
}

/// Not every registry resolves a reference to the latest version itself.
async fn pinned(registry: &Registry, name: &str, definition: &Definition) -> Result<Definition, RegistryError> {
    let mut definition = definition.clone();
    for reference in definition.references.iter_mut().filter(|it| it.version == Reference::LATEST) {
        let latest = registry.version(&reference.place(name).subject, Version::Latest).await?;
        reference.version = latest.version.unwrap_or(Reference::LATEST);
    }
    Ok(definition)
}
