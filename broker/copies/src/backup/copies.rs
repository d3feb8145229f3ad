//! Copies a broker's partitions up to the cut, and continues the copies of the last backup.
//!
//! The copy of a compacted log is what a consumer would have read, so compaction owes it what it owes a consumer: the
//! tombstones and markers after it stay for `delete.retention.ms`. After that time a copy is continued only by batches
//! without a gap, and otherwise the log is copied anew.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::AHashMap;
use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use weir_broker::durability::tiering::{
    OBJECT_BYTES, Tiering, copy_key, is_of_object, new_object_id, on_disk, pack_manifests,
};
use weir_broker::partition::{Partition, PartitionKey};
use weir_bucket::layout::{CHUNK_BYTES, DataObject, Folder, Manifest, Part};
use weir_bucket::{BucketError, Buffers};
use weir_controller::record::{BucketPointer, PointerEnd};
use weir_protocol::bucket::ObjectId;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::Log;

use super::head::{LogCopy, Saved};
use super::lost::output::covering;
use super::scan::{Scanned, scan};
use super::steps::{Done, End, Kind};

/// The time for which a broker copies in one attempt. The next one goes on from there, with a later cut.
const MAX_ATTEMPT_TIME: Duration = Duration::from_secs(60);

/// The largest log that is copied anew only to erase what compaction has removed. No backup completes before that copy has.
const MAX_ERASED_BYTES: u64 = 512 << 20;

/// A copy may exceed twice the size of its log by this much.
const SLACK_BYTES: u64 = 64 << 10;

/// The most objects that are in memory and on their way at a time.
const PARALLEL_OBJECTS: usize = 3;

/// The most manifests that are read at a time.
const PARALLEL_MANIFESTS: usize = 32;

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

/// The terms of one attempt's copies.
#[derive(Clone, Copy)]
pub(super) struct Terms {
    /// The sweep number of its objects.
    pub(super) sweep: u32,
    pub(super) cut_ms: i64,
    /// Whether this broker has a master key.
    pub(super) encrypts: bool,
    /// The records that compaction has dropped leave a copy once in this time.
    pub(super) erasure_ms: i64,
}

/// A copy, with its manifest if parts may be added.
pub(super) struct Draft {
    pub(super) copy: LogCopy,
    pub(super) manifest: Option<Manifest>,
}

/// The copying of one attempt.
pub(super) struct Copier {
    terms: Terms,
    deadline: Instant,
    waiting: VecDeque<(Noted, Draft)>,
    copied: Vec<(Noted, Draft)>,
    failure: Option<String>,
}

impl Copier {
    pub(super) fn new(terms: Terms) -> Self {
        let deadline = Instant::now() + MAX_ATTEMPT_TIME;
        Self { terms, deadline, waiting: VecDeque::new(), copied: Vec::new(), failure: None }
    }

    /// Copies partitions into objects of their own. `earlier` has the copies of the last backup.
    pub(super) async fn copy(
        mut self,
        tiering: &Arc<Tiering>,
        noted: Vec<Noted>,
        earlier: &mut AHashMap<PartitionKey, LogCopy>,
    ) -> Result<Self, String> {
        let reads = noted.into_iter().map(|noted| {
            let copy = earlier.remove(&noted.end.key);
            with_draft(tiering, noted, copy)
        });
        let reads: Vec<_> = reads.collect();
        let read: Vec<_> = stream::iter(reads).buffered(PARALLEL_MANIFESTS).collect().await;
        let read = read.into_iter().collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
        let enqueue = move || {
            read.into_iter().for_each(|(noted, earlier)| self.enqueue(noted, earlier));
            self
        };
        let mut copier = on_disk(enqueue).await.ok_or("it stops")?;

        let buffers = Arc::new(Buffers::default());
        let mut puts = FuturesUnordered::new();
        while !copier.waiting.is_empty() || !puts.is_empty() {
            if copier.waiting.is_empty() || puts.len() == PARALLEL_OBJECTS {
                puts.next().await.and_then(Result::ok).ok_or("it stops")??;
                continue;
            }
            let buffers = buffers.clone();
            let object;
            (object, copier) =
                on_disk(move || (buffers.with(|buffer| copier.fill(buffer)), copier)).await.ok_or("it stops")?;
            if !object.is_empty() {
                puts.push(tokio::spawn(put(tiering.clone(), Folder::Data, object.id(), object.finish())));
            }
        }
        Ok(copier)
    }

