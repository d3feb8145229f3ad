//! Lays a topology over the cluster's topics (Kafka's `InternalTopicManager`): the tasks, and the topics still to be created.
//!
//! A subtopology has a task for each partition of its largest input. Its changelog topics have as many partitions, and so have
//! the repartition topics that it writes, unless the application or a join sets their number.

use std::collections::BTreeMap;

use weir_protocol::messages::StrBytes;
use weir_protocol::messages::streams_group_heartbeat_request::{CopartitionGroup, Subtopology, TopicInfo};
use weir_protocol::ordered::Ordered;

use super::StreamsStatus;
use crate::group::record::Topology;

/// The most tasks of a group.
pub(crate) const MAX_TASKS: usize = 100_000;
/// The most topics that a status names.
const MAX_NAMED_TOPICS: usize = 3;

/// Numbers of partitions by topic, or of tasks by subtopology.
type Counts = BTreeMap<StrBytes, i32>;

/// The reason why a topology cannot run yet, with its details.
pub(crate) type Obstacle = (StreamsStatus, String);

/// A topology in one image of the metadata.
#[derive(Debug, Default)]
pub(crate) struct Layout {
    /// The number of tasks of each subtopology; empty while there is an obstacle.
    pub(crate) tasks: Counts,
    /// The internal topics with their numbers of partitions, as far as these are known.
    pub(crate) internal: Counts,
    /// The internal topics that do not exist, with their numbers of partitions.
    pub(crate) missing: Vec<TopicInfo>,
    pub(crate) obstacle: Option<Obstacle>,
}

impl Layout {
    /// `existing` gives the number of partitions of a topic in the cluster.
    pub(crate) fn new(topology: &Topology, existing: impl Fn(&str) -> Option<i32>) -> Self {
        Self::try_new(topology, existing).unwrap_or_else(|it| Self { obstacle: Some(it), ..Self::default() })
    }

    fn try_new(topology: &Topology, existing: impl Fn(&str) -> Option<i32>) -> Result<Self, Obstacle> {
        let subtopologies = topology.subtopologies();
        let sources = subtopologies.iter().flat_map(|it| &it.source_topics).map(|name| name.as_str());
        if let Some(names) = summary(sources.filter(|name| existing(name).is_none())) {
            return Err((StreamsStatus::MissingSourceTopics, format!("Source topics {names} are missing.")));
        }
        let of_source = |name: &str| existing(name).unwrap_or_default();
        let mut internal = repartition_counts(topology, of_source);
        for subtopology in subtopologies {
            for group in &subtopology.copartition_groups {
                copartition(subtopology, group, of_source, &mut internal)?;
            }
        }
        let mut tasks = Counts::new();
        for subtopology in subtopologies {
            let count = task_count(subtopology, of_source, &internal);
            tasks.insert(subtopology.subtopology_id.clone(), count);
            internal.extend(subtopology.state_changelog_topics.iter().map(|topic| (topic.name.0.clone(), count)));
        }
        if tasks.values().map(|count| *count as usize).sum::<usize>() > MAX_TASKS {
            return Err(mispartitioned(format!("The topology would have more than {MAX_TASKS} tasks.")));
        }
        let missing = missing_topics(subtopologies, &internal, existing)?;
        let obstacle = summary(missing.iter().map(|topic| topic.name.as_str()))
            .map(|names| (StreamsStatus::MissingInternalTopics, format!("Internal topics are missing: {names}")));
        Ok(Self { tasks: if obstacle.is_none() { tasks } else { Counts::new() }, internal, missing, obstacle })
    }
}

