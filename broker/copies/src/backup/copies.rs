//! Copies a broker's partitions up to the cut, and reuses the copies of the last backup.
//!
//! The copies of a compacted log are what a consumer would have read, so compaction owes them what it owes a consumer: the
//! tombstones and markers after a copy stay for `delete.retention.ms`. After that time a copy is continued only by batches
//! without a gap, and otherwise the log is copied anew.

use std::collections::VecDeque;
use std::sync::Arc;

use ahash::AHashMap;
use bytes::{Bytes, BytesMut};
use weir_broker::durability::tiering::{OBJECT_BYTES, Store, new_object_id, on_disk};
use weir_broker::partition::{Partition, PartitionKey};
use weir_bucket::Buffers;
use weir_bucket::layout::{CHUNK_BYTES, Folder};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use weir_protocol::ordered::Ordered;
use weir_protocol::records::{EndTransactionMarker, RecordIter, batches};
use weir_storage::log::Log;

use super::head::{Copied, Saved, Uncommitted};
use super::steps::{Done, End, Kind};

/// The most that a broker copies in one attempt. The next one goes on from there, with a later cut.
const MAX_ATTEMPT_BYTES: u64 = 1 << 30;

/// The largest log that is copied anew only to erase what compaction has removed. No backup completes before that copy has.
const MAX_ERASED_BYTES: u64 = MAX_ATTEMPT_BYTES / 2;

/// Copies may exceed twice the size of their log by this much.
const SLACK_BYTES: u64 = 64 << 10;

/// The most copies of a log, beside one for each MiB.
const MAX_SMALL_COPIES: u64 = 32;

/// The largest record of a control batch.
const MAX_CONTROL_BYTES: usize = 64 << 10;

/// A partition at the cut.
pub(super) struct Noted {
    pub(super) end: End,
    /// The last stable offset. A restore aborts the transactions that are open from there on.
    pub(super) stable: Offset,
    /// The first offset to copy.
    pub(super) start: Offset,
    pub(super) pointer: Option<BucketPointer>,
    pub(super) log: Arc<Log>,
    pub(super) partition: Arc<Partition>,
}

/// The copying of one attempt.
pub(super) struct Copier {
    number: u32,
    cut_ms: i64,
    /// Whether this broker has a master key.
    encrypts: bool,
    /// The records that a log has dropped leave its copies once in this time.
    erasure_ms: i64,
    earlier: AHashMap<PartitionKey, Vec<Copied>>,
    /// The partitions that wait, with their copies once their turn has begun.
    jobs: VecDeque<(Noted, Option<Vec<Copied>>)>,
    saved: Vec<Saved>,
    written_bytes: u64,
    failure: Option<String>,
}

/// An object of copies that is being filled.
pub(super) struct CopyObject {
    pub(super) id: ObjectId,
    pub(super) pieces: Vec<Bytes>,
    size: u32,
}

impl CopyObject {
    /// An empty object of the backup with this number.
    pub(super) fn new(number: u32) -> Self {
        Self { id: new_object_id(number), pieces: Vec::new(), size: 0 }
    }

    /// Its size so far, in bytes.
    pub(super) fn size(&self) -> u32 {
        self.size
    }

    pub(super) fn add(&mut self, batches: Bytes) -> Extent {
        let at = Extent { object: self.id, position: self.size, length: batches.len() as u32 };
        self.size += at.length;
        self.pieces.push(batches);
        at
    }
}

impl Copier {
    pub(super) fn new(
        number: u32,
        cut_ms: i64,
        encrypts: bool,
        erasure_ms: i64,
        mut earlier: AHashMap<PartitionKey, Vec<Copied>>,
    ) -> Self {
        // The plain copies of an idle log would stay in the bucket for good.
        earlier.retain(|_, copies| !encrypts || copies.iter().all(|copy| copy.is_encrypted));
        let (jobs, saved) = (VecDeque::new(), Vec::new());
        Self { number, cut_ms, encrypts, erasure_ms, earlier, jobs, saved, written_bytes: 0, failure: None }
    }

    /// Copies partitions into objects of their own.
    pub(super) async fn copy(mut self, store: &Store, noted: Vec<Noted>) -> Result<Self, String> {
        self.enqueue(noted);
        let buffers = Arc::new(Buffers::default());
        while !self.jobs.is_empty() {
            let buffers = buffers.clone();
            let object;
            (object, self) =
                on_disk(move || (buffers.with(|buffer| self.fill(buffer)), self)).await.ok_or("it stops")?;
            if !store.is_own() {
                return Err("the bucket is not this cluster's".to_owned());
            }
            if !object.pieces.is_empty() {
                let name = store.name(Folder::Copies, object.id);
                store.put(&name, object.pieces).await.map_err(|error| error.to_string())?;
            }
        }
        Ok(self)
    }