    /// Writes the new manifests.
    pub(super) async fn store(self, tiering: &Arc<Tiering>) -> Result<Done, String> {
        let (manifests, done) = self.finish();
        for (object, content) in manifests {
            put(tiering.clone(), Folder::Manifests, object, content).await?;
        }
        Ok(done)
    }

    /// Adds a partition. Reads its disk.
    pub(super) fn enqueue(&mut self, noted: Noted, earlier: Option<Draft>) {
        let draft = match earlier {
            Some(mut draft) if self.terms.continues(&noted, &draft.copy) => {
                follow_start(&noted, &mut draft);
                draft
            }
            earlier => self.terms.new_draft(&noted, earlier.map_or(0, |it| it.copy.pointer.end.bytes)),
        };
        self.waiting.push_back((noted, draft));
    }

    /// Copies the waiting partitions until an object is full. Reads disks.
    pub(super) fn fill(&mut self, buffer: &mut BytesMut) -> DataObject {
        let mut object = DataObject::new(new_object_id(self.terms.sweep));
        while object.size() < OBJECT_BYTES
            && let Some((noted, mut draft)) = self.waiting.pop_front()
        {
            let outcome = self.add_part(&noted, &mut draft, &mut object, buffer);
            if outcome == Ok(true) {
                self.waiting.push_front((noted, draft));
                continue;
            }
            if let Err(reason) = outcome {
                self.failure.get_or_insert_with(|| format!("{}: {reason}", noted.partition.topic_partition()));
            }
            self.copied.push((noted, draft));
        }
        object
    }

    /// Returns the objects of the new manifests, and the answer that is true once they are stored.
    pub(super) fn finish(mut self) -> (Vec<(ObjectId, Vec<Bytes>)>, Done) {
        let drafts = self.copied.iter_mut().map(|(_, draft)| draft);
        let changed: Vec<_> = drafts.filter(|it| it.copy.pointer.end.manifest.is_none() && !it.is_empty()).collect();
        let manifests = changed.iter().map(|draft| draft.manifest.as_ref().expect("a draft with new parts").encode());
        let (objects, places) = pack_manifests(self.terms.sweep, manifests);
        for (draft, at) in changed.into_iter().zip(places) {
            draft.copy.pointer.end.manifest = Some(at);
        }
        let partitions = self.copied.into_iter().map(|(Noted { end, start, pointer, .. }, draft)| {
            let copied = (!draft.is_empty()).then_some(draft.copy);
            Saved { start, pointer, copied, ..Saved::empty(end.key, end.offset) }
        });
        (objects, Done::Copied { partitions: partitions.collect(), failure: self.failure })
    }

