//! Turns the partitions of a backup into pointers, and aborts the transactions that were open at its cut.
//!
//! | partition | its pointer |
//! |---|---|
//! | tiered | the one of the cut, moved past its copy, whose parts are written again with their aborted transactions |
//! | any other with a copy | names the parts of the copy; each replica downloads them |
//! | any other | covers nothing, so that the log starts at its former end |
//!
//! A missing or corrupt object costs only its own offsets ([`crate::backup::lost`]). Those at the end of a
//! tiered log become a flagged hole, so that consumers reach the records that are written afterwards.
//!
//! The same backup and generation give the same objects, on any node.

use std::ops::Range;

use ahash::AHashMap;
use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, StreamExt};
use weir_broker::partition::PartitionKey;
use weir_bucket::layout::{Aborted, Entry, Manifest, Part};
use weir_bucket::{Bucket, BucketError};
use weir_controller::image::MetadataImage;
use weir_controller::record::{BucketPointer, BucketPointerRecord, BucketStateRecord};
use weir_coordinator::TRANSACTION_STATE;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};
use weir_storage::log::producers_after;
use weir_storage::producer_state::decode_snapshot;

use crate::backup::coverage::withholds_tail;
use crate::backup::head::{Head, HeadName, Saved};
use crate::backup::lost::copy::{aborted_in_tail, overlapping, parts_of_copy, survey_copy};
use crate::backup::lost::lineage::{Lineage, RESTORE_SWEEP_MARGIN};
use crate::backup::lost::loss::{Cause, Loss, Piece, in_words, losses, named, without};
use crate::backup::lost::objects::{Access, Objects, unless_lost};
use crate::backup::lost::output::{Output, covering, pointer_to};
use crate::backup::lost::producers::producers_at_end;
use crate::backup::lost::restored::{abort_marker, relisted, salvage_copy};
use crate::backup::lost::salvage::{Salvage, batches_within, lost_in_tail};
use crate::backup::lost::sources::Sources;
use crate::backup::lost::survey::{Survey, Surveyed, manifest_of};

/// The most requests at a time. None reads more than a part of a copy.
const PARALLEL_READS: usize = 32;

/// The objects of this many last entries of a manifest are probed. The leader checks the others once it runs.
const PROBED_ENTRIES: usize = 16;

/// The last part of a log is read if it is no larger than this.
const MAX_READ_PART_BYTES: u32 = 1 << 20;

/// A partition whose end is unknown starts at a multiple of this, above every offset that a group may have.
const UNKNOWN_END: i64 = 1 << 40;

type Pointers = Result<Vec<(PartitionKey, BucketPointer)>, BucketError>;

/// The image of a backup, with a pointer for each partition that had records. `state` is that of the restored cluster.
pub(in crate::backup) async fn with_pointers(
    bucket: &Bucket,
    cluster_id: &str,
    name: HeadName,
    head: Head,
    state: BucketStateRecord,
) -> Result<MetadataImage, BucketError> {
    let mut image = head.image;
    let former = image.bucket().state();
    // Each restore of the same backup gets numbers of its own.
    let skipped = RESTORE_SWEEP_MARGIN.saturating_mul(state.ordinal().saturating_sub(former.ordinal()).max(1));
    let own = BucketStateRecord { sweep: former.sweep.saturating_add(skipped), ..former };
    let mut backups = image.bucket().backups().clone();
    backups.note_branch(former.sweep, own.sweep);
    let objects = Objects::new(Access::Bucket(bucket), cluster_id);

    let mut pointers = AHashMap::new();
    let unknown = Offset(UNKNOWN_END.saturating_mul(state.ordinal().into()));
    for topic in image.topics().filter(|topic| *topic.name != *TRANSACTION_STATE.name) {
        pointers.extend(topic.partitions().map(|(index, _)| ((topic.id, index), covering(unknown, unknown, None))));
    }
    let is_tiered = |saved: &&Saved| image.topic(saved.topic_id).is_some_and(|topic| image.is_tiered(&topic.name));
    let (tiered, others): (Vec<_>, Vec<_>) = head.partitions.iter().partition(is_tiered);
    let output = Output::new(&objects, own.sweep, state.generation ^ name.cut_ms.cast_unsigned());
    let mut writer = Writer::new(&objects, output, Lineage::up_to(name, &image), name, &head.partitions, Some(&image));
    pointers.extend(writer.tiered(&tiered).await?);
    pointers.extend(writer.downloaded(&others).await?);
    drop(writer);

    let pointers = pointers.into_iter().filter(|(_, pointer)| pointer.end.offset > Offset(0));
    let records =
        pointers.map(|((topic_id, partition), it)| BucketPointerRecord { topic_id, partition, pointer: Some(it) });
    for record in records.map(Into::into).chain([own.into(), backups.into()]) {
        image.apply(&record).map_err(|error| objects.damaged_head(name, error))?;
    }
    Ok(image)
}

