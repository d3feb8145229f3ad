//! Data files and delete files: writing, merging and reading by column.
//!
//! | file | owns |
//! |---|---|
//! | `schema` | a table's columns as Parquet's types, with their ids |
//! | `checksum` | the checksum by which our files are known |
//! | `footer` | the corrections that common readers need |
//! | `stats` | Iceberg's statistics, from those in a footer |
//! | `output` | a file that is being written, and its encodings |
//! | `write` | from rows in memory to a file |
//! | `row_set` | rows of a file, by position |
//! | `projection` | a few columns of a file of any writer |
//! | `selection` | a few rows of such a column |
//! | `deletes` | position delete files |
//! | `input` | a file that is merged, and the place of a column in it |
//! | `recode` | a column of such a file, in the table's current schema |
//! | `merge` | the row groups of a merged file, without the rows that are removed |

mod checksum;
mod deletes;
mod footer;
mod input;
mod merge;
mod output;
mod projection;
mod recode;
mod row_set;
mod schema;
mod selection;
mod stats;
#[cfg(test)]
mod tests;
mod write;

pub(crate) use self::deletes::DELETED_FILE_ID;
pub use self::deletes::{DELETED_POSITION_ID, read_deletes, write_deletes};
pub use self::merge::Merge;
pub use self::output::{Codec, Written};
pub use self::projection::{Footer, Projection};
pub use self::row_set::RowSet;
pub use self::stats::ColumnStats;
pub use self::write::write;
pub(crate) use self::write::write_columns;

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
