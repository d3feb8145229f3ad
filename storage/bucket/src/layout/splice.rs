//! Puts new entries into a manifest, in the place of those with the same offsets.
//!
//! Only the pages on the paths to the new entries are read, and only those are written again. A page that stays has all of
//! its parts, so one that an upload wrote is still in the object of its last part.

use std::ops::Range;

use bytes::Bytes;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::Offset;

use super::manifest::page_of;
use super::{Entry, PAGE_ENTRIES};

/// The reason why new entries do not fit into a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Misfit<E> {
    /// At this offset they leave a gap, overlap each other, or begin within a part.
    At(Offset),
    /// A page could not be read.
    Unread(E),
}

/// The entries of a log that starts at `start`, with `new` in the place of all that they cover. They may also go before the
/// first entry or after the last. `new` is in the order of its offsets.
///
/// An entry that `new` covers wholly is not read, so it may be lost. The result is as long as it comes: a
/// [`DataObject`](super::DataObject) folds it into pages.
pub fn splice<E>(
    entries: &[Entry],
    start: Offset,
    new: &[Entry],
    mut read_page: impl FnMut(&Entry) -> Result<Vec<Entry>, E>,
) -> Result<Vec<Entry>, Misfit<E>> {
    let mut spliced: Vec<_> = new.iter().filter(|entry| entry.end > start).copied().collect();
    let runs: Vec<Range<Offset>> =
        spliced.chunk_by(|one, next| one.end == next.start).map(|run| run[0].start..run[run.len() - 1].end).collect();
    let mut ahead: Vec<_> = entries.iter().rev().copied().collect();
    while let Some(entry) = ahead.pop() {
        let first = entry.start.max(start);
        if entry.end <= first {
            continue;
        }
        match runs.get(runs.partition_point(|run| run.end <= first)).filter(|run| run.start < entry.end) {
            None => spliced.push(entry),
            Some(run) if run.start <= first && entry.end <= run.end => {}
            Some(_) if entry.level > 0 => ahead.extend(read_page(&entry).map_err(Misfit::Unread)?.into_iter().rev()),
            // Readers skip the batches before the start of a part.
            Some(run) if run.start <= first => ahead.push(Entry { start: run.end, ..entry }),
            Some(run) => return Err(Misfit::At(run.start)),
        }
    }
    spliced.sort_by_key(|entry| entry.start);
    match spliced.windows(2).find(|pair| pair[0].end != pair[1].start) {
        Some(pair) => Err(Misfit::At(pair[0].end)),
        None if spliced.first().is_some_and(|first| first.start > start) => Err(Misfit::At(start)),
        None => Ok(spliced),
    }
}

/// Folds entries into pages, until fewer than [`PAGE_ENTRIES`] of each level are left. `store` returns the place of a page,
/// given its level, its end and its bytes.
pub(super) fn fold(mut entries: Vec<Entry>, mut store: impl FnMut(u8, Offset, Bytes) -> Extent) -> Vec<Entry> {
    let mut level = 0;
    while entries.iter().any(|entry| entry.level >= level) {
        let mut folded = Vec::new();
        let mut runs = entries.chunk_by(|one, next| (one.level <= level) == (next.level <= level)).peekable();
        while let Some(run) = runs.next() {
            let paged = if run[0].level > level {
                0
            } else if runs.peek().is_some() {
                run.len()
            } else {
                // Uploads continue the last run, so only full pages leave it. Otherwise each splice could add a level.
                let of_level = run.iter().rposition(|entry| entry.level == level).map_or(0, |last| last + 1);
                of_level - of_level % PAGE_ENTRIES
            };
            for page in run[..paged].chunks(PAGE_ENTRIES) {
                folded.push(if let [single] = page { *single } else { page_of(page, &mut store) });
            }
            folded.extend(&run[paged..]);
        }
        debug_assert_eq!(span(&folded), span(&entries), "folding has changed the offsets of a manifest");
        entries = folded;
        let Some(next) = level.checked_add(1) else { break };
        level = next;
    }
    entries
}

fn span(entries: &[Entry]) -> Option<Range<Offset>> {
    Some(entries.first()?.start..entries.last()?.end)
}
