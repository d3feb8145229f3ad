//! The effect of open transactions on readers: a reader of committed records stops at the last stable offset.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use weir_client::{Client, Isolation};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::log_position::{LogPosition, PositionError, resolve, take_leaderless};

/// The offsets that open transactions keep from readers, in some partitions.
#[derive(Debug, Default)]
pub struct Barriers {
    withheld: BTreeMap<TopicPartition, Range<i64>>,
    leaderless: Vec<TopicPartition>,
}

/// The place of a reader in a partition with an open transaction, from the least affected to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// It has passed the transaction's first record, so it reads uncommitted records.
    Beyond,
    /// It has earlier records to read.
    Before,
    /// It has read everything before the transaction.
    Waiting,
}

impl Barriers {
    /// Asks the leaders of these partitions.
    pub async fn ask(client: &Client, partitions: BTreeSet<TopicPartition>) -> Result<Self, PositionError> {
        let mut partitions = Vec::from_iter(partitions);
        let leaderless = take_leaderless(client, &mut partitions).await;
        let end = |isolation| resolve(client, &partitions, LogPosition::Latest, isolation);
        // In this order, records that arrive in between do not look withheld.
        let (ends, stable) = (end(Isolation::ReadUncommitted).await?, end(Isolation::ReadCommitted).await?);
        let withheld =
            stable.into_iter().zip(ends.into_values()).map(|((it, stable), end)| (it, stable..end.max(stable)));
        Ok(Self { withheld: withheld.into_map(), leaderless })
    }

    /// The partitions whose offsets are unknown because they have no leader.
    pub fn leaderless(&self) -> &[TopicPartition] {
        &self.leaderless
    }

    /// The offsets from the last stable one to the end.
    pub fn withheld(&self, partition: &TopicPartition) -> Option<&Range<i64>> {
        self.withheld.get(partition)
    }

    /// The place of a reader that has committed `offset`; `None` if the partition withholds nothing.
    pub fn standing(&self, partition: &TopicPartition, offset: i64) -> Option<Standing> {
        let withheld = self.withheld(partition).filter(|offsets| !offsets.is_empty())?;
        Some(match withheld.start.saturating_sub(offset) {
            ..0 => Standing::Beyond,
            // The marker of the previous transaction may lie in between.
            0 | 1 => Standing::Waiting,
            2.. => Standing::Before,
        })
    }
}
