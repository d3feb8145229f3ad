//! Rebalance and Unpin (Weir's own): the balancer's moves, and the pins that keep it from an operator's partitions.
//!
//! The balancer plans on an older image. Each of its moves is checked again here, so an operator's request wins every race.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use weir_private::balancer::Unpin;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::alter_partition_reassignments::{cancel, start_target};
use super::election::{self, ElectionRulesByTopic, Target};
use super::{ApiError, Context, Decision, PartitionReassignment, config_effects};
use crate::balance::PlannedMove;
use crate::image::{MetadataImage, PartitionRegistration, Topic};
use crate::record::MetadataRecord;

/// Starts and cancels moves of the balancer. Only the active controller itself makes this request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebalanceRequest {
    /// The moves to start. Each adds at most one replica.
    pub moves: Vec<PlannedMove>,
    /// The moves to cancel.
    pub cancelled: Vec<TopicPartition>,
    /// The moves that have ended, and are no longer the balancer's.
    pub ended: Vec<(TopicId, PartitionIndex)>,
}

/// Returns the partitions whose move was started or cancelled. The others have changed since the plan was made.
pub(super) fn rebalance(
    image: &MetadataImage,
    request: &RebalanceRequest,
    context: &mut Context<'_>,
) -> Decision<Vec<TopicPartition>> {
    let pins = image.pins();
    let mut own = image.balancer_moves();
    let mut emptied = image.emptied_brokers();
    own.retain(|key| !request.ended.contains(key));
    let mut rules = ElectionRulesByTopic::new(image, context.of_elections());
    let mut decision = Decision::unchanged(Vec::new());
    let mut change = |name: &TopicPartition, topic: &Topic, partition: &PartitionRegistration, target: Target| {
        let acceptable = |id: BrokerId| election::is_acceptable_leader(image, partition, id);
        let key = (topic.id, name.partition);
        let record = election::partition_change(partition, key, target, rules.of(topic), &acceptable);
        decision.records.extend(record.map(MetadataRecord::from));
        decision.response.push(name.clone());
    };
    for name in &request.cancelled {
        if let Some((topic, partition)) = find(image, name)
            && can_cancel(partition)
            && let Ok((target, _)) = cancel(image, topic, name.partition, partition, context)
            && own.remove(&(topic.id, name.partition))
        {
            change(name, topic, partition, target);
        }
    }
    for planned in &request.moves {
        let Some((topic, partition)) = find(image, &planned.partition) else { continue };
        let key = (topic.id, planned.partition.partition);
        let is_allowed = !pins.contains(&key) || only_rebuilds(image, planned);
        if is_allowed && is_current(image, partition, planned) && own.insert(key) {
            change(&planned.partition, topic, partition, start_target(image, partition, &planned.to));
            emptied.retain(|id| !planned.from.contains(id));
        }
    }
    decision.records.extend(config_effects::of_reassignments(image, &decision.records, context));
    decision.records.extend(image.record_of_moves(&own));
    decision.records.extend(image.record_of_emptied(&emptied));
    decision
}

/// Whether cancelling a move keeps every replica that is in sync, and needs no unclean election.
pub(crate) fn can_cancel(partition: &PartitionRegistration) -> bool {
    !partition.isr.is_empty() && !partition.isr.iter().any(|id| partition.adding_replicas().contains(id))
}

/// The replicas before a move of the balancer: the removed replica gets the place of the added one again.
pub fn former_replicas(partition: &PartitionRegistration) -> Vec<BrokerId> {
    let mut removed = partition.removing_replicas().iter();
    let wanted = partition.replicas.iter().filter(|id| !partition.removing_replicas().contains(id));
    wanted
        .filter_map(|id| if partition.adding_replicas().contains(id) { removed.next() } else { Some(id) })
        .copied()
        .collect()
}