/// One topic of a backup, for a running cluster.
pub(in crate::backup) struct OfTopic<'a> {
    pub(in crate::backup) name: HeadName,
    /// The metadata of the backup.
    pub(in crate::backup) image: &'a MetadataImage,
    pub(in crate::backup) partitions: &'a [Saved],
    pub(in crate::backup) is_tiered: bool,
    /// The id of the topic that gets the records. New parts name it, so that no repair of another topic takes them.
    pub(in crate::backup) owner: TopicId,
}

impl OfTopic<'_> {
    /// The pointers of its partitions, with objects of the number `sweep`. Open transactions are aborted, also in the copy of
    /// a link.
    pub(in crate::backup) async fn pointers(&self, bucket: &Bucket, cluster_id: &str, sweep: u32) -> Pointers {
        let objects = Objects::new(Access::Bucket(bucket), cluster_id);
        let output = Output::new(&objects, sweep, weir_broker::durability::tiering::new_object_id(sweep).random)
            .for_topic(self.owner);
        let lineage = Lineage::up_to(self.name, self.image);
        let mut writer = Writer::new(&objects, output, lineage, self.name, self.partitions, None);
        let partitions: Vec<_> = self.partitions.iter().collect();
        if self.is_tiered { writer.tiered(&partitions).await } else { writer.downloaded(&partitions).await }
    }
}

/// The offsets between the pointer and the copies of a tiered partition, unless its topic keeps them out of the bucket.
pub(in crate::backup) fn gap_of(image: &MetadataImage, saved: &Saved, cut_ms: i64) -> Option<Loss> {
    gap(saved, cut_ms).filter(|_| image.topic(saved.topic_id).is_some_and(|it| !withholds_tail(image, &it.name)))
}

fn gap(saved: &Saved, cut_ms: i64) -> Option<Loss> {
    let end = saved.pointer?.end;
    let offsets = end.offset..saved.start;
    (!offsets.is_empty()).then_some(Loss {
        offsets,
        cause: Cause::Gap,
        entry: None,
        epoch: end.epoch,
        newest_ms: cut_ms,
    })
}

/// Writes the objects that the pointers need.
struct Writer<'a> {
    objects: &'a Objects<'a>,
    sources: Sources<'a>,
    output: Output<'a>,
    name: HeadName,
    /// The metadata of the backup, if the whole cluster is restored.
    image: Option<&'a MetadataImage>,
}

/// A tiered log that gets a new manifest.
struct Rebuilt {
    manifest: Manifest,
    /// The leader epoch of its last record.
    epoch: LeaderEpoch,
    found: Vec<Loss>,
    lost: Vec<Loss>,
}

/// The copy of a tiered log.
struct Tail {
    parts: Vec<Piece>,
    aborted: Vec<Aborted>,
}

/// The markers that end the transactions which are open after a partition's copy.
#[derive(Default)]
struct Closing {
    markers: Bytes,
    closed: Vec<Aborted>,
}

impl<'a> Writer<'a> {
    fn new(
        objects: &'a Objects<'a>,
        output: Output<'a>,
        lineage: Lineage,
        name: HeadName,
        partitions: &[Saved],
        image: Option<&'a MetadataImage>,
    ) -> Self {
        let sources = Sources::new(objects, lineage, partitions.iter().map(Saved::key).collect());
        Self { objects, sources, output, name, image }
    }

