//! Moves the copies that backups still reuse out of objects that also hold dead ones.
//!
//! An object of copies holds many partitions. Without this, one idle compacted topic would keep the records of a deleted one
//! in the bucket for good. The former object goes when the last backup that names it expires.

use ahash::AHashMap;
use bytes::Bytes;
use weir_broker::durability::tiering::{OBJECT_BYTES, Store, is_of_object};
use weir_bucket::BucketError;
use weir_bucket::layout::{CHUNK_BYTES, Folder};
use weir_protocol::bucket::{Extent, ObjectId};

use super::copies::CopyObject;
use super::reuse::Copies;

/// Copies are moved in one of so many backups, and only once they are as many backups old. Most die younger.
const PERIOD: u32 = 8;

/// The age, in backups, at which a large object is rewritten for any dead byte. That is an hour by default.
const MAX_AGE: u32 = 128;

/// A large object is rewritten sooner if more than its size divided by this is dead.
const DEAD_FRACTION: u64 = 8;

/// The most objects, and the most of their bytes, that one backup reads.
const MAX_OBJECTS: usize = 64;
const MAX_BYTES: u64 = 4 * OBJECT_BYTES as u64;

/// Moves copies into new objects of the backup `number`. `sizes` has the least content of each object.
pub(super) async fn repack(
    store: &Store,
    copies: &mut Copies,
    sizes: &AHashMap<ObjectId, u64>,
    number: u32,
) -> Result<(), BucketError> {
    let mut repacked = Repacked::new(number);
    let mut chosen = choose(copies, sizes, number).into_iter().peekable();
    while let Some(live) = chosen.next() {
        match store.get(&store.name(Folder::Copies, live[0].object)).await {
            Ok(content) => repacked.take(&live, &content),
            // The driver finds a damaged copy by itself, and has its log copied anew.
            Err(error) if is_of_object(&error) => {}
            Err(error) => return Err(error),
        }
        let size = repacked.object.size();
        if size >= OBJECT_BYTES || (size > 0 && chosen.peek().is_none()) {
            let full = std::mem::replace(&mut repacked, Repacked::new(number));
            store.put(&store.name(Folder::Copies, full.object.id), full.object.pieces.clone()).await?;
            full.on_stored(copies, store.encrypts());
        }
    }
    Ok(())
}

/// A new object, and the place in it of each copy that moves there.
pub(super) struct Repacked {
    pub(super) object: CopyObject,
    places: AHashMap<Extent, Extent>,
}

impl Repacked {
    pub(super) fn new(number: u32) -> Self {
        Self { object: CopyObject::new(number), places: AHashMap::new() }
    }

    /// Takes the `live` extents from the content of their object.
    pub(super) fn take(&mut self, live: &[Extent], content: &Bytes) {
        for at in live {
            if let Some(batches) = content.get(at.position as usize..at.range().end as usize) {
                self.places.insert(*at, self.object.add(content.slice_ref(batches)));
            }
        }
    }

    pub(super) fn on_stored(self, copies: &mut Copies, is_encrypted: bool) {
        for copy in copies.values_mut().flatten() {
            if let Some(at) = self.places.get(&copy.at) {
                copy.at = *at;
                copy.is_encrypted = is_encrypted;
            }
        }
    }
}

/// The live extents of each object whose copies the backup `number` moves, the oldest object first.
pub(super) fn choose(copies: &Copies, sizes: &AHashMap<ObjectId, u64>, number: u32) -> Vec<Vec<Extent>> {
    if !number.is_multiple_of(PERIOD) {
        return Vec::new();
    }
    let mut live: Vec<_> = copies.values().flatten().map(|copy| copy.at).collect();
    live.sort_unstable();
    let mut chosen = Vec::new();
    let mut read_bytes = 0;
    for extents in live.chunk_by(|one, other| one.object == other.object) {
        let Some(&size) = sizes.get(&extents[0].object) else { continue };
        let dead_bytes = size.saturating_sub(extents.iter().map(|at| u64::from(at.length)).sum());
        let age = number.saturating_sub(extents[0].object.sweep);
        let is_worth_it = size <= u64::from(CHUNK_BYTES) || dead_bytes > size / DEAD_FRACTION || age >= MAX_AGE;
        if dead_bytes > 0 && age >= PERIOD && is_worth_it && chosen.len() < MAX_OBJECTS && read_bytes < MAX_BYTES {
            read_bytes += size;
            chosen.push(extents.to_vec());
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{PartitionIndex, TopicId};

    use super::*;
    use crate::backup::head::tests::copy;

    /// Whether an object of the backup 2 is rewritten.
    fn is_chosen(live_bytes: u32, size: u64, number: u32) -> bool {
        let copy = copy(0, 1, live_bytes, 0);
        let sizes = AHashMap::from_iter([(copy.at.object, size)]);
        !choose(&Copies::from_iter([((TopicId::nil(), PartitionIndex(0)), vec![copy])]), &sizes, number).is_empty()
    }

    #[test]
    fn an_object_with_dead_copies_is_rewritten_the_sooner_the_cheaper_that_is() {
        assert_eq!([8, 15, 16].map(|number| is_chosen(99, 100, number)), [false, false, true]);
        assert_eq!([16, 136].map(|number| is_chosen(30 << 20, 32 << 20, number)), [false, true]);
        assert!(is_chosen(20 << 20, 32 << 20, 16));
        assert!(!is_chosen(100, 100, 800));
    }
}
