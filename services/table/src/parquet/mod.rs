//! Data files: writing and merging.
//!
//! | file | owns |
//! |---|---|
//! | `schema` | a table's columns as Parquet's types, with their ids |
//! | `checksum` | the checksum by which our files are known |
//! | `stats` | Iceberg's statistics, from those in a footer |
//! | `output` | a file that is being written, and its encodings |
//! | `write` | from rows in memory to a file |
//! | `input` | a file that is merged, and the place of a column in it |
//! | `recode` | a column of such a file, in the table's current schema |
//! | `merge` | the row groups of a merged file |

mod checksum;
mod input;
mod merge;
mod output;
mod recode;
mod schema;
mod stats;
#[cfg(test)]
mod tests;
mod write;

pub use self::merge::Merge;
pub use self::output::{Codec, Written};
pub use self::stats::ColumnStats;
pub use self::write::write;

/// The reason why a file cannot be written or merged. A repetition fails alike.
#[derive(Debug, thiserror::Error)]
pub enum ParquetError {
    /// The file has no checksum of ours.
    #[error("the file is truncated, or was written by another program")]
    Foreign,
    /// The file differs from its checksum.
    #[error("the file is damaged")]
    Damaged,
    /// The column with this id has changed in a way that Iceberg does not allow.
    #[error("column {0} of the file does not fit the table's schema")]
    Unfit(i32),
    /// The library refuses.
    #[error(transparent)]
    Library(#[from] parquet::errors::ParquetError),
}