    /// Adds the next batches of a partition. Returns whether there may be more.
    fn add_part(
        &mut self,
        noted: &Noted,
        draft: &mut Draft,
        object: &mut DataObject,
        buffer: &mut BytesMut,
    ) -> Result<bool, String> {
        let log = &noted.log;
        let cut_ms = self.terms.cut_ms;
        let PointerEnd { offset: start, bytes, .. } = draft.copy.pointer.end;
        let end = noted.end.offset;
        if start < end && Instant::now() >= self.deadline {
            return Err("its first copy is under way".to_owned());
        }
        let export = if start < end {
            log.export_into(buffer, start, end, CHUNK_BYTES).map_err(|it| it.to_string())?
        } else {
            None
        };
        // After the read: only this leadership keeps the log from being truncated.
        noted.partition.check_leadership(noted.end.leader_epoch).map_err(|_| "its leader has changed")?;
        let scanned = export.as_ref().map(|export| scan(start, draft.copy.open(), &export.batches)).transpose()?;
        if scanned.as_ref().map_or(start < end, |scanned| scanned.has_gap) {
            // Compaction may have dropped tombstones sooner under other settings. A copy that begins now needs none of those.
            let settings_since_ms = now_ms().saturating_sub(log.cleaning_settings_age().as_millis() as i64);
            if draft.copy.level_ms < self.terms.keeps_since_ms(noted).max(settings_since_ms.min(cut_ms)) {
                *draft = self.terms.new_draft(noted, bytes);
                return Ok(true);
            }
            // A missing record may have been replaced by one that a restore would not show: after the cut, or in a transaction
            // that was open then. A later cut has that one.
            if log.compacted_to() > noted.stable {
                self.failure
                    .get_or_insert_with(|| format!("{}: compaction passed the backup point", log.topic_partition()));
            }
        }
        let Some((export, scanned)) = export.zip(scanned) else {
            draft.copy.level_ms = cut_ms;
            return Ok(false);
        };
        // A restore indexes the aborted transactions, of which some are not known yet.
        let part = Part::new(start, export.batches, Vec::new(), export.arrived_ms).map_err(|it| it.to_string())?;
        draft.append(object, part, scanned);
        Ok(true)
    }
}

impl Draft {
    fn is_empty(&self) -> bool {
        self.copy.pointer.is_empty()
    }

    fn append(&mut self, object: &mut DataObject, part: Part, scanned: Scanned) {
        let Self { copy, manifest } = self;
        let manifest = manifest.as_mut().expect("the manifest of a copy that is behind its log");
        let bytes = copy.pointer.end.bytes + part.batches().len() as u64;
        let offset = part.end;
        object.append(manifest, part);
        copy.pointer.end =
            PointerEnd { offset, epoch: scanned.last_epoch, bytes, newest_ms: manifest.newest_ms(), manifest: None };
        copy.last_crc = scanned.last_crc;
        copy.transactions.retain(|it| !it.is_open());
        // The replicas of a restored topic that is not tiered find the aborted transactions themselves.
        let is_tail = copy.is_tail;
        copy.transactions.extend(scanned.transactions.into_iter().filter(|it| is_tail || it.is_open()));
    }
}

impl Terms {
    /// A copy without parts. `bytes` is the size of all that the log's earlier copies have had, so that its pointer tells
    /// the sweep of the change.
    fn new_draft(self, noted: &Noted, bytes: u64) -> Draft {
        let mut pointer = covering(noted.start, noted.start, None);
        pointer.start.epoch = epoch_at(noted, noted.start);
        pointer.start.bytes = bytes;
        pointer.end.bytes = bytes;
        let copy = LogCopy {
            pointer,
            last_crc: None,
            is_encrypted: self.encrypts,
            is_tail: noted.end.kind == Kind::Tiered,
            level_ms: self.cut_ms,
            transactions: Vec::new(),
        };
        let (topic_id, partition) = copy_key(noted.end.key);
        Draft { copy, manifest: Some(Manifest::new(topic_id, partition)) }
    }

