//! Serves a consumer's fetch from the bucket. Runs on the network's threads, and never waits.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::AHashMap;
use bytes::Bytes;
use weir_bucket::BucketError;
use weir_bucket::layout::{Aborted, CHUNK_BYTES, Entry, Folder, LayoutError, PartIndex, Walk};
use weir_config::key;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batch::batches;
use weir_storage::log::AbortedTxn;

use super::Tiering;
use super::cache::Need;
use super::loader::{Asker, Loader, Miss};
use super::store::is_of_object;
use crate::partition::{Partition, PartitionKey};

/// The most that is read ahead of a consumer, in bytes and in requests. With 50 ms until the first byte and 90 MB/s on a
/// connection, that is enough for some 700 MB/s.
const READ_AHEAD_BYTES: u64 = 16 * CHUNK_BYTES as u64;
const READ_AHEAD_REQUESTS: usize = 16;

/// The distance at which indexes and pages are read ahead. Only they tell the chunks, so they must be a request earlier.
const INDEX_AHEAD_BYTES: u64 = 2 * READ_AHEAD_BYTES;

/// The size up to which an answer takes the batches of further parts. They are copied, so large ones go alone.
const JOINED_BYTES: u32 = 1 << 20;

/// The records that a consumer asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wanted {
    pub(crate) from: Offset,
    /// The first offset on disk. Nothing is read ahead from there on.
    pub(crate) local_start: Offset,
    /// The end of what the consumer may see.
    pub(crate) upper: Offset,
    pub(crate) max_bytes: u32,
    /// Whether a first batch is sent even if it is larger (KIP-74).
    pub(crate) min_one: bool,
    pub(crate) sees_aborted: bool,
}

/// The outcome of a read.
#[derive(Clone, Debug)]
pub(crate) enum BucketRead {
    Records(Records),
    /// Nothing yet: the records are on their way, the store is away, or the quota is used up.
    Later,
    /// An object is missing or damaged.
    Failed(BucketError),
}

/// Batches from the bucket.
#[derive(Clone, Debug, Default)]
pub(crate) struct Records {
    /// Empty if the first batch is larger than the consumer's limit.
    pub(crate) batches: Bytes,
    pub(crate) count: u64,
    aborted: Vec<Aborted>,
    /// The offset after the batches, if there are any.
    end: Option<Offset>,
}

impl Records {
    /// The aborted transactions that have records among the batches.
    pub(crate) fn aborted_transactions(&self) -> Vec<AbortedTxn> {
        let named = |it: &Aborted| AbortedTxn { producer_id: it.producer_id, first_offset: it.first_offset };
        self.aborted.iter().map(named).collect()
    }
}

/// The manifest that the readers of each partition use. Every upload makes a new one, and a reader that is far behind
/// would otherwise wait for each.
pub(super) struct ManifestsInUse {
    /// Time for which the sweep spares a manifest that was replaced.
    lifetime: Duration,
    chosen: AHashMap<PartitionKey, Chosen>,
}

struct Chosen {
    manifest: Extent,
    /// The restore of a trimmed topic lowers the start, and an earlier manifest lacks those records.
    offsets: Range<Offset>,
    /// The end of a drill gives other records the same offsets, and raises the leader epoch.
    leader_epoch: LeaderEpoch,
    at: Instant,
}

impl ManifestsInUse {
    pub(super) fn new(sweep_interval: Duration) -> Self {
        Self { lifetime: sweep_interval, chosen: AHashMap::new() }
    }

    /// A manifest that covers `from`, given the newest one and its offsets.
    fn choose(
        &mut self,
        partition: PartitionKey,
        leader_epoch: LeaderEpoch,
        from: Offset,
        newest: (Extent, Range<Offset>),
        now: Instant,
    ) -> Extent {
        let covers =
            |it: &&Chosen| it.leader_epoch == leader_epoch && it.offsets.contains(&from) && now < it.at + self.lifetime;
        if let Some(chosen) = self.chosen.get(&partition).filter(covers) {
            return chosen.manifest;
        }
        self.chosen.insert(partition, Chosen { manifest: newest.0, offsets: newest.1, leader_epoch, at: now });
        newest.0
    }

