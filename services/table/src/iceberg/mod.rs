//! Apache Iceberg, format 2. The numbers of fields are those of its specification.
//!
//! | file | owns |
//! |---|---|
//! | `metadata`, `update` | a version of a table; a commit with its requirements |
//! | `transform`, `terms` | the functions from columns to partitions; the partitioning that a user asks for |
//! | `partition`, `division` | the specs that Weir writes; the rows of a commit by partition |
//! | `merging`, `history` | the choice of files to merge, and of snapshots to expire |
//! | `aging` | the choice of files to drop or rewrite for a retention |
//! | `avro`, `schemas` | container files, read by field id; the two schemas that Weir writes |
//! | `data_file`, `manifest_list`, `manifest` | the files of a snapshot |
//! | `snapshot` | appends, replaces and overwrites |
//! | `inventory` | the data files of a snapshot with their delete files |
//!
//! The crate `iceberg` cannot replace files, and applies an append to whatever head it finds, which rules out exactly once.

pub mod aging;
mod avro;
mod data_file;
mod division;
pub mod history;
pub mod inventory;
pub mod manifest;
pub mod manifest_list;
pub mod merging;
pub mod metadata;
mod partition;
mod schemas;
pub mod snapshot;
mod terms;
#[cfg(test)]
mod tests;
mod transform;
pub mod update;

pub use avro::Unreadable;
pub use data_file::DataFile;
pub use partition::Partition;
pub use terms::{Term, Unbound};
pub use transform::Transform;