    pub(super) fn enqueue(&mut self, noted: Vec<Noted>) {
        self.jobs.extend(noted.into_iter().filter(|it| it.end.kind != Kind::Unsaved).map(|it| (it, None)));
    }

    pub(super) fn finish(self) -> Done {
        Done::Copied { partitions: self.saved, failure: self.failure }
    }

    /// Copies the waiting partitions until an object is full. Reads disks.
    pub(super) fn fill(&mut self, buffer: &mut BytesMut) -> CopyObject {
        let mut object = CopyObject::new(self.number);
        while object.size < OBJECT_BYTES
            && let Some((noted, copies)) = self.jobs.pop_front()
        {
            let mut copies = copies.unwrap_or_else(|| {
                let mut copies = self.reused(&noted);
                self.erase_before_start(&noted, &mut copies, &mut object);
                copies
            });
            let outcome = self.add_copy(&noted, &mut copies, &mut object, buffer);
            if outcome == Ok(true) {
                self.jobs.push_front((noted, Some(copies)));
                continue;
            }
            if let Err(reason) = outcome {
                self.failure.get_or_insert_with(|| format!("{}: {reason}", noted.partition.topic_partition()));
            }
            let Noted { end: End { key, offset, .. }, start, pointer, .. } = noted;
            self.saved.push(Saved { start, pointer, copies, ..Saved::empty(key, offset) });
        }
        object
    }

    fn reused(&mut self, noted: &Noted) -> Vec<Copied> {
        let (log, earlier) = (&noted.log, self.earlier.remove(&noted.end.key).unwrap_or_default());
        // The copies of a compacted log list no aborted transactions, which a tail must.
        if noted.end.kind == Kind::Tiered && lacks_aborted(log, noted.start, &earlier) {
            return Vec::new();
        }
        // The source of a link may use a leader epoch twice, and a resync then replaces the records here.
        let last = earlier.last().filter(|last| last.last_epoch < log.config().first_own_epoch);
        if last.is_some_and(|it| it.last_crc.is_some() && noted.partition.batch_crc(it.end + -1) != it.last_crc) {
            return Vec::new();
        }
        if self.is_erasure_due(noted, &earlier) && has_compacted_records(noted, &earlier) {
            return Vec::new();
        }
        let present = Present {
            start: noted.start,
            end: noted.end.offset,
            keeps_since_ms: self.keeps_since_ms(noted),
            epoch_of: &|offset| log.epoch_for_offset(offset).ok().flatten(),
            bytes_from: &|offset| log.bytes_from(offset).unwrap_or(0),
        };
        present.reusable(earlier)
    }

    /// Whether the partition's turn to drop dead records from its copies has come since the last backup. The turns are spread over
    /// the period.
    fn is_erasure_due(&self, noted: &Noted, copies: &[Copied]) -> bool {
        let (topic_id, index) = noted.end.key;
        let phase_ms = fastrand::Rng::with_seed(topic_id.as_u64_pair().1 ^ index.get() as u64).i64(0..self.erasure_ms);
        let turn = |time_ms: i64| time_ms.saturating_sub(phase_ms).div_euclid(self.erasure_ms);
        copies.last().is_some_and(|last| turn(last.level_ms) != turn(self.cut_ms))
    }

    /// Reads the first copy again if it has records before the log start, and its turn has come.
    fn erase_before_start(&self, noted: &Noted, copies: &mut [Copied], object: &mut CopyObject) {
        let is_due = self.is_erasure_due(noted, copies);
        let Some(first) = copies.first_mut().filter(|first| is_due && first.start < noted.start) else { return };
        // Compaction there may rest on records after the cut.
        if noted.log.compacted_to() <= noted.stable
            && let Ok(Some(export)) = noted.log.export(noted.start, first.end, u32::MAX)
            && export.end == first.end
            && noted.partition.check_leadership(noted.end.leader_epoch).is_ok()
        {
            first.start = noted.start;
            first.at = object.add(export.batches);
            first.is_encrypted = self.encrypts;
        }
    }

    /// The log has every tombstone and marker that a reader needs who was level with it at this time or later. Half of
    /// `delete.retention.ms` is left for the clocks of other brokers, and for this attempt.
    fn keeps_since_ms(&self, noted: &Noted) -> i64 {
        let config = noted.log.config();
        if config.cleanup.compact { self.cut_ms.saturating_sub(config.delete_retention_ms / 2) } else { i64::MIN }
    }