    /// Whether an earlier copy is continued. Otherwise the log is copied anew.
    fn continues(self, noted: &Noted, copy: &LogCopy) -> bool {
        let BucketPointer { start, end } = copy.pointer;
        let log = &noted.log;
        // The plain copy of an idle log would stay in the bucket for good.
        let has_same_form = copy.is_tail == (noted.end.kind == Kind::Tiered) && (copy.is_encrypted || !self.encrypts);
        if !has_same_form || !(start.offset..end.offset).contains(&noted.start) || end.offset > noted.end.offset {
            return false;
        }
        // Two logs with the same epoch at an offset agree up to it, whichever broker made the copy. But the source of a link
        // may use an epoch twice, and a resync then replaces the records here.
        let is_same_log = epoch_at(noted, end.offset + -1) == end.epoch
            && (end.epoch >= log.config().first_own_epoch
                || noted.partition.batch_crc(end.offset + -1) == copy.last_crc);
        if !is_same_log || log.compacted_to() <= noted.start {
            return is_same_log;
        }
        let log_bytes = bytes_between(log, noted.start, end.offset);
        let is_erased = self.is_erasure_due(noted, copy)
            && log_bytes < copy.pointer.size_bytes()
            && log.size_bytes() <= MAX_ERASED_BYTES;
        !is_erased && copy.pointer.size_bytes() <= 2 * log.bytes_from(noted.start).unwrap_or(0) + SLACK_BYTES
    }

    /// Whether the partition's turn to drop dead records from its copy has come since the last backup. The turns are spread over
    /// the period.
    fn is_erasure_due(self, noted: &Noted, copy: &LogCopy) -> bool {
        let (topic_id, index) = noted.end.key;
        let phase_ms = fastrand::Rng::with_seed(topic_id.as_u64_pair().1 ^ index.get() as u64).i64(0..self.erasure_ms);
        let turn = |time_ms: i64| time_ms.saturating_sub(phase_ms).div_euclid(self.erasure_ms);
        turn(copy.level_ms) != turn(self.cut_ms)
    }

    /// The log has every tombstone and marker that a reader needs who was level with it at this time or later. Half of
    /// `delete.retention.ms` is left for the clocks of other brokers, and for this attempt.
    fn keeps_since_ms(self, noted: &Noted) -> i64 {
        let config = noted.log.config();
        if config.cleanup.compact { self.cut_ms.saturating_sub(config.delete_retention_ms / 2) } else { i64::MIN }
    }
}

/// Raises the start of a copy to that of its log, or to the end of the uploads.
fn follow_start(noted: &Noted, Draft { copy, manifest }: &mut Draft) {
    let BucketPointer { start, end } = &mut copy.pointer;
    if start.offset < noted.start {
        start.offset = noted.start;
        start.epoch = epoch_at(noted, noted.start);
        // The size of a compacted log says nothing of its copy's.
        if noted.log.compacted_to() <= noted.start {
            start.bytes = end.bytes.saturating_sub(bytes_between(&noted.log, noted.start, end.offset));
        }
        copy.transactions.retain(|it| it.is_open() || it.marker >= noted.start);
    }
    if let Some(manifest) = manifest {
        manifest.forget_before(noted.start);
    }
}

fn epoch_at(noted: &Noted, offset: Offset) -> LeaderEpoch {
    noted.log.epoch_for_offset(offset).ok().flatten().unwrap_or(LeaderEpoch::NONE)
}

fn bytes_between(log: &Log, start: Offset, end: Offset) -> u64 {
    log.bytes_from(start).unwrap_or(0).saturating_sub(log.bytes_from(end).unwrap_or(0))
}

/// Reads the manifest of a copy that the log has passed. A copy whose manifest is lost counts for nothing.
async fn with_draft(
    tiering: &Tiering,
    noted: Noted,
    copy: Option<LogCopy>,
) -> Result<(Noted, Option<Draft>), BucketError> {
    let Some(copy) = copy else { return Ok((noted, None)) };
    let end = copy.pointer.end;
    let manifest = match end.manifest.filter(|_| noted.start < end.offset && end.offset < noted.end.offset) {
        Some(at) => match tiering.manifest_of_copy(copy_key(noted.end.key), at).await {
            Err(error) if is_of_object(&error) => return Ok((noted, None)),
            manifest => Some(manifest?),
        },
        None => None,
    };
    Ok((noted, Some(Draft { copy, manifest })))
}

