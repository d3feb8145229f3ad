//! ElectLeaders: an operator requests the preferred leader, or any leader at all (KIP-183, KIP-460).
//!
//! Counterpart of Kafka's `ReplicationControlManager.electLeaders`.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use super::election::{self, Election, ElectionRules, ElectionRulesByTopic, Target};
use super::report_logs::{LeaderlessPartition, Report, ReportsByPartition, awaits_reports, by_partition};
use super::{ApiError, Context, Decision, lost_directories};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::record::{MetadataRecord, PartitionChangeRecord};

/// Elects leaders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectLeadersRequest {
    /// The kind of leader to elect.
    pub election_type: ElectionType,
    /// The partitions; `None` for all.
    pub partitions: Option<Vec<TopicPartition>>,
    /// Reports on the logs of partitions without a replica that is known to be complete; the controller adds them.
    #[serde(default)]
    pub reports: Vec<Report>,
}

impl ElectLeadersRequest {
    /// Requests leaders for these partitions, or for every partition that needs one.
    pub fn new(election_type: ElectionType, partitions: Option<Vec<TopicPartition>>) -> Self {
        Self { election_type, partitions, reports: Vec::new() }
    }
}

/// The kind of leader to elect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ElectionType {
    /// The preferred leader: the first of the replicas.
    Preferred,
    /// Any live replica, even if records that only others have are lost.
    Unclean,
}

impl ElectionType {
    /// The type with this number in requests.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(Self::Preferred),
            1 => Some(Self::Unclean),
            _ => None,
        }
    }
}

/// The result for each partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectLeadersResponse {
    /// The partitions in the order of the request; if it named none, those that needed an election.
    pub partitions: Vec<PartitionElectionResult>,
}

/// The result for one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionElectionResult {
    /// The partition.
    pub partition: TopicPartition,
    /// An error if no leader was elected.
    pub outcome: Result<(), ApiError>,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &ElectLeadersRequest,
    context: &mut Context<'_>,
) -> Decision<ElectLeadersResponse> {
    let mut records = Vec::new();
    let mut partitions = Vec::new();
    let reports = by_partition(&request.reports);
    let mut rules = ElectionRulesByTopic::new(image, context.of_elections());
    let mut elect_one = |topic: &Arc<str>, index: PartitionIndex| {
        let elected = elect(image, topic, index, request, &reports, &mut rules);
        let outcome = elected.map(|change| records.push(MetadataRecord::from(change)));
        PartitionElectionResult { partition: TopicPartition { topic: topic.clone(), partition: index }, outcome }
    };
    match &request.partitions {
        Some(named) => {
            // A partition named twice is elected once: a second election would find the leader in place.
            let mut seen = std::collections::BTreeSet::new();
            for partition in named.iter().filter(|partition| seen.insert(*partition)) {
                partitions.push(elect_one(&partition.topic, partition.partition));
            }
        }
        None => {
            let all = image.topics().flat_map(|topic| topic.partitions().map(move |(index, _)| (&topic.name, index)));
            let results = all.map(|(topic, index)| elect_one(topic, index));
            partitions.extend(results.filter(|result| !is_not_needed(&result.outcome)));
        }
    }
    Decision { records, response: ElectLeadersResponse { partitions } }
}

fn is_not_needed(outcome: &Result<(), ApiError>) -> bool {
    outcome.as_ref().is_err_and(|error| error.code == ErrorCode::ElectionNotNeeded)
}

fn elect(
    image: &MetadataImage,
    topic: &str,
    index: PartitionIndex,
    request: &ElectLeadersRequest,
    reports: &ReportsByPartition<'_>,
    rules: &mut ElectionRulesByTopic<'_>,
) -> Result<PartitionChangeRecord, ApiError> {
    let unknown = |what: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, what);
    let registered = image.topic_by_name(topic).ok_or_else(|| unknown(format!("No such topic as {topic}")))?;
    let partition = registered.partition(index);
    let partition = partition.ok_or_else(|| unknown(format!("No such partition as {topic}-{index}")))?;
    let acceptable = |id: BrokerId| election::is_acceptable_leader(image, partition, id);
    let (settled, election, unavailable) = match request.election_type {
        ElectionType::Preferred => (
            partition.leader == partition.preferred_leader(),
            Election::Preferred,
            ErrorCode::PreferredLeaderNotAvailable,
        ),
        // A leader that stopped with its logs intact stays the leader, but does not serve requests.
        ElectionType::Unclean => (
            acceptable(partition.leader),
            unclean_election(image, partition, reports.get(&(registered.id, index))),
            ErrorCode::EligibleLeadersNotAvailable,
        ),
    };
    if settled {
        return Err(ErrorCode::ElectionNotNeeded.into());
    }
    // A disk that seems lost may only be missing for now. Its replicas are therefore given up only for partitions that
    // the request names, never for all at once.
    let given_up = match (request.election_type, &request.partitions) {
        (ElectionType::Unclean, Some(_)) => lost_directories::give_up_lost_logs(image, partition),
        _ => None,
    };
    let partition = given_up.as_ref().unwrap_or(partition);
    let acceptable = |id: BrokerId| election::is_acceptable_leader(image, partition, id);
    let id = (registered.id, index);
    // So are the replicas that the balancer is replacing: the election of its unfinished copy would delete them.
    let spares = request.partitions.is_none() && partition.is_reassigning() && image.balancer_moves().contains(&id);
    let acceptable = |id: BrokerId| acceptable(id) && !(spares && partition.adding_replicas().contains(&id));
    let rules = ElectionRules { election, ..rules.of(registered) };
    let change = election::partition_change(partition, id, Target::unchanged(partition), rules, &acceptable);
    let mut change = change.filter(|change| change.leader != Some(BrokerId::NONE)).ok_or(unavailable)?;
    if given_up.is_some() && change.directories.is_none() {
        change.directories = Some(partition.directories.to_vec());
    }
    Ok(change)
}

/// Returns the election for an operator's request: it gives up the records of absent replicas, but prefers the longest
/// log among the others.
fn unclean_election(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    reports: Option<&Vec<&Report>>,
) -> Election {
    let reports = reports.filter(|_| awaits_reports(partition)).into_iter().flatten().copied();
    LeaderlessPartition::new(image, partition, reports).longest().map_or(Election::Unclean, Election::Appointed)
}
