//! The rules of ownership. In doubt, an item stays.

use std::fmt;

use weir_admin::text::shell::quoted;
use weir_protocol::sasl::ScramMechanism;

use super::difference::is_same_value;
use crate::declarative::claim::{Claim, Claims, Origin};
use crate::declarative::files::Declaration;
use crate::declarative::item::{Actual, Cluster, Instance, Item, Scope, topics_of_queue};

/// The decision about an item that a set claims and no longer declares.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// `--prune` deletes the item.
    Prune,
    /// The item may be declared in another file of the folder.
    OfFolder,
    /// The item is a setting, which is deleted with its topic.
    WithTopic,
    /// The item is of a kind that is never pruned. The text names the command that deletes it.
    Manual(String),
    /// The claim is removed without a note.
    Forget,
    /// The claim is removed, and the item stays.
    Release(Reason),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reason {
    Adopted,
    Unconfirmed,
    Recreated,
    NoTopicId,
    Changed,
    ClaimedBy(String),
}

/// The claim on an item that is declared and exists.
pub(super) fn of_declared(stored: Option<&Claim>, instance: Option<Instance>, declaration: &Declaration) -> Claim {
    let valid = stored.filter(|claim| claim.origin == Origin::Pending || claim.is_of(instance));
    let origin = valid.map_or(Origin::Adopted, |claim| claim.origin);
    let instance = instance.or_else(|| valid?.instance);
    let of_folder = declaration.folder.is_some() || stored.is_some_and(|claim| claim.of_folder);
    Claim { of_folder, ..Claim::new(origin, instance, declaration) }
}

pub(super) fn of_undeclared(
    item: &Item,
    claim: &Claim,
    declaration: &Declaration,
    cluster: &Cluster,
    claims: &Claims,
) -> Fate {
    let is_of_neighbour = claim.file.as_ref().is_some_and(|file| declaration.neighbours.contains(file));
    if is_of_neighbour || claim.of_folder && declaration.folder.is_none() {
        return Fate::OfFolder;
    }
    // The registry is asked only about declared subjects.
    let is_gone = !cluster.items.contains_key(item) && !matches!(item, Item::Schema(_));
    if is_gone || item.topic().is_some_and(|it| declaration.unmanaged_topics.contains(it)) {
        return Fate::Forget;
    }
    // A topic that stays must keep its settings: without its retention it could lose records.
    if let Item::Setting(Scope::Topic(name), _) = item {
        let topic = Item::Topic(name.clone());
        if !declaration.items.contains_key(&topic) {
            let fate = claims.own.get(&topic).map(|claim| of_undeclared(&topic, claim, declaration, cluster, claims));
            return if matches!(fate, Some(Fate::Prune | Fate::OfFolder)) { Fate::WithTopic } else { Fate::Forget };
        }
    }
    // So must a queue: without its dead-letter topic it would drop records.
    if let Item::Setting(Scope::Group(name), _) = item
        && !topics_of_queue(&claims.own, name).is_empty()
        && topics_of_queue(&declaration.items, name).is_empty()
    {
        return Fate::Forget;
    }
    if let Some(set) = claims.others.get(item).and_then(|sets| sets.first()) {
        return Fate::Release(Reason::ClaimedBy(set.clone()));
    }
    if claim.origin == Origin::Created
        && let Some(advice) = manual_deletion(item, declaration, cluster)
    {
        return Fate::Manual(advice);
    }
    match claim.origin {
        Origin::Adopted => Fate::Release(Reason::Adopted),
        Origin::Pending => Fate::Release(Reason::Unconfirmed),
        Origin::Created if item.topic().is_some() && claim.instance.is_none() => Fate::Release(Reason::NoTopicId),
        Origin::Created if !claim.is_of(cluster.instance_of(item)) => Fate::Release(Reason::Recreated),
        Origin::Created if !is_as_applied(claim, cluster.items.get(item)) => Fate::Release(Reason::Changed),
        Origin::Created => Fate::Prune,
    }
}

/// Whether the item still has the value that the set gave it. A password cannot be read back, so a credential counts as
/// unchanged while it has the number of hash iterations with which `weir apply` creates it.
fn is_as_applied(claim: &Claim, actual: Option<&Actual>) -> bool {
    let is_claimed = |value: &str| claim.value.as_ref().is_some_and(|claimed| is_same_value(claimed, value));
    match actual {
        Some(Actual::Setting(value)) => value.as_deref().is_some_and(is_claimed),
        Some(Actual::Quota(value)) => is_claimed(&value.to_string()),
        Some(Actual::Credential { iterations }) => *iterations == ScramMechanism::MIN_ITERATIONS,
        _ => true,
    }
}

/// These kinds hold state that no file can bring back, and the cluster tells no id that would prove their origin.
fn manual_deletion(item: &Item, declaration: &Declaration, cluster: &Cluster) -> Option<String> {
    let reads_more =
        |name| topics_of_queue(&cluster.items, name).len() + topics_of_queue(&declaration.items, name).len() > 1;
    Some(match item {
        Item::Queue(name, topic) if reads_more(name) => {
            format!("`weir group delete-offsets {} --topic {topic}` deletes its progress in that topic", quoted(name))
        }
        Item::Queue(name, _) => {
            format!("`weir queue delete {} --keep-topics` deletes it with its progress", quoted(name))
        }
        Item::Link(name) => {
            format!("`weir link delete {name}` deletes it; copies that are not promoted need --with-topics")
        }
        Item::Schema(name) => {
            format!("records may need it; `weir schema delete {} --if-exists` deletes it", quoted(name))
        }
        _ => return None,
    })
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Adopted => f.write_str("this set did not create it"),
            Self::Unconfirmed => f.write_str("its creation was interrupted, so another client may have created it"),
            Self::Recreated => f.write_str("another client has created it again"),
            Self::NoTopicId => f.write_str("the cluster did not tell the topic's id"),
            Self::Changed => f.write_str("it differs from what this set has last applied"),
            Self::ClaimedBy(set) => write!(f, "the set {set} has applied it too"),
        }
    }
}
