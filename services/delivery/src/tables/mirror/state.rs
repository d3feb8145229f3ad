//! The mirror's part of the ledger: all that a commit must know of earlier ones and cannot learn from the rows.

use serde::{Deserialize, Serialize};
use weir_table::change::SourceTables;
use weir_table::mirror::Truncate;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(in crate::tables) struct MirrorState {
    /// The last truncate. Changes that were made before it may still be read from other partitions.
    pub(in crate::tables) truncate: Option<Truncate>,
    /// Oldest first.
    pub(in crate::tables) tombstones: Vec<TombstoneFile>,
    #[serde(default, skip_serializing_if = "SourceTables::is_empty")]
    pub(in crate::tables) sources: SourceTables,
}

/// Deleted keys whose earlier changes may still be read from other partitions. No engine reads this file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::tables) struct TombstoneFile {
    pub(in crate::tables) url: String,
    pub(super) rows: u64,
    pub(in crate::tables) bytes: u64,
    /// The time of its last delete.
    pub(super) last_micros: i64,
}