/// Drops the balancer's unfinished copy from a move that replaces the balancer's, and does not want that copy. It would
/// otherwise count as an old replica, which a cancellation keeps.
pub(super) fn without_unwanted_copy(partition: &PartitionRegistration, mut target: Target) -> Target {
    let is_copy = |id: &mut BrokerId| partition.adding_replicas().contains(id) && can_cancel(partition);
    for unwanted in target.removing.extract_if(.., is_copy) {
        target.replicas.retain(|id| *id != unwanted);
    }
    target
}

fn is_current(image: &MetadataImage, partition: &PartitionRegistration, planned: &PlannedMove) -> bool {
    image.is_active(partition.leader)
        && !partition.is_reassigning()
        && *partition.replicas == *planned.from
        && planned.added().all(|id| image.takes_replicas(id))
}

/// Whether every broker in service keeps its place among the replicas.
fn only_rebuilds(image: &MetadataImage, planned: &PlannedMove) -> bool {
    planned.from.iter().zip(&planned.to).all(|(from, to)| from == to || !image.is_active(*from))
}

/// The notes after another actor has reassigned these partitions: none is the balancer's move any more. They are pinned,
/// unless Weir's planner has chosen their replicas.
pub(super) fn taken_over(
    image: &MetadataImage,
    moves: &[&PartitionReassignment],
    is_planned: bool,
) -> Vec<MetadataRecord> {
    let keys =
        moves.iter().filter_map(|it| Some((image.topic_id(&it.partition.topic)?, it.partition.partition))).into_set();
    let mut records = if is_planned { Vec::new() } else { image.records_of_pins(&(&image.pins() | &keys)) };
    records.extend(image.record_of_moves(&(&image.balancer_moves() - &keys)));
    records.extend(image.record_of_emptied(&emptied_after(image, moves, is_planned)));
    records
}

/// The emptied brokers once these moves have ended. The planner means to empty only a broker that is down: the drain of any
/// other broker cordons it.
fn emptied_after(image: &MetadataImage, moves: &[&PartitionReassignment], is_planned: bool) -> BTreeSet<BrokerId> {
    let wanted = moves.iter().filter_map(|it| Some((&it.partition, it.replicas.as_deref()?))).into_map();
    let holders = wanted.keys().filter_map(|name| find(image, name)).flat_map(|(_, it)| {
        it.replicas.iter().filter(|id| !it.adding_replicas().contains(id)).filter_map(|id| image.broker(*id))
    });
    let mut emptied = image.emptied_brokers();
    emptied.extend(holders.filter(|it| !it.is_cordoned() && (!is_planned || !it.is_active())).map(|it| it.id));
    for topic in image.topics() {
        for (index, partition) in topic.partitions() {
            if emptied.is_empty() {
                return emptied;
            }
            match wanted.get(&TopicPartition::new(topic.name.clone(), index)) {
                Some(replicas) => emptied.retain(|id| !replicas.contains(id)),
                None => {
                    emptied.retain(|id| !partition.replicas.contains(id) || partition.removing_replicas().contains(id))
                }
            }
        }
    }
    emptied
}

/// Returns the number of removed pins.
pub(super) fn unpin(
    image: &MetadataImage,
    request: &Unpin,
    _context: &mut Context<'_>,
) -> Decision<Result<usize, ApiError>> {
    let mut pins = image.pins();
    let before = pins.len();
    if request.partitions.is_none() {
        pins.clear();
    }
    for name in request.partitions.iter().flatten() {
        let Some((topic, _)) = find(image, name) else {
            let message = format!("there is no partition {name}");
            return Decision::unchanged(Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message)));
        };
        pins.remove(&(topic.id, name.partition));
    }
    Decision { records: image.records_of_pins(&pins), response: Ok(before - pins.len()) }
}

fn find<'a>(image: &'a MetadataImage, name: &TopicPartition) -> Option<(&'a Topic, &'a PartitionRegistration)> {
    let topic = image.topic_by_name(&name.topic)?;
    Some((topic, topic.partition(name.partition)?))
}