    /// Adds the next batches of a partition. Returns whether there may be more.
    fn add_copy(
        &mut self,
        noted: &Noted,
        copies: &mut Vec<Copied>,
        object: &mut CopyObject,
        buffer: &mut BytesMut,
    ) -> Result<bool, String> {
        let (log, end) = (&noted.log, noted.end.offset);
        let (start, level_ms) = copies.last().map_or((noted.start, self.cut_ms), |last| (last.end, last.level_ms));
        if start < end && self.written_bytes >= MAX_ATTEMPT_BYTES {
            return Err("its first copy is under way".to_owned());
        }
        let export = if start < end {
            log.export_into(buffer, start, end, CHUNK_BYTES).map_err(|it| it.to_string())?
        } else {
            None
        };
        // After the read: only this leadership keeps the log from being truncated.
        noted.partition.check_leadership(noted.end.leader_epoch).map_err(|_| "its leader has changed")?;
        // Compaction may have dropped tombstones sooner under other settings. A copy that begins now needs none of those.
        let settings_since_ms = now_ms().saturating_sub(log.cleaning_settings_age().as_millis() as i64);
        let may_lack = level_ms < self.keeps_since_ms(noted).max(settings_since_ms.min(self.cut_ms));
        let Some(export) = export else {
            if start < end && may_lack {
                copies.clear();
                return Ok(true);
            }
            if start < end {
                self.check_gap(noted);
            }
            if let Some(last) = copies.last_mut() {
                last.level_ms = self.cut_ms;
            }
            return Ok(false);
        };
        let mut scanned = scan(start, copies.last().into_iter().flat_map(Copied::open), &export.batches)?;
        if scanned.has_gap && may_lack {
            copies.clear();
            return Ok(true);
        }
        if noted.end.kind == Kind::Whole {
            // Its replicas index the aborted transactions themselves.
            scanned.transactions.retain(|transaction| transaction.marker == Offset::NONE);
        }
        self.written_bytes += export.batches.len() as u64;
        let Scanned { last_epoch, last_crc, transactions, has_gap } = scanned;
        copies.push(Copied {
            start,
            end: export.end,
            last_epoch,
            last_crc,
            at: object.add(export.batches),
            is_encrypted: self.encrypts,
            level_ms,
            transactions,
        });
        if has_gap {
            self.check_gap(noted);
        }
        Ok(true)
    }

    /// Fails the attempt if a missing record may have been replaced by one that a restore would not show: after the cut,
    /// or in a transaction that was open then. A later cut has that one.
    fn check_gap(&mut self, Noted { log, stable, .. }: &Noted) {
        if log.compacted_to() > *stable {
            self.failure
                .get_or_insert_with(|| format!("{}: compaction passed the backup point", log.topic_partition()));
        }
    }
}

/// Whether `copies` have records that compaction has removed from a log which is small enough to be copied anew for that.
fn has_compacted_records(Noted { log, start, .. }: &Noted, copies: &[Copied]) -> bool {
    let bytes_from = |offset: Offset| log.bytes_from(offset.max(*start)).unwrap_or(0);
    let is_smaller =
        |copy: &Copied| bytes_from(copy.start).saturating_sub(bytes_from(copy.end)) < copy.at.length.into();
    log.compacted_to() > *start
        && log.size_bytes() <= MAX_ERASED_BYTES
        && copies.iter().filter(|copy| copy.end > *start).any(is_smaller)
}

/// Whether `log` has aborted a transaction within `copies`, from `start` on, although they list none.
fn lacks_aborted(log: &Log, start: Offset, copies: &[Copied]) -> bool {
    let Some(last) = copies.last().filter(|last| last.end > start) else { return false };
    let mut listed = copies.iter().flat_map(|copy| &copy.transactions).filter(|it| it.marker != Offset::NONE);
    let open: Vec<_> = last.open().map(|it| it.producer_id).collect();
    listed.next().is_none()
        && log
            .aborted_transactions(start, last.end)
            .is_ok_and(|all| all.iter().any(|it| !open.contains(&it.producer_id)))
}

/// A log at the cut, as far as the reuse of copies depends on it.
struct Present<'a> {
    start: Offset,
    end: Offset,
    keeps_since_ms: i64,
    epoch_of: &'a dyn Fn(Offset) -> Option<LeaderEpoch>,
    bytes_from: &'a dyn Fn(Offset) -> u64,
}

