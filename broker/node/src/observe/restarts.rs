//! What an orchestrator must know to restart one node at a time: whether this node has caught up since its start, and
//! whether the cluster can spare it now. Both follow from this node's metadata, except that dedicated controllers are asked.
//!
//! Neither answer asks for something that waiting cannot bring, such as a leader for a partition that has lost all its
//! replicas, or a second replica for a topic that has one. The outage of such a topic is reported separately.

use std::sync::Arc;

use weir_broker::cluster::administration::Administration;
use weir_config::in_metadata::min_insync_replicas;
use weir_protocol::ids::BrokerId;

/// The most topics that [`outage_of_stop`] names.
const MAX_NAMED_TOPICS: usize = 10;
/// The smallest quorum that keeps its majority without one voter.
const MIN_VOTERS_TO_SPARE_ONE: usize = 3;

/// What the node has yet to catch up with, in words. A replica that a move adds does not count: no write depends on it.
pub(crate) fn backlog(node: &Administration) -> Option<String> {
    let entries = node.controller.describe_quorum().lag_entries;
    if entries > 0 {
        return Some(format!("entries of the metadata log that are not applied yet: {entries}"));
    }
    let (id, image) = (node.id(), node.image());
    let partitions = image.topics().flat_map(|topic| topic.partitions()).map(|(_, partition)| partition);
    let behind = partitions
        .filter(|it| it.has_leader() && it.replicas.contains(&id) && !it.adding_replicas().contains(&id))
        .filter(|it| !it.isr.contains(&id))
        .count();
    (behind > 0).then(|| format!("replicas that are not in sync yet: {behind}"))
}

/// The harm that a stop of this node would do now, and would not do once the other nodes are back.
pub(crate) async fn harm_of_stop(node: Arc<Administration>) -> Option<String> {
    // Without a quorum the metadata are old, and there is no majority left to save.
    if node.controller.without_quorum_for().is_some() {
        return None;
    }
    let (id, image) = (node.id(), node.image());
    if is_needed_to_vote(&node).await {
        return Some("the quorum would lose its majority".to_owned());
    }
    image.topics().find_map(|topic| {
        let least = min_insync_replicas(id, &node.settings, &image, &topic.name);
        let (index, _) = topic.partitions().find(|(_, it)| is_needed(id, &it.isr, it.replication_factor(), least))?;
        Some(format!("partition {}-{} would have fewer replicas in sync than min.insync.replicas", topic.name, index.0))
    })
}

/// Names the topics, or else the quorum, that cannot spare this node even while all the other nodes run.
pub(crate) fn outage_of_stop(node: &Administration) -> Option<String> {
    outage_of_topics(node).or_else(|| {
        let voters: Vec<_> = node.controller.describe_quorum().voters().map(|voter| voter.id.node_id).collect();
        (voters.contains(&node.id()) && voters.len() < MIN_VOTERS_TO_SPARE_ONE)
            .then(|| "the quorum has no voter to spare, so the cluster will have no active controller".to_owned())
    })
}

fn outage_of_topics(node: &Administration) -> Option<String> {
    let id = node.id();
    let image = node.image();
    let affected = image.topics().filter(|topic| {
        let least = min_insync_replicas(id, &node.settings, &image, &topic.name);
        topic.partitions().any(|(_, it)| it.isr.contains(&id) && it.replication_factor() <= least)
    });
    let mut names: Vec<&str> = affected.map(|topic| &*topic.name).collect();
    if names.is_empty() {
        return None;
    }
    names.sort_unstable();
    let others = match names.len().saturating_sub(MAX_NAMED_TOPICS) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    names.truncate(MAX_NAMED_TOPICS);
    Some(format!(
        "these topics have no replica to spare, so their partitions here will be offline or reject acks=all: {}{others}",
        names.join(", ")
    ))
}

/// Whether this node is a voter without which the voters that are present would be no majority.
async fn is_needed_to_vote(node: &Administration) -> bool {
    let voters: Vec<_> = node.controller.describe_quorum().voters().cloned().collect();
    if !voters.iter().any(|voter| voter.id.node_id == node.id()) {
        return false;
    }
    let mut present = Vec::new();
    for voter in &voters {
        let id = voter.id.node_id;
        let is_active_broker = node.image().broker(id).map(|broker| broker.is_active());
        let is_present = match is_active_broker {
            Some(is_active) => is_active,
            // The metadata say nothing about a voter that is no broker.
            None => id == node.id() || node.controller_client.is_present(voter).await,
        };
        if is_present {
            present.push(id);
        }
    }
    is_needed(node.id(), &present, voters.len(), voters.len() / 2 + 1)
}

/// Whether a group of `size` members, of which `least` must be present, needs `id` only because others are away.
fn is_needed(id: BrokerId, present: &[BrokerId], size: usize, least: usize) -> bool {
    present.contains(&id) && present.len() <= least && least < size
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needs_first(present: &[i32], size: usize, least: usize) -> bool {
        let present: Vec<_> = present.iter().copied().map(BrokerId).collect();
        is_needed(BrokerId(1), &present, size, least)
    }

    #[test]
    fn a_member_is_needed_while_the_others_are_too_few() {
        assert!(needs_first(&[1, 2], 3, 2));
        assert!(needs_first(&[1], 3, 2));
        assert!(!needs_first(&[1, 2, 3], 3, 2));
        assert!(!needs_first(&[2, 3], 3, 2));
    }

    #[test]
    fn a_group_that_can_never_spare_a_member_holds_up_no_stop() {
        assert!(!needs_first(&[1], 1, 1));
        assert!(!needs_first(&[1, 2], 2, 2));
    }
}