    async fn tiered(&mut self, partitions: &[&Saved]) -> Pointers {
        let objects = self.objects;
        let surveys: Vec<_> = partitions.iter().map(|saved| survey(objects, saved)).collect();
        let surveys: Vec<_> = stream::iter(surveys).buffered(PARALLEL_READS).collect().await;
        let surveys = surveys.into_iter().collect::<Result<Vec<_>, _>>()?;
        let reads = surveys.iter().flat_map(|(_, tail)| &tail.parts).map(|piece| read(objects, piece.clone()));
        let mut reads = stream::iter(reads.collect::<Vec<_>>()).buffered(PARALLEL_READS);

        let mut pointers = Vec::new();
        let mut rebuilt = Vec::new();
        for (saved, (surveyed, Tail { parts, mut aborted })) in partitions.iter().zip(surveys) {
            let before = saved.pointer.unwrap_or_else(|| covering(saved.start, saved.start, None));
            let gap = self.image.map_or_else(
                || gap(saved, self.name.cut_ms).filter(|_| !parts.is_empty()),
                |image| gap_of(image, saved, self.name.cut_ms),
            );
            let is_sound = !surveyed.is_changed && gap.is_none() && losses(&surveyed.pieces).is_empty();
            if is_sound && parts.is_empty() && (before.end.offset >= saved.end || before.is_empty()) {
                let is_whole = before.end.offset >= saved.end;
                pointers.push((saved.key(), if is_whole { before } else { covering(saved.end, saved.end, None) }));
                continue;
            }
            let mut log = self.uploaded(saved, &before, surveyed, gap).await?;
            let closing = self.closing(saved);
            aborted.extend(&closing.closed);
            let mut end = log.end().unwrap_or(before.end.offset);
            if end < saved.start {
                self.add_hole(&mut log, end..saved.start).await?;
                end = saved.start;
            }
            for piece in &parts {
                let offsets = end..piece.end();
                match reads.next().await.expect("a read for each part")? {
                    Ok(batches) => {
                        self.add_part(&mut log, batches_within(&batches, &offsets), offsets, &aborted).await?
                    }
                    Err(loss) => {
                        let epoch = log.epoch.max(loss.epoch);
                        let loss = lost_in_tail(loss);
                        let loss =
                            Loss { offsets, epoch: log.epoch.max(loss.epoch), newest_ms: self.name.cut_ms, ..loss };
                        self.add_lost(&mut log, saved, vec![Piece::Lost(loss)], &closing.closed).await?;
                        log.epoch = log.epoch.max(epoch);
                    }
                }
                end = piece.end();
            }
            log.epoch = saved.copy().map_or(log.epoch, |copy| copy.pointer.end.epoch);
            if let Some(last) = closing.closed.last() {
                self.add_part(&mut log, closing.markers, end..last.last_offset + 1, &closing.closed).await?;
            } else if parts.is_empty() && end < saved.end {
                self.add_hole(&mut log, end..saved.end).await?;
            }
            self.tell(saved, before.start.offset, &log.found, &log.lost);
            self.output.add_pages(&mut log.manifest);
            rebuilt.push((saved.key(), before, log));
        }
        let places = self.output.finish(rebuilt.iter().map(|(_, _, log)| log.manifest.encode()).collect()).await?;
        for ((key, before, log), at) in rebuilt.iter().zip(places) {
            pointers.push((*key, pointer_to(before, &log.manifest, at, log.epoch)));
        }
        Ok(pointers)
    }

    /// Begins a log with what its pointer covers, and with the records of a gap after it.
    async fn uploaded(
        &mut self,
        saved: &Saved,
        pointer: &BucketPointer,
        Surveyed { mut pieces, producers, .. }: Surveyed,
        gap: Option<Loss>,
    ) -> Result<Rebuilt, BucketError> {
        let manifest = Manifest { producers, ..Manifest::new(saved.topic_id, saved.partition) };
        let mut log = Rebuilt { manifest, epoch: pointer.end.epoch, found: Vec::new(), lost: Vec::new() };
        pieces.extend(gap.map(Piece::Lost));
        if pieces.iter().any(|piece| piece.loss().is_some()) {
            self.add_lost(&mut log, saved, pieces, &[]).await?;
        } else {
            log.manifest.entries.extend(pieces.iter().map(Piece::to_entry));
        }
        Ok(log)
    }

    /// Adds pieces with losses, after a search for their records.
    async fn add_lost(
        &mut self,
        log: &mut Rebuilt,
        saved: &Saved,
        pieces: Vec<Piece>,
        closed: &[Aborted],
    ) -> Result<(), BucketError> {
        let key = saved.key();
        log.found.extend(losses(&pieces));
        let is_end_lost = pieces.last().is_some_and(|last| last.loss().is_some());
        let partition = self.image.and_then(|image| image.partition(key.0, key.1));
        let last_epoch = saved.copy().map(|copy| copy.pointer.end.epoch).max(saved.pointer.map(|it| it.end.epoch));
        let leader_epoch = partition.map(|it| it.leader_epoch).or(last_epoch).unwrap_or(LeaderEpoch::NONE);
        let mut salvage = Salvage {
            sources: &mut self.sources,
            output: &mut self.output,
            key,
            leader_epoch,
            log: None,
            is_sweep_held: self.image.is_some(),
            takes_copies: true,
            closed,
        };
        let pieces = salvage.run(pieces).await?;
        log.lost.extend(losses(&pieces));
        let sound_end = pieces.iter().rposition(|piece| piece.loss().is_none()).map_or(0, |last| last + 1);
        log.manifest.entries.extend(pieces[..sound_end].iter().map(Piece::to_entry));
        for loss in losses(&pieces[sound_end..]) {
            log.epoch = log.epoch.max(loss.epoch);
            let hole = Part::hole(loss.offsets.start, loss.offsets.end, log.epoch, loss.newest_ms);
            log.manifest.entries.push(self.output.add(key, hole).await?.flagged());
        }
        let is_whole = sound_end == pieces.len() && log.end() == saved.pointer.map(|pointer| pointer.end.offset);
        if is_end_lost && (!is_whole || log.manifest.producers.is_empty()) {
            self.output.flush().await?;
            log.manifest.producers = producers_at_end(self.objects, &pieces, self.first_own_epoch(key.0)).await?;
            if let Some(Piece::Sound(last)) = pieces.last() {
                log.epoch = log.epoch.max(unless_lost(self.objects.last_epoch(*last).await)?.unwrap_or(log.epoch));
            }
        }
        Ok(())
    }

