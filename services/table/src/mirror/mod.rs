//! The rows that a commit to a mirror replaces or deletes, found in bounded memory.
//!
//! | file | owns |
//! |---|---|
//! | `columns` | the columns from which an index is built |
//! | `scratch` | arrays in a temporary file |
//! | `index` | the keys of one file, by row |
//! | `changes` | the upserts, deletes and truncates of one commit, and their order |
//! | `join` | those changes against the indexes of the table's files |
//! | `lineage`, `carry` | the rows that have the values which updates leave out; the complete rows of those updates |
//!
//! Within a partition the later record wins, and across partitions the higher [stamp](crate::change::Stamp). So the result
//! does not depend on the pace at which partitions are read. A row has its stamp in two columns. A delete leaves no row, so
//! it stays in a tombstone file until all partitions have been read past its time.

mod carry;
mod changes;
mod columns;
mod index;
mod join;
mod lineage;
mod scratch;
#[cfg(test)]
mod tests;

pub use self::carry::Carry;
pub use self::changes::{Changes, Origin, Truncate};
pub use self::columns::{indexed_columns, tombstone_schema, with_stamps, without_stamps};
pub use self::index::{Index, IndexError, Indexer, StoredRows};
pub use self::join::Join;
pub use self::lineage::Lineage;
