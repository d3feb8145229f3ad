//! The topics of the simulated cluster: three, whose partitions are numbered through.

use uuid::Uuid;
use weir_protocol::ids::{PartitionIndex, TopicId};

/// A topic.
pub(crate) struct Topic {
    pub(crate) id: TopicId,
    pub(crate) name: &'static str,
    pub(crate) partitions: usize,
    pub(crate) replicas: usize,
}

/// Its replicas are on every broker.
pub(crate) const ORDERS: Topic = Topic { id: Uuid::from_u128(0x5133), name: "orders", partitions: 1, replicas: 3 };
/// Its partitions have room to move.
pub(crate) const PAIRS: Topic = Topic { id: Uuid::from_u128(0x5134), name: "pairs", partitions: 2, replicas: 2 };
const OFFSETS: Topic = Topic { id: Uuid::from_u128(0x5135), name: "__consumer_offsets", partitions: 1, replicas: 3 };

pub(crate) const TOPICS: [&Topic; 3] = [&ORDERS, &PAIRS, &OFFSETS];

/// A partition, by its number.
#[derive(Clone, Copy)]
pub(crate) struct Partition {
    pub(crate) topic: &'static Topic,
    pub(crate) index: PartitionIndex,
}

const fn partition(topic: &'static Topic, index: i32) -> Partition {
    Partition { topic, index: PartitionIndex(index) }
}

pub(crate) const PARTITIONS: [Partition; 4] =
    [partition(&ORDERS, 0), partition(&PAIRS, 0), partition(&PAIRS, 1), partition(&OFFSETS, 0)];

/// The partition of `__consumer_offsets`, which stands for that of `__transaction_state` in a world with transactions.
/// Clients produce to those before it.
pub(crate) const COORDINATOR_PARTITION: usize = PARTITIONS.len() - 1;

/// The number of a partition in the metadata.
pub(crate) fn number(topic: TopicId, index: PartitionIndex) -> usize {
    let is_it = |partition: &Partition| partition.topic.id == topic && partition.index == index;
    PARTITIONS.iter().position(is_it).expect("a partition of this world")
}
