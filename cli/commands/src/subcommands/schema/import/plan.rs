//! Compares two registries: what an import must write, and what stands in its way. Pure.

use serde::Serialize;
use weir_protocol::ordered::Ordered;

use super::survey::{Config, Survey};
use crate::output::or_dash;
use crate::registry::{Place, Stored, context_of};

#[derive(Debug, Default)]
pub(super) struct Plan<'a> {
    /// The missing versions, each after those that it refers to.
    pub(super) copies: Vec<(&'a Place, &'a Stored)>,
    /// The versions to soft-delete after that, each before those that it refers to.
    pub(super) deletes: Vec<&'a Place>,
    /// The configs that differ, by their scope.
    pub(super) configs: Vec<(Option<&'a str>, &'a Config)>,
    /// Whether the global configs differ, and the target has subjects of its own that rely on its one.
    pub(super) keeps_global_config: bool,
    /// Number of versions that the target has already.
    pub(super) present: usize,
    /// Those of them that have another GUID there, because the target has computed its own.
    pub(super) other_guids: Vec<&'a Place>,
    pub(super) conflicts: Vec<Conflict<'a>>,
}

/// A version of the source that the target cannot take.
#[derive(Debug, Serialize)]
pub(super) struct Conflict<'a> {
    #[serde(flatten)]
    pub(super) place: &'a Place,
    pub(super) reason: String,
}

impl<'a> Plan<'a> {
    pub(super) fn new(source: &'a Survey, target: &Survey) -> Self {
        let mut plan = Self::default();
        let (wanted, present) = (&source.catalog.versions, &target.catalog.versions);
        let holders = present.iter().map(|(at, it)| ((context_of(&at.subject), it.id), at)).into_map();
        for (place, stored) in source.catalog.references_first(wanted.keys().cloned()) {
            let (known, id) = (present.get(place), or_dash(stored.id));
            let conflict = match (known, holders.get(&(context_of(&place.subject), stored.id))) {
                (Some(known), _) if known.id != stored.id => {
                    Some(format!("it has id {id} at the source, and {} here", or_dash(known.id)))
                }
                (_, Some(holder)) if !is_same([(source, place), (target, holder)]) => {
                    Some(format!("id {id} is another schema here: {holder}"))
                }
                (Some(known), _) if known.deleted && !stored.deleted => Some("it is soft-deleted only here".to_owned()),
                _ => None,
            };
            if let Some(reason) = conflict {
                plan.conflicts.push(Conflict { place, reason });
                continue;
            }
            match known {
                Some(_) => plan.present += 1,
                None => plan.copies.push((place, stored)),
            }
            if known.is_some_and(|known| known.guid.is_some() && stored.guid.is_some() && known.guid != stored.guid) {
                plan.other_guids.push(place);
            }
            if stored.deleted && known.is_none_or(|known| !known.deleted) {
                plan.deletes.push(place);
            }
        }
        plan.deletes.reverse();
        plan.add_configs(source, target);
        plan
    }

    fn add_configs(&mut self, source: &'a Survey, target: &Survey) {
        let subjects = source.catalog.versions.keys().map(|place| &place.subject).into_set();
        let has_own_subjects = target.catalog.versions.keys().any(|place| !subjects.contains(&place.subject));
        for (scope, config) in &source.configs {
            let known = target.configs.get(scope);
            if config.iter().all(|(key, value)| known.and_then(|known| known.get(key)) == Some(value)) {
                continue;
            }
            if scope.is_none() && has_own_subjects {
                self.keeps_global_config = true;
            } else {
                self.configs.push((scope.as_deref(), config));
            }
        }
    }

    /// Whether the target has every version as the source has it.
    pub(super) fn has_all_versions(&self) -> bool {
        self.copies.is_empty() && self.deletes.is_empty() && self.conflicts.is_empty()
    }
}

/// Whether two versions have one schema. Each registry may print it in its own way.
fn is_same(versions: [(&Survey, &Place); 2]) -> bool {
    let [left, right] = versions.map(|(survey, place)| {
        let definition = &survey.catalog.versions[place].definition;
        let references = definition.references.iter().map(|it| (&it.name, it.place(&place.subject))).into_set();
        (definition.type_name(), references, &definition.metadata, &definition.rule_set)
    });
    let [left_text, right_text] = versions.map(|(survey, place)| &survey.catalog.versions[place].definition.schema);
    let identity = |(survey, place): (&Survey, &Place)| {
        survey.catalog.parse(&place.subject, &survey.catalog.versions[place].definition).map(|it| it.identity())
    };
    left == right
        && (left_text == right_text || matches!(versions.map(identity), [Ok(left), Ok(right)] if left == right))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A registry with one version.
    fn registry(subject: &str, id: i32, schema: &str, deleted: bool) -> Survey {
        let stored =
            serde_json::from_value(json!({ "id": id, "schema": schema, "deleted": deleted, "references": null }));
        let mut survey = Survey::default();
        survey.catalog.versions.insert(Place { subject: subject.to_owned(), version: 1 }, stored.unwrap());
        survey
    }

    #[test]
    fn an_id_or_a_version_with_another_meaning_is_a_conflict() {
        let source = registry("a", 1, r#"{"type":"int"}"#, false);
        for (target, copies, conflict) in [
            (registry("a", 1, r#""int""#, false), 0, None),
            (registry("b", 1, r#""int""#, false), 1, None),
            (registry(":.c:a", 1, r#""long""#, false), 1, None),
            (registry("b", 1, r#""long""#, true), 0, Some("id 1 is another schema here: version 1 of b")),
            (registry("a", 2, r#""int""#, false), 0, Some("it has id 1 at the source, and 2 here")),
            (registry("a", 1, r#""int""#, true), 0, Some("it is soft-deleted only here")),
        ] {
            let plan = Plan::new(&source, &target);
            assert_eq!((plan.copies.len(), plan.conflicts.first().map(|it| &*it.reason)), (copies, conflict));
        }
    }

    #[test]
    fn the_global_config_stays_if_other_subjects_rely_on_it() {
        let mut source = registry("a", 1, r#""int""#, false);
        source.configs.insert(None, Config::from_iter([("compatibilityLevel".to_owned(), json!("NONE"))]));
        assert_eq!(Plan::new(&source, &Survey::default()).configs.len(), 1);
        let plan = Plan::new(&source, &registry("b", 2, r#""long""#, false));
        assert!(plan.configs.is_empty() && plan.keeps_global_config);
    }
}
