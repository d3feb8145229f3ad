//! The records of one partition that each mask or filter has matched, until their position is committed.
//!
//! A match is one bit at the record's offset. So a record counts once, however often it is masked or read again, and a
//! record that is read ahead of the commit is not counted yet.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The most words of bits. Beyond it the oldest are added up early, and may count again if they are read again.
const MAX_WORDS: usize = 2048;
const WORD_BITS: i64 = u64::BITS as i64;

/// The matches of one partition. The caller gives each mask or filter an index.
#[derive(Debug, Default)]
pub struct Matches(Mutex<Pending>);

#[derive(Debug, Default)]
struct Pending {
    /// The bits of 64 offsets, by the first of these offsets and the index.
    words: BTreeMap<(i64, usize), u64>,
    counts: BTreeMap<usize, u64>,
}

impl Matches {
    /// Notes that the record at `offset` has matched each of `indexes`.
    pub fn note(&self, offset: i64, indexes: &[usize]) {
        let pending = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let bit = offset.rem_euclid(WORD_BITS);
        for &index in indexes {
            *pending.words.entry((offset - bit, index)).or_default() |= 1 << bit;
        }
        while pending.words.len() > MAX_WORDS
            && let Some(((_, index), word)) = pending.words.pop_first()
        {
            *pending.counts.entry(index).or_default() += u64::from(word.count_ones());
        }
    }

    /// Removes the records before `offset`, and returns their number for each index that has any.
    pub fn take_before(&self, offset: i64) -> BTreeMap<usize, u64> {
        let Pending { words, counts } = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        words.retain(|&(first, index), word| {
            let passed = offset.saturating_sub(first);
            let taken = if passed >= WORD_BITS { *word } else { *word & ((1 << passed.max(0)) - 1) };
            if taken != 0 {
                *counts.entry(index).or_default() += u64::from(taken.count_ones());
            }
            *word ^= taken;
            *word != 0
        });
        std::mem::take(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_counts_once_when_the_position_has_passed_it() {
        let matches = Matches::default();
        (0..200).chain(50..200).for_each(|offset| matches.note(offset, &[7, 7]));
        assert_eq!(
            [0, 63, 63, 130, 999].map(|offset| matches.take_before(offset).remove(&7)),
            [None, Some(63), None, Some(67), Some(70)]
        );
    }

    #[test]
    fn a_long_way_to_the_next_commit_takes_bounded_memory_and_loses_no_match() {
        let matches = Matches::default();
        (0..10_000).for_each(|number| matches.note(number * 100, &[0]));
        assert_eq!(matches.0.lock().unwrap().words.len(), MAX_WORDS);
        assert_eq!(matches.take_before(i64::MAX)[&0], 10_000);
    }
}