    /// Adds the offsets that a topic has kept out of the bucket.
    async fn add_hole(&mut self, log: &mut Rebuilt, offsets: Range<Offset>) -> Result<(), BucketError> {
        log.manifest.producers = Bytes::new();
        // With an epoch of the source, a link would take these offsets for copied ones.
        let origin = self.image.and_then(|image| image.links().of_topic(log.manifest.topic_id));
        if let Some(origin) = origin.filter(|origin| origin.is_promoted()) {
            log.epoch = log.epoch.max(origin.first_own_epoch);
        }
        self.output.append(&mut log.manifest, Part::hole(offsets.start, offsets.end, log.epoch, self.name.cut_ms)).await
    }

    /// Adds the batches with these offsets.
    async fn add_part(
        &mut self,
        log: &mut Rebuilt,
        batches: Bytes,
        offsets: Range<Offset>,
        aborted: &[Aborted],
    ) -> Result<(), BucketError> {
        let before = &log.manifest.producers;
        let before =
            if before.is_empty() { Vec::new() } else { decode_snapshot(before).map_err(|it| self.damaged(it))? };
        let first_own_epoch = self.first_own_epoch(log.manifest.topic_id);
        log.manifest.producers =
            producers_after(before, &batches, first_own_epoch, |_| true).map_err(|error| self.damaged(error))?;
        let aborted = overlapping(aborted, &offsets);
        let part = Part::new(offsets.start, batches, aborted, self.name.cut_ms).map_err(|error| self.damaged(error))?;
        if offsets.is_empty() || part.end != offsets.end {
            return Err(self.damaged("a copy does not continue its log"));
        }
        log.epoch = part.last_epoch;
        self.output.append(&mut log.manifest, part).await
    }

