//! Finds the end of a leader epoch among the records in the bucket (OffsetForLeaderEpoch). By it a consumer notices that an
//! unclean election has replaced records which it had read (KIP-320). A log on disk forgets the epochs before its start.

use std::sync::Arc;

use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batch::batches;
use weir_storage::log::EpochEnd;

use super::loader::{Asker, Loader, Miss};
use crate::partition::{Partition, PartitionKey};

/// The search for an epoch that has ended before the first record on disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct EpochSearch {
    partition: PartitionKey,
    manifest: Extent,
    /// The start of the whole log.
    start: Offset,
    asked: LeaderEpoch,
}

impl EpochSearch {
    /// The search for `asked`, unless the disk's answer `on_disk` is that of the whole log. A consumer that has read
    /// everything that was uploaded needs none, and so does not depend on the store.
    pub(super) fn of(partition: &Partition, asked: LeaderEpoch, (_, on_disk): EpochEnd) -> Option<Self> {
        let local_start = partition.opened_log()?.log_start_offset();
        let BucketPointer { end, .. } = partition.tiered_pointer()?;
        let start = partition.log_start(local_start);
        let is_in_bucket = start < on_disk && on_disk <= local_start && asked < end.epoch;
        is_in_bucket.then_some(Self { partition: partition.key(), manifest: end.manifest?, start, asked })
    }

    /// The largest epoch that is not above the asked one, and the first offset of a later one.
    pub(super) async fn run(self, loader: &Arc<Loader>) -> Result<EpochEnd, BucketError> {
        let before_start = (self.asked, self.start);
        let Some(part) = loader.until_loaded(|| self.last_part(loader)).await? else { return Ok(before_start) };
        let index = loader.until_loaded(|| loader.index(&part, Asker::TASK)).await?;
        let chunks: Vec<_> = index.extents(&part).filter(|(chunk, _)| chunk.end > self.start).collect();
        let mut end = part.end;
        // Each leader begins a part of its own, so most epochs end in the last chunk.
        for (chunk, at) in chunks.into_iter().rev() {
            let bytes = loader.until_loaded(|| loader.bytes(Folder::Data, at, Asker::TASK)).await?;
            let headers = batches(&bytes[..chunk.length as usize]).map_while(Result::ok).map(|(header, _)| header);
            let (earlier, later): (Vec<_>, Vec<_>) =
                headers.partition(|it| it.partition_leader_epoch <= self.asked.get());
            end = later.first().map_or(end, |first| Offset(first.base_offset));
            if let Some(last) = earlier.last().filter(|_| end > self.start) {
                return Ok((LeaderEpoch(last.partition_leader_epoch), end));
            }
        }
        Ok(before_start)
    }

    /// The last part that begins in the asked epoch or before it, unless that has expired.
    fn last_part(&self, loader: &Arc<Loader>) -> Result<Option<Entry>, Miss> {
        let mut entries = loader.manifest(self.partition, self.manifest, Asker::TASK)?.entries;
        loop {
            match entries.into_iter().rfind(|entry| entry.first_epoch <= self.asked && entry.end > self.start) {
                Some(page) if page.level > 0 => entries = loader.page(&page, Asker::TASK)?,
                part => return Ok(part),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::durability::tiering::test_log::{KEY, TestLog, epoch_at};

    #[tokio::test]
    async fn an_epoch_ends_where_a_scan_from_the_log_start_finds_a_later_one() {
        const END: i64 = 72;
        let log = TestLog::new(&[5; END as usize], &[]).await;
        for start in [0, 5, 6, 8, 65, 70] {
            for asked in 0..epoch_at(END - 1) {
                let end = (start..END).find(|offset| epoch_at(*offset) > asked).unwrap();
                let expected = (LeaderEpoch(if end == start { asked } else { epoch_at(end - 1) }), Offset(end));
                let (start, asked) = (Offset(start), LeaderEpoch(asked));
                let search = EpochSearch { partition: KEY, manifest: log.manifest, start, asked };
                assert_eq!(search.run(&log.loader).await, Ok(expected), "{search:?}");
            }
        }
    }
}