impl Present<'_> {
    /// The earlier copies that the next ones continue.
    fn reusable(&self, mut copies: Vec<Copied>) -> Vec<Copied> {
        copies.retain(|copy| copy.end > self.start);
        let (Some(first), Some(last)) = (copies.first(), copies.last()) else { return copies };
        // Two logs with the same epoch at an offset agree up to it, whichever broker made the copies.
        let is_same_log = last.end <= self.end && (self.epoch_of)(last.end + -1) == Some(last.last_epoch);
        let bytes: u64 = copies.iter().map(|copy| u64::from(copy.at.length)).sum();
        let is_wasteful = || {
            bytes > 2 * (self.bytes_from)(self.start) + SLACK_BYTES
                || copies.len() as u64 > MAX_SMALL_COPIES + (bytes >> 20)
        };
        if first.start > self.start || !is_same_log || is_wasteful() {
            return Vec::new();
        }
        // The new copy takes in the last ones that are no larger, so a log that grows slowly has few. They are read from the log
        // again, which must still have all their records.
        let mut new_bytes = if last.end < self.end { (self.bytes_from)(last.end) } else { 0 };
        while let Some((last, before)) = copies.split_last()
            && u64::from(last.at.length) <= new_bytes.min(u64::from(CHUNK_BYTES).saturating_sub(new_bytes))
            && (self.bytes_from)(last.start).checked_sub((self.bytes_from)(last.end)) == Some(last.at.length.into())
            && before.last().is_none_or(|before| before.level_ms >= self.keeps_since_ms)
        {
            new_bytes += u64::from(last.at.length);
            copies.pop();
        }
        copies
    }
}

/// The facts of a copy that its batches tell.
pub(super) struct Scanned {
    pub(super) last_epoch: LeaderEpoch,
    last_crc: Option<u32>,
    pub(super) transactions: Vec<Uncommitted>,
    /// Whether compaction has removed a record.
    pub(super) has_gap: bool,
}

/// Reads the headers of the batches from `start` on, before which the transactions `open` had no marker.
pub(super) fn scan(start: Offset, open: impl Iterator<Item = Uncommitted>, bytes: &Bytes) -> Result<Scanned, String> {
    let mut open = open.map(|transaction| (transaction.producer_id, transaction)).into_map();
    let mut scanned =
        Scanned { last_epoch: LeaderEpoch::NONE, last_crc: None, transactions: Vec::new(), has_gap: false };
    let mut next = start.get();
    for batch in batches(bytes) {
        let (header, batch) = batch.map_err(|error| error.to_string())?;
        scanned.has_gap |= header.base_offset > next || header.records_count <= header.last_offset_delta;
        (scanned.last_epoch, next) = (LeaderEpoch(header.partition_leader_epoch), header.next_offset());
        scanned.last_crc = Some(header.crc);
        let (producer_id, offset) = (ProducerId(header.producer_id), Offset(header.base_offset));
        if header.is_control() {
            if let Some(marker) = marker(bytes.slice_ref(batch))
                && let Some(ended) = open.remove(&producer_id)
                && !marker.committed
            {
                scanned.transactions.push(Uncommitted { marker: offset, ..ended });
            }
        } else if header.is_transactional() {
            let first_offset = open.get(&producer_id).map_or(offset, |earlier| earlier.first_offset);
            let producer_epoch = ProducerEpoch(header.producer_epoch);
            open.insert(producer_id, Uncommitted { producer_id, producer_epoch, first_offset, marker: Offset::NONE });
        }
    }
    scanned.transactions.extend(open.into_values());
    Ok(scanned)
}

