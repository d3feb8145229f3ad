//! Turns the partitions of a backup into pointers, and aborts the transactions that were open at its cut.
//!
//! | partition | its pointer |
//! |---|---|
//! | tiered | the one of the cut, moved past its copies, which are written as ordinary parts |
//! | compacted | names the copies themselves; each replica downloads them |
//! | any other | covers nothing, so that the log starts at its former end |

use ahash::{AHashMap, AHashSet};
use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use weir_bucket::layout::{Aborted, DataObject, Entry, Folder, Manifest, Part};
use weir_bucket::{Bucket, BucketError};
use weir_controller::decide::PointerChange;
use weir_controller::image::{Links, MetadataImage};
use weir_controller::record::{BucketPointer, BucketPointerRecord, BucketStateRecord, PointerEnd, PointerStart};
use weir_coordinator::TRANSACTION_STATE;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::patch::{set_base_offset, set_partition_leader_epoch};
use weir_protocol::records::{EndTransactionMarker, NO_TIMESTAMP, batches};
use weir_storage::log::producers_after;
use weir_storage::producer_state::decode_snapshot;

use crate::backup::copies::CopyObject;
use crate::backup::head::{Copied, Head, HeadName, Saved, Uncommitted};
use crate::partition::PartitionKey;
use crate::tiering::decide::Draft;
use crate::tiering::{OBJECT_BYTES, new_object_id, pack_manifests};

/// The most requests at a time. None reads more than a copy.
const PARALLEL_READS: usize = 32;

/// A restore skips this many sweep numbers, so that its first sweep finds what the former cluster wrote after the backup.
const SWEEP_MARGIN: u32 = 1_000;

/// A partition whose end is unknown starts at a multiple of this, above every offset that a group may have.
const UNKNOWN_END: i64 = 1 << 40;

/// The image of a backup, with a pointer for each partition that had records. `state` is that of the restored cluster.
pub(super) async fn with_pointers(
    bucket: &Bucket,
    cluster_id: &str,
    name: HeadName,
    Head { mut image, partitions }: Head,
    state: BucketStateRecord,
) -> Result<MetadataImage, BucketError> {
    let former = image.bucket().state();
    let own = BucketStateRecord { sweep: former.sweep.saturating_add(SWEEP_MARGIN), ..former };
    let writer = Writer { bucket, cluster_id, name, state: own, links: image.links().clone() };
    writer.check_objects(&partitions).await?;

    let mut pointers = AHashMap::new();
    for topic in image.topics().filter(|topic| *topic.name != *TRANSACTION_STATE.name) {
        let unknown = starting_at(None, Offset(UNKNOWN_END.saturating_mul(state.ordinal().into())));
        pointers.extend(topic.partitions().map(|(index, _)| ((topic.id, index), unknown)));
    }
    let (copied, others): (Vec<_>, Vec<_>) = partitions.iter().partition(|saved| !saved.copies.is_empty());
    pointers.extend(others.iter().map(|saved| (saved.key(), starting_at(saved.pointer, saved.end))));
    let is_tiered = |saved: &&Saved| image.topic(saved.topic_id).is_some_and(|topic| image.is_tiered(&topic.name));
    let (tiered, compacted): (Vec<_>, Vec<_>) = copied.into_iter().partition(is_tiered);
    pointers.extend(writer.tiered(&tiered).await?);
    pointers.extend(writer.compacted(&compacted).await?);

    let pointers = pointers.into_iter().filter(|(_, pointer)| pointer.end.offset > Offset(0));
    let records =
        pointers.map(|((topic_id, partition), it)| BucketPointerRecord { topic_id, partition, pointer: Some(it) });
    for record in records.map(Into::into).chain([own.into()]) {
        image.apply(&record).map_err(|error| writer.damaged(error))?;
    }
    Ok(image)
}

/// The pointers of some partitions of one topic, for a restore in a running cluster. `state` is that cluster's. Open
/// transactions are aborted, also in the copy of a link.
pub(in crate::backup) async fn of_topic(
    bucket: &Bucket,
    cluster_id: &str,
    name: HeadName,
    state: BucketStateRecord,
    partitions: &[Saved],
    is_tiered: bool,
) -> Pointers {
    let writer = Writer { bucket, cluster_id, name, state, links: Links::default() };
    let (copied, others): (Vec<_>, Vec<_>) = partitions.iter().partition(|saved| !saved.copies.is_empty());
    let mut pointers = if is_tiered { writer.tiered(&copied).await? } else { writer.compacted(&copied).await? };
    pointers.extend(others.iter().map(|saved| (saved.key(), starting_at(saved.pointer, saved.end))));
    Ok(pointers)
}

/// The pointer of a log that has no record on disk below `end`.
fn starting_at(pointer: Option<BucketPointer>, end: Offset) -> BucketPointer {
    pointer.filter(|pointer| pointer.end.offset >= end).unwrap_or_else(|| covering(end, end, None))
}

