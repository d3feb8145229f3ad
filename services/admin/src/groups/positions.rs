//! How far groups are in their partitions. A share group has start offsets and tells its own lag; every other group has
//! committed offsets.

use std::collections::HashMap;

use weir_client::{Admin, CommittedOffsets, GroupResults, ShareOffsets};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

/// The positions of one group.
#[derive(Debug, Default)]
pub struct Positions {
    /// The committed offset, or the first unfinished record.
    pub offsets: CommittedOffsets,
    shared: Option<ShareOffsets>,
}

impl From<CommittedOffsets> for Positions {
    fn from(offsets: CommittedOffsets) -> Self {
        Self { offsets, shared: None }
    }
}

impl From<ShareOffsets> for Positions {
    fn from(shared: ShareOffsets) -> Self {
        let starts = shared.iter().filter_map(|(partition, it)| Some((partition.clone(), it.start_offset?)));
        Self { offsets: starts.into_map(), shared: Some(shared) }
    }
}

impl Positions {
    /// Asks for the positions of groups, each given with whether it is a share group.
    pub async fn ask<'a>(admin: &Admin, groups: impl Iterator<Item = (&'a str, bool)>) -> GroupResults<Self> {
        let (mut shared, mut others) = (Vec::new(), Vec::new());
        groups.for_each(|(name, is_share)| if is_share { shared.push(name) } else { others.push(name) });
        let shared = admin.share_offsets(&shared).await.into_iter().map(|(name, it)| (name, it.map(Self::from)));
        let others = admin.committed_offsets(&others).await.into_iter().map(|(name, it)| (name, it.map(Self::from)));
        shared.chain(others).into_map()
    }

    pub(super) fn is_share(&self) -> bool {
        self.shared.is_some()
    }

    /// The records of a partition that the group has not finished. An offset beyond the end has no known lag.
    pub(super) fn lag(&self, partition: &TopicPartition, ends: &HashMap<TopicPartition, i64>) -> Option<i64> {
        match &self.shared {
            Some(shared) => shared.get(partition)?.lag,
            None => Some(ends.get(partition)? - self.offsets.get(partition)?).filter(|lag| *lag >= 0),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_client::ShareProgress;

    use super::*;

    #[test]
    fn the_lag_of_a_share_group_is_not_the_distance_to_the_end() {
        let partition = TopicPartition::new("t", 0);
        let ends = HashMap::from([(partition.clone(), 10)]);
        let progress = ShareProgress { start_offset: Some(4), lag: Some(1), backlog: None };
        let shared = Positions::from(ShareOffsets::from([(partition.clone(), progress)]));
        let committed = Positions::from(shared.offsets.clone());
        assert_eq!([shared, committed].map(|it| it.lag(&partition, &ends)), [Some(1), Some(6)]);
    }
}
