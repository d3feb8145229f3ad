//! The objects in memory, read through the real layout.

use std::collections::{BTreeMap, BTreeSet};

use ahash::AHashMap;
use bytes::Bytes;
use weir_bucket::layout::{Entry, Folder, Manifest, Part, decode_page};
use weir_bucket::{Bucket, BucketConfig, BucketError, Listed};
use weir_client::one_thread_runtime;
use weir_controller::image::BucketImage;
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::Offset;

use super::Records;

use crate::backup::head::{Head, HeadName, Saved};
use crate::backup::lost::salvage::batches_within;

pub(super) const CLUSTER: &str = "cluster";

#[derive(Default)]
pub(super) struct MemoryBucket {
    pub(super) objects: BTreeMap<String, Bytes>,
}

/// Reads logs, and notes the objects that it needs. A missing one fails the test.
pub(super) struct Reader<'a> {
    bucket: &'a MemoryBucket,
    pub(super) reached: BTreeSet<String>,
}

impl MemoryBucket {
    pub(super) fn put(&mut self, folder: Folder, object: ObjectId, pieces: &[Bytes]) {
        self.objects.insert(folder.name(CLUSTER, object), pieces.concat().into());
    }

    /// The objects of a folder, with their sizes.
    pub(super) fn list(&self, folder: Folder) -> AHashMap<ObjectId, u64> {
        let prefix = format!("{}/", folder.path(CLUSTER));
        let listed = self.objects.iter();
        listed.filter_map(|(name, it)| Some((ObjectId::parse(name.strip_prefix(&prefix)?)?, it.len() as u64))).collect()
    }

    pub(super) fn heads(&self) -> Vec<HeadName> {
        let folder = HeadName::folder(CLUSTER);
        let names = self.objects.keys().filter(|name| name.starts_with(&folder));
        HeadName::all_in(&Vec::from_iter(names.map(|name| Listed { name: name.clone(), size: 0 })))
    }

    /// `None` if the head is missing or damaged.
    pub(super) fn head(&self, name: HeadName) -> Option<Head> {
        Head::decode(self.objects.get(&name.path(CLUSTER))?).ok()
    }

    pub(super) fn reader(&self) -> Reader<'_> {
        Reader { bucket: self, reached: BTreeSet::new() }
    }

    pub(super) fn reached_by(&self, image: &BucketImage) -> BTreeSet<String> {
        let mut reader = self.reader();
        for (_, pointer) in image.pointers() {
            reader.pointed(pointer);
        }
        reader.reached
    }

    /// Runs a restore on a directory that has only the objects `names`, and takes over the objects that it writes.
    pub(super) fn lend<T>(
        &mut self,
        names: &BTreeSet<String>,
        restore: impl AsyncFnOnce(&Bucket) -> Result<T, BucketError>,
    ) -> T {
        let dir = tempfile::tempdir().unwrap();
        one_thread_runtime().unwrap().block_on(async {
            let bucket = Bucket::open(&BucketConfig::directory(dir.path().to_owned()), None).unwrap();
            for name in names {
                bucket.put(name, vec![self.objects[name].clone()]).await.unwrap();
            }
            let restored = restore(&bucket).await.unwrap();
            for Listed { name, .. } in bucket.list(CLUSTER).await.unwrap() {
                let content = bucket.get(&name).await.unwrap();
                self.objects.insert(name, content);
            }
            restored
        })
    }
}

impl Reader<'_> {
    fn read(&mut self, folder: Folder, at: Extent) -> Bytes {
        let name = folder.name(CLUSTER, at.object);
        let content = self.bucket.objects.get(&name).unwrap_or_else(|| panic!("{name} is needed, and missing"));
        self.reached.insert(name);
        content.slice(at.range().start as usize..at.range().end as usize)
    }

    pub(super) fn manifest(&mut self, at: Extent) -> Manifest {
        Manifest::decode_first(&self.read(Folder::Manifests, at)).unwrap().0
    }

    /// The records that a pointer names.
    pub(super) fn pointed(&mut self, pointer: &BucketPointer) -> Records {
        let offsets = pointer.start.offset..pointer.end.offset;
        let entries = pointer.end.manifest.map(|at| self.manifest(at).entries).unwrap_or_default();
        let mut batches = Vec::new();
        self.add(&entries, offsets.start, &mut batches);
        Records { batches: batches_within(&batches.into(), &offsets), offsets }
    }

    fn add(&mut self, entries: &[Entry], start: Offset, batches: &mut Vec<u8>) {
        for entry in entries.iter().filter(|entry| entry.end > start) {
            if entry.level == 0 {
                let part = Part::stored(entry, &self.read(Folder::Data, entry.whole_extent())).unwrap();
                batches.extend_from_slice(part.batches());
            } else {
                let page = decode_page(entry, &self.read(Folder::Data, entry.at)).unwrap();
                self.add(&page, start, batches);
            }
        }
    }

    /// The records of a partition in a backup: those of its pointer, and then those of its copy.
    pub(super) fn saved(&mut self, saved: &Saved) -> Records {
        let uploaded = saved.pointer.map(|pointer| self.pointed(&pointer));
        let copied = saved.copy().map(|copy| self.pointed(&copy.pointer).batches).unwrap_or_default();
        let start = uploaded.as_ref().map_or(saved.start, |uploaded| uploaded.offsets.start);
        Records { offsets: start..saved.end, batches: [uploaded.unwrap_or_default().batches, copied].concat().into() }
    }
}
