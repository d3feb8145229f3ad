//! The upserts, deletes and truncates of one commit, and their order. They may be added in any order.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::columns::INDEXED;
use crate::change::Stamp;
use crate::columns::{Batch, Column, Values};
use crate::parquet::{self, Codec, ParquetError, Written};
use crate::types::{Leaf, Schema};

/// The place of a change in the order of all changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The partition of its record.
    pub partition: i32,
    /// The offset of its record.
    pub offset: i64,
    /// Its order among other partitions.
    pub stamp: Stamp,
}

impl Origin {
    /// Of equal stamps the higher partition wins, since a key moves to a partition that was added.
    pub(super) fn follows(&self, other: &Self) -> bool {
        if self.partition == other.partition {
            self.offset > other.offset
        } else {
            (self.stamp, self.partition) > (other.stamp, other.partition)
        }
    }
}

/// A truncate event. It goes to one partition, and concerns all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Truncate(pub Origin);

impl Truncate {
    /// Whether a change was made before it. A row with an equal stamp stays.
    pub(super) fn removes(&self, change: &Origin) -> bool {
        if self.0.partition == change.partition { change.offset < self.0.offset } else { change.stamp < self.0.stamp }
    }
}

pub(super) struct Change {
    pub(super) origin: Origin,
    /// The place of its key among all keys.
    key: Range<u32>,
    /// Its row in the commit's data file. A delete has none.
    pub(super) row: Option<u32>,
}

/// The changes of one commit.
#[derive(Default)]
pub struct Changes {
    /// Whether they are dead letters, and so may be older than rows from their own partition.
    pub is_redrive: bool,
    keys: Vec<u8>,
    pub(super) list: Vec<Change>,
    /// The last truncate in each partition.
    pub(super) truncates: BTreeMap<i32, Truncate>,
    /// The number of rows in the commit's data files, which are numbered through all of them.
    pub(super) rows: u32,
    /// The fields that upserts leave unchanged, by the index of their change.
    pub(super) unchanged: BTreeMap<usize, Vec<String>>,
}

impl Changes {
    /// Notes that the next row of the commit's data file belongs to `key`.
    pub fn upsert(&mut self, key: &[u8], origin: Origin) {
        self.push(key, origin, Some(self.rows));
        self.rows += 1;
    }

    /// Notes that the latest upsert has placeholders in these fields. A [`Carry`](super::Carry) must then complete it.
    pub fn leave_unchanged(&mut self, fields: Vec<String>) {
        self.unchanged.insert(self.list.len() - 1, fields);
    }

    /// Notes that `key` has no row.
    pub fn delete(&mut self, key: &[u8], origin: Origin) {
        self.push(key, origin, None);
    }

    /// Notes that all earlier rows are gone.
    pub fn truncate(&mut self, origin: Origin) {
        let last = self.truncates.entry(origin.partition).or_insert(Truncate(origin));
        if origin.follows(&last.0) {
            *last = Truncate(origin);
        }
    }

    /// The memory that is in use. The caller commits before it reaches 4 GiB.
    pub fn size_bytes(&self) -> usize {
        self.keys.len() + self.list.len() * size_of::<Change>()
    }

    /// The partition and the time of each upsert and delete.
    pub fn times(&self) -> impl Iterator<Item = (i32, i64)> {
        self.list.iter().map(|change| (change.origin.partition, change.origin.stamp.micros))
    }

    /// Writes the commit's data file. `batch` has a row for each upsert, and gets its key and its stamp here.
    pub fn write(&self, schema: &Schema, batch: &Batch) -> Result<Written, ParquetError> {
        assert_eq!(batch.rows(), self.rows as usize, "each upsert has a row");
        let upserts: Vec<_> = self.list.iter().filter(|change| change.row.is_some()).collect();
        let mut column_of = |leaf: &Leaf<'_>| self.column(&upserts, leaf).unwrap_or_else(|| batch.column(leaf));
        parquet::write_columns(schema, Codec::Zstd, &mut column_of)
    }

    pub(super) fn key(&self, change: &Change) -> &[u8] {
        &self.keys[change.key.start as usize..change.key.end as usize]
    }

    /// The values of an indexed column.
    pub(super) fn column(&self, changes: &[&Change], leaf: &Leaf<'_>) -> Option<Column> {
        let [field] = leaf.path[..] else { return None };
        let filled = |values| Column { values, definitions: vec![1; changes.len()], repetitions: Vec::new() };
        let numbers = |of: fn(Stamp) -> i64| {
            let all = changes.iter().map(|change| of(change.origin.stamp));
            Column {
                values: Values::Long(all.clone().filter(|number| *number != Stamp::UNKNOWN).collect()),
                definitions: all.map(|number| i16::from(number != Stamp::UNKNOWN)).collect(),
                repetitions: Vec::new(),
            }
        };
        Some(match INDEXED.iter().position(|indexed| *indexed == (field.source(), leaf.primitive))? {
            0 => filled(Values::of_bytes(changes.iter().map(|change| self.key(change)))),
            1 => filled(Values::Int(changes.iter().map(|change| change.origin.partition).collect())),
            2 => numbers(|stamp| stamp.micros),
            _ => numbers(|stamp| stamp.lsn),
        })
    }

    fn push(&mut self, key: &[u8], origin: Origin, row: Option<u32>) {
        let start = self.keys.len() as u32;
        self.keys.extend_from_slice(key);
        self.list.push(Change { origin, key: start..self.keys.len() as u32, row });
    }
}