    pub(super) fn forget(&mut self, partition: PartitionKey) {
        self.chosen.remove(&partition);
    }

    pub(super) fn forget_old(&mut self, now: Instant) {
        self.chosen.retain(|_, chosen| now < chosen.at + self.lifetime);
    }
}

impl Tiering {
    /// Reads what is in memory, and has the rest loaded. Fetches that wait on the partition are woken when it has come.
    pub(crate) fn read(&self, partition: &Partition, wanted: Wanted) -> BucketRead {
        if let Some(gap) = partition.gap().filter(|gap| gap.contains(&wanted.from)) {
            let reason = format!("the offsets {} to {} are neither in the bucket nor on disk", gap.start, gap.end + -1);
            return BucketRead::Failed(BucketError::Invalid(reason));
        }
        // If the start has just passed the offset, the next read of the partition refuses it.
        let pointer = partition.pointer().filter(|it| (it.start.offset..it.end.offset).contains(&wanted.from));
        let newest =
            pointer.and_then(|pointer| Some((pointer.end.manifest?, pointer.start.offset..pointer.end.offset)));
        let Some(newest) = newest else { return BucketRead::Later };
        let leader_epoch = partition.registration().leader_epoch;
        let manifest =
            self.manifests_in_use.lock().choose(partition.key(), leader_epoch, wanted.from, newest, Instant::now());
        if wanted.max_bytes == 0 && !wanted.min_one {
            return BucketRead::Records(Records::default());
        }
        let now_ms = self.partitions.local().now_ms();
        let limit = self.setting(key!("remote.log.manager.fetch.max.bytes.per.second"));
        let mut quota = self.fetch_quota.lock();
        quota.set_limit(now_ms, Some(limit));
        if quota.exceeded_until(now_ms).is_some() {
            return BucketRead::Later;
        }
        drop(quota);
        match read(&self.loader, partition.key(), manifest, wanted) {
            Ok(records) => BucketRead::Records(records),
            Err(Miss::Failed(error)) if is_of_object(&error) => {
                // A newer manifest may have the records elsewhere, or skip them.
                self.forget_manifest(partition.key());
                self.findings.suspect(partition.key(), wanted.from..wanted.from + 1);
                BucketRead::Failed(error)
            }
            Err(_) => BucketRead::Later,
        }
    }

    /// Counts bytes from the bucket that were sent to a consumer.
    pub(crate) fn on_sent(&self, bytes: usize) {
        self.fetch_quota.lock().record(self.partitions.local().now_ms(), bytes as u64);
    }
}

fn read(loader: &Arc<Loader>, partition: PartitionKey, manifest: Extent, wanted: Wanted) -> Result<Records, Miss> {
    let asker = Asker { need: Need::Now, wakes: Some(partition) };
    let mut walk = Walk::new(loader.manifest(partition, manifest, asker)?.entries);
    let Some(part) = loader.next_part(&mut walk, asker, |entry| entry.end > wanted.from)? else {
        let error = LayoutError::Contradictory("a manifest ends before its pointer");
        return Err(loader.reject(Folder::Manifests, manifest, error));
    };
    let index = loader.index(&part, asker);
    let records = index.as_ref().map_err(Miss::clone).and_then(|index| read_part(loader, &part, index, wanted, asker));
    let mut ahead = ReadAhead { loader, wanted, bytes: 0, requests: 0 };
    let records = records.map(|first| with_later_parts(loader, &mut walk, wanted, first));
    if !part.is_read_whole() {
        ahead.indexes(walk.clone());
    }
    // A large part's own chunks come first, and its index tells them.
    if index.as_ref().map_or(part.is_read_whole(), |index| ahead.chunks(&part, index).is_some()) {
        ahead.parts(walk);
    }
    records
}

