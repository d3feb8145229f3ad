//! A log in a directory bucket, for the tests of readers.

use std::sync::Arc;

use bytes::Bytes;
use tempfile::TempDir;
use tokio::runtime::Handle;
use weir_bucket::layout::{Aborted, DataObject, Folder, Manifest, Part};
use weir_bucket::{Bucket, BucketConfig};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::compression::Codec;
use weir_protocol::ids::{Offset, PartitionIndex, TopicId};
use weir_protocol::records::BatchBuilder;

use super::loader::Loader;
use super::store::Store;
use crate::partition::PartitionKey;
use crate::partition::purgatory::Purgatory;
use crate::process::troubles::Troubles;

pub(super) const KEY: PartitionKey = (TopicId::from_u128(7), PartitionIndex(0));

pub(super) struct TestLog {
    pub(super) loader: Arc<Loader>,
    pub(super) manifest: Extent,
    _dir: TempDir,
}

impl TestLog {
    /// A log with a record for each of these times. A batch has two records, and a part two batches and an object of its
    /// own. Every part names all of `aborted`.
    pub(super) async fn new(times: &[i64], aborted: &[Aborted]) -> Self {
        let parts = times.chunks(4).zip((0..).step_by(4)).map(|(times, start)| {
            (start, times.chunks(2).zip([start, start + 2]).flat_map(|(of, at)| batch(at, of)).collect())
        });
        Self::of_parts(parts, aborted).await
    }

    /// A log of these parts, each with its first offset and its batches.
    pub(super) async fn of_parts(parts: impl IntoIterator<Item = (i64, Vec<u8>)>, aborted: &[Aborted]) -> Self {
        let dir = TempDir::new().unwrap();
        let bucket = Bucket::open(&BucketConfig::directory(dir.path().to_owned()), None).unwrap();
        let store = Store::new(bucket, "cluster".into(), Troubles::default(), Arc::default(), "bucket reads");
        let mut manifest = Manifest::new(KEY.0, KEY.1);
        for (start, batches) in parts {
            let mut object = DataObject::new(Self::object_at(start));
            object.append(&mut manifest, Part::new(Offset(start), batches.into(), aborted.to_vec(), 1 << 40).unwrap());
            store.put(&store.name(Folder::Data, object.id()), object.finish()).await.unwrap();
        }
        let (manifest, object) = (manifest.encode(), ObjectId { sweep: 0, random: u64::MAX });
        let at = Extent { object, position: 0, length: manifest.len() as u32 };
        store.put(&store.name(Folder::Manifests, object), vec![manifest]).await.unwrap();
        let loader = Loader::new(store, 1 << 20, Handle::current(), Arc::new(Purgatory::new()));
        Self { loader: Arc::new(loader), manifest: at, _dir: dir }
    }

    /// Deletes the object of the part that starts at this offset.
    pub(super) async fn lose_part(&self, start: i64) {
        let store = &self.loader.store;
        store.delete(&[store.name(Folder::Data, Self::object_at(start))]).await.unwrap();
    }

    fn object_at(start: i64) -> ObjectId {
        ObjectId { sweep: 0, random: start as u64 }
    }
}

/// A batch with a record for each of these times.
pub(super) fn batch(base_offset: i64, times: &[i64]) -> Bytes {
    let mut builder =
        BatchBuilder::new(Codec::None).base_offset(base_offset).partition_leader_epoch(epoch_at(base_offset));
    for time in times {
        builder.append(*time, None, Some(b"v"), &[]).unwrap();
    }
    builder.build().unwrap().freeze()
}

/// The leader epoch of a record: 1, 3, 5 and so on, for three batches each.
pub(super) fn epoch_at(offset: i64) -> i32 {
    1 + 2 * (offset / 6) as i32
}
