//! The values of one field while rows are added.
//!
//! A field has a slot for each value of its parent struct, or for each item of its parent list or map. Slots are filled
//! in order, and one that is passed over is null.
//!
//! ```text
//! rows      {"a": [7, null]}   {}   {"a": []}   {"a": [8]}
//! a         filled 0..1, 2..4   ends 2, 2, 3
//! element   filled 0..1, 2..3   words 7, 8
//! ```

use std::ops::Range;

/// A field uses `words`, or `ends` with `data`, or as a list `ends` alone, or as a struct none of them.
#[derive(Default)]
pub(crate) struct Cells {
    /// The runs of slots that are not null. The last one stands apart, since each value reads and extends it.
    earlier_runs: Vec<Range<u32>>,
    last_run: Range<u32>,
    count: u32,
    /// Integers, or the bits of doubles. Narrower types are kept alike, so that a column can widen at any time.
    pub(super) words: Vec<i64>,
    /// The end of each value in `data`, or of each list among the slots of its items.
    pub(super) ends: Vec<u32>,
    /// Strings and bytes. A decimal has 16 bytes, big endian.
    pub(super) data: Vec<u8>,
}

impl Cells {
    /// The slots that this field gives to each field inside it.
    #[inline]
    pub(crate) fn inner_slots(&self) -> u32 {
        self.ends.last().copied().unwrap_or(self.count)
    }

    /// Whether `slot` or a later one is filled.
    #[inline]
    pub(crate) fn reaches(&self, slot: u32) -> bool {
        self.last_run.end > slot
    }

    /// The runs of slots that are not null, in order. The first may be empty.
    pub(super) fn runs(&self) -> impl Iterator<Item = Range<usize>> {
        self.earlier_runs.iter().chain([&self.last_run]).map(|run| run.start as usize..run.end as usize)
    }

    /// Fills `slot` with a struct. Like the other methods that fill a slot, it returns the bytes that it has added.
    #[inline]
    pub(crate) fn fill(&mut self, slot: u32) -> usize {
        self.count += 1;
        if self.last_run.end == slot {
            self.last_run.end += 1;
            return 0;
        }
        self.earlier_runs.push(std::mem::replace(&mut self.last_run, slot..slot + 1));
        size_of::<Range<u32>>()
    }

    #[inline]
    pub(crate) fn fill_word(&mut self, slot: u32, word: i64) -> usize {
        self.words.push(word);
        self.fill(slot) + size_of::<i64>()
    }

    #[inline]
    pub(crate) fn fill_bytes(&mut self, slot: u32, bytes: &[u8]) -> usize {
        self.data.extend_from_slice(bytes);
        self.ends.push(self.data.len() as u32);
        self.fill(slot) + size_of::<u32>() + bytes.len()
    }

    /// Fills `slot` with an empty list or map.
    #[inline]
    pub(crate) fn fill_list(&mut self, slot: u32) -> usize {
        self.ends.push(self.inner_slots());
        self.fill(slot) + size_of::<u32>()
    }

    /// Adds an item to the last list or map.
    #[inline]
    pub(crate) fn add_item(&mut self) {
        *self.ends.last_mut().expect("a list is begun before its items") += 1;
    }

    /// The slots of the items of the list at `index`, or the place of that value's bytes.
    pub(crate) fn span(&self, index: u32) -> Range<u32> {
        let index = index as usize;
        index.checked_sub(1).map_or(0, |before| self.ends[before])..self.ends[index]
    }

    /// The number of values.
    pub(crate) fn count(&self) -> u32 {
        self.count
    }

    /// The primitive value at `index`, in a form that tells equal values from others.
    pub(crate) fn identity(&self, index: u32) -> (i64, &[u8]) {
        if let Some(word) = self.words.get(index as usize) {
            return (*word, &[]);
        }
        let span = self.span(index);
        (0, &self.data[span.start as usize..span.end as usize])
    }

    /// The values of a field of integers or times, or the bits of its doubles.
    pub(crate) fn words_mut(&mut self) -> &mut [i64] {
        &mut self.words
    }

    /// Empties `slot` and all later ones.
    pub(crate) fn truncate(&mut self, slot: u32) {
        while self.reaches(slot) {
            let Range { start, end } = self.last_run;
            self.count -= end - start.max(slot);
            self.last_run = if start < slot { start..slot } else { self.earlier_runs.pop().unwrap_or_default() };
        }
        let count = self.count as usize;
        let runs = self.earlier_runs.len();
        cut(&mut self.earlier_runs, runs);
        cut(&mut self.words, count);
        cut(&mut self.ends, count);
        cut(&mut self.data, self.ends.last().map_or(0, |end| *end as usize));
    }
}

/// Also frees the room that a large refused record has taken, for no budget counts it.
fn cut<T>(values: &mut Vec<T>, length: usize) {
    values.truncate(length);
    values.shrink_to(2 * values.len());
}
