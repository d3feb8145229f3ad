//! The changes of one commit against the indexes of the table's files, one file at a time.
//!
//! Tombstone files come first, then the data files. A change that loses against either is dropped. Only then is it known which
//! rows of the commit's own data file are current.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use weir_os::budget;

use super::changes::{Change, Changes, Origin, Truncate};
use super::columns::tombstone_schema;
use super::index::{Index, Indexed, Indexer};
use crate::parquet::{self, Codec, ParquetError, RowSet, Written};

/// The size of the filter for each key. About one other key in 200 passes it.
const FILTER_BITS_PER_KEY: usize = 32;

/// The search for the rows that one commit removes.
pub struct Join {
    changes: Arc<Changes>,
    /// The index of the last change of each key, by the key's hash.
    latest: HashMap<u128, u32>,
    /// Two bits of one word for each hash. Its length is a power of two.
    filter: Vec<u64>,
    truncate: Option<Truncate>,
}

impl Join {
    /// `truncate` is the last one of earlier commits.
    pub fn new(changes: Arc<Changes>, indexer: &Indexer, truncate: Option<Truncate>) -> Self {
        let truncates: Vec<_> = truncate.into_iter().chain(changes.truncates.values().copied()).collect();
        let mut latest = HashMap::<u128, u32>::with_capacity(changes.list.len());
        for (index, change) in budget::in_slices((0..).zip(&changes.list)) {
            if !truncates.iter().any(|truncate| truncate.removes(&change.origin)) {
                let known = latest.entry(indexer.hash(changes.key(change))).or_insert(index);
                if change.origin.follows(&changes.list[*known as usize].origin) {
                    *known = index;
                }
            }
        }
        let mut filter = vec![0; (latest.len() * FILTER_BITS_PER_KEY / 64).next_power_of_two()];
        for hash in budget::in_slices(latest.keys()) {
            let (word, bits) = place(*hash, &filter);
            filter[word] |= bits;
        }
        let truncate = truncates.into_iter().reduce(|last, next| if next.0.follows(&last.0) { next } else { last });
        Self { changes, latest, filter, truncate }
    }

    /// Whether no row of the table can be affected.
    pub fn is_idle(&self) -> bool {
        self.latest.is_empty() && self.changes.truncates.is_empty()
    }

    /// The last truncate, with those of this commit.
    pub fn truncate(&self) -> Option<Truncate> {
        self.truncate
    }

    /// Drops the changes that were made before a delete of an earlier commit.
    pub fn against_tombstones(&mut self, index: &Index) -> io::Result<()> {
        index.scan(
            |mut tombstone| {
                if self.may_have(tombstone.hash) { self.replaces(&mut tombstone).map(drop) } else { Ok(()) }
            },
        )
    }

    /// Returns the rows of a data file that the commit removes, beside those that are `deleted` already.
    pub fn against_rows(&mut self, index: &Index, deleted: &RowSet) -> io::Result<RowSet> {
        let mut removed = RowSet::default();
        let truncates = !self.changes.truncates.is_empty();
        index.scan(|mut row| {
            if (truncates || self.may_have(row.hash))
                && !deleted.contains(row.row)
                && (truncates && self.is_truncated(&mut row)? || self.replaces(&mut row)?)
            {
                removed.insert(row.row);
            }
            Ok(())
        })?;
        Ok(removed)
    }

    /// The rows of the commit's own data file that are not current.
    pub fn superseded(&self) -> RowSet {
        let current: RowSet = self.winners().filter_map(|change| change.row).map(u64::from).collect();
        budget::in_slices(0..u64::from(self.changes.rows)).filter(|row| !current.contains(*row)).collect()
    }

    /// Writes the deletes from `horizon_micros` on as a tombstone file, and returns it with the time of its last delete.
    pub fn tombstones(&self, horizon_micros: i64) -> Result<Option<(Written, i64)>, ParquetError> {
        let is_needed = |change: &&Change| change.row.is_none() && change.origin.stamp.micros >= horizon_micros;
        let deletes: Vec<_> = self.winners().filter(is_needed).collect();
        let Some(last_micros) = deletes.iter().map(|it| it.origin.stamp.micros).max() else { return Ok(None) };
        let written = parquet::write_columns(&tombstone_schema(), Codec::Zstd, &mut |leaf| {
            self.changes.column(&deletes, leaf).expect("a tombstone file has only indexed columns")
        })?;
        Ok(Some((written, last_micros)))
    }

    fn winners(&self) -> impl Iterator<Item = &Change> {
        budget::in_slices(self.latest.values()).map(|index| &self.changes.list[*index as usize])
    }

    #[inline]
    fn may_have(&self, hash: u128) -> bool {
        let (word, bits) = place(hash, &self.filter);
        self.filter[word] & bits == bits
    }

    fn is_truncated(&self, row: &mut Indexed<'_>) -> io::Result<bool> {
        let origin = self.origin_of(row)?;
        Ok(self.changes.truncates.values().any(|truncate| truncate.removes(&origin)))
    }

    /// Whether a change of the row's key follows the row. A change that precedes it is dropped.
    fn replaces(&mut self, row: &mut Indexed<'_>) -> io::Result<bool> {
        let Some(index) = self.latest.get(&row.hash) else { return Ok(false) };
        let change = self.changes.list[*index as usize].origin;
        let is_in_order = change.partition == i32::from(row.partition) && !self.changes.is_redrive;
        let follows = is_in_order || change.follows(&self.origin_of(row)?);
        if !follows {
            self.latest.remove(&row.hash);
        }
        Ok(follows)
    }

    /// A committed row precedes all that is read from its partition now, since its offset may be that of an earlier log. In a
    /// redrive only stamps count, as if the row were from another partition.
    fn origin_of(&self, row: &mut Indexed<'_>) -> io::Result<Origin> {
        let partition = if self.changes.is_redrive { -1 } else { row.partition.into() };
        Ok(Origin { partition, offset: i64::MIN, stamp: row.stamp()? })
    }
}

/// The word and the bits of a hash in a filter.
#[inline]
fn place(hash: u128, filter: &[u64]) -> (usize, u64) {
    ((hash as usize / 64) & (filter.len() - 1), 1 << (hash % 64) | 1 << ((hash >> 64) % 64))
}
