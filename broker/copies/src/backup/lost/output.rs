//! Writes the parts and manifests of a repair or a restore, and makes their pointers.

use bytes::Bytes;
use weir_broker::durability::tiering::{OBJECT_BYTES, pack_manifests};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{DataObject, Entry, Folder, Manifest, Part};
use weir_controller::record::{BucketPointer, PointerEnd, PointerStart};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};

use super::objects::Objects;

/// A manifest with more entries than this gets new pages. Flagged entries are found sooner outside of them.
const MAX_UNPAGED_ENTRIES: usize = 256;

/// The objects of one change. The same seed and the same calls give the same objects.
pub(crate) struct Output<'a> {
    /// `None` if nothing is written.
    objects: Option<&'a Objects<'a>>,
    sweep: u32,
    /// The topic that the tables of contents name, if it is not that of the manifests.
    owner: Option<TopicId>,
    ids: fastrand::Rng,
    object: DataObject,
}

impl<'a> Output<'a> {
    pub(crate) fn new(objects: &'a Objects<'a>, sweep: u32, seed: u64) -> Self {
        let mut ids = fastrand::Rng::with_seed(seed);
        let object = DataObject::new(ObjectId { sweep, random: ids.u64(..) });
        Self { objects: Some(objects), sweep, owner: None, ids, object }
    }

    /// The same, but it drops everything.
    pub(crate) fn dry(self) -> Self {
        Self { objects: None, ..self }
    }

    /// The same, but its parts and pages are this topic's.
    pub(crate) fn for_topic(self, owner: TopicId) -> Self {
        Self { owner: Some(owner), ..self }
    }

    /// Stores a part, and returns its entry.
    pub(crate) async fn add(&mut self, key: PartitionKey, part: Part) -> Result<Entry, BucketError> {
        let entry = self.object.add_part(self.owner.unwrap_or(key.0), key.1, part);
        self.flush_if_full().await?;
        Ok(entry)
    }

    /// Stores a part that continues a manifest.
    pub(crate) async fn append(&mut self, manifest: &mut Manifest, part: Part) -> Result<(), BucketError> {
        self.as_owner(manifest, |object, manifest| object.append(manifest, part));
        self.flush_if_full().await
    }

    /// Makes a manifest small, if a repair has made it long.
    pub(crate) fn add_pages(&mut self, manifest: &mut Manifest) {
        if manifest.entries.len() > MAX_UNPAGED_ENTRIES {
            self.as_owner(manifest, DataObject::add_pages);
        }
    }

    fn as_owner(&mut self, manifest: &mut Manifest, add: impl FnOnce(&mut DataObject, &mut Manifest)) {
        let topic_id = manifest.topic_id;
        manifest.topic_id = self.owner.unwrap_or(topic_id);
        add(&mut self.object, manifest);
        manifest.topic_id = topic_id;
    }

    /// Writes the last parts and then the manifests, and returns the place of each manifest.
    pub(crate) async fn finish(&mut self, manifests: Vec<Bytes>) -> Result<Vec<Extent>, BucketError> {
        self.flush().await?;
        let (objects, mut places) = pack_manifests(self.sweep, manifests.into_iter());
        for (packed, content) in objects {
            let object = self.next_id();
            places.iter_mut().filter(|at| at.object == packed).for_each(|at| at.object = object);
            self.put(Folder::Manifests, object, content).await?;
        }
        Ok(places)
    }

    async fn flush_if_full(&mut self) -> Result<(), BucketError> {
        if self.object.size() >= OBJECT_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Writes the parts so far, so that they can be read.
    pub(crate) async fn flush(&mut self) -> Result<(), BucketError> {
        if self.object.is_empty() {
            return Ok(());
        }
        let next = DataObject::new(self.next_id());
        let full = std::mem::replace(&mut self.object, next);
        self.put(Folder::Data, full.id(), full.finish()).await
    }

    async fn put(&self, folder: Folder, object: ObjectId, content: Vec<Bytes>) -> Result<(), BucketError> {
        match self.objects {
            Some(objects) => objects.put(folder, object, content).await,
            None => Ok(()),
        }
    }

    fn next_id(&mut self) -> ObjectId {
        ObjectId { sweep: self.sweep, random: self.ids.u64(..) }
    }
}

/// A pointer for these offsets that knows neither sizes nor times.
pub(crate) fn covering(start: Offset, end: Offset, manifest: Option<Extent>) -> BucketPointer {
    let epoch = LeaderEpoch::NONE;
    BucketPointer {
        start: PointerStart { offset: start, epoch, bytes: 0, oldest_ms: PointerStart::UNKNOWN_MS },
        end: PointerEnd { offset: end, epoch, bytes: 0, newest_ms: i64::MIN, manifest },
    }
}

/// The pointer that follows `before` for a manifest with entries, which is stored at `at`.
pub(crate) fn pointer_to(before: &BucketPointer, manifest: &Manifest, at: Extent, epoch: LeaderEpoch) -> BucketPointer {
    let mut start = PointerStart { oldest_ms: PointerStart::UNKNOWN_MS, ..before.start };
    if let Some(first) = manifest.entries.first().filter(|first| first.start >= start.offset) {
        start = PointerStart { offset: first.start, epoch: first.first_epoch, ..start };
    }
    let end = PointerEnd {
        offset: manifest.entries.last().map_or(before.end.offset, |last| last.end),
        epoch,
        bytes: start.bytes.saturating_add(manifest.bytes()),
        newest_ms: manifest.newest_ms(),
        manifest: Some(at),
    };
    BucketPointer { start, end }
}
