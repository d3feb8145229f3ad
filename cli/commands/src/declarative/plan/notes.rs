//! Remarks on files that may not have the effect which their author expects.

use std::collections::BTreeSet;

use weir_admin::finding::some;
use weir_admin::queues::dead_letters;

use super::{Action, Change};
use crate::declarative::files::Declaration;
use crate::declarative::item::{Cluster, Item, Scope, topics_of_queue};

pub(super) fn of_copies(changes: &[Change], cluster: &Cluster) -> Option<String> {
    let settings = changes.iter().map(|change| &change.item).filter(|item| matches!(item, Item::Setting(..)));
    let of_copies = settings.filter(|item| cluster.topic_of(item).is_some_and(|topic| topic.is_copy));
    let copies = listed(of_copies.filter_map(Item::topic))?;
    Some(format!(
        "a link copies {copies}, and until the promotion resets most settings to the source's: change them there"
    ))
}

pub(super) fn of_dead_letters(changes: &[Change], declaration: &Declaration, cluster: &Cluster) -> Option<String> {
    // A new queue gets its dead-letter topic.
    let is_new = |group: &str| {
        topics_of_queue(&cluster.items, group).is_empty() && !topics_of_queue(&declaration.items, group).is_empty()
    };
    let changes = changes.iter().filter(|it| !matches!(&it.item, Item::Setting(Scope::Group(name), _) if is_new(name)));
    let settings = changes.filter_map(Change::setting).filter(|(key, _)| key == dead_letters::TOPIC_KEY);
    let topics = settings.filter_map(|(_, name)| name.filter(|name| !name.is_empty())).map(Item::Topic);
    let missing = listed(topics.filter(|it| !declaration.items.contains_key(it) && !cluster.items.contains_key(it)))?;
    Some(format!("named for dead letters, but neither declared nor found: {missing}"))
}

/// A user must not outlast its entry only because its password was rotated, and a new creation looks the same.
pub(super) fn of_pruned_users(changes: &[Change]) -> Option<String> {
    let users = listed(changes.iter().filter_map(|change| match (&change.item, &change.action) {
        (Item::Credential(name, _), Action::Delete) => Some(name),
        _ => None,
    }))?;
    Some(format!(
        "users are pruned by name, even if another client has since set their password or created them again: {users}"
    ))
}

/// Strimzi revokes an ACL that leaves the files. Without a set, nothing else would tell that it stays.
pub(super) fn of_further_acls(declaration: &Declaration, cluster: &Cluster) -> Option<String> {
    if declaration.set.is_some() {
        return None;
    }
    let principal = |item: &Item| if let Item::Acl(acl) = item { Some(acl.principal.clone()) } else { None };
    let declared = BTreeSet::from_iter(declaration.items.keys().filter_map(principal));
    let further = cluster.items.keys().filter(|item| !declaration.items.contains_key(item)).filter_map(principal);
    let principals = listed(further.filter(|it| declared.contains(it)))?;
    Some(format!("undeclared ACLs of {principals} stay: `weir acl list` shows them; only files with a `set` can prune"))
}

/// A few of the distinct values in words; `None` if there is none.
fn listed<T: Ord + std::fmt::Display>(values: impl Iterator<Item = T>) -> Option<String> {
    let distinct = Vec::from_iter(BTreeSet::from_iter(values));
    (!distinct.is_empty()).then(|| some(&distinct))
}
