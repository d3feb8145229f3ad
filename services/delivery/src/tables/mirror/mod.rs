//! A table with the current row of each key (`--upsert`).
//!
//! | file | owns |
//! |---|---|
//! | `intake` | records as rows and changes |
//! | `state` | the mirror's part of the ledger |
//! | `cache` | the manifests, key indexes and deleted rows that the job has read |
//! | `stage` | the data files of a buffer, with the values that updates leave unchanged |
//! | `apply`, `tombstones` | the commit of those files: its position deletes, and the deletes that must be remembered |
//! | `compact` | the rewrites that remove deleted rows and delete files |
//!
//! - One job reads all partitions and writes the table, since a key can move between partitions.
//! - The table is the only state. A new job builds its indexes from the key columns of the data files.
//! - Each commit is planned on one set of files, and lands only on that set. After another engine's commit, or one of a former
//!   owner, it is planned again. So no delete names a file that is gone, and no rewrite brings a row back.
//! - Rewrites take turns with flushes, and so never conflict with them.

mod apply;
mod cache;
mod compact;
mod intake;
mod stage;
mod state;
mod tombstones;

use std::collections::{BTreeMap, HashSet};

use tokio::time::Instant;
use weir_table::change::SourceTables;

use self::cache::Cache;
pub(super) use self::intake::Intake;
pub(super) use self::state::MirrorState;
use super::table::Table;
use super::upkeep::Failures;
use crate::halt::Halt;

/// The writer of a mirror.
pub(super) struct Mirror<'a> {
    table: &'a Table,
    cache: Cache<'a>,
    /// The time of the last change that was read from each partition, in microseconds.
    times: BTreeMap<i32, i64>,
    /// The source tables of the events that the job has read.
    sources: SourceTables,
    last_flush: Instant,
    /// Whether the last flush has left records unread.
    is_behind: bool,
    /// The snapshot in which a quiet time has left nothing to rewrite.
    settled: Option<i64>,
    /// The URLs of the files that cannot be rewritten.
    refused: HashSet<String>,
    failures: Failures,
}

impl<'a> Mirror<'a> {
    pub(super) fn open(table: &'a Table) -> Result<Self, Halt> {
        Ok(Self {
            table,
            cache: Cache::open(table)?,
            times: BTreeMap::new(),
            sources: SourceTables::default(),
            last_flush: Instant::now(),
            is_behind: false,
            settled: None,
            refused: HashSet::new(),
            failures: Failures::default(),
        })
    }
}
