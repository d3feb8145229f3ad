//! Finds records by time in the bucket (ListOffsets). Entries, pages and chunks each know their newest record, so a
//! search reads one path down to one chunk.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, Walk};
use weir_protocol::bucket::Extent;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batch::batches;
use weir_protocol::records::{NO_TIMESTAMP, RecordSkim};
use weir_storage::log::{Log, MAX_DECOMPRESSED_BYTES, ReadError, TimestampAndOffset};

use super::loader::{Asker, Loader, Miss};
use super::{Tiering, disk_look_up};
use crate::partition::{Partition, PartitionError, PartitionKey};

/// Delay before a search is repeated.
const RETRY: Duration = Duration::from_millis(10);

thread_local! {
    /// A thread's searches go to the disk one at a time, so that fetches do not queue behind one for many partitions.
    static TURN: Arc<Mutex<()>> = Arc::default();
}

/// The record that a search is for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Sought {
    /// The first one at or after this time.
    AtOrAfter(i64),
    /// The first one with the largest timestamp (KIP-734). One on disk wins a tie, so that new records spare the store.
    Newest,
}

impl Sought {
    /// Searches the log on disk.
    pub(super) fn in_log(self, log: &Log) -> Result<Option<TimestampAndOffset>, ReadError> {
        match self {
            Self::AtOrAfter(timestamp_ms) => log.offset_for_timestamp(timestamp_ms),
            Self::Newest => log.max_timestamp_offset(),
        }
    }

    /// Does [`Self::in_log`] on another thread.
    pub(super) async fn on_disk(self, partition: &Partition) -> Result<Option<TimestampAndOffset>, PartitionError> {
        let _turn = TURN.with(Arc::clone).lock_owned().await;
        let log = Arc::clone(&*partition.log()?);
        Ok(disk_look_up::run(partition, move || self.in_log(&log)).await??)
    }
}

impl Tiering {
    /// Searches the whole log of a partition.
    pub(super) async fn search(
        &self,
        partition: &Partition,
        sought: Sought,
    ) -> Result<Option<TimestampAndOffset>, PartitionError> {
        loop {
            // The disk comes first. The bucket is then searched up to where the disk starts afterwards, so no record
            // slips between the two.
            partition.follow_committed_start(&*partition.log()?);
            let on_disk = sought.on_disk(partition).await?;
            let offsets = partition.log().map(|log| partition.visible_start(&log)..log.log_start_offset())?;
            let least_ms = match sought {
                Sought::AtOrAfter(timestamp_ms) => timestamp_ms,
                Sought::Newest => on_disk.map_or(0, |found| found.timestamp.saturating_add(1)),
            };
            let pointer = partition.pointer().filter(|it| !offsets.is_empty() && it.end.newest_ms >= least_ms);
            let uploaded = match pointer.and_then(|pointer| pointer.end.manifest) {
                Some(manifest) => {
                    let search = Search { loader: &self.loader, partition: partition.key(), manifest, offsets };
                    search
                        .run(sought, least_ms)
                        .await
                        .map_err(|it| PartitionError::new(ErrorCode::KafkaStorageError, it))?
                }
                None => None,
            };
            let start = partition.visible_start(&*partition.log()?);
            match uploaded.or(on_disk) {
                // Retention has passed it meanwhile. "None" would send the consumer to the end.
                Some(found) if found.offset < start => tokio::time::sleep(RETRY).await,
                found => return Ok(found),
            }
        }
    }
}

struct Search<'a> {
    loader: &'a Arc<Loader>,
    partition: PartitionKey,
    manifest: Extent,
    /// The offsets that are only in the bucket.
    offsets: Range<Offset>,
}