    /// The pointers of partitions that are not tiered.
    async fn downloaded(&mut self, partitions: &[&Saved]) -> Pointers {
        let (copied, empty): (Vec<&Saved>, Vec<&Saved>) = partitions.iter().partition(|saved| saved.copy().is_some());
        let mut pointers: Vec<_> = empty.iter().map(|it| (it.key(), covering(it.end, it.end, None))).collect();
        let objects = self.objects;
        // The leaders of a restored cluster search for lost parts later. Those of a topic with a new id would find none.
        let is_of_topic = self.image.is_none();
        let extend = move |survey: Survey<'a>, manifest: &Manifest| {
            if is_of_topic { survey.of_parts().probing() } else { probing_the_last(survey, manifest) }
        };
        let surveys: Vec<_> = copied.iter().map(|saved| survey_copy(objects, saved, extend)).collect();
        let surveys: Vec<_> = stream::iter(surveys).buffered(PARALLEL_READS).collect().await;
        let mut manifests = Vec::new();
        for (saved, pieces) in copied.iter().zip(surveys) {
            let mut pieces = pieces?;
            if pieces.iter().any(|piece| piece.loss().is_some()) {
                pieces = survey_copy(objects, saved, |survey, _| survey.of_parts().probing()).await?;
                let found = losses(&pieces);
                pieces = relisted(&mut self.sources, saved, pieces).await?;
                pieces = salvage_copy(&mut self.sources, saved.key(), pieces).await?;
                self.tell(saved, saved.start, &found, &losses(&pieces));
            }
            // A lost part keeps its entry, so the partition waits until the object is back or its offsets are skipped.
            let mut entries: Vec<Entry> = pieces.iter().map(Piece::to_entry).collect();
            let markers = self.closing(saved).markers;
            if let Some(last) = entries.last().filter(|_| !markers.is_empty()) {
                let part = Part::new(last.end, markers, Vec::new(), self.name.cut_ms).map_err(|it| self.damaged(it))?;
                entries.push(self.output.add(saved.key(), part).await?);
            }
            let mut manifest = Manifest { entries, ..Manifest::new(saved.topic_id, saved.partition) };
            self.output.add_pages(&mut manifest);
            manifests.push(manifest);
        }
        let places = self.output.finish(manifests.iter().map(Manifest::encode).collect()).await?;
        for ((saved, manifest), at) in copied.iter().zip(manifests).zip(places) {
            let end = manifest.entries.last().map_or(saved.end, |last| last.end);
            pointers.push((saved.key(), covering(saved.start, end, Some(at))));
        }
        Ok(pointers)
    }

    fn closing(&self, saved: &Saved) -> Closing {
        // The link of a copy fetches the source's own markers.
        let origin = self.image.and_then(|image| image.links().of_topic(saved.topic_id));
        let is_copy = origin.is_some_and(|origin| !origin.is_promoted());
        let Some(copy) = saved.copy().filter(|_| !is_copy) else { return Closing::default() };
        let end = copy.pointer.end;
        let mut markers = BytesMut::new();
        let mut closed = Vec::new();
        for (open, offset) in copy.open().zip(end.offset.get()..) {
            let last_offset = Offset(offset);
            markers.extend_from_slice(&abort_marker(&open, last_offset, end.epoch, self.name.cut_ms));
            closed.push(Aborted { producer_id: open.producer_id, first_offset: open.first_offset, last_offset });
        }
        Closing { markers: markers.freeze(), closed }
    }

    /// Logs the losses that were `found` in a partition, of which some are still `lost`.
    fn tell(&self, saved: &Saved, start: Offset, found: &[Loss], lost: &[Loss]) {
        let topic = self.image.and_then(|image| image.topic(saved.topic_id));
        let topic = topic.map_or_else(|| saved.topic_id.to_string(), |topic| topic.name.to_string());
        for offsets in named(&topic, saved.partition, start, &without(found, lost)) {
            tracing::warn!("the backup is damaged, and these records were found elsewhere: {}", in_words(&offsets));
        }
        for offsets in named(&topic, saved.partition, start, lost) {
            tracing::error!("RECORDS ARE MISSING FROM THE BACKUP: {}; see `weir health`", in_words(&offsets));
        }
    }

    fn first_own_epoch(&self, topic_id: TopicId) -> LeaderEpoch {
        self.image.map_or(LeaderEpoch::NONE, |image| image.first_own_epoch(topic_id))
    }

    fn damaged(&self, reason: impl ToString) -> BucketError {
        self.objects.damaged_head(self.name, reason)
    }
}

impl Rebuilt {
    fn end(&self) -> Option<Offset> {
        self.manifest.entries.last().map(|last| last.end)
    }
}

/// Checks the newest objects of a tiered partition, and lists its copy.
async fn survey(objects: &Objects<'_>, saved: &Saved) -> Result<(Surveyed, Tail), BucketError> {
    let tail = Tail { parts: parts_of_copy(objects, saved).await?, aborted: aborted_in_tail(objects, saved).await? };
    let Some(pointer) = &saved.pointer else { return Ok((Surveyed::default(), tail)) };
    let manifest = manifest_of(objects, saved.key(), pointer).await?;
    let last = manifest.as_ref().ok().and_then(|manifest| manifest.entries.last());
    let last = last.filter(|last| last.level == 0 && last.at.length <= MAX_READ_PART_BYTES);
    let reads = Vec::from_iter(last.map(|last| last.start..last.end));
    let mut survey = Survey { reads: &reads, ..Survey::of(objects, pointer) };
    if let Ok(manifest) = &manifest {
        survey = probing_the_last(survey, manifest);
    }
    Ok((survey.run(pointer, manifest).await?, tail))
}

fn probing_the_last<'a>(survey: Survey<'a>, manifest: &Manifest) -> Survey<'a> {
    let probes_after = manifest.entries.iter().rev().nth(PROBED_ENTRIES).map_or(Offset::NONE, |entry| entry.end);
    Survey { probes_after, ..survey }
}

/// The batches of a part, or their loss.
async fn read(objects: &Objects<'_>, piece: Piece) -> Result<Result<Bytes, Loss>, BucketError> {
    match piece {
        Piece::Sound(part) => {
            Ok(unless_lost(objects.batches(&part).await)?.map_err(|error| Loss::of(part, Cause::Batches(error))))
        }
        Piece::Lost(loss) => Ok(Err(loss)),
    }
}
