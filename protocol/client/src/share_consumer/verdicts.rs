//! The acknowledgements for one leader, as ascending ranges that do not overlap. Pure.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use weir_protocol::ids::TopicPartition;
use weir_protocol::share::AcknowledgeType;

use super::PartitionKey;
use super::routes::Routes;
use crate::ClientError;

/// Ascending offsets of a partition, with one verdict for each range.
pub(super) type Ranges = Vec<(RangeInclusive<i64>, AcknowledgeType)>;

/// The outcome of the acknowledgements that one request had for one partition.
#[derive(Clone, Debug)]
pub struct Acknowledged {
    /// The partition.
    pub partition: TopicPartition,
    /// The offsets with their verdicts, including those that the consumer has given to offsets without a record.
    pub offsets: Ranges,
    /// `Ok` once the leader has confirmed them all. After an error, any of them may or may not hold.
    pub result: Result<(), ClientError>,
}

/// For each partition, the last offset and the verdict of each range, by its first offset.
#[derive(Debug, Default)]
pub(super) struct Verdicts(BTreeMap<PartitionKey, BTreeMap<i64, (i64, AcknowledgeType)>>);

impl Verdicts {
    /// Adds ranges. Each is one that was added before, whose verdict it replaces, or overlaps none.
    pub(super) fn add(
        &mut self,
        key: PartitionKey,
        ranges: impl IntoIterator<Item = RangeInclusive<i64>>,
        verdict: AcknowledgeType,
    ) {
        let mut ranges = ranges.into_iter().map(|range| (*range.start(), (*range.end(), verdict))).peekable();
        if ranges.peek().is_some() {
            self.0.entry(key).or_default().extend(ranges);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_renewal(&self) -> bool {
        self.0.values().flat_map(BTreeMap::values).any(|(_, verdict)| *verdict == AcknowledgeType::Renew)
    }

    /// The ranges of each partition. Neighbours with the same verdict are one range.
    pub(super) fn ranges(&self) -> BTreeMap<PartitionKey, Ranges> {
        let joined = |offsets: &BTreeMap<i64, (i64, AcknowledgeType)>| {
            let mut ranges = Ranges::new();
            for (&first, &(last, verdict)) in offsets {
                match ranges.last_mut() {
                    Some((range, before)) if *before == verdict && range.end().checked_add(1) == Some(first) => {
                        *range = *range.start()..=last;
                    }
                    _ => ranges.push((first..=last, verdict)),
                }
            }
            ranges
        };
        self.0.iter().map(|(key, offsets)| (*key, joined(offsets))).collect()
    }

    /// An outcome for each partition.
    pub(super) fn outcomes(
        self,
        routes: &Routes,
        result: impl Fn(PartitionKey) -> Result<(), ClientError>,
    ) -> Vec<Acknowledged> {
        let outcome = |(key, offsets)| Acknowledged { partition: routes.partition(key), offsets, result: result(key) };
        self.ranges().into_iter().map(outcome).collect()
    }
}

#[cfg(test)]
mod tests {
    use AcknowledgeType::{Accept, Gap, Renew};
    use uuid::Uuid;

    use super::*;

    const KEY: PartitionKey = (Uuid::max(), 0);

    #[test]
    fn verdicts_ascend_and_only_equal_neighbours_are_joined() {
        let mut verdicts = Verdicts::default();
        verdicts.add(KEY, [9..=9, 2..=2, 1..=1, 7..=7], Accept);
        verdicts.add(KEY, Some(3..=6), Gap);
        assert_eq!(verdicts.ranges()[&KEY], [(1..=2, Accept), (3..=6, Gap), (7..=7, Accept), (9..=9, Accept)]);
    }

    #[test]
    fn a_later_verdict_replaces_one_that_is_not_sent() {
        let mut verdicts = Verdicts::default();
        verdicts.add(KEY, [], Accept);
        assert!(verdicts.is_empty());
        verdicts.add(KEY, Some(1..=1), Renew);
        assert!(verdicts.has_renewal());
        verdicts.add(KEY, Some(1..=1), Accept);
        assert_eq!((verdicts.has_renewal(), &verdicts.ranges()[&KEY][..]), (false, &[(1..=1, Accept)][..]));
    }
}