impl Search<'_> {
    /// Finds the sought record, unless it is earlier than `least_ms`.
    async fn run(&self, sought: Sought, least_ms: i64) -> Result<Option<TimestampAndOffset>, BucketError> {
        let timestamp_ms = match sought {
            Sought::AtOrAfter(timestamp_ms) => timestamp_ms,
            Sought::Newest => self.loader.until_loaded(|| self.largest_timestamp()).await?.max(least_ms),
        };
        let mut from = self.offsets.start;
        self.loader.until_loaded(|| self.first_at(timestamp_ms, &mut from)).await
    }

    fn walk(&self) -> Result<Walk, Miss> {
        Ok(Walk::new(self.loader.manifest(self.partition, self.manifest, Asker::TASK)?.entries))
    }

    /// The first record at or after a time. Moves `from` past the chunks without one, so that they are not needed again.
    fn first_at(&self, timestamp_ms: i64, from: &mut Offset) -> Result<Option<TimestampAndOffset>, Miss> {
        let (mut walk, start) = (self.walk()?, *from);
        let may_hold = |entry: &Entry| {
            // The records of a backfill are much older than their arrival.
            let newest_ms = if entry.max_timestamp == NO_TIMESTAMP { entry.newest_ms } else { entry.max_timestamp };
            entry.end > start && entry.start < self.offsets.end && newest_ms >= timestamp_ms
        };
        while let Some(part) = self.loader.next_part(&mut walk, Asker::TASK, may_hold)? {
            for (chunk, at) in self.loader.index(&part, Asker::TASK)?.extents(&part) {
                if chunk.end > *from && chunk.newest_ms >= timestamp_ms {
                    let bytes = self.loader.bytes(Folder::Data, at, Asker::TASK)?;
                    self.loader.spend(at);
                    if let Some(found) = records(&bytes[..chunk.length as usize], *from, timestamp_ms).next() {
                        return Ok(Some(found));
                    }
                    *from = chunk.end;
                }
            }
        }
        Ok(None)
    }

    /// The largest timestamp from the log start on. Only the part that holds the start has to be read for it.
    fn largest_timestamp(&self) -> Result<i64, Miss> {
        let (mut walk, start, mut largest) = (self.walk()?, self.offsets.start, NO_TIMESTAMP);
        let mut is_cut = |entry: &Entry| {
            largest = if entry.start >= start { largest.max(entry.max_timestamp) } else { largest };
            entry.start < start && start < entry.end
        };
        let mut cut = None;
        while let Some(part) = self.loader.next_part(&mut walk, Asker::TASK, &mut is_cut)? {
            cut = Some(part);
        }
        let Some(part) = cut.filter(|part| part.max_timestamp > largest) else { return Ok(largest) };
        let index = self.loader.index(&part, Asker::TASK)?;
        let mut chunks = index.extents(&part).skip_while(|(chunk, _)| chunk.end <= start);
        if let Some((chunk, at)) = chunks.next() {
            let bytes = self.loader.bytes(Folder::Data, at, Asker::TASK)?;
            largest = records(&bytes[..chunk.length as usize], start, largest)
                .fold(largest, |most, it| most.max(it.timestamp));
        }
        Ok(chunks.fold(largest, |most, (chunk, _)| most.max(chunk.newest_ms.min(part.max_timestamp))))
    }
}

/// The records of a chunk from the offset `from` on that are not earlier than `timestamp_ms`.
fn records(chunk: &[u8], from: Offset, timestamp_ms: i64) -> impl Iterator<Item = TimestampAndOffset> {
    // A stored header may have no timestamp although its records have one.
    let candidates = batches(chunk).map_while(Result::ok).filter(move |(header, _)| {
        header.last_offset() >= from.get()
            && (header.max_timestamp >= timestamp_ms || header.max_timestamp == NO_TIMESTAMP)
    });
    let records = candidates.flat_map(|(header, batch)| {
        let records = RecordSkim::new(batch, MAX_DECOMPRESSED_BYTES).into_iter().flatten().map_while(Result::ok);
        records.map(move |record| TimestampAndOffset {
            timestamp: record.timestamp,
            offset: Offset(header.base_offset + i64::from(record.offset_delta)),
            leader_epoch: LeaderEpoch(header.partition_leader_epoch),
        })
    });
    records.filter(move |found| found.offset >= from && found.timestamp >= timestamp_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::durability::tiering::test_log::{KEY, TestLog};

    /// The offset that a search finds in a log that starts at `start`.
    async fn find(log: &TestLog, start: usize, sought: Sought) -> Option<usize> {
        let offsets = Offset(start as i64)..Offset(i64::MAX);
        let search = Search { loader: &log.loader, partition: KEY, manifest: log.manifest, offsets };
        search.run(sought, 0).await.unwrap().map(|found| found.offset.get() as usize)
    }

    #[tokio::test]
    async fn a_search_finds_what_a_scan_from_the_log_start_finds() {
        // Times that are out of order and repeat, in more parts than fill a page.
        let times: Vec<i64> = (0..72).map(|offset| offset * 37 % 50).collect();
        let log = TestLog::new(&times, &[]).await;
        for start in 0..times.len() {
            let first_at = |time: i64| (start..times.len()).find(|offset| times[*offset] >= time);
            for time in [0, 25, 48, 49, 50] {
                assert_eq!(find(&log, start, Sought::AtOrAfter(time)).await, first_at(time), "{time} from {start}");
            }
            let newest = *times[start..].iter().max().unwrap();
            assert_eq!(find(&log, start, Sought::Newest).await, first_at(newest), "the newest from {start}");
        }
    }

    #[tokio::test]
    async fn a_search_reads_only_the_part_with_its_record() {
        let log = TestLog::new(&(0..12).collect::<Vec<_>>(), &[]).await;
        log.lose_part(0).await;
        log.lose_part(4).await;
        assert_eq!(find(&log, 0, Sought::AtOrAfter(9)).await, Some(9));
        assert_eq!(find(&log, 0, Sought::Newest).await, Some(11));
    }
}
