//! Finds the topics that groups read: those in which they have offsets, and those assigned to their members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_client::{Admin, ClientError};
use weir_private::groups::{BOOKMARK_SUFFIX, TOPIC_BOOKMARK_SUFFIX};
use weir_protocol::ordered::Ordered;

use super::bookmark;
use super::dead_letters::Owner;
use super::share_offsets::share_offsets;
use crate::failure::Failed;
use crate::groups::lookup::if_exists;

/// The topics of each group.
pub type Readers = BTreeMap<String, BTreeSet<Arc<str>>>;

/// The topics of a queue; none if it does not exist.
pub async fn topics_of(admin: &Admin, queue: &str) -> Result<BTreeSet<Arc<str>>, Failed> {
    Ok(share_offsets(admin, queue).await?.into_keys().map(|partition| partition.topic).into_set())
}

/// The names of the groups that this user may describe. A bookmark is in neither list.
#[derive(Debug, Default)]
pub struct GroupNames {
    /// The share groups.
    pub queues: Vec<String>,
    /// The groups of all other types.
    pub others: Vec<String>,
}

/// Lists the groups.
pub async fn names(admin: &Admin) -> Result<GroupNames, Failed> {
    let mut names = GroupNames::default();
    for (name, group) in admin.list_groups().await.map_err(|error| Failed::new("list the groups", error))? {
        if group.group_type.as_deref() != Some("share") {
            names.others.push(name);
        } else if !name.ends_with(BOOKMARK_SUFFIX) {
            names.queues.push(name);
        }
    }
    Ok(names)
}

/// The owner of the dead letters whose bookmark `group` is. A consumer in such a group would settle them unsent.
pub async fn bookmark_owner<'a>(admin: &Admin, group: &'a str) -> Option<Owner<'a>> {
    let queue = bookmark::queue_of(admin, group).await;
    queue.map(Owner::Queue).or(group.strip_suffix(TOPIC_BOOKMARK_SUFFIX).map(Owner::Topic))
}

/// The topics of these queues.
pub async fn queues(admin: &Admin, names: &[String]) -> Result<Readers, Failed> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut readers = Readers::new();
    for (name, offsets) in admin.share_offsets(&names).await {
        let partitions = unless_deleted(&name, offsets)?.unwrap_or_default().into_keys();
        readers.insert(name, partitions.map(|partition| partition.topic).into_set());
    }
    Ok(readers)
}

/// The topics of these groups, which are no queues.
pub async fn other_groups(admin: &Admin, names: &[String]) -> Result<Readers, Failed> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut readers = Readers::new();
    for (name, offsets) in admin.committed_offsets(&names).await {
        let partitions = unless_deleted(&name, offsets)?.unwrap_or_default().into_keys();
        readers.insert(name, partitions.map(|partition| partition.topic).into_set());
    }
    // A member need not have committed anything.
    for (name, group) in admin.describe_groups_of_any_type(&names).await {
        let members = unless_deleted(&name, group)?.into_iter().flat_map(|group| group.members);
        readers.entry(name).or_default().extend(members.flat_map(|it| it.partitions).map(|it| it.topic));
    }
    Ok(readers)
}

fn unless_deleted<T>(group: &str, answer: Result<T, ClientError>) -> Result<Option<T>, Failed> {
    if_exists(answer).map_err(|error| Failed::new(format!("find the topics of group {group}"), error))
}
