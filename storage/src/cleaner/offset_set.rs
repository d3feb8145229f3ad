//! A set of offsets: one bit for each, in pages that exist only where an offset is set.
//!
//! A log that was compacted for years has few records in a wide range of offsets, so a plain array of bits could be
//! larger than the log.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

const WORD_BITS: usize = u64::BITS as usize;
/// Bits of an offset that are its place in a page.
const PLACE_BITS: u32 = 12;
const PAGE_OFFSETS: i64 = 1 << PLACE_BITS;

const PAGE_WORDS: usize = PAGE_OFFSETS as usize / WORD_BITS;

type Page = [u64; PAGE_WORDS];

/// Memory for a page and its entry in the tree.
const PAGE_BYTES: usize = size_of::<Page>() + 32;

/// A sparse set of offsets.
#[derive(Debug, Default)]
pub(super) struct OffsetSet {
    pages: BTreeMap<i64, Box<Page>>,
}

impl OffsetSet {
    pub(super) fn insert(&mut self, offset: i64) {
        let page = self.pages.entry(offset >> PLACE_BITS).or_insert_with(|| Box::new([0; PAGE_WORDS]));
        let (word, bit) = place(offset);
        page[word] |= bit;
    }

    pub(super) fn contains(&self, offset: i64) -> bool {
        let (word, bit) = place(offset);
        self.pages.get(&(offset >> PLACE_BITS)).is_some_and(|page| page[word] & bit != 0)
    }

    /// The number of offsets in this range that are set.
    pub(super) fn count(&self, offsets: RangeInclusive<i64>) -> usize {
        let (first, last) = (*offsets.start(), *offsets.end());
        let pages = self.pages.range(first >> PLACE_BITS..=last >> PLACE_BITS);
        let counts = pages.map(|(page, words)| {
            let start = page << PLACE_BITS;
            count(words, (first - start).max(0) as usize, (last - start).min(PAGE_OFFSETS - 1) as usize)
        });
        counts.sum()
    }

    /// About the memory that the set takes.
    pub(super) fn size_bytes(&self) -> usize {
        self.pages.len() * PAGE_BYTES
    }

    /// The most memory that a set of offsets in a range of this length takes.
    pub(super) fn most_bytes(offsets: i64) -> usize {
        usize::try_from(offsets / PAGE_OFFSETS + 2).unwrap_or(usize::MAX).saturating_mul(PAGE_BYTES)
    }
}

/// The word and the bit that stand for an offset in its page.
fn place(offset: i64) -> (usize, u64) {
    let place = (offset & (PAGE_OFFSETS - 1)) as usize;
    (place / WORD_BITS, 1 << (place % WORD_BITS))
}

/// The number of bits that are set from place `first` to place `last`.
fn count(words: &Page, first: usize, last: usize) -> usize {
    let in_word = |at: usize| {
        let below = if at == first / WORD_BITS { first % WORD_BITS } else { 0 };
        let above = if at == last / WORD_BITS { WORD_BITS - 1 - last % WORD_BITS } else { 0 };
        ((words[at] >> below << below) << above).count_ones() as usize
    };
    (first / WORD_BITS..=last / WORD_BITS).map(in_word).sum()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_range_holds_the_offsets_that_were_set_in_it() {
        let offsets = [0, 1, 63, 64, 65, 127, 4095, 4096, 4097, 20_000, 1 << 40, (1 << 40) + 5];
        let mut set = OffsetSet::default();
        offsets.iter().for_each(|offset| set.insert(*offset));
        let expected = BTreeSet::from(offsets);
        let edges: Vec<_> = offsets.iter().flat_map(|offset| [(offset - 1).max(0), *offset, offset + 1]).collect();
        for first in &edges {
            assert_eq!(set.contains(*first), expected.contains(first));
            for last in edges.iter().filter(|last| *last >= first) {
                assert_eq!(set.count(*first..=*last), expected.range(*first..=*last).count(), "{first}..={last}");
            }
        }
    }

    #[test]
    fn memory_grows_with_the_offsets_that_are_set_and_not_with_their_range() {
        let mut set = OffsetSet::default();
        (0..100).for_each(|number| set.insert(number << 40));
        assert!(set.size_bytes() < 100_000);
        let mut dense = OffsetSet::default();
        (3..1_000_000).for_each(|offset| dense.insert(offset));
        assert!(dense.size_bytes() <= OffsetSet::most_bytes(999_997) && dense.size_bytes() < 150_000);
    }
}
