//! Moves the copies that backups still reuse out of objects that also hold dead ones.
//!
//! An object of copies holds many partitions. Without this, one idle compacted topic would keep the records of a deleted one
//! in the bucket for good. The former object goes when the last backup that names it expires.

use ahash::AHashMap;
use weir_broker::durability::tiering::{OBJECT_BYTES, Store, is_of_object};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{CHUNK_BYTES, Folder};
use weir_protocol::bucket::ObjectId;

use super::copies::CopyObject;
use super::head::Copied;

/// Copies are moved in one of so many backups, and only once they are as many backups old. Most die younger.
const PERIOD: u32 = 8;

/// The age, in backups, at which a large object is rewritten for any dead byte. That is an hour by default.
const MAX_AGE: u32 = 128;

/// A large object is rewritten sooner if more than its size divided by this is dead.
const DEAD_FRACTION: u64 = 8;

/// The most objects, and the most of their bytes, that one backup reads.
const MAX_OBJECTS: usize = 64;
const MAX_BYTES: u64 = 4 * OBJECT_BYTES as u64;

pub(super) type Copies = AHashMap<PartitionKey, Vec<Copied>>;

/// Moves copies into new objects of the backup `number`. `sizes` has the least content of each object.
pub(super) async fn repack(
    store: &Store,
    copies: &mut Copies,
    sizes: &AHashMap<ObjectId, u64>,
    number: u32,
) -> Result<(), BucketError> {
    let chosen = choose(copies, sizes, number);
    let mut moved: Vec<_> = copies.values_mut().flatten().filter(|copy| chosen.contains(&copy.at.object)).collect();
    moved.sort_unstable_by_key(|copy| copy.at);
    let mut object = CopyObject::new(number);
    let mut places = Vec::new();
    let groups: Vec<_> = moved.chunk_by_mut(|one, other| one.at.object == other.at.object).collect();
    let mut groups = groups.into_iter().peekable();
    while let Some(group) = groups.next() {
        match store.get(&store.name(Folder::Copies, group[0].at.object)).await {
            Ok(content) => places.extend(group.iter_mut().filter_map(|copy| {
                let batches = content.get(copy.at.position as usize..)?.get(..copy.at.length as usize)?;
                Some((copy, object.add(content.slice_ref(batches))))
            })),
            // The driver finds a damaged copy by itself, and has its log copied anew.
            Err(error) if is_of_object(&error) => {}
            Err(error) => return Err(error),
        }
        if !places.is_empty() && (object.size() >= OBJECT_BYTES || groups.peek().is_none()) {
            let full = std::mem::replace(&mut object, CopyObject::new(number));
            store.put(&store.name(Folder::Copies, full.id), full.pieces).await?;
            for (copy, at) in places.drain(..) {
                copy.at = at;
                copy.is_encrypted = store.encrypts();
            }
        }
    }
    Ok(())
}

/// The objects whose copies the backup `number` moves, the oldest first.
fn choose(copies: &Copies, sizes: &AHashMap<ObjectId, u64>, number: u32) -> Vec<ObjectId> {
    if !number.is_multiple_of(PERIOD) {
        return Vec::new();
    }
    let mut live = AHashMap::<ObjectId, u64>::new();
    for copy in copies.values().flatten() {
        *live.entry(copy.at.object).or_default() += u64::from(copy.at.length);
    }
    let due = live.into_iter().filter_map(|(object, live_bytes)| {
        let size = *sizes.get(&object)?;
        let dead_bytes = size.saturating_sub(live_bytes);
        let age = number.saturating_sub(object.sweep);
        let is_worth_it = size <= u64::from(CHUNK_BYTES) || dead_bytes > size / DEAD_FRACTION || age >= MAX_AGE;
        (dead_bytes > 0 && age >= PERIOD && is_worth_it).then_some((object, size))
    });
    let mut due: Vec<_> = due.collect();
    due.sort_unstable();
    let mut read_bytes = 0;
    let fits = |(_, size): &(ObjectId, u64)| {
        let has_room = read_bytes < MAX_BYTES;
        read_bytes += size;
        has_room
    };
    due.into_iter().take(MAX_OBJECTS).take_while(fits).map(|(object, _)| object).collect()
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
