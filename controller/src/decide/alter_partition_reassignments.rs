//! AlterPartitionReassignments: an operator moves partitions to other replicas, or cancels such a move (KIP-455,
//! KIP-860).
//!
//! ```text
//! replicas 1 2 3            asked: 1 2 4        replicas 1 2 4 3, adding 4, removing 3
//! replicas 1 2 4 3, 4 joins the ISR             replicas 1 2 4: the leader's own AlterPartition ends the move
//! replicas 1 2 4 3          cancelled           replicas 1 2 3
//! ```
//!
//! Counterpart of Kafka's `ReplicationControlManager.alterPartitionReassignments`. A move that replaces an earlier one
//! keeps waiting for the replicas that the earlier one added, if it wants them too. (Kafka forgets which replicas were
//! added, or waits for replicas that are no longer wanted.)

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use super::catalog::unclean_election_enabled;
use super::election::{self, Election, ElectionRules, ElectionRulesByTopic, Target};
use super::placement::default_directory;
use super::{ApiError, Context, Decision, balancer, config_effects, manual_assignment};
use crate::image::{DIRECTORY_UNASSIGNED, MetadataImage, PartitionRegistration, Topic};
use crate::record::{MetadataRecord, PartitionChangeRecord};

/// Moves partitions to other replicas, or cancels moves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterPartitionReassignmentsRequest {
    /// The partitions.
    pub partitions: Vec<PartitionReassignment>,
    /// Whether the number of a partition's replicas may change (KIP-860).
    pub allow_replication_factor_change: bool,
    /// Whether Weir's planner has chosen the replicas. Otherwise the partitions are pinned against the balancer.
    #[serde(default)]
    pub is_planned: bool,
}

/// The replicas that one partition should have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionReassignment {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas, the preferred leader first; `None` cancels the move under way.
    pub replicas: Option<Vec<BrokerId>>,
}

/// The result for each partition, in the order of the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterPartitionReassignmentsResponse {
    /// The partitions.
    pub partitions: Vec<PartitionReassignmentResult>,
}

/// The result for one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionReassignmentResult {
    /// The partition.
    pub partition: TopicPartition,
    /// An error if the partition was not changed.
    pub outcome: Result<(), ApiError>,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &AlterPartitionReassignmentsRequest,
    context: &mut Context<'_>,
) -> Decision<AlterPartitionReassignmentsResponse> {
    let mut records = Vec::new();
    let mut seen = BTreeSet::new();
    let mut rules = ElectionRulesByTopic::new(image, context.of_elections());
    let may_resize = request.allow_replication_factor_change;
    let results = request.partitions.iter().map(|asked| {
        let outcome = if seen.insert(&asked.partition) {
            reassign(image, asked, may_resize, &mut rules, context)
        } else {
            Err(ApiError::new(ErrorCode::InvalidRequest, format!("{} is named twice.", asked.partition)))
        };
        let outcome = outcome.map(|change| records.extend(change.map(MetadataRecord::from)));
        PartitionReassignmentResult { partition: asked.partition.clone(), outcome }
    });
    let response = AlterPartitionReassignmentsResponse { partitions: results.collect() };
    records.extend(config_effects::of_reassignments(image, &records, context));
    let accepted = request.partitions.iter().zip(&response.partitions).filter(|(_, result)| result.outcome.is_ok());
    let accepted: Vec<_> = accepted.map(|(asked, _)| asked).collect();
    records.extend(balancer::taken_over(image, &accepted, request.is_planned));
    Decision { records, response }
}

