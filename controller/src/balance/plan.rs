//! A plan: steps, each with its reason, and the brokers' loads before and after.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::Resource;

/// Steps that empty drained brokers and level the others.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// The steps in order; a partition may have more than one.
    pub steps: Vec<Step>,
    /// Replicas that the plan leaves on drained brokers.
    pub stuck: Vec<Stuck>,
    /// The load of each broker before the plan.
    pub before: Vec<BrokerSummary>,
    /// The load of each broker after the plan.
    pub after: Vec<BrokerSummary>,
    /// The decrease, by levelling, of the weighted squares of the brokers' distances from the tolerated loads.
    pub gain: f64,
}

/// One change of one partition.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas before, the preferred leader first.
    pub from: Vec<BrokerId>,
    /// Its replicas after.
    pub to: Vec<BrokerId>,
    /// The bytes of one replica.
    pub replica_bytes: u64,
    /// The reason.
    pub reason: Reason,
}

/// Reason for a step.
#[derive(Clone, Debug, PartialEq)]
pub enum Reason {
    /// A broker is to be emptied.
    Drained {
        /// The broker.
        broker: BrokerId,
        /// The broker that gets its replica.
        successor: BrokerId,
    },
    /// A broker's disks are filling up.
    Filling {
        /// The broker.
        broker: BrokerId,
        /// The broker that gets its replica.
        successor: BrokerId,
    },
    /// One zone has more replicas than it needs, while another has too few.
    Crowded {
        /// The zone that gives up a replica.
        zone: Option<Arc<str>>,
        /// The zone that gets it.
        other: Option<Arc<str>>,
    },
    /// The topic gets another replication factor.
    Resized {
        /// The new factor.
        factor: usize,
    },
    /// One broker carries more than another.
    Uneven {
        /// The resource.
        resource: Resource,
        /// The broker that has more, and its amount.
        most: (BrokerId, f64),
        /// The broker that has less, and its amount.
        least: (BrokerId, f64),
        /// The mean of all brokers.
        mean: f64,
        /// The busy topic whose load is uneven; `None` if it is the whole load.
        topic: Option<Arc<str>>,
    },
}

/// A replica that the plan leaves on a drained broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// The partition.
    pub partition: TopicPartition,
    /// The broker.
    pub broker: BrokerId,
    /// Whether a move of the partition is under way. A plan made after that move can take the replica away. If there is
    /// no such move, no other broker can take the replica.
    pub is_moving: bool,
}

/// The load of one broker.
#[derive(Clone, Debug, PartialEq)]
pub struct BrokerSummary {
    /// The broker.
    pub broker: BrokerId,
    /// The amount of each resource.
    pub amounts: Vec<(Resource, f64)>,
}

impl BrokerSummary {
    /// The amount of one resource.
    pub fn amount(&self, resource: Resource) -> f64 {
        self.amounts.iter().find(|(of, _)| *of == resource).map_or(0.0, |(_, amount)| *amount)
    }
}

impl Plan {
    /// Whether the plan has no steps.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Combines the steps of each partition into one move, in the order of their first steps. Partitions that end as
    /// they began are left out.
    pub fn moves(&self) -> Vec<PlannedMove> {
        let mut moves: Vec<PlannedMove> = Vec::new();
        let mut places: BTreeMap<&TopicPartition, usize> = BTreeMap::new();
        for step in &self.steps {
            let place = *places.entry(&step.partition).or_insert(moves.len());
            match moves.get_mut(place) {
                Some(earlier) => earlier.to.clone_from(&step.to),
                None => moves.push(PlannedMove {
                    partition: step.partition.clone(),
                    from: step.from.clone(),
                    to: step.to.clone(),
                    replica_bytes: step.replica_bytes,
                }),
            }
        }
        moves.retain(|it| it.from != it.to);
        moves
    }

    /// Bytes copied by all moves.
    pub fn copied_bytes(&self) -> u64 {
        self.moves().iter().map(PlannedMove::copied_bytes).sum()
    }
}

/// The combined steps of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedMove {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas now, the preferred leader first.
    pub from: Vec<BrokerId>,
    /// Its replicas after the last step.
    pub to: Vec<BrokerId>,
    /// The bytes of one replica.
    pub replica_bytes: u64,
}

impl PlannedMove {
    /// The brokers that get a new replica.
    pub fn added(&self) -> impl Iterator<Item = BrokerId> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }

    /// Bytes copied by this move.
    pub fn copied_bytes(&self) -> u64 {
        self.replica_bytes.saturating_mul(self.added().count() as u64)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |zone: &Option<Arc<str>>| zone.as_deref().unwrap_or("without a name").to_owned();
        match self {
            Self::Drained { broker, successor } => {
                write!(f, "broker {broker} is drained and broker {successor} takes its place")
            }
            Self::Filling { broker, successor } => {
                write!(f, "broker {broker} lacks disk space and broker {successor} has room")
            }
            Self::Crowded { zone, other } => {
                write!(f, "zone {} has more replicas than it needs and zone {} too few", name(zone), name(other))
            }
            Self::Resized { factor } => write!(f, "the replication factor becomes {factor}"),
            Self::Uneven { resource, most, least, mean, topic } => {
                let (more, less) = (resource.amount(most.1), resource.amount(least.1));
                let mean = resource.amount(*mean);
                if let Some(topic) = topic {
                    write!(f, "of topic {topic} ")?;
                }
                write!(f, "broker {} has {more}, broker {} has {less}, the mean is {mean}", most.0, least.0)
            }
        }
    }
}
