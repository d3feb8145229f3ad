//! Adds replicas to internal topics when more brokers have joined.
//!
//! An internal topic is created when a client first needs it. If there are fewer brokers than the configured replicas,
//! it gets one replica for each broker, so that a single node works at once. When more brokers have joined, replicas
//! are added, so that a cluster of three is safe. They go first to the zones with the fewest replicas of the partition,
//! then to the brokers with the fewest of the topic; the preferred leaders are spread at the same time. Kafka refuses
//! to create the topic before there are enough brokers, and never adds replicas later.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::own_topics::USAGE_TOPIC;

use super::PartitionReassignment;
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration, Topic};

/// The topic of schema registries, and the key by which Weir's own marks it. With the mark, it grows as the usage topic does.
const REGISTRY_MARK: (&str, &str) = ("_schemas", "schema.registry.format");

/// Returns the moves that give partitions the number of replicas `wanted` for their topic, or as many as the brokers
/// allow. At most `in_progress` partitions of internal topics move at a time, including those that already do.
pub fn internal_replication_raises(
    image: &MetadataImage,
    wanted: &BTreeMap<Arc<str>, i16>,
    in_progress: usize,
) -> Vec<PartitionReassignment> {
    let brokers: Vec<_> = image.brokers().map(|broker| &**broker).filter(|it| image.takes_replicas(it.id)).collect();
    let (schemas, mark) = REGISTRY_MARK;
    let is_marked = image.topic_configs(schemas).is_some_and(|configs| configs.contains_key(mark));
    let of_registry = wanted.get(USAGE_TOPIC).filter(|_| is_marked).map(|count| (schemas, count));
    let wanted = wanted.iter().map(|(name, count)| (&**name, count)).chain(of_registry);
    let topics = || wanted.clone().filter_map(|(name, count)| Some((image.topic_by_name(name)?, *count)));
    let moving = topics().flat_map(|(topic, _)| topic.partitions()).filter(|(_, it)| it.is_reassigning()).count();
    let mut room = in_progress.saturating_sub(moving);
    let mut raises = Vec::new();
    for (topic, count) in topics() {
        let count = usize::try_from(count).unwrap_or(0).min(brokers.len());
        let mut spread = Spread::of(topic);
        for (index, partition) in topic.partitions() {
            if room == 0 {
                return raises;
            }
            if partition.replicas.len() >= count || partition.is_reassigning() || !partition.has_leader() {
                continue;
            }
            room -= 1;
            let replicas = spread.raise(image, &brokers, partition, count);
            raises.push(reassignment(topic, index, replicas));
        }
    }
    raises
}

fn reassignment(topic: &Topic, index: PartitionIndex, replicas: Vec<BrokerId>) -> PartitionReassignment {
    let partition = TopicPartition::new(topic.name.clone(), index);
    PartitionReassignment { partition, replicas: Some(replicas) }
}

/// Number of replicas, and of preferred leaders, that each broker has of one topic.
struct Spread {
    replicas: BTreeMap<BrokerId, usize>,
    preferred: BTreeMap<BrokerId, usize>,
}

impl Spread {
    fn of(topic: &Topic) -> Self {
        let mut spread = Self { replicas: BTreeMap::new(), preferred: BTreeMap::new() };
        for (_, partition) in topic.partitions() {
            *spread.preferred.entry(partition.preferred_leader()).or_default() += 1;
            for replica in &partition.replicas {
                *spread.replicas.entry(*replica).or_default() += 1;
            }
        }
        spread
    }

    fn raise(
        &mut self,
        image: &MetadataImage,
        brokers: &[&BrokerRegistration],
        partition: &PartitionRegistration,
        count: usize,
    ) -> Vec<BrokerId> {
        let mut replicas = partition.replicas.to_vec();
        while replicas.len() < count {
            let rack_of = |id: BrokerId| image.broker(id).and_then(|broker| broker.rack.clone());
            let in_zone = |rack: &Option<Arc<str>>| replicas.iter().filter(|id| rack_of(**id) == *rack).count();
            let candidates = brokers.iter().filter(|broker| !replicas.contains(&broker.id));
            let key = |broker: &&&BrokerRegistration| (in_zone(&broker.rack), self.has(broker.id), broker.id);
            let Some(next) = candidates.min_by_key(key).map(|broker| broker.id) else { break };
            *self.replicas.entry(next).or_default() += 1;
            replicas.push(next);
        }
        let before = partition.preferred_leader();
        let prefers = |id: &BrokerId| self.preferred.get(id).copied().unwrap_or(0) - usize::from(*id == before);
        let first = replicas.iter().enumerate().min_by_key(|(place, id)| (prefers(id), *place));
        if let Some((place, &id)) = first {
            *self.preferred.entry(before).or_default() -= 1;
            *self.preferred.entry(id).or_default() += 1;
            replicas[..=place].rotate_right(1);
        }
        replicas
    }

    fn has(&self, broker: BrokerId) -> usize {
        self.replicas.get(&broker).copied().unwrap_or(0)
    }
}
