//! The names of objects, and the formats of their content. Pure: it neither reads nor writes an object.
//!
//! ```text
//! CLUSTER/data/SWEEP-RANDOM        parts of many logs, and pages of their manifests
//! CLUSTER/manifests/SWEEP-RANDOM   manifests of many logs
//! ```
//!
//! A *part* is the batches of one range of offsets, and their index. A *manifest* lists the parts of one log. Each upload
//! writes a new one, so it must stay small: every [`PAGE_ENTRIES`] entries of one level spill into a *page*, for which one
//! entry of the next level stands. An upload puts a page into the object of its last part, so it expires with that part.
//!
//! | file | owns |
//! |---|---|
//! | `part` | the index of a part |
//! | `manifest` | manifests, pages and their entries |
//! | `hole` | a part for offsets without records |
//! | `lost` | the entries of lost records |
//! | `walk` | the search for parts among the pages |
//! | `splice` | new entries in the place of old ones |
//! | `merge` | parts that are stored again, alone or merged |
//! | `data_object` | an object of parts and pages, and its table of contents |
//!
//! Every structure begins with its version, an `i16`. Numbers are big-endian, and arrays are those of Kafka's flexible
//! messages.

mod data_object;
mod hole;
mod lost;
mod manifest;
mod merge;
mod part;
mod splice;
#[cfg(test)]
mod tests;
mod walk;

use weir_protocol::bucket::ObjectId;
use weir_protocol::codec::{ReadError, Reader, Writer};

pub use data_object::{Contained, DataObject, HEADER_BYTES, contents_range, decode_contents};
pub use manifest::{Entry, Manifest, PAGE_ENTRIES, decode_page};
pub use part::{Aborted, CHUNK_BYTES, Chunk, Part, PartIndex};
pub use splice::{Misfit, splice};
pub use walk::{Step, Walk};

use crate::BucketError;

/// The version of every structure, except for a table of contents that lists pages.
const VERSION: i16 = 0;

/// The kinds of objects that hold logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Folder {
    /// Parts and pages.
    Data,
    /// Manifests.
    Manifests,
    /// The bare batches that backups up to format 4 name. The first number of such an object is that of its backup.
    Copies,
}

impl Folder {
    /// The folder's name in the bucket.
    pub fn path(self, cluster_id: &str) -> String {
        match self {
            Self::Data => format!("{cluster_id}/data"),
            Self::Manifests => format!("{cluster_id}/manifests"),
            Self::Copies => format!("{cluster_id}/backups/copies"),
        }
    }

    /// The name of an object in this folder.
    pub fn name(self, cluster_id: &str, object: ObjectId) -> String {
        format!("{}/{object}", self.path(cluster_id))
    }
}

/// The reason why bytes are not the structure that they should be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    /// A later release wrote them.
    #[error("version {0} is not known")]
    Newer(i16),
    /// They end too early or too late.
    #[error(transparent)]
    Malformed(#[from] ReadError),
    /// They contradict themselves, or the entry that names them.
    #[error("{0}")]
    Contradictory(&'static str),
}

impl LayoutError {
    /// The error of the object with this name.
    pub fn in_object(self, name: String) -> BucketError {
        match self {
            Self::Newer(version) => BucketError::Newer { name, version: version.cast_unsigned() },
            other => BucketError::Damaged { name, reason: other.to_string() },
        }
    }
}

fn writer() -> Writer {
    let mut out = Writer::flexible(Vec::new());
    out.i16(VERSION);
    out
}

fn reader(bytes: &[u8]) -> Result<Reader<'_>, LayoutError> {
    let mut input = Reader::flexible(bytes);
    match input.i16()? {
        VERSION => Ok(input),
        other => Err(LayoutError::Newer(other)),
    }
}

fn require(holds: bool, otherwise: &'static str) -> Result<(), LayoutError> {
    if holds { Ok(()) } else { Err(LayoutError::Contradictory(otherwise)) }
}
