//! The tables as `weir sql` needs them.

use serde::{Deserialize, Serialize};
use weir_table::types::Schema;

/// A table that a delivery feeds or has fed.
#[derive(Serialize, Deserialize)]
pub struct TableListing {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The topic of its rows.
    pub topic: String,
    /// Its present version, or the reason why that cannot be read.
    pub version: Result<TableVersion, String>,
}

/// One version of a table.
#[derive(Serialize, Deserialize)]
pub struct TableVersion {
    /// The URL of its metadata file.
    pub metadata_url: String,
    /// Its columns.
    pub schema: Schema,
    /// The URLs of its data files, if they lie in a directory and need no reader of Iceberg.
    pub files: Option<Vec<String>>,
    /// The same for a mirror that has delete files, in place of `files`.
    #[serde(default)]
    pub files_with_deletes: Option<Vec<FileWithDeletes>>,
    /// Whether it has only the current row of each key.
    #[serde(default)]
    pub is_mirror: bool,
    /// The endpoint of its store, if that is S3.
    pub endpoint: Option<String>,
    /// The region of its store.
    pub region: Option<String>,
}

/// A data file of a mirror.
#[derive(Serialize, Deserialize)]
pub struct FileWithDeletes {
    /// Its URL.
    pub url: String,
    /// The URLs of the position delete files that name its rows, and no others.
    pub deletes: Vec<String>,
}
