//! Reads uploaded records for the mending of a segment. They stay out of the cache, whose memory belongs to consumers.

use std::sync::Arc;

use bytes::Bytes;
use weir_broker::durability::tiering::{Store, Tiering};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{Folder, LayoutError, Manifest, PartIndex, decode_page};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::Offset;

/// The chunk that holds the offset `from`; empty if that was not uploaded.
pub(super) async fn read_chunk(
    tiering: Arc<Tiering>,
    partition: PartitionKey,
    pointer: BucketPointer,
    from: Offset,
) -> Result<Bytes, BucketError> {
    let store = tiering.reads();
    let Some(at) = pointer.end.manifest else { return Ok(Bytes::new()) };
    let manifest = decoded(store, Folder::Manifests, at, |bytes| Manifest::decode(bytes, partition.0, partition.1));
    let mut entries = manifest.await?.entries;
    let part = loop {
        match entries.into_iter().find(|entry| entry.end > from) {
            Some(page) if page.level > 0 => {
                entries = decoded(store, Folder::Data, page.at, |bytes| decode_page(&page, bytes)).await?;
            }
            Some(part) => break part,
            None => return Ok(Bytes::new()),
        }
    };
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