async fn put(tiering: Arc<Tiering>, folder: Folder, object: ObjectId, content: Vec<Bytes>) -> Result<(), String> {
    let store = &tiering.store;
    if !store.is_own() {
        return Err("the bucket is not this cluster's".to_owned());
    }
    store.put(&store.name(folder, object), content).await.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use weir_storage::config::{CleanupPolicy, LogConfig};

    use super::*;
    use crate::backup::tests::leader::{Leader, append};

    const TERMS: Terms = Terms { sweep: 1, cut_ms: 0, encrypts: false, erasure_ms: i64::MAX };

    fn noted(partition: &Arc<Partition>, start: i64, end: i64) -> Noted {
        let end = End { key: partition.key(), leader_epoch: LeaderEpoch(0), offset: Offset(end), kind: Kind::Whole };
        let log = Arc::clone(&partition.log().unwrap());
        Noted { end, stable: end.offset, start: Offset(start), pointer: None, log, partition: partition.clone() }
    }

    /// The first copy of a partition up to `end`, and the failure of its attempt.
    fn copied(partition: &Arc<Partition>, start: i64, end: i64) -> (Option<LogCopy>, Option<String>) {
        let mut copier = Copier::new(TERMS);
        copier.enqueue(noted(partition, start, end), None);
        copier.fill(&mut BytesMut::new());
        let Done::Copied { mut partitions, failure } = copier.finish().1 else { unreachable!() };
        (partitions.remove(0).copied, failure)
    }

    /// A compacted log with two records of one key.
    fn compacted(leader: &mut Leader, first: &[u8]) -> Arc<Partition> {
        let cleanup = CleanupPolicy { delete: false, compact: true };
        let partition = leader.add(LogConfig { cleanup, ..LogConfig::default() });
        append(&partition, first);
        append(&partition, b"v");
        partition
    }

    fn compact(leader: &Leader, partition: &Partition) {
        partition.log().unwrap().roll(0).unwrap();
        leader.logs.clean_soon(&partition.topic_partition()).unwrap();
        leader.logs.clean_due(0);
    }

    #[test]
    fn a_copy_is_continued_only_if_it_is_of_this_log_and_has_its_start() {
        let mut leader = Leader::new();
        let partition = leader.add(LogConfig::default());
        (0..7).for_each(|_| append(&partition, b"v"));
        let mut copy = copied(&partition, 1, 6).0.unwrap();
        let continues = |copy: &LogCopy, start, end| TERMS.continues(&noted(&partition, start, end), copy);
        assert!(continues(&copy, 1, 7) && continues(&copy, 5, 7));
        assert!(!continues(&copy, 0, 7), "the log starts earlier");
        assert!(!continues(&copy, 1, 5), "the log has lost records");
        assert!(!Terms { encrypts: true, ..TERMS }.continues(&noted(&partition, 1, 7), &copy));
        copy.pointer.end.epoch = LeaderEpoch(1);
        assert!(!continues(&copy, 1, 7), "another leader has written it");
    }

    #[test]
    fn a_log_is_copied_anew_once_compaction_has_made_it_much_smaller() {
        let mut leader = Leader::new();
        let continues = [60_000, 70_000].map(|bytes| {
            let partition = compacted(&mut leader, &vec![0; bytes]);
            let copy = copied(&partition, 0, 2).0.unwrap();
            compact(&leader, &partition);
            TERMS.continues(&noted(&partition, 0, 2), &copy)
        });
        assert_eq!(continues, [true, false]);
    }

    #[test]
    fn an_attempt_fails_if_a_record_after_its_cut_has_replaced_one_before_it() {
        let mut leader = Leader::new();
        let partition = compacted(&mut leader, b"v");
        let failure = |cut| copied(&partition, 0, cut).1;
        assert_eq!(failure(1), None);
        compact(&leader, &partition);
        assert_eq!([1, 2].map(failure), [Some("topic0-0: compaction passed the backup point".to_owned()), None]);
    }
}
