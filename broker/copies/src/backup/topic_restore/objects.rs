//! The objects that the restore of a topic reads and writes. They are read once, so they stay out of the cache.

use bytes::Bytes;
use weir_broker::durability::tiering::{on_disk, pack_manifests};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, Manifest, PartIndex, decode_page};
use weir_controller::record::{BackupId, BucketPointer, BucketStateRecord};
use weir_protocol::bucket::Extent;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, TopicId};

use super::error::RestoreError;
use super::{Chosen, Restorer};
use crate::backup::head::{Head, HeadName, Saved};
use crate::backup::restore::pointers::OfTopic;

/// The most manifests that are read at a time.
pub(super) const PARALLEL_MANIFESTS: usize = 32;

/// The entries of a log around the part that has an offset. The pages above that part are replaced by their entries.
pub(super) struct Split {
    pub(super) before: Vec<Entry>,
    /// `None` if the log ends before the offset.
    pub(super) part: Option<Entry>,
    pub(super) after: Vec<Entry>,
}

impl Restorer {
    /// The backups in the bucket, the oldest first.
    pub(super) async fn backups(&self) -> Result<Vec<BackupId>, BucketError> {
        let folder = HeadName::folder(self.node.controller.cluster_id());
        let heads = HeadName::all_in(&self.tiering.store.list_folder(&folder).await?);
        Ok(heads.into_iter().map(BackupId::from).collect())
    }

    pub(super) async fn read_head(&self, backup: BackupId) -> Result<Head, RestoreError> {
        let path = HeadName::from(backup).path(self.node.controller.cluster_id());
        let content = self.tiering.store.get(&path).await?;
        let head = on_disk(move || Head::decode(&content)).await;
        let head = head.ok_or(RestoreError::NoController(ErrorCode::BrokerNotAvailable))?;
        Ok(head.map_err(|error| error.in_object(path))?)
    }

    /// The pointers that a cluster's restore would give to these partitions. It writes their tails as parts of the topic `owner`.
    pub(super) async fn pointers(
        &self,
        chosen: &Chosen,
        partitions: &[Saved],
        owner: TopicId,
        state: BucketStateRecord,
    ) -> Result<Vec<(PartitionKey, BucketPointer)>, BucketError> {
        let image = &chosen.head.image;
        let topic = OfTopic { name: chosen.backup.into(), image, partitions, is_tiered: chosen.is_tiered(), owner };
        topic.pointers(self.tiering.store.bucket(), self.node.controller.cluster_id(), state.sweep).await
    }

    pub(super) async fn get(&self, folder: Folder, at: Extent) -> Result<Bytes, BucketError> {
        let store = &self.tiering.store;
        store.get_range(&store.name(folder, at.object), at.range()).await
    }

    /// The manifest of a pointer. It is empty for a pointer without records.
    pub(super) async fn manifest(&self, key: PartitionKey, pointer: BucketPointer) -> Result<Manifest, BucketError> {
        let Some(at) = pointer.end.manifest.filter(|_| !pointer.is_empty()) else {
            return Ok(Manifest::new(key.0, key.1));
        };
        let mut manifest = Manifest::decode(&self.get(Folder::Manifests, at).await?, key.0, key.1)
            .map_err(|error| error.in_object(self.tiering.store.name(Folder::Manifests, at.object)))?;
        manifest.forget_before(pointer.start.offset);
        Ok(manifest)
    }

    pub(super) async fn page(&self, page: Entry) -> Result<Vec<Entry>, BucketError> {
        decode_page(&page, &self.get(Folder::Data, page.at).await?)
            .map_err(|error| error.in_object(self.tiering.store.name(Folder::Data, page.at.object)))
    }

    /// The batches of a part, and their index.
    pub(super) async fn part(&self, part: Entry) -> Result<(Bytes, PartIndex), BucketError> {
        let bytes = self.get(Folder::Data, Extent { length: part.at.length + part.index_length, ..part.at }).await?;
        let index = PartIndex::decode(&part, &bytes)
            .map_err(|error| error.in_object(self.tiering.store.name(Folder::Data, part.at.object)))?;
        Ok((bytes.slice(..part.at.length as usize), index))
    }

    pub(super) async fn split(&self, mut entries: Vec<Entry>, offset: Offset) -> Result<Split, BucketError> {
        let (mut before, mut after) = (Vec::new(), Vec::new());
        loop {
            let mut rest = entries.split_off(entries.partition_point(|entry| entry.end <= offset)).into_iter();
            before.append(&mut entries);
            let found = rest.next();
            after = rest.chain(after).collect();
            match found {
                Some(page) if page.level > 0 => entries = self.page(page).await?,
                part => return Ok(Split { before, part, after }),
            }
        }
    }

    /// Writes manifests, and returns the place of each.
    pub(super) async fn put_manifests(&self, sweep: u32, manifests: Vec<Bytes>) -> Result<Vec<Extent>, BucketError> {
        let store = &self.tiering.store;
        let (objects, places) = pack_manifests(sweep, manifests.into_iter());
        for (object, content) in objects {
            store.put(&store.name(Folder::Manifests, object), content).await?;
        }
        Ok(places)
    }
}

impl Chosen {
    pub(super) fn is_tiered(&self) -> bool {
        self.head.image.topic(self.held.topic_id).is_some_and(|topic| self.head.image.is_tiered(&topic.name))
    }

    /// The topic's partitions.
    pub(super) fn saved(&self) -> impl Iterator<Item = &Saved> {
        self.head.partitions.iter().filter(|saved| saved.topic_id == self.held.topic_id)
    }
}