/// The number of partitions of each repartition topic before joins count; 0 if none follows from the topology.
pub(super) fn repartition_counts(topology: &Topology, of_source: impl Fn(&str) -> i32 + Copy) -> Counts {
    let topics = topology.subtopologies().iter().flat_map(|it| &it.repartition_source_topics);
    let mut counts = topics.map(|topic| (topic.name.0.clone(), topic.partitions)).into_map();
    let derived = counts.iter().filter(|(_, count)| **count == 0).map(|it| it.0.clone()).into_set();
    // Counts only grow, and each round carries the largest at least one subtopology further.
    let mut has_grown = true;
    while std::mem::take(&mut has_grown) {
        for subtopology in topology.subtopologies() {
            let tasks = task_count(subtopology, of_source, &counts);
            for sink in subtopology.repartition_sink_topics.iter().filter(|sink| derived.contains(&sink.0)) {
                if let Some(count) = counts.get_mut(&sink.0).filter(|count| **count < tasks) {
                    (*count, has_grown) = (tasks, true);
                }
            }
        }
    }
    counts
}

fn task_count(subtopology: &Subtopology, of_source: impl Fn(&str) -> i32, internal: &Counts) -> i32 {
    let repartitions = subtopology.repartition_source_topics.iter().filter_map(|it| internal.get(&it.name.0).copied());
    subtopology.source_topics.iter().map(|name| of_source(name)).chain(repartitions).max().unwrap_or_default()
}

/// Gives the topics of a join the same number of partitions: that of its source topics, or else a fixed one, or else the largest.
fn copartition(
    subtopology: &Subtopology,
    group: &CopartitionGroup,
    of_source: impl Fn(&str) -> i32,
    internal: &mut Counts,
) -> Result<(), Obstacle> {
    let sources = group.source_topics.iter().filter_map(|place| subtopology.source_topics.get(*place as usize));
    let places = group.repartition_source_topics.iter();
    let repartitions = places.filter_map(|place| subtopology.repartition_source_topics.get(*place as usize));
    let fixed = repartitions.clone().filter(|topic| topic.partitions != 0);
    let mut given = sources.map(|name| (name.as_str(), of_source(name))).into_map();
    if given.is_empty() {
        given.extend(fixed.clone().map(|topic| (topic.name.as_str(), topic.partitions)));
    }
    let largest = || repartitions.clone().filter_map(|topic| internal.get(&topic.name.0)).max();
    let Some(count) = given.values().next().or_else(largest).copied() else { return Ok(()) };
    if given.values().any(|other| *other != count) {
        let all = given.iter().map(|(name, count)| format!("{name}={count}")).collect::<Vec<_>>().join(", ");
        return Err(mispartitioned(format!("Following topics do not have the same number of partitions: [{{{all}}}]")));
    }
    if let Some(topic) = fixed.into_iter().find(|topic| topic.partitions != count) {
        return Err(mispartitioned(format!(
            "Number of partitions [{}] of repartition topic [{}] doesn't match number of partitions [{count}] of the source topic.",
            topic.partitions,
            topic.name.as_str()
        )));
    }
    internal.extend(repartitions.map(|topic| (topic.name.0.clone(), count)));
    Ok(())
}

fn missing_topics(
    subtopologies: &[Subtopology],
    internal: &Counts,
    existing: impl Fn(&str) -> Option<i32>,
) -> Result<Vec<TopicInfo>, Obstacle> {
    let mut missing = BTreeMap::new();
    for topic in
        subtopologies.iter().flat_map(|it| it.repartition_source_topics.iter().chain(&it.state_changelog_topics))
    {
        let (name, expected) = (topic.name.as_str(), internal[&topic.name.0]);
        match existing(name) {
            None => _ = missing.insert(name, topic.clone().with_partitions(expected)),
            Some(found) if found == expected => {}
            Some(found) => {
                return Err(mispartitioned(format!(
                    "Existing topic {name} has different number of partitions: expected {expected}, found {found}"
                )));
            }
        }
    }
    Ok(missing.into_values().collect())
}

fn mispartitioned(detail: String) -> Obstacle {
    (StreamsStatus::IncorrectlyPartitionedTopics, detail)
}

/// The first few of the names; `None` without any.
fn summary<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let names = names.into_set();
    let first = names.iter().copied().take(MAX_NAMED_TOPICS).collect::<Vec<_>>().join(", ");
    match names.len() {
        0 => None,
        1..=MAX_NAMED_TOPICS => Some(first),
        all => Some(format!("{first} and {} additional topics", all - MAX_NAMED_TOPICS)),
    }
}