fn covering(start: Offset, end: Offset, manifest: Option<Extent>) -> BucketPointer {
    let epoch = LeaderEpoch::NONE;
    BucketPointer {
        start: PointerStart { offset: start, epoch, bytes: 0, oldest_ms: PointerStart::UNKNOWN_MS },
        end: PointerEnd { offset: end, epoch, bytes: 0, newest_ms: i64::MIN, manifest },
    }
}

/// Writes the objects that the pointers need.
struct Writer<'a> {
    bucket: &'a Bucket,
    cluster_id: &'a str,
    name: HeadName,
    state: BucketStateRecord,
    links: Links,
}

type Pointers = Result<Vec<(PartitionKey, BucketPointer)>, BucketError>;

impl Writer<'_> {
    fn damaged(&self, reason: impl ToString) -> BucketError {
        BucketError::Damaged { name: self.name.path(self.cluster_id), reason: reason.to_string() }
    }

    async fn get(&self, folder: Folder, at: Extent) -> Result<Bytes, BucketError> {
        self.bucket.get_range(&folder.name(self.cluster_id, at.object), at.range()).await
    }

    /// Fails if a copy or a manifest is missing, while an older backup can still be chosen.
    async fn check_objects(&self, partitions: &[Saved]) -> Result<(), BucketError> {
        let copies = partitions.iter().flat_map(|saved| &saved.copies).map(|copy| copy.at.object);
        let manifests = partitions.iter().filter_map(|saved| Some(saved.pointer?.end.manifest?.object));
        let needed: [(_, AHashSet<_>); 2] =
            [(Folder::Copies, copies.collect()), (Folder::Manifests, manifests.collect())];
        for (folder, objects) in needed {
            let listed = self.bucket.list(&folder.path(self.cluster_id)).await?;
            let listed: AHashSet<_> = listed.into_iter().map(|object| object.name).collect();
            let mut names = objects.into_iter().map(|object| folder.name(self.cluster_id, object));
            if let Some(name) = names.find(|name| !listed.contains(name)) {
                return Err(BucketError::Missing { name });
            }
        }
        Ok(())
    }

    async fn tiered(&self, partitions: &[&Saved]) -> Pointers {
        let drafts: Vec<_> = partitions.iter().map(|saved| self.draft(saved)).collect();
        let drafts = stream::iter(drafts).buffered(PARALLEL_READS);
        let mut drafts: Vec<Draft> = drafts.try_collect().await?;
        let copies = partitions.iter().flat_map(|saved| &saved.copies);
        let copies: Vec<_> = copies.map(|copy| self.get(Folder::Copies, copy.at)).collect();
        let mut copies = stream::iter(copies).buffered(PARALLEL_READS);
        let mut object = DataObject::new(new_object_id(self.state.sweep));
        for (saved, draft) in partitions.iter().zip(&mut drafts) {
            let (markers, closed) = self.abort_markers(saved)?;
            let marked = saved.copies.iter().flat_map(|copy| &copy.transactions).filter(|it| it.marker != Offset::NONE);
            let aborted: Vec<_> = marked.copied().chain(closed).collect();
            for copy in &saved.copies {
                let batches = copies.next().await.expect("a read for each copy")?;
                self.add_part(&mut object, draft, batches, copy.end, &aborted)?;
                if object.size() >= OBJECT_BYTES {
                    let full = std::mem::replace(&mut object, DataObject::new(new_object_id(self.state.sweep)));
                    self.put_data(full).await?;
                }
            }
            if !markers.is_empty() {
                self.add_part(&mut object, draft, markers, Offset(i64::MAX), &aborted)?;
            }
        }
        if !object.is_empty() {
            self.put_data(object).await?;
        }
        let places = self.put_manifests(drafts.iter().map(|draft| &draft.manifest)).await?;
        let moved = partitions.iter().zip(drafts).zip(places).map(|((saved, draft), at)| {
            let pointer = PointerChange::Upload(draft.commit(at)).apply(saved.pointer.as_ref(), self.state);
            Ok((saved.key(), pointer.map_err(|error| self.damaged(error))?))
        });
        moved.collect()
    }

    async fn draft(&self, saved: &Saved) -> Result<Draft, BucketError> {
        let (topic_id, partition) = saved.key();
        let manifest = match Draft::continued(saved.pointer.as_ref(), saved.start) {
            Some(at) => Manifest::decode(&self.get(Folder::Manifests, at).await?, topic_id, partition)
                .map_err(|error| error.in_object(Folder::Manifests.name(self.cluster_id, at.object)))?,
            None => Manifest::new(topic_id, partition),
        };
        if manifest.entries.last().is_some_and(|last| last.end != saved.start) {
            return Err(self.damaged("a manifest does not end at its pointer"));
        }
        Ok(Draft::new(saved.pointer.as_ref(), saved.start, manifest))
    }

    /// Adds the batches that continue a draft. They end at `upper` or before it.
    fn add_part(
        &self,
        object: &mut DataObject,
        draft: &mut Draft,
        bytes: Bytes,
        upper: Offset,
        aborted: &[Uncommitted],
    ) -> Result<(), BucketError> {
        let from = draft.end();
        let uploaded = batches(&bytes).map_while(Result::ok).take_while(|(it, _)| it.next_offset() <= from.get());
        let bytes = bytes.slice(uploaded.map(|(_, batch)| batch.len()).sum::<usize>()..);
        let before = &draft.manifest.producers;
        let before =
            if before.is_empty() { Vec::new() } else { decode_snapshot(before).map_err(|it| self.damaged(it))? };
        let origin = self.links.of_topic(draft.manifest.topic_id);
        let first_own_epoch = origin.map_or(LeaderEpoch::NONE, |origin| origin.first_own_epoch);
        draft.manifest.producers =
            producers_after(before, &bytes, first_own_epoch, |_| true).map_err(|error| self.damaged(error))?;
        let overlapping = aborted.iter().filter(|it| it.first_offset < upper && it.marker >= from);
        let overlapping = overlapping.map(|it| Aborted {
            producer_id: it.producer_id,
            first_offset: it.first_offset,
            last_offset: it.marker,
        });
        let part =
            Part::new(from, bytes, overlapping.collect(), self.name.cut_ms).map_err(|error| self.damaged(error))?;
        if part.end <= from {
            return Err(self.damaged("a copy does not continue its log"));
        }
        draft.note(&part);
        object.append(&mut draft.manifest, part);
        Ok(())
    }

    async fn compacted(&self, partitions: &[&Saved]) -> Pointers {
        let (mut object, mut manifests) = (CopyObject::new(self.name.number), Vec::new());
        for saved in partitions {
            let mut entries: Vec<_> = saved.copies.iter().map(entry).collect();
            let (markers, closed) = self.abort_markers(saved)?;
            if let Some((last, marker)) = entries.last().copied().zip(closed.last().map(|it| it.marker)) {
                let at = object.add(markers);
                entries.push(Entry { start: last.end, end: marker + 1, bytes: at.length.into(), at, ..last });
            }
            manifests.push(Manifest { entries, ..Manifest::new(saved.topic_id, saved.partition) });
        }
        if !object.pieces.is_empty() {
            self.bucket.put(&Folder::Copies.name(self.cluster_id, object.id), object.pieces).await?;
        }
        let places = self.put_manifests(manifests.iter()).await?;
        let pointers = partitions.iter().zip(manifests).zip(places).map(|((saved, manifest), at)| {
            let end = manifest.entries.last().map_or(saved.end, |last| last.end);
            (saved.key(), covering(saved.start, end, Some(at)))
        });
        Ok(pointers.collect())
    }

    /// The batches that abort the transactions that are open after a partition's copies, and these transactions.
    fn abort_markers(&self, saved: &Saved) -> Result<(Bytes, Vec<Uncommitted>), BucketError> {
        let (mut markers, mut closed) = (BytesMut::new(), Vec::new());
        // The link of a copy fetches the source's own markers.
        let is_copy = self.links.of_topic(saved.topic_id).is_some_and(|origin| !origin.is_promoted());
        let Some(last) = saved.copies.last().filter(|_| !is_copy) else { return Ok((Bytes::new(), closed)) };
        for (open, offset) in last.open().zip(last.end.get()..) {
            // The higher epoch keeps a producer that still runs from going on with its transaction.
            let (producer_id, epoch) = (open.producer_id.get(), open.producer_epoch.get().saturating_add(1));
            let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
            let mut batch =
                marker.to_batch(producer_id, epoch, self.name.cut_ms).map_err(|error| self.damaged(error))?;
            set_base_offset(&mut batch, offset);
            set_partition_leader_epoch(&mut batch, last.last_epoch.get());
            markers.extend_from_slice(&batch);
            closed.push(Uncommitted { marker: Offset(offset), ..open });
        }
        Ok((markers.freeze(), closed))
    }

    async fn put_data(&self, object: DataObject) -> Result<(), BucketError> {
        self.bucket.put(&Folder::Data.name(self.cluster_id, object.id()), object.finish()).await
    }

    async fn put_manifests(&self, manifests: impl Iterator<Item = &Manifest>) -> Result<Vec<Extent>, BucketError> {
        let (objects, places) = pack_manifests(self.state.sweep, manifests.map(Manifest::encode));
        for (object, content) in objects {
            self.bucket.put(&Folder::Manifests.name(self.cluster_id, object), content).await?;
        }
        Ok(places)
    }
}

/// The entry by which a replica finds a copy. It needs only the offsets and the place.
fn entry(copy: &Copied) -> Entry {
    let Copied { start, end, at, .. } = *copy;
    let (first_epoch, bytes) = (LeaderEpoch::NONE, at.length.into());
    Entry {
        level: 0,
        start,
        end,
        first_epoch,
        max_timestamp: NO_TIMESTAMP,
        newest_ms: NO_TIMESTAMP,
        bytes,
        at,
        index_length: 0,
    }
}
