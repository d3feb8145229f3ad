//! The tables as `weir sql` needs them.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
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
    /// The URLs of its data files, if they need no reader of Iceberg. Those in a bucket are listed only on request.
    pub files: Option<Vec<String>>,
    /// The same for a mirror that has delete files, in place of `files`.
    #[serde(default)]
    pub files_with_deletes: Option<Vec<FileWithDeletes>>,
    /// Whether it has only the current row of each key.
    #[serde(default)]
    pub is_mirror: bool,
    /// The endpoint of its store, unless that is a directory.
    pub endpoint: Option<String>,
    /// The region of its store.
    pub region: Option<String>,
    /// A lower bound of the offsets that were deleted before they were delivered.
    #[serde(default)]
    pub skipped: u64,
    /// Whether it has rows from before and after its topic was recreated or truncated.
    #[serde(default)]
    pub repeats_offsets: bool,
    /// The records after its last commit. Only [`table`](super::table) tells them.
    #[serde(default)]
    pub uncommitted: Uncommitted,
}

/// The files that a commit would add now. None of them is stored.
#[derive(Default, Serialize, Deserialize)]
pub struct Uncommitted {
    /// Their contents by URL. A table that appends has their rows beside its others. A mirror lists them among its files.
    pub files: BTreeMap<String, Content>,
    /// The reason why records are missing, if any are.
    pub shortfall: Option<String>,
}

/// The content of a file. It travels as base64.
pub struct Content(pub Bytes);

impl Serialize for Content {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&BASE64_STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Content {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let bytes = BASE64_STANDARD.decode(String::deserialize(from)?).map_err(serde::de::Error::custom)?;
        Ok(Self(bytes.into()))
    }
}

/// A data file of a mirror.
#[derive(Serialize, Deserialize)]
pub struct FileWithDeletes {
    /// Its URL.
    pub url: String,
    /// The URLs of the position delete files that name its rows, and no others.
    pub deletes: Vec<String>,
}
