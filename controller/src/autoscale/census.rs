//! The brokers and replicas of the metadata, in the form that the decisions of scaling use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, Offset, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::{Fleet, Policy, Stage, StartingZones};
use crate::image::{BrokerRegistration, MetadataImage};

/// The cluster at one moment.
pub(super) struct Census<'a> {
    pub(super) now_ms: i64,
    pub(super) image: &'a MetadataImage,
    pub(super) policy: &'a Policy,
    pub(super) fleet: Fleet,
    pub(super) starting_zones: StartingZones,
    pub(super) replicas: Arc<Replicas>,
    absences: Absences,
}

/// The part of a census that the next one builds on.
#[derive(Debug, Default)]
pub(super) struct LastCensus {
    /// The offset of its metadata.
    applied: Option<Offset>,
    replicas: Arc<Replicas>,
    absences: Absences,
}

/// Figures that need a walk over all partitions.
#[derive(Debug, Default)]
pub(crate) struct Replicas {
    /// The number of replicas on each broker that has any.
    pub(crate) by_broker: BTreeMap<BrokerId, usize>,
    /// The most replicas that a partition has, and its topic.
    pub(super) widest: (usize, Arc<str>),
    /// The most zones that the replicas of a partition are in, and its topic.
    pub(super) most_zones: (usize, Arc<str>),
    /// Partitions that are being moved.
    pub(crate) moving: BTreeSet<TopicPartition>,
    /// A partition without a leader, or with a replica out of sync that is neither added nor removed.
    pub(crate) ailing: Option<TopicPartition>,
}

/// Since when each broker that is registered, added or expected has been out of service.
type Absences = BTreeMap<BrokerId, i64>;

impl LastCensus {
    /// Takes the next census.
    pub(super) fn renew<'a>(&mut self, now_ms: i64, image: &'a MetadataImage, policy: &'a Policy) -> Census<'a> {
        let (fleet, applied) = (Fleet::of(image), image.applied().map(|applied| applied.offset));
        if applied.is_none() || applied != self.applied {
            (self.applied, self.replicas) = (applied, Arc::new(Replicas::of(image)));
        }
        let known = image.brokers().map(|broker| broker.id).chain(fleet.0.keys().chain(&policy.nodes).copied());
        let away = known.filter(|id| !image.is_active(*id));
        self.absences = away.map(|id| (id, self.absences.get(&id).copied().unwrap_or(now_ms))).into_map();
        let starting_zones = StartingZones::of(image);
        Census {
            now_ms,
            image,
            policy,
            fleet,
            starting_zones,
            replicas: self.replicas.clone(),
            absences: self.absences.clone(),
        }
    }
}

impl Replicas {
    pub(crate) fn of(image: &MetadataImage) -> Self {
        let mut found = Self::default();
        for topic in image.topics() {
            for (index, partition) in topic.partitions() {
                for id in &partition.replicas {
                    *found.by_broker.entry(*id).or_default() += 1;
                }
                let staying = partition.replicas.iter().filter(|id| !partition.removing_replicas().contains(id));
                let (replicas, zones) = (partition.target_replication_factor(), zone_count(image, staying));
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

/// The number of zones that these brokers are in. Brokers without a zone count as one more, as they do in placement.
pub(super) fn zone_count<'a>(image: &MetadataImage, brokers: impl Iterator<Item = &'a BrokerId> + Clone) -> usize {
    let zones = brokers.filter_map(|id| Some(&image.broker(*id)?.rack));
    zones.clone().enumerate().filter(|(place, zone)| !zones.clone().take(*place).any(|it| it == *zone)).count()
}

impl Census<'_> {
    /// For how long a broker has been out of service; `None` while it serves.
    pub(super) fn away_ms(&self, broker: BrokerId) -> Option<i64> {
        self.absences.get(&broker).map(|since_ms| self.now_ms - since_ms)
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

    /// The number of the operator's nodes that have never registered as brokers, and may still do so.
    pub(super) fn awaited(&self) -> usize {
        self.policy.nodes.iter().filter(|id| self.image.broker(**id).is_none() && !self.is_lost(**id)).count()
    }

    /// Whether an operator has drained a broker, so that it takes no replicas.
    pub(super) fn is_cordoned(&self, broker: BrokerId) -> bool {
        self.image.broker(broker).is_some_and(|it| it.is_cordoned())
    }

    /// The brokers that the cluster has or waits for, without those that depart.
    pub(super) fn staff(&self) -> impl Iterator<Item = BrokerId> {
        self.fixed().map(|broker| broker.id).chain(self.fleet.in_stage(Stage::Serving))
    }
}
