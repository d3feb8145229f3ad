//! What the metadata say about brokers and replicas, in the form that the decisions of scaling use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, TopicPartition};

use super::{Fleet, Policy, Stage};
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration};

/// The cluster at one moment.
pub(super) struct Census<'a> {
    pub(super) now_ms: i64,
    pub(super) image: &'a MetadataImage,
    pub(super) policy: &'a Policy,
    pub(super) fleet: Fleet,
    pub(super) replicas: &'a Replicas,
    pub(super) absences: &'a Absences,
}

/// Figures that need a walk over all partitions.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// The number of replicas on each broker that has any.
    pub(super) by_broker: BTreeMap<BrokerId, usize>,
    /// The most replicas that a partition has, and its topic.
    pub(super) widest: (usize, Arc<str>),
    /// The most zones that the replicas of a partition are in, and its topic.
    pub(super) most_zones: (usize, Arc<str>),
    /// Partitions that are being moved.
    pub(super) moving: BTreeSet<TopicPartition>,
    /// A partition without a leader, or with a replica out of sync that is neither added nor removed.
    pub(super) ailing: Option<TopicPartition>,
}

/// Since when each broker that is registered or added has been out of service.
#[derive(Debug, Default)]
pub(super) struct Absences(BTreeMap<BrokerId, i64>);

impl Replicas {
    pub(super) fn of(image: &MetadataImage) -> Self {
        let mut found = Self::default();
        for topic in image.topics() {
            for (index, partition) in topic.partitions() {
                for id in &partition.replicas {
                    *found.by_broker.entry(*id).or_default() += 1;
                }
                let (replicas, zones) = (partition.target_replication_factor(), zones_of(image, partition));
                for (most, count) in [(&mut found.widest, replicas), (&mut found.most_zones, zones)] {
                    if count > most.0 {
                        *most = (count, topic.name.clone());
                    }
                }
                let name = || TopicPartition::new(topic.name.clone(), index);
                if partition.is_reassigning() {
                    found.moving.insert(name());
                } else if !partition.has_leader() || partition.isr.len() < partition.replicas.len() {
                    found.ailing.get_or_insert_with(name);
                }
            }
        }
        found
    }

    pub(super) fn on(&self, broker: BrokerId) -> usize {
        self.by_broker.get(&broker).copied().unwrap_or(0)
    }

    pub(super) fn total(&self) -> usize {
        self.by_broker.values().sum()
    }
}

/// The number of zones that a partition is in once its move has ended.
fn zones_of(image: &MetadataImage, partition: &PartitionRegistration) -> usize {
    let staying = partition.replicas.iter().filter(|id| !partition.removing_replicas().contains(id));
    let zones = staying.filter_map(|id| image.broker(*id)?.rack.as_ref());
    zones.clone().enumerate().filter(|(place, zone)| !zones.clone().take(*place).any(|it| it == *zone)).count()
}

impl Absences {
    pub(super) fn update(&mut self, now_ms: i64, image: &MetadataImage, fleet: &Fleet) {
        let known = image.brokers().map(|broker| broker.id).chain(fleet.0.keys().copied());
        let away = known.filter(|id| !image.is_active(*id));
        self.0 = away.map(|id| (id, self.0.get(&id).copied().unwrap_or(now_ms))).collect();
    }
}

impl Census<'_> {
    /// For how long a broker has been out of service; `None` while it serves.
    pub(super) fn away_ms(&self, broker: BrokerId) -> Option<i64> {
        self.absences.0.get(&broker).map(|since_ms| self.now_ms - since_ms)
    }

    /// Whether a broker has been out of service for so long that it no longer counts.
    pub(super) fn is_lost(&self, broker: BrokerId) -> bool {
        self.away_ms(broker).is_some_and(|away_ms| away_ms >= self.policy.lost_after_ms)
    }

    /// The brokers that an operator started and that count: neither lost nor cordoned.
    pub(super) fn fixed(&self) -> impl Iterator<Item = &BrokerRegistration> {
        let brokers = self.image.brokers().map(|broker| &**broker);
        brokers.filter(|it| self.fleet.stage(it.id).is_none() && !self.is_lost(it.id) && !it.is_cordoned())
    }

    /// The brokers that the cluster has or waits for, without those that depart.
    pub(super) fn staff(&self) -> impl Iterator<Item = BrokerId> {
        self.fixed().map(|broker| broker.id).chain(self.fleet.in_stage(Stage::Serving))
    }
}