/// Adds the batches of the next parts of `walk`, as far as they are in memory and small. A slow partition has only a few
/// records in each.
fn with_later_parts(loader: &Arc<Loader>, walk: &mut Walk, wanted: Wanted, mut all: Records) -> Records {
    let (asker, mut pieces) = (ReadAhead::ASKER, vec![all.batches.clone()]);
    let mut room = u64::from(wanted.max_bytes.min(JOINED_BYTES)).saturating_sub(all.batches.len() as u64);
    loop {
        // The walk passes only the parts that are taken.
        let mut further = walk.clone();
        if let Ok(Some(part)) = loader.next_part(&mut further, asker, |_| true)
            && all.end == Some(part.start)
            && part.start < wanted.local_start
            && part.bytes <= room
            && let Ok(index) = loader.index(&part, asker)
            && keeps_promises(&all.aborted, &part, &index)
            && let Ok(more) = read_part(loader, &part, &index, Wanted { from: part.start, ..wanted }, asker)
        {
            // Each part of a transaction names it, and one that a restore wrote may give it a later first offset. Named
            // twice, it makes librdkafka take the producer's next transactions for aborted too.
            let is_new = |it: &Aborted| all.aborted.iter().all(|named| named.last_offset != it.last_offset);
            let aborted: Vec<_> = more.aborted.into_iter().filter(is_new).collect();
            all.aborted.extend(aborted);
            (*walk, room, all.count, all.end) = (further, room - part.bytes, all.count + more.count, more.end);
            // A batch without records could follow another.
            pieces.extend((more.count > 0).then_some(more.batches));
        } else if pieces.len() == 1 {
            return all;
        } else {
            return Records { batches: pieces.concat().into(), ..all };
        }
    }
}

/// Whether `part` names each aborted transaction whose marker is still to come. After an unclean election or a loss, that
/// marker may not exist, and a consumer would take the producer's later records for aborted.
fn keeps_promises(aborted: &[Aborted], part: &Entry, index: &PartIndex) -> bool {
    aborted.iter().filter(|it| it.last_offset >= part.start).all(|promised| {
        index.aborted.iter().any(|it| (it.producer_id, it.last_offset) == (promised.producer_id, promised.last_offset))
    })
}

fn read_part(
    loader: &Arc<Loader>,
    part: &Entry,
    index: &PartIndex,
    wanted: Wanted,
    asker: Asker,
) -> Result<Records, Miss> {
    let (chunk, at) =
        index.extents(part).find(|(chunk, _)| chunk.end > wanted.from).expect("the index covers its part");
    let bytes = loader.bytes(Folder::Data, at, asker)?.slice(..chunk.length as usize);
    let (mut range, mut count, mut end, mut ends_empty) = (0..0, 0, wanted.from, false);
    for batch in batches(&bytes) {
        let Ok((header, batch)) = batch else {
            return Err(loader.reject(Folder::Data, at, LayoutError::Contradictory("a chunk ends within a batch")));
        };
        // Some clients give up on answers whose batches compaction has emptied, so those are passed over where possible.
        let is_empty = header.records_count == 0;
        let is_hollow = range.is_empty() && is_empty && range.end + batch.len() < bytes.len();
        if header.next_offset() <= wanted.from.get() || is_hollow {
            range = range.end + batch.len()..range.end + batch.len();
            continue;
        }
        let fits = range.len() + batch.len() <= wanted.max_bytes as usize || (range.is_empty() && wanted.min_one);
        // kafka-go panics at two of them in a row.
        if !fits || header.next_offset() > wanted.upper.get() || (ends_empty && is_empty) {
            break;
        }
        (range.end, ends_empty) = (range.end + batch.len(), is_empty);
        (count, end) = (count + header.records_count.max(0) as u64, Offset(header.next_offset()));
    }
    if range.end == bytes.len() {
        loader.spend(at);
    }
    let overlapping = index.aborted.iter().filter(|it| it.last_offset >= wanted.from && it.first_offset < end);
    let aborted = if wanted.sees_aborted { overlapping.copied().collect() } else { Vec::new() };
    Ok(Records { end: (!range.is_empty()).then_some(end), batches: bytes.slice(range), count, aborted })
}