/// The marker in a control batch. Other control records end no transaction.
fn marker(batch: Bytes) -> Option<EndTransactionMarker> {
    let record = RecordIter::new(batch, MAX_CONTROL_BYTES).ok()?.next()?.ok()?;
    EndTransactionMarker::decode(record.key.as_deref(), record.value.as_deref()).ok()
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::records::BatchBuilder;
    use weir_protocol::records::patch::set_base_offset;
    use weir_storage::config::{CleanupPolicy, LogConfig};

    use super::*;
    use crate::backup::head::tests::copy;
    use crate::backup::tests::leader::{Leader, append};

    /// The ends of the copies that are reused in a log of epoch 1, whose offsets take 1,000 bytes each.
    fn reused(copies: &[Copied], start: i64, end: i64, keeps_since_ms: i64) -> Vec<i64> {
        let bytes_from = |offset: Offset| 1_000 * (end - offset.get()) as u64;
        let (start, end, epoch_of) = (Offset(start), Offset(end), |_| Some(LeaderEpoch(1)));
        let present = Present { start, end, keeps_since_ms, epoch_of: &epoch_of, bytes_from: &bytes_from };
        present.reusable(copies.to_vec()).iter().map(|copy| copy.end.get()).collect()
    }

    #[test]
    fn copies_are_reused_as_far_as_they_are_of_this_log() {
        let copies = [copy(10, 50, 40_000, 0), copy(50, 60, 10_000, 0)];
        assert_eq!(reused(&copies, 10, 61, 0), [50, 60]);
        assert_eq!(reused(&copies, 55, 61, 0), [60], "the pointer has passed the first");
        assert_eq!(reused(&copies, 5, 61, 0), [0; 0], "the log starts earlier");
        assert_eq!(reused(&copies, 10, 59, 0), [0; 0], "the log has lost records");
        let of_another_leader = Copied { last_epoch: LeaderEpoch(0), ..copy(10, 50, 40_000, 0) };
        assert_eq!(reused(&[of_another_leader], 10, 61, 0), [0; 0]);
    }

    #[test]
    fn a_log_is_copied_anew_once_compaction_has_made_it_much_smaller() {
        assert_eq!(reused(&[copy(0, 50, 160_000, 0)], 0, 50, 0), [50]);
        assert_eq!(reused(&[copy(0, 50, 170_000, 0)], 0, 50, 0), [0; 0]);
    }

    #[test]
    fn small_copies_are_merged_unless_a_tombstone_among_them_may_be_gone() {
        let copies = [copy(0, 50, 50_000, 100), copy(50, 52, 2_000, 200), copy(52, 53, 1_000, 300)];
        assert_eq!(reused(&copies, 0, 54, 100), [50]);
        assert_eq!(reused(&copies, 0, 54, 101), [50, 52]);
        assert_eq!(reused(&copies, 0, 53, 100), [50, 52, 53], "nothing is new");
        let compacted_since = [copy(0, 50, 50_000, 100), copy(50, 51, 1_500, 200)];
        assert_eq!(reused(&compacted_since, 0, 54, 100), [50, 51]);
    }

    #[test]
    fn an_attempt_fails_if_a_record_after_its_cut_has_replaced_one_before_it() {
        let mut leader = Leader::new();
        let cleanup = CleanupPolicy { delete: false, compact: true };
        let partition = leader.add(LogConfig { cleanup, ..LogConfig::default() });
        append(&partition, b"v");
        append(&partition, b"v");
        let log = Arc::clone(&partition.log().unwrap());
        let failure = |cut| {
            let (offset, leader_epoch) = (Offset(cut), LeaderEpoch(0));
            let end = End { key: partition.key(), leader_epoch, offset, kind: Kind::Whole, trimmed_to: None };
            let (log, partition) = (log.clone(), partition.clone());
            let mut copier = Copier::new(1, 0, false, 1, AHashMap::new());
            copier
                .jobs
                .push_back((Noted { end, stable: offset, start: Offset(0), pointer: None, log, partition }, None));
            copier.fill(&mut BytesMut::new());
            copier.failure
        };
        assert_eq!(failure(1), None);
        log.roll(0).unwrap();
        leader.logs.clean_soon(&partition.topic_partition()).unwrap();
        leader.logs.clean_due(0);
        assert_eq!([1, 2].map(failure), [Some("topic0-0: compaction passed the backup point".to_owned()), None]);
    }

    #[test]
    fn a_scan_finds_aborted_and_open_transactions_and_gaps() {
        let data = |producer| {
            let mut builder = BatchBuilder::new(Codec::None).producer(producer, 0, 0).transactional(true);
            builder.append(0, None, Some(b"v"), &[]).unwrap();
            builder.build().unwrap()
        };
        let end = |producer, committed| {
            EndTransactionMarker { committed, coordinator_epoch: 0 }.to_batch(producer, 0, 0).unwrap()
        };
        let mut bytes = Vec::new();
        for (mut batch, offset) in
            [data(1), data(2), end(1, true), data(3), end(2, false), data(3)].into_iter().zip(10..)
        {
            set_base_offset(&mut batch, offset);
            bytes.extend_from_slice(&batch);
        }
        let (producer_id, producer_epoch) = (ProducerId(2), ProducerEpoch(0));
        let earlier = Uncommitted { producer_id, producer_epoch, first_offset: Offset(4), marker: Offset::NONE };
        let scanned = |start| scan(Offset(start), [earlier].into_iter(), &bytes.clone().into()).unwrap();
        let found = scanned(10).transactions.into_iter().map(|it| (it.producer_id.0, it.first_offset.0, it.marker.0));
        assert_eq!(found.collect::<Vec<_>>(), [(2, 4, 14), (3, 13, -1)]);
        assert_eq!([10, 9].map(|start| scanned(start).has_gap), [false, true]);
    }
}
