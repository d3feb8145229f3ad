//! The rules of ownership. In doubt, an item stays.

use std::fmt;

use crate::declarative::claim::{Claim, Claims, Origin};
use crate::declarative::files::Declaration;
use crate::declarative::item::{Cluster, Instance, Item, Scope, topics_of_queue};

/// The decision about an item that a set claims and no longer declares.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// `--prune` deletes the item.
    Prune,
    /// The item may be declared in another file of the folder.
    OfFolder,
    /// The item is a setting, which is deleted with its topic.
    WithTopic,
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
    Queue,
    Link,
    Schema,
    ClaimedBy(String),
}

/// The claim on an item that is declared and exists.
pub(super) fn of_declared(
    stored: Option<&Claim>,
    instance: Option<Instance>,
    is_as_declared: bool,
    declaration: &Declaration,
) -> Claim {
    let is_created = stored.is_some_and(|claim| match claim.origin {
        Origin::Created => claim.instance == instance,
        // An interrupted run has found the item absent, and was sending the request for it.
        Origin::Pending => is_as_declared && (claim.instance.is_none() || claim.instance == instance),
        Origin::Adopted => false,
    });
    let of_folder = declaration.folder.is_some() || stored.is_some_and(|claim| claim.of_folder);
    Claim::new(if is_created { Origin::Created } else { Origin::Adopted }, instance, of_folder)
}

pub(super) fn of_undeclared(
    item: &Item,
    claim: &Claim,
    declaration: &Declaration,
    cluster: &Cluster,
    claims: &Claims,
) -> Fate {
    if claim.of_folder && declaration.folder.is_none() {
        return Fate::OfFolder;
    }
    if matches!(item, Item::Schema(_)) {
        return Fate::Release(Reason::Schema);
    }
    if !cluster.items.contains_key(item) || item.topic().is_some_and(|it| declaration.unmanaged_topics.contains(it)) {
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
    match claim.origin {
        _ if matches!(item, Item::Queue(..)) => Fate::Release(Reason::Queue),
        _ if matches!(item, Item::Link(_)) => Fate::Release(Reason::Link),
        Origin::Adopted => Fate::Release(Reason::Adopted),
        Origin::Pending => Fate::Release(Reason::Unconfirmed),
        Origin::Created if item.topic().is_some() && claim.instance.is_none() => Fate::Release(Reason::NoTopicId),
        Origin::Created if claim.instance != cluster.instance_of(item) => Fate::Release(Reason::Recreated),
        Origin::Created => {
            let other = claims.others.get(item).and_then(|sets| sets.first());
            other.map_or(Fate::Prune, |set| Fate::Release(Reason::ClaimedBy(set.clone())))
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Adopted => f.write_str("this set did not create it"),
            Self::Unconfirmed => f.write_str("the run that was creating it was interrupted"),
            Self::Recreated => f.write_str("another client has created it again"),
            Self::NoTopicId => f.write_str("the cluster did not tell the topic's id"),
            Self::Queue => f.write_str("only `weir queue delete` deletes a queue and its progress"),
            Self::Link => f.write_str("only `weir link delete` deletes a link and its copies"),
            Self::Schema => f.write_str("records may need it; `weir schema delete` deletes it"),
            Self::ClaimedBy(set) => write!(f, "the set {set} declares it"),
        }
    }
}
