//! The newest offset of each key, as far as memory allows (Kafka: `OffsetMap`).
//!
//! Hashes are spread evenly, so nearly every access to a large table waits for the memory. So the table that is accessed
//! at random is small, and holds numbers of entries. The entries lie side by side in the order of their first record.
//!
//! ```text
//! slot, u32:  | tag: other bits of the hash | number of the entry, from 1 |      0 if it is free
//! ```
//!
//! A key has the first slot from its home on that was free (linear probing). A tag only saves looks at the entries of
//! other keys: the whole hash decides. Both arrays are allocated once and never grow, and a third of the slots stays free.

use std::cmp::Ordering;
use std::hint::black_box;

use weir_protocol::ids::Offset;

use super::key_hash::KeyHash;

/// Memory for a key: its entry, and one and a half slots.
const KEY_BYTES: usize = size_of::<Latest>() + size_of::<u32>() * 3 / 2;
/// The fewest keys that a table has room for, however little memory there is.
const FEWEST_KEYS: usize = 14;
const FREE: u32 = 0;

/// The table has no place for another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

#[derive(Clone, Copy, Debug)]
struct Latest {
    key: KeyHash,
    offset: Offset,
}

/// See above.
#[derive(Debug)]
pub(super) struct LatestOffsets {
    slots: Vec<u32>,
    entries: Vec<Latest>,
    capacity: usize,
    /// The bits of a slot that hold the tag: all that the numbers do not need.
    tag_mask: u32,
}

impl LatestOffsets {
    /// A table that takes about `memory_bytes`, or less if there are at most `most_keys`.
    pub(super) fn new(memory_bytes: usize, most_keys: i64) -> Self {
        let capacity = (memory_bytes / KEY_BYTES).clamp(FEWEST_KEYS, i32::MAX as usize);
        let capacity = usize::try_from(most_keys).map_or(capacity, |most_keys| most_keys.min(capacity));
        Self {
            // At least one slot stays free, which ends every search.
            slots: vec![FREE; capacity + capacity / 2 + 1],
            entries: Vec::with_capacity(capacity),
            capacity,
            tag_mask: !((capacity as u32 + 1).next_power_of_two() - 1),
        }
    }

    /// Brings the slots of these keys into the processor's cache. No read depends on another, so they wait together.
    pub(super) fn prefetch(&self, keys: impl Iterator<Item = KeyHash>) {
        black_box(keys.fold(0, |bits, key| bits ^ self.slots[self.home(key)]));
    }

    /// Notes that the record at `offset` has this key. Returns the offset of an older record with the key, if there is
    /// one: of two records, in whatever order they are noted, the older is returned.
    pub(super) fn note(&mut self, key: KeyHash, offset: Offset) -> Result<Option<Offset>, Full> {
        match self.find(key) {
            Ok(entry) => {
                let latest = &mut self.entries[entry];
                Ok(match latest.offset.cmp(&offset) {
                    Ordering::Less => Some(std::mem::replace(&mut latest.offset, offset)),
                    Ordering::Equal => None,
                    Ordering::Greater => Some(offset),
                })
            }
            Err(_) if self.entries.len() == self.capacity => Err(Full),
            Err(free) => {
                self.entries.push(Latest { key, offset });
                self.slots[free] = self.tag(key) | self.entries.len() as u32;
                Ok(None)
            }
        }
    }

    /// Whether a record with this key was noted.
    pub(super) fn contains(&self, key: KeyHash) -> bool {
        self.find(key).is_ok()
    }

    /// Every key with the offset of its newest record.
    pub(super) fn iter(&self) -> impl Iterator<Item = (KeyHash, Offset)> + '_ {
        self.entries.iter().map(|latest| (latest.key, latest.offset))
    }

    /// Forgets every key and keeps the memory.
    pub(super) fn clear(&mut self) {
        if !self.entries.is_empty() {
            self.slots.fill(FREE);
            self.entries.clear();
        }
    }

    /// The index of the key's entry, or else that of the free slot for it.
    fn find(&self, key: KeyHash) -> Result<usize, usize> {
        let (mut at, tag) = (self.home(key), self.tag(key));
        while self.slots[at] != FREE {
            let entry = (self.slots[at] & !self.tag_mask) as usize - 1;
            if self.slots[at] & self.tag_mask == tag && self.entries[entry].key == key {
                return Ok(entry);
            }
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
        Err(at)
    }

    /// The first slot to look at, chosen by the high bits of the hash.
    fn home(&self, key: KeyHash) -> usize {
        ((u128::from(key.place) * self.slots.len() as u128) >> u64::BITS) as usize
    }

    fn tag(&self, key: KeyHash) -> u32 {
        key.place as u32 & self.tag_mask
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u64) -> KeyHash {
        KeyHash::of(&number.to_be_bytes())
    }

    #[test]
    fn of_two_records_the_older_is_returned_in_any_order() {
        let mut latest = LatestOffsets::new(1 << 10, 100);
        let offsets = [5, 9, 7, 9, 3].map(|offset| latest.note(key(1), Offset(offset)).unwrap());
        assert_eq!(offsets, [None, Some(Offset(5)), Some(Offset(7)), None, Some(Offset(3))]);
        assert!(latest.contains(key(1)) && !latest.contains(key(2)));
        assert_eq!(latest.iter().map(|(_, offset)| offset).collect::<Vec<_>>(), [Offset(9)]);
    }

    #[test]
    fn a_full_table_still_takes_records_of_known_keys() {
        for (memory_bytes, most_keys, capacity) in [(0, 100, 14), (0, 3, 3), (30 << 10, i64::MAX, 1024)] {
            let mut latest = LatestOffsets::new(memory_bytes, most_keys);
            let taken = (0..).take_while(|number| latest.note(key(*number), Offset(0)).is_ok()).count();
            assert_eq!(taken, capacity);
            assert_eq!(latest.note(key(0), Offset(1)), Ok(Some(Offset(0))));
            latest.clear();
            assert_eq!(latest.note(key(taken as u64), Offset(1)), Ok(None));
        }
    }

    #[test]
    fn keys_with_the_same_home_and_tag_are_told_apart() {
        // The last slot is the home of all, so the search goes on at the first.
        let key = |part| KeyHash { part, place: u64::MAX };
        for capacity in [0, 1, 2, 15, 16, 17] {
            let mut latest = LatestOffsets::new(1 << 10, capacity as i64);
            (0..capacity).for_each(|part| assert_eq!(latest.note(key(part), Offset(part as i64)), Ok(None)));
            assert_eq!(latest.note(key(capacity), Offset(99)), Err(Full));
            assert!(!latest.contains(key(capacity)));
            for part in 0..capacity {
                assert_eq!(latest.note(key(part), Offset(99)), Ok(Some(Offset(part as i64))));
            }
        }
    }

    #[test]
    fn the_table_never_takes_more_than_its_share() {
        for memory_bytes in [1 << 10, 100_000, 3 << 20, 10 << 20] {
            let latest = LatestOffsets::new(memory_bytes, i64::MAX);
            let size = latest.slots.capacity() * size_of::<u32>() + latest.entries.capacity() * size_of::<Latest>();
            assert!(size.abs_diff(memory_bytes) <= KEY_BYTES, "{size} of {memory_bytes}");
        }
    }
}
