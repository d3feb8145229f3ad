//! Tells whether a topic has the change events of several source tables, such as the partitions of a PostgreSQL table.
//!
//! A truncate event concerns only its own table. A row does not name its table, so a mirror of several cannot apply it.

use serde::{Deserialize, Serialize};

/// The fields of an event's `source` that name its table.
pub(super) const NAMES: [&str; 3] = ["db", "schema", "table"];

/// The sum of the FNV-1a hashes of those names, or 0 without names. It is stored, and so is a format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableId(u64);

impl TableId {
    pub(super) fn add(&mut self, name: &[u8]) {
        if !name.is_empty() {
            let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
            self.0 = self.0.wrapping_add(name.iter().fold(0xcbf2_9ce4_8422_2325, step));
        }
    }
}

/// The first two source tables, each with the time of its first event in microseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SourceTables(Vec<(TableId, i64)>);

impl SourceTables {
    /// Whether no event has named a table.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there were several at this time.
    pub fn are_several_at(&self, micros: i64) -> bool {
        self.0.get(1).is_some_and(|(_, since)| *since <= micros)
    }

    /// Adds those of other events.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(table, micros)| self.note(*table, *micros));
    }

    pub(super) fn note(&mut self, table: TableId, micros: i64) {
        if table == TableId::default() || self.0.iter().any(|(known, since)| *known == table && *since <= micros) {
            return;
        }
        self.0.retain(|(known, _)| *known != table);
        self.0.insert(self.0.partition_point(|(_, since)| *since <= micros), (table, micros));
        self.0.truncate(2);
    }
}
