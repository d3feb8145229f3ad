//! One topic: its metadata, joined with the figures of the brokers that answer.

use std::collections::BTreeMap;

use weir_admin::moves::Copies;
use weir_client::PartitionMetadata;
use weir_private::topics::{Replica, State, Topic, Topics, merge};
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use super::sums::Sums;
use crate::problem::Problem;
use crate::visit::Visit;

pub(super) struct Survey {
    pub(super) topic: Topic,
    pub(super) partitions: Vec<Partition>,
}

pub(super) struct Partition {
    pub(super) index: PartitionIndex,
    pub(super) metadata: PartitionMetadata,
    /// The number of replicas without those that a move is adding.
    pub(super) replication_factor: usize,
    pub(super) replicas: Vec<(BrokerId, Replica)>,
}

impl Survey {
    /// Asks about the path's topic.
    pub(super) async fn take(visit: &Visit) -> Result<Self, Problem> {
        let metadata = super::find(visit).await?;
        let (mut parts, mut replicas) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for (broker, answer) in visit.ask_all("partitions", &Topics { only: Some(visit.name("topic").into()) }).await? {
            parts.extend(answer.topics);
            for replica in answer.replicas {
                replicas.entry(replica.partition).or_default().push((broker, replica));
            }
        }
        let copies = Copies::of(&visit.admin(), &[&metadata]).await;
        let join = |(index, metadata): (PartitionIndex, PartitionMetadata)| {
            let replication_factor =
                copies.originals(&TopicPartition::new(visit.name("topic"), index), &metadata).len();
            Partition { index, metadata, replication_factor, replicas: replicas.remove(&index).unwrap_or_default() }
        };
        let partitions: Vec<_> = metadata.partitions.into_iter().map(join).collect();
        let replicas = partitions.first().map_or(0, |it| it.replication_factor);
        Ok(Self { topic: merge(parts).pop().unwrap_or(Topic { replicas, ..Topic::default() }), partitions })
    }

    pub(super) fn sums(&self) -> Sums<'_> {
        Sums {
            topic: &self.topic,
            may_lack_leader: self.leaders().count() < self.partitions.len(),
            may_lack_replica: self.partitions.iter().any(Partition::lacks_replica),
        }
    }

    pub(super) fn leaders(&self) -> impl Iterator<Item = &Replica> + Clone {
        self.partitions.iter().filter_map(Partition::leader)
    }
}

impl Partition {
    pub(super) fn leader(&self) -> Option<&Replica> {
        self.replicas.iter().find(|(broker, _)| self.metadata.leader == Some(*broker)).map(|(_, replica)| replica)
    }

    fn lacks_replica(&self) -> bool {
        self.replicas.len() < self.metadata.replicas.len() || !self.metadata.offline_replicas.is_empty()
    }

    /// `None` if its leader has not answered.
    pub(super) fn state(&self) -> Option<State> {
        if self.metadata.leader.is_none() { Some(State::Offline) } else { self.leader().map(|it| it.state) }
    }
}