fn reassign(
    image: &MetadataImage,
    asked: &PartitionReassignment,
    may_resize: bool,
    rules: &mut ElectionRulesByTopic<'_>,
    context: &Context<'_>,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    let TopicPartition { topic: name, partition: index } = &asked.partition;
    let unknown = |message: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let topic = image.topic_by_name(name);
    let topic = topic.ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let partition = topic.partition(*index);
    let partition = partition.ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
    let (target, election) = match &asked.replicas {
        None => cancel(image, topic, *index, partition, context)?,
        Some(replicas) => {
            manual_assignment::check(image, replicas, None)?;
            check_size(partition, replicas.len(), may_resize)?;
            let mut target = start_target(image, partition, replicas);
            if partition.is_reassigning() && image.balancer_moves().contains(&(topic.id, *index)) {
                target = balancer::without_unwanted_copy(partition, target);
            }
            (target, Election::Online)
        }
    };
    let acceptable = |id: BrokerId| election::is_acceptable_leader(image, partition, id);
    let rules = ElectionRules { election, ..rules.of(topic) };
    Ok(election::partition_change(partition, (topic.id, *index), target, rules, &acceptable))
}

/// Returns the state at the start of a move: the partition has the old and the new replicas until the new ones are in
/// sync.
pub(super) fn start_target(image: &MetadataImage, partition: &PartitionRegistration, wanted: &[BrokerId]) -> Target {
    let is_original = |id: &BrokerId| partition.replicas.contains(id) && !partition.adding_replicas().contains(id);
    let mut removing = without(&partition.replicas, wanted);
    let mut adding: Vec<_> = wanted.iter().copied().filter(|id| !is_original(id)).collect();
    removing.sort_unstable();
    adding.sort_unstable();
    let joining = adding.iter().filter(|id| !partition.replicas.contains(id));
    // A broker that is away may still have a log of an earlier replica. Without a directory, it does not continue that
    // log where it must not.
    let directory_of = |id: BrokerId| match image.broker(id) {
        Some(broker) if broker.fenced => DIRECTORY_UNASSIGNED,
        _ => default_directory(image, id),
    };
    Target {
        replicas: wanted.iter().chain(&removing).copied().collect(),
        directories: joining.map(|id| (*id, directory_of(*id))).collect(),
        removing,
        adding,
        ..Target::unchanged(partition)
    }
}

/// Returns the state before a move, in order to cancel it. If none of the old replicas is in sync, the first of them
/// leads without the records it missed, provided that unclean elections are allowed.
pub(super) fn cancel(
    image: &MetadataImage,
    topic: &Topic,
    index: PartitionIndex,
    partition: &PartitionRegistration,
    context: &Context<'_>,
) -> Result<(Target, Election), ApiError> {
    if !partition.is_reassigning() {
        return Err(ApiError::bare(ErrorCode::NoReassignmentInProgress));
    }
    let refuse = |message: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    let replicas = if image.balancer_moves().contains(&(topic.id, index)) {
        balancer::former_replicas(partition)
    } else {
        without(&partition.replicas, partition.adding_replicas())
    };
    let mut isr = without(&partition.isr, partition.adding_replicas());
    let Some(first) = replicas.first() else {
        return refuse("Invalid replica assignment: addingReplicas contains all replicas.".to_owned());
    };
    let mut election = Election::Online;
    if isr.is_empty() {
        if !unclean_election_enabled(image, &topic.name, context.catalog) {
            return refuse(format!(
                "Unable to revert partition assignment for {}:{index} because it would require an unclean leader election.",
                topic.name
            ));
        }
        isr.push(*first);
        election = Election::Unclean;
    }
    let target = Target { isr, replicas, removing: Vec::new(), adding: Vec::new(), ..Target::unchanged(partition) };
    Ok((target, election))
}

fn check_size(partition: &PartitionRegistration, wanted: usize, may_resize: bool) -> Result<(), ApiError> {
    let present = partition.target_replication_factor();
    if may_resize || present == wanted {
        return Ok(());
    }
    let message = format!("The replication factor is changed from {present} to {wanted}");
    Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message))
}

fn without(ids: &[BrokerId], removed: &[BrokerId]) -> Vec<BrokerId> {
    ids.iter().copied().filter(|id| !removed.contains(id)).collect()
}
