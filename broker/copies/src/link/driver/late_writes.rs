//! Finds the promoted topics for which the source has taken records since.
//!
//! Its end alone does not tell: the source aborts the transactions that the promotion has aborted too, with markers.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use ahash::AHashMap;
use bytes::Bytes;
use weir_broker::partition::PartitionKey;
use weir_client::{Client, Isolation, Metadata};
use weir_controller::image::Topic;
use weir_controller::record::{LinkStage, TopicLink};
use weir_protocol::ids::{Offset, PartitionIndex, ProducerId, TopicPartition};
use weir_protocol::records::{BatchHeader, EndTransactionMarker, RecordIter, batches};

use super::plan::{Descriptions, is_turned};
use super::view::View;
use crate::link::source::read;

/// The most bytes of markers that one look reads of a partition.
const MAX_BYTES: usize = 64 << 10;
/// The most partitions of a topic whose offsets a remark names.
pub(super) const MAX_RANGES: usize = 20;

/// The records of a promoted partition that only the source has.
#[derive(Clone, Debug)]
pub(super) struct LateRange {
    pub(super) partition: PartitionIndex,
    /// The offsets after the copy.
    pub(super) offsets: Range<Offset>,
    /// From the first transaction that the promotion aborted and the source did not, to the end of the copy.
    pub(super) aborted: Option<Range<Offset>>,
}

/// The clients of both clusters.
#[derive(Clone, Copy)]
pub(super) struct Sides<'a> {
    pub(super) source: &'a Client,
    /// The source's metadata.
    pub(super) metadata: &'a Metadata,
    pub(super) here: &'a Client,
}

/// The producers and first offsets of the transactions that a promotion has aborted in one partition.
type Aborted = Vec<(ProducerId, Offset)>;

/// The knowledge of earlier rounds.
#[derive(Default)]
pub(super) struct LateWrites {
    /// The topics that had grown in the last round. A link that turns round explains that.
    suspects: BTreeSet<Arc<str>>,
    /// The offsets up to which the source has written nothing but aborts since the promotion.
    harmless_ends: AHashMap<PartitionKey, Offset>,
    /// For the partitions that have late writes.
    aborted: AHashMap<PartitionKey, Aborted>,
}

impl LateWrites {
    /// Notes them in `view`, and takes the topics out of it that the source now copies from here.
    pub(super) async fn find(
        &mut self,
        sides: Sides<'_>,
        topics: Vec<(&Arc<Topic>, &Arc<TopicLink>)>,
        descriptions: &mut Descriptions,
        view: &mut View,
    ) {
        let Self { suspects: earlier, harmless_ends, aborted: mut known_aborted } = std::mem::take(self);
        let metadata = sides.metadata;
        view.written_after_promotion.clear();
        for (topic, origin) in topics {
            let LinkStage::Promoted { ends } = &origin.stage else { continue };
            let described = descriptions.get(&topic.name).and_then(|(_, described)| described.as_ref().ok());
            if metadata
                .topics
                .get(&topic.name)
                .zip(described)
                .is_some_and(|(it, told)| is_turned(topic, origin, it, told))
            {
                view.topics.remove(&topic.name);
            }
            let Some(theirs) = view.topics.get(&topic.name) else { continue };
            let mut lacking = Vec::new();
            for (index, extent) in theirs.partitions.iter().enumerate() {
                let key = (topic.id, PartitionIndex(index as i32));
                let name = TopicPartition::new(topic.name.clone(), key.1);
                let copied_end = ends.get(index).copied().unwrap_or(Offset(0));
                let mut end = harmless_ends.get(&key).copied().unwrap_or(copied_end);
                let has_more = |end| extent.is_some_and(|it| it.end > end);
                if has_more(end) && lacking.is_empty() {
                    end = sides.source_batches(&name, end).await.and_then(end_of_aborts).unwrap_or(end);
                }
                self.harmless_ends.insert(key, end);
                let Some(extent) = extent.filter(|_| has_more(end)) else { continue };
                let mut aborted = known_aborted.remove(&key);
                if aborted.is_none() && lacking.len() < MAX_RANGES {
                    aborted = sides.aborted_here(&name, copied_end).await;
                }
                let mut first = None;
                if let Some(aborted) = aborted.as_ref().filter(|aborted| !aborted.is_empty()) {
                    first =
                        first_not_aborted(aborted, &sides.source_batches(&name, copied_end).await.unwrap_or_default());
                }
                self.aborted.extend(aborted.map(|aborted| (key, aborted)));
                let aborted = first.map(|first| first..copied_end);
                lacking.push(LateRange { partition: key.1, offsets: end..extent.end, aborted });
            }
            if lacking.is_empty() {
                continue;
            }
            self.suspects.insert(topic.name.clone());
            if earlier.contains(&topic.name) {
                view.written_after_promotion.insert(topic.name.clone(), lacking);
            } else {
                descriptions.remove(&topic.name);
            }
        }
        view.has_grown_since_promotion = !self.suspects.is_empty();
    }
}

