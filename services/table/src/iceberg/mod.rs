//! Apache Iceberg, format 2. The numbers of fields are those of its specification.
//!
//! | file | owns |
//! |---|---|
//! | `metadata`, `update` | a version of a table; a commit with its requirements |
//! | `partition` | the partition specs that Weir writes |
//! | `merging`, `history` | the choice of files to merge, and of snapshots to expire |
//! | `avro`, `schemas` | container files, read by field id; the two schemas that Weir writes |
//! | `data_file`, `manifest_list`, `manifest` | the files of a snapshot |
//! | `snapshot` | appends, replaces and overwrites |
//! | `inventory` | the data files of a snapshot with their delete files |
//!
//! The crate `iceberg` cannot replace files, and applies an append to whatever head it finds, which rules out exactly once.

mod avro;
mod data_file;
pub mod history;
pub mod inventory;
pub mod manifest;
pub mod manifest_list;
pub mod merging;
pub mod metadata;
mod partition;
mod schemas;
pub mod snapshot;
#[cfg(test)]
mod tests;
pub mod update;

pub use avro::Unreadable;
pub use data_file::DataFile;
