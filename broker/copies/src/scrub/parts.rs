//! The parts of a partition in the bucket. They are read from the store itself: the cache would hide damage, and its
//! memory belongs to consumers.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use weir_broker::durability::tiering::{Store, Tiering};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, LayoutError, Manifest, PartIndex, Step, Walk, decode_page};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::Offset;

/// Offsets that cannot be read, and the reason.
#[derive(Clone, Debug)]
pub(super) struct Unreadable {
    pub(super) offsets: Range<Offset>,
    pub(super) error: BucketError,
}

/// A walk over the parts of one manifest.
pub(super) struct Parts {
    pub(super) partition: PartitionKey,
    walk: Walk,
}

impl Parts {
    pub(super) async fn open(store: &Store, partition: PartitionKey, of: BucketPointer) -> Result<Self, Unreadable> {
        let Some(at) = of.end.manifest else { return Ok(Self { partition, walk: Walk::default() }) };
        let manifest = decoded(store, Folder::Manifests, at, |bytes| Manifest::decode(bytes, partition.0, partition.1));
        let manifest = manifest.await.map_err(|error| Unreadable { offsets: of.start.offset..of.end.offset, error })?;
        Ok(Self { partition, walk: Walk::new(manifest.entries) })
    }

    /// The next part that ends after `from`. After an error, the walk goes on behind the page that it could not read.
    pub(super) async fn next(&mut self, store: &Store, from: Offset) -> Result<Option<Entry>, Unreadable> {
        loop {
            match self.walk.step(|entry| entry.end > from) {
                Step::Part(part) => return Ok(Some(part)),
                Step::Page(page) => {
                    let entries = decoded(store, Folder::Data, page.at, |bytes| decode_page(&page, bytes)).await;
                    self.walk.enter(entries.map_err(|error| Unreadable { offsets: page.start..page.end, error })?);
                }
                Step::End => return Ok(None),
            }
        }
    }
}

/// The chunk that holds the offset `from`; empty if that was not uploaded.
pub(super) async fn read_chunk(
    tiering: Arc<Tiering>,
    partition: PartitionKey,
    pointer: BucketPointer,
    from: Offset,
) -> Result<Bytes, BucketError> {
    let store = tiering.reads();
    let mut parts = Parts::open(store, partition, pointer).await.map_err(|it| it.error)?;
    let Some(part) = parts.next(store, from).await.map_err(|it| it.error)? else { return Ok(Bytes::new()) };
    let index = decoded(store, Folder::Data, part.index_extent(), |bytes| PartIndex::decode(&part, bytes)).await?;
    let Some((chunk, at)) = index.extents(&part).find(|(chunk, _)| chunk.end > from) else { return Ok(Bytes::new()) };
    decoded(store, Folder::Data, Extent { length: chunk.length, ..at }, |bytes| Ok(bytes.clone())).await
}

async fn decoded<T>(
    store: &Store,
    folder: Folder,
    at: Extent,
    decode: impl FnOnce(&Bytes) -> Result<T, LayoutError>,
) -> Result<T, BucketError> {
    let name = store.name(folder, at.object);
    let bytes = store.get_range(&name, at.range()).await?;
    decode(&bytes).map_err(|error| error.in_object(name))
}
