//! Finds the row that has the previous value of each field which an update leaves unchanged.
//!
//! That row is an earlier upsert of the same commit, or the key's row in the table. Only the last change of a key needs it.
//! The value is unknown after a delete or a truncate. It is also unknown if its row is from another partition while a
//! partition is behind, because a change between the two may be unread.

use std::collections::HashMap;
use std::io;

use weir_os::budget;

use super::changes::{Changes, Origin, Truncate};
use super::index::{Index, Indexer};
use crate::parquet::RowSet;

/// A row of the table: the number of its file, and its position there.
pub(super) type Place = (usize, u64);

/// The search for the previous rows of one commit's updates.
pub struct Lineage {
    pub(super) changes: Changes,
    /// Whether compaction may have removed changes between those that were read. No previous value is known then.
    pub may_lack_changes: bool,
    /// The keys whose last change leaves a field unchanged, by their hash.
    keys: HashMap<u128, History>,
}

struct History {
    /// The indexes of the key's last change, and of its other changes.
    last: usize,
    others: Vec<usize>,
    /// Its row in the table, or else its remembered delete.
    stored: Option<(Origin, Option<Place>)>,
}

/// The last change of a key, with the sources of its unchanged fields.
pub(super) struct Update {
    pub(super) change: usize,
    pub(super) fields: Vec<(String, RowOrigin)>,
}

#[derive(Clone, Copy)]
pub(super) enum RowOrigin {
    /// A row of the commit's batch.
    Batch(usize),
    Stored(Place),
    Unknown,
}

impl Lineage {
    /// `truncate` is the last one of earlier commits.
    pub fn new(changes: Changes, indexer: &Indexer, truncate: Option<Truncate>) -> Self {
        let hash = |index: usize| indexer.hash(changes.key(&changes.list[index]));
        let mut versions: HashMap<_, _> =
            budget::in_slices(changes.unchanged.keys()).map(|index| (hash(*index), Vec::new())).collect();
        for (index, change) in budget::in_slices(&changes.list).enumerate() {
            if let Some(versions) = versions.get_mut(&hash(index))
                && !truncate.iter().chain(changes.truncates.values()).any(|it| it.removes(&change.origin))
            {
                versions.push(index);
            }
        }
        let history = |(hash, mut others): (u128, Vec<usize>)| {
            let origin = |index: usize| &changes.list[index].origin;
            let later = |last, next| if origin(next).follows(origin(last)) { next } else { last };
            let last = others.iter().copied().reduce(later).filter(|last| changes.unchanged.contains_key(last))?;
            others.retain(|index| *index != last);
            others.sort_unstable_by_key(|index| (origin(*index).partition, origin(*index).offset));
            Some((hash, History { last, others, stored: None }))
        };
        let keys = budget::in_slices(versions).filter_map(history).collect();
        Self { changes, may_lack_changes: false, keys }
    }

    /// Searches the data file with the number `file`, or a tombstone file. Tombstone files come first, oldest first.
    pub fn search(&mut self, index: &Index, file: Option<usize>, deleted: &RowSet) -> io::Result<()> {
        index.scan(|mut row| {
            if let Some(history) = self.keys.get_mut(&row.hash).filter(|_| !deleted.contains(row.row)) {
                // As in a join, a stored row precedes all that is read from its partition now.
                let partition = if self.changes.is_redrive { -1 } else { row.partition.into() };
                let origin = Origin { partition, offset: i64::MIN, stamp: row.stamp()? };
                let is_truncated = self.changes.truncates.values().any(|truncate| truncate.removes(&origin));
                history.stored = Some((origin, file.filter(|_| !is_truncated).map(|file| (file, row.row))));
            }
            Ok(())
        })
    }

    /// The updates that the table does not supersede, in their order. All partitions have been read up to `horizon_micros`.
    pub(super) fn updates(&self, horizon_micros: i64) -> Vec<Update> {
        let mut updates: Vec<_> = self.keys.values().filter_map(|it| self.update(it, horizon_micros)).collect();
        updates.sort_unstable_by_key(|update| update.change);
        updates
    }

    fn update(&self, history: &History, horizon_micros: i64) -> Option<Update> {
        let Changes { list, unchanged, .. } = &self.changes;
        let is_newer = |index: &usize| history.stored.is_none_or(|(stored, _)| list[*index].origin.follows(&stored));
        let last = list[Some(history.last).filter(is_newer)?].origin;
        let is_certain = |origin: Origin| {
            !self.may_lack_changes && (origin.partition == last.partition || last.stamp.micros <= horizon_micros)
        };
        let source = |field: &String| {
            let has_value = |index: &usize| unchanged.get(index).is_none_or(|fields| !fields.contains(field));
            let found = match self.newest_first(&history.others).take_while(is_newer).find(has_value) {
                Some(index) => list[index].row.map(|row| (list[index].origin, RowOrigin::Batch(row as usize))),
                None => history.stored.and_then(|(origin, place)| Some((origin, RowOrigin::Stored(place?)))),
            };
            (field.clone(), found.filter(|(origin, _)| is_certain(*origin)).map_or(RowOrigin::Unknown, |(_, it)| it))
        };
        Some(Update { change: history.last, fields: unchanged[&history.last].iter().map(source).collect() })
    }

    /// Merges changes that are sorted by partition and offset.
    fn newest_first<'a>(&'a self, changes: &'a [usize]) -> impl Iterator<Item = usize> {
        let origin = move |index: &usize| &self.changes.list[*index].origin;
        let mut runs: Vec<_> =
            changes.chunk_by(|one, other| origin(one).partition == origin(other).partition).collect();
        std::iter::from_fn(move || {
            let ends = runs.iter().enumerate().filter_map(|(run, changes)| Some((run, origin(changes.last()?))));
            let (run, _) = ends.reduce(|last, next| if next.1.follows(last.1) { next } else { last })?;
            runs[run].split_off_last().copied()
        })
    }
}
