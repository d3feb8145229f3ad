//! A pattern as it is stored, under `pattern/NAME`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_client::host::Resource;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::ordered::Ordered;

use crate::api::Obstacle;
use crate::halt::Halt;
use crate::job::{Definition, Node};
use crate::service::commands::overtaken;
use crate::service::topic;
use crate::settings::is_internal;
use crate::state::{State, Transaction};

/// The prefix of the keys of all patterns.
pub(super) const PATTERNS: &str = "pattern/";
/// The most topics of a pattern. It leaves room for other deliveries within the cluster's limit.
pub(super) const MAX_TOPICS: usize = 150;
/// The longest time for which a command keeps new children away.
const HOLD_MS: u64 = 60_000;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(in crate::service) struct Pattern {
    /// The name, owner, options and pause of the pattern. Its `topic` only shows the globs.
    pub(super) definition: Definition,
    /// The id of each topic's child. It may outlast a deleted child.
    pub(super) children: BTreeMap<String, Uuid>,
    /// The topics whose deleted child had masks or a filter of its own. Their next child begins paused.
    pub(super) guarded: BTreeSet<String>,
    /// The reason for each topic whose child could not be created.
    pub(super) rejected: BTreeMap<String, Obstacle>,
    /// The reason why no further child is created.
    pub(super) obstacle: Option<Obstacle>,
    /// Whether its deletion has begun.
    pub(super) is_deleted: bool,
    /// The time at which a command has lost a race against a new child. Only its progress depends on this.
    pub(super) held_ms: Option<i64>,
}

impl Pattern {
    pub(super) fn new(definition: Definition) -> Self {
        Self {
            definition,
            children: BTreeMap::new(),
            guarded: BTreeSet::new(),
            rejected: BTreeMap::new(),
            obstacle: None,
            is_deleted: false,
            held_ms: None,
        }
    }

    pub(in crate::service) fn key_of(name: &str) -> String {
        format!("{PATTERNS}{name}")
    }

    /// All patterns that this node knows, by name.
    pub(in crate::service) fn all(state: &State) -> Result<Vec<Self>, Halt> {
        Ok(state.scan(PATTERNS)?.into_iter().map(|(_, pattern)| pattern).collect())
    }

    /// The definitions of all patterns, within an update.
    pub(in crate::service) fn definitions(transaction: &Transaction<'_>) -> Result<Vec<Definition>, Halt> {
        Ok(transaction.scan::<Self>(PATTERNS)?.into_iter().map(|(_, pattern)| pattern.definition).collect())
    }

    /// Its definition, unless its deletion has begun.
    pub(in crate::service) fn living_definition(&self) -> Option<&Definition> {
        (!self.is_deleted).then_some(&self.definition)
    }

    /// The pattern of another cluster, with the same children.
    pub(in crate::service) fn with_definition(&self, definition: Definition) -> Self {
        Self { children: self.children.clone(), guarded: self.guarded.clone(), ..Self::new(definition) }
    }

    /// The stored pattern, unless a command has changed it since this one was read.
    pub(super) fn reread(&self, transaction: &Transaction<'_>) -> Result<Self, Refused> {
        let stored = transaction.get::<Self>(&Self::key_of(&self.definition.name))?;
        stored.filter(|stored| stored.definition.version() == self.definition.version()).ok_or_else(overtaken)
    }

    pub(super) fn store(&self, transaction: &mut Transaction<'_>) {
        transaction.put(Self::key_of(&self.definition.name), self);
    }

    /// Whether new children wait for a command.
    pub(super) fn is_held(&self, now_ms: i64) -> bool {
        self.held_ms.is_some_and(|held_ms| held_ms.abs_diff(now_ms) < HOLD_MS)
    }

    pub(super) fn child_name(&self, topic: &str) -> String {
        format!("{}.{topic}", self.definition.name)
    }

    pub(super) fn has_child(&self, definition: &Definition) -> bool {
        self.children.get(&definition.topic) == Some(&definition.id)
    }

    pub(in crate::service) fn children_among<'a>(&self, definitions: &'a [Definition]) -> Vec<&'a Definition> {
        definitions.iter().filter(|definition| self.has_child(definition)).collect()
    }

    /// The `topics` that match, and have no child among `definitions`. As in a consumer's subscription, a topic that the
    /// owner may not describe does not match.
    pub(super) fn new_topics(&self, node: &Node, topics: &[String], definitions: &[Definition]) -> Vec<String> {
        let owner = node.host.act_for(&self.definition.owner);
        let taken = self.children_among(definitions).into_iter().map(|child| &child.topic).into_set();
        let is_new = |topic: &&String| self.definition.options.matches_topic(topic) && !taken.contains(topic);
        let is_visible = |topic: &&String| owner.may(Operation::Describe, Resource::Topic(topic));
        topics.iter().filter(is_new).filter(is_visible).cloned().collect()
    }
}

/// The cluster's topics that any pattern may select, by name.
pub(in crate::service) async fn eligible_topics(node: &Node, definitions: &[Definition]) -> Result<Vec<String>, Halt> {
    let metadata = topic::quick_client(node.host.own_client()).refresh(None, false).await?;
    Ok(eligible(metadata.topics.keys().map(|name| &**name), definitions))
}

/// Leaves out internal topics and dead letters, also those of deleted deliveries and of queues by their default names.
fn eligible<'a>(topics: impl Iterator<Item = &'a str>, definitions: &[Definition]) -> Vec<String> {
    let letters: BTreeSet<_> = definitions.iter().map(|definition| definition.dead_letters.as_str()).collect();
    let has_letters =
        |name: &str| letters.contains(name) || name.ends_with(".dead-letters") || name.starts_with("dlq.");
    topics.filter(|name| !is_internal(name) && !has_letters(name)).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internal_topics_and_dead_letters_are_never_selected() {
        let topics = ["_a", "__weir_deliveries", "_schemas", "a", "bad", "p.a.dead-letters", "dlq.jobs"];
        assert_eq!(eligible(topics.into_iter(), &[Definition::sample("a", "bad")]), ["_a", "a"]);
    }

    #[test]
    fn a_namesake_of_a_child_is_no_child() {
        let definitions = [Definition::sample("a", "x"), Definition::sample("a", "x")];
        let mut pattern = Pattern::new(Definition::sample("*", ""));
        pattern.children.insert("a".to_owned(), definitions[1].id);
        assert_eq!(definitions.each_ref().map(|definition| pattern.has_child(definition)), [false, true]);
    }
}