/// Asks for the chunks after a consumer's position. Its methods return `None` once that is enough.
struct ReadAhead<'a> {
    loader: &'a Arc<Loader>,
    wanted: Wanted,
    bytes: u64,
    requests: usize,
}

impl ReadAhead<'_> {
    const ASKER: Asker = Asker { need: Need::Soon, wakes: None };

    fn next_part(&self, walk: &mut Walk) -> Option<Entry> {
        self.loader.next_part(walk, Self::ASKER, |entry| entry.start < self.wanted.local_start).ok()?
    }

    fn indexes(&self, mut walk: Walk) -> Option<()> {
        let mut bytes = 0;
        for _ in 0..READ_AHEAD_REQUESTS {
            let part = self.next_part(&mut walk)?;
            if !part.is_read_whole() {
                let _ = self.loader.bytes(Folder::Data, part.index_extent(), Self::ASKER);
            }
            bytes += u64::from(part.at.length);
            (bytes < INDEX_AHEAD_BYTES).then_some(())?;
        }
        None
    }

    fn parts(&mut self, mut walk: Walk) -> Option<()> {
        loop {
            let part = self.next_part(&mut walk)?;
            if part.is_read_whole() {
                self.ask(part.index_extent())?;
            } else {
                self.chunks(&part, &self.loader.index(&part, Self::ASKER).ok()?)?;
            }
        }
    }

    fn chunks(&mut self, part: &Entry, index: &PartIndex) -> Option<()> {
        let mut chunks = index.extents(part).skip_while(|(chunk, _)| chunk.end <= self.wanted.from);
        // The first of the consumer's own part is the one that it reads now.
        let mut start = if part.start <= self.wanted.from { chunks.next()?.0.end } else { part.start };
        for (chunk, at) in chunks.collect::<Vec<_>>() {
            (start < self.wanted.local_start).then_some(())?;
            self.ask(at)?;
            start = chunk.end;
        }
        Some(())
    }

    fn ask(&mut self, at: Extent) -> Option<()> {
        (self.bytes, self.requests) = (self.bytes + u64::from(at.length), self.requests + 1);
        (self.bytes <= READ_AHEAD_BYTES && self.requests <= READ_AHEAD_REQUESTS).then_some(())?;
        // The consumer meets a failure when it gets there.
        let _ = self.loader.bytes(Folder::Data, at, Self::ASKER);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use weir_bucket::layout::Manifest;
    use weir_protocol::bucket::ObjectId;
    use weir_protocol::ids::{PartitionIndex, ProducerId, TopicId};
    use weir_protocol::records::{BatchHeader, emptied};

    use super::*;
    use crate::durability::tiering::test_log::{KEY, TestLog, batch};

    const END: Offset = Offset(1_000);
    const ALL: Wanted = Wanted {
        from: Offset(0),
        local_start: END,
        upper: END,
        max_bytes: u32::MAX,
        min_one: true,
        sees_aborted: true,
    };

    async fn fetch(log: &TestLog, wanted: Wanted) -> Result<Records, BucketError> {
        log.loader.until_loaded(|| read(&log.loader, KEY, log.manifest, wanted)).await
    }

    /// The base offsets of the batches of a read.
    async fn offsets(log: &TestLog, wanted: Wanted) -> Vec<i64> {
        let records = fetch(log, wanted).await.unwrap();
        batches(&records.batches).map(|batch| batch.unwrap().0.base_offset).collect()
    }

    #[tokio::test]
    async fn every_offset_is_found_also_below_a_page() {
        let log = TestLog::new(&[5; 68], &[]).await;
        for from in 0..68 {
            let expected: Vec<_> = (from / 2 * 2..from / 4 * 4 + 4).step_by(2).collect();
            assert!(offsets(&log, Wanted { from: Offset(from), ..ALL }).await.starts_with(&expected));
        }
    }

    #[tokio::test]
    async fn the_indexes_of_the_next_large_parts_are_requested_together_with_the_first() {
        const INDEX_BYTES: u32 = 10_000;
        let part = |number: i64| Entry {
            at: Extent { object: ObjectId { sweep: 1, random: number as u64 }, position: 0, length: 32 << 20 },
            index_length: INDEX_BYTES,
            ..Entry::placeholder(Offset(number)..Offset(number + 1), LeaderEpoch(0), 0)
        };
        let manifest = Manifest { entries: (0..10).map(part).collect(), ..Manifest::new(KEY.0, KEY.1) }.encode();
        let at = Extent { object: ObjectId { sweep: 2, random: 0 }, position: 0, length: manifest.len() as u32 };
        for (local_start, requested) in [(END, 5), (Offset(2), 2)] {
            let log = TestLog::new(&[], &[]).await;
            let loader = &log.loader;
            loader.store.put(&loader.store.name(Folder::Manifests, at.object), vec![manifest.clone()]).await.unwrap();
            loader.until_loaded(|| loader.manifest(KEY, at, Asker::TASK)).await.unwrap();
            assert!(matches!(read(loader, KEY, at, Wanted { local_start, ..ALL }), Err(Miss::Pending)));
            assert_eq!(loader.cached_bytes() / u64::from(INDEX_BYTES), requested);
        }
    }

    #[tokio::test]
    async fn only_the_first_batch_of_a_fetch_exceeds_its_limit_and_none_the_readable_end() {
        let (log, size) = (TestLog::new(&[5; 4], &[]).await, batch(0, &[5; 2]).len() as u32);
        assert_eq!(offsets(&log, Wanted { max_bytes: 2 * size - 1, ..ALL }).await, [0]);
        assert_eq!(offsets(&log, Wanted { max_bytes: 1, ..ALL }).await, [0]);
        assert!(offsets(&log, Wanted { max_bytes: size - 1, min_one: false, ..ALL }).await.is_empty());
        assert_eq!(offsets(&log, Wanted { upper: Offset(2), ..ALL }).await, [0]);
    }

    #[tokio::test]
    async fn small_parts_that_are_in_memory_go_in_one_answer_within_its_limit() {
        let (log, size) = (TestLog::new(&[5; 12], &[]).await, batch(0, &[5; 2]).len() as u32);
        for from in [8, 4] {
            fetch(&log, Wanted { from: Offset(from), ..ALL }).await.unwrap();
        }
        assert_eq!(offsets(&log, ALL).await, [0, 2, 4, 6, 8, 10]);
        assert_eq!(fetch(&log, ALL).await.unwrap().count, 12);
        assert_eq!(offsets(&log, Wanted { max_bytes: 5 * size, ..ALL }).await, [0, 2, 4, 6]);
        assert_eq!(offsets(&log, Wanted { upper: Offset(6), ..ALL }).await, [0, 2, 4]);
    }

    #[tokio::test]
    async fn no_answer_has_two_batches_without_records_in_a_row() {
        let batch_at = |offset: i64| match batch(offset, &[5]) {
            whole if [0, 4, 8].contains(&offset) => whole.to_vec(),
            other => emptied(&BatchHeader::parse(&other).unwrap()).to_vec(),
        };
        let parts = [0..6, 6..8, 8..9].map(|part| (part.start, part.flat_map(batch_at).collect()));
        let log = TestLog::of_parts(parts, &[]).await;
        for from in [8, 6] {
            fetch(&log, Wanted { from: Offset(from), ..ALL }).await.unwrap();
        }
        assert_eq!(offsets(&log, ALL).await, [0, 1]);
        assert_eq!(offsets(&log, Wanted { from: Offset(2), ..ALL }).await, [4, 5, 8]);
    }

    #[tokio::test]
    async fn the_aborted_transactions_are_those_of_the_batches_that_are_sent() {
        let aborted = [(7, 0, 2), (8, 2, 9), (9, 6, 7)].map(|(id, first, last)| Aborted {
            producer_id: ProducerId(id),
            first_offset: Offset(first),
            last_offset: Offset(last),
        });
        let log = TestLog::new(&[5; 8], &aborted).await;
        let producers = |records: Records| records.aborted.iter().map(|it| it.producer_id.get()).collect::<Vec<_>>();
        assert_eq!(producers(fetch(&log, Wanted { upper: Offset(4), ..ALL }).await.unwrap()), [7, 8]);
        assert_eq!(producers(fetch(&log, Wanted { from: Offset(4), max_bytes: 1, ..ALL }).await.unwrap()), [8]);
        assert_eq!(producers(fetch(&log, ALL).await.unwrap()), [7, 8, 9]);
        assert!(fetch(&log, Wanted { sees_aborted: false, ..ALL }).await.unwrap().aborted.is_empty());
    }

    #[tokio::test]
    async fn an_answer_names_a_transaction_once_although_its_parts_disagree_on_its_first_offset() {
        let from = |first| Aborted { producer_id: ProducerId(7), first_offset: Offset(first), last_offset: Offset(7) };
        let log = TestLog::new(&[5; 8], &[from(2), from(6)]).await;
        fetch(&log, Wanted { from: Offset(4), ..ALL }).await.unwrap();
        let records = fetch(&log, ALL).await.unwrap();
        assert_eq!((records.count, records.aborted), (8, vec![from(2)]));
    }

    #[test]
    fn no_part_is_joined_that_lacks_a_promised_marker() {
        let aborted =
            |id, last| Aborted { producer_id: ProducerId(id), first_offset: Offset(0), last_offset: Offset(last) };
        let part = Entry::placeholder(Offset(4)..Offset(8), LeaderEpoch(0), 0);
        let joins = |promised, named: &[Aborted]| {
            keeps_promises(&[promised], &part, &PartIndex { chunks: Vec::new(), aborted: named.to_vec() })
        };
        assert!(joins(aborted(7, 3), &[]) && joins(aborted(7, 9), &[aborted(7, 9)]));
        assert!(!joins(aborted(7, 9), &[]) && !joins(aborted(7, 5), &[aborted(7, 4), aborted(8, 5)]));
    }

    #[tokio::test]
    async fn a_missing_object_fails_the_reads_of_its_own_records_alone() {
        let log = TestLog::new(&[5; 12], &[]).await;
        log.lose_part(4).await;
        assert_eq!(offsets(&log, ALL).await, [0, 2]);
        assert!(matches!(fetch(&log, Wanted { from: Offset(5), ..ALL }).await, Err(BucketError::Missing { .. })));
        assert_eq!(offsets(&log, Wanted { from: Offset(8), ..ALL }).await, [8, 10]);
    }

    #[test]
    fn a_reader_keeps_its_manifest_while_that_covers_its_offset_and_cannot_have_been_swept() {
        let (lifetime, now) = (Duration::from_secs(600), Instant::now());
        let mut in_use = ManifestsInUse::new(lifetime);
        let mut choose = |from, end: i64, at| {
            let newest = Extent { object: ObjectId { sweep: 0, random: end as u64 }, position: 0, length: 0 };
            in_use
                .choose(
                    (TopicId::nil(), PartitionIndex(0)),
                    LeaderEpoch(0),
                    Offset(from),
                    (newest, Offset(0)..Offset(end)),
                    at,
                )
                .object
                .random
        };
        let chosen = [choose(0, 10, now), choose(9, 20, now), choose(10, 30, now), choose(11, 40, now + lifetime)];
        assert_eq!(chosen, [10, 10, 30, 40]);
    }
}