impl Sides<'_> {
    async fn source_batches(self, partition: &TopicPartition, from: Offset) -> Option<Bytes> {
        read(self.source, self.metadata, partition, from, MAX_BYTES, Isolation::ReadUncommitted).await?.records
    }

    /// The transactions that were open at the end of the copy. A fetch of their markers names them.
    async fn aborted_here(self, partition: &TopicPartition, copied_end: Offset) -> Option<Aborted> {
        let metadata = self.here.refresh(Some(&[&*partition.topic]), false).await.ok()?;
        let answer = read(self.here, &metadata, partition, copied_end, MAX_BYTES, Isolation::ReadCommitted).await?;
        let aborted = answer.aborted_transactions.into_iter().flatten();
        let aborted = aborted.map(|it| (ProducerId(it.producer_id.0), Offset(it.first_offset)));
        Some(aborted.filter(|(_, first)| *first < copied_end).collect())
    }
}

/// Whether a batch within `records` is an abort marker.
fn is_abort(records: &Bytes, (header, batch): &(BatchHeader, &[u8])) -> bool {
    let marker = || {
        let record = RecordIter::new(records.slice_ref(batch), MAX_BYTES).ok()?.next()?.ok()?;
        EndTransactionMarker::decode(record.key.as_deref(), record.value.as_deref()).ok()
    };
    header.is_control() && marker().is_some_and(|marker| !marker.committed)
}

/// The offset after the abort markers with which `records` begin.
fn end_of_aborts(records: Bytes) -> Option<Offset> {
    let aborts = batches(&records).map_while(Result::ok).take_while(|batch| is_abort(&records, batch));
    aborts.last().map(|(header, _)| Offset(header.next_offset()))
}

/// The first offset of the transactions that the source's `records` after the copy do not abort too.
fn first_not_aborted(aborted: &Aborted, records: &Bytes) -> Option<Offset> {
    let is_aborted_there = |producer: ProducerId| {
        let mut markers = batches(records).map_while(Result::ok).filter(|(header, _)| header.is_control());
        markers.find(|(header, _)| header.producer_id == producer.get()).is_some_and(|it| is_abort(records, &it))
    };
    aborted.iter().filter(|(producer, _)| !is_aborted_there(*producer)).map(|(_, first)| *first).min()
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::patch;

    use super::*;

    #[test]
    fn aborts_are_harmless_and_a_commit_is_a_loss() {
        let end = |committed: &[bool]| {
            let markers = committed.iter().zip(10..).flat_map(|(&committed, offset)| {
                let mut batch = EndTransactionMarker { committed, coordinator_epoch: 0 }.to_batch(7, 0, 1).unwrap();
                patch::set_base_offset(&mut batch, offset);
                batch
            });
            end_of_aborts(markers.collect())
        };
        assert_eq!([end(&[false, false, true, false]), end(&[true, false])], [Some(Offset(12)), None]);
    }

    #[test]
    fn a_transaction_is_lost_unless_the_source_has_aborted_it_too() {
        let marker = |(producer, committed)| {
            EndTransactionMarker { committed, coordinator_epoch: 0 }.to_batch(producer, 0, 1).unwrap()
        };
        let aborted = vec![(ProducerId(7), Offset(2)), (ProducerId(8), Offset(5))];
        let first = |markers: &[(i64, bool)]| {
            first_not_aborted(&aborted, &markers.iter().copied().flat_map(marker).collect()).map(Offset::get)
        };
        assert_eq!(first(&[(7, false), (8, true)]), Some(5));
        assert_eq!(first(&[(7, true), (7, false)]), Some(2));
        assert_eq!(first(&[(8, false), (7, false), (7, true)]), None);
    }
}
