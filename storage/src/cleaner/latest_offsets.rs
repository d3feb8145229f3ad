//! The newest offset of each key, as far as memory allows (Kafka: `OffsetMap`).
//!
//! Hashes are spread evenly, so nearly every access to a large table misses the processor's cache. The array that is
//! accessed at random is therefore kept small: its slots hold only the numbers of entries. The entries lie side by side in
//! a second array, in the order of their first record.
//!
//! ```text
//! slot, u32:  | tag: other bits of the hash | number of the entry, from 1 |      0 if it is free
//! ```
//!
//! A key has the first slot from its home on that was free (linear probing). A tag only saves looks at the entries of
//! other keys: the whole hash decides. Both arrays are mapped once and never grow, and a third of the slots stays free.

use std::cmp::Ordering;
use std::hint::black_box;
use std::io;

use weir_protocol::ids::Offset;

use super::key_hash::KeyHash;
use super::mapped_array::MappedArray;

/// Memory for a key: its entry, and one and a half slots.
const KEY_BYTES: usize = Latest::BYTES + SLOT_BYTES * 3 / 2;
/// The fewest keys that a table has room for, however little memory there is.
const FEWEST_KEYS: usize = 14;
const SLOT_BYTES: usize = size_of::<u32>();
const FREE: u32 = 0;

/// The table has no place for another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

/// A key and the offset of a record that has it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Latest {
    pub(super) key: KeyHash,
    pub(super) offset: Offset,
}

impl Latest {
    /// The size of an entry, in the table and in the file of [`super::key_parts`].
    pub(super) const BYTES: usize = 24;

    pub(super) fn encode(self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        let fields = [self.key.part, self.key.place, self.offset.0 as u64];
        bytes.copy_from_slice(fields.map(u64::to_ne_bytes).as_flattened());
        bytes
    }

    pub(super) fn decode(bytes: &[u8; Self::BYTES]) -> Self {
        let field = |at: usize| u64::from_ne_bytes(bytes.as_chunks::<8>().0[at]);
        Self { key: KeyHash { part: field(0), place: field(1) }, offset: Offset(field(2) as i64) }
    }
}

/// A hash table from keys to the offsets of their newest records, with a fixed capacity.
#[derive(Debug)]
pub(super) struct LatestOffsets {
    slots: MappedArray<SLOT_BYTES>,
    entries: MappedArray<{ Latest::BYTES }>,
    /// The number of entries in use.
    len: usize,
    /// The bits of a slot that hold the tag: all that the numbers do not need.
    tag_mask: u32,
}

impl LatestOffsets {
    /// A table that takes about `memory_bytes`, or less if there are at most `most_keys`.
    pub(super) fn new(memory_bytes: usize, most_keys: i64) -> io::Result<Self> {
        let capacity = (memory_bytes / KEY_BYTES).clamp(FEWEST_KEYS, i32::MAX as usize);
        let capacity = usize::try_from(most_keys).map_or(capacity, |most_keys| most_keys.min(capacity));
        Ok(Self {
            // At least one slot stays free, which ends every search.
            slots: MappedArray::new(capacity + capacity / 2 + 1)?,
            entries: MappedArray::new(capacity)?,
            len: 0,
            tag_mask: !((capacity as u32 + 1).next_power_of_two() - 1),
        })
    }

    /// Brings the slots of these keys into the processor's cache. No read depends on another, so they wait together.
    pub(super) fn prefetch(&self, keys: impl Iterator<Item = KeyHash>) {
        black_box(keys.fold(0, |bits, key| bits ^ self.slot(self.home(key))));
    }

    /// Notes that the record at `offset` has this key. Returns the offset of an older record with the key, if there is
    /// one: of two records, in whatever order they are noted, the older is returned.
    pub(super) fn note(&mut self, key: KeyHash, offset: Offset) -> Result<Option<Offset>, Full> {
        match self.find(key) {
            Ok(entry) => {
                let noted = Latest::decode(&self.entries[entry]).offset;
                Ok(match noted.cmp(&offset) {
                    Ordering::Less => {
                        self.entries[entry] = Latest { key, offset }.encode();
                        Some(noted)
                    }
                    Ordering::Equal => None,
                    Ordering::Greater => Some(offset),
                })
            }
            Err(_) if self.len == self.entries.len() => Err(Full),
            Err(free) => {
                self.entries[self.len] = Latest { key, offset }.encode();
                self.len += 1;
                self.slots[free] = (self.tag(key) | self.len as u32).to_ne_bytes();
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
        self.entries[..self.len].iter().map(Latest::decode).map(|latest| (latest.key, latest.offset))
    }

    /// Forgets every key and keeps the memory.
    pub(super) fn clear(&mut self) {
        if self.len > 0 {
            self.slots.fill(FREE.to_ne_bytes());
            self.len = 0;
        }
    }

    /// The index of the key's entry, or else that of the free slot for it.
    fn find(&self, key: KeyHash) -> Result<usize, usize> {
        let (mut at, tag) = (self.home(key), self.tag(key));
        while self.slot(at) != FREE {
            let entry = (self.slot(at) & !self.tag_mask) as usize - 1;
            if self.slot(at) & self.tag_mask == tag && Latest::decode(&self.entries[entry]).key == key {
                return Ok(entry);
            }
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
        Err(at)
    }

    fn slot(&self, at: usize) -> u32 {
        u32::from_ne_bytes(self.slots[at])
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
        let mut latest = LatestOffsets::new(1 << 10, 100).unwrap();
        let offsets = [5, 9, 7, 9, 3].map(|offset| latest.note(key(1), Offset(offset)).unwrap());
        assert_eq!(offsets, [None, Some(Offset(5)), Some(Offset(7)), None, Some(Offset(3))]);
        assert!(latest.contains(key(1)) && !latest.contains(key(2)));
        assert_eq!(latest.iter().map(|(_, offset)| offset).collect::<Vec<_>>(), [Offset(9)]);
    }

    #[test]
    fn a_full_table_still_takes_records_of_known_keys() {
        for (memory_bytes, most_keys, capacity) in [(0, 100, 14), (0, 3, 3), (30 << 10, i64::MAX, 1024)] {
            let mut latest = LatestOffsets::new(memory_bytes, most_keys).unwrap();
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
            let mut latest = LatestOffsets::new(1 << 10, capacity as i64).unwrap();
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
            let latest = LatestOffsets::new(memory_bytes, i64::MAX).unwrap();
            let size = size_of_val(&*latest.slots) + size_of_val(&*latest.entries);
            assert!(size.abs_diff(memory_bytes) <= KEY_BYTES, "{size} of {memory_bytes}");
        }
    }
}
