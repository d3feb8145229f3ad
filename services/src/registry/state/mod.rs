//! All that the records of `_schemas` say. Pure, and it parses no schema.
//!
//! | file | owns |
//! |---|---|
//! | `content`, `settings` | schemas and versions; configs and modes |
//! | `record` | the bytes of records |
//! | `replay` | the only code that changes the state |
//! | `queries` | the questions of requests |
//! | `imports` | the schemas that one refers to |

mod content;
mod imports;
mod queries;
mod record;
mod replay;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ahash::AHashMap;
use bytes::Bytes;
use uuid::Uuid;

pub use content::{Content, Entry, Extras};
pub(super) use content::{Fingerprint, to_json};
pub(super) use imports::Imports;
pub(super) use queries::Shown;
pub(super) use record::{Fact, Key, Record, taken_id};
pub(super) use settings::{Config, Strictness};
pub use settings::{Level, Mode, name_of, named};

/// A subject and a version.
type Place = (Arc<str>, i32);

/// The registry's state. No list or set in its maps is empty.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The versions of each subject, in ascending order.
    subjects: BTreeMap<Arc<str>, Vec<Arc<Entry>>>,
    contexts: BTreeMap<Arc<str>, Context>,
    /// The versions that refer to a version.
    referrers: AHashMap<Place, BTreeSet<Place>>,
    configs: AHashMap<Arc<str>, Box<Config>>,
    modes: AHashMap<Arc<str>, Mode>,
    /// The keys of other registries. Compaction removes a record only for a tombstone with the same bytes.
    spellings: AHashMap<Key, Vec<Bytes>>,
    /// See [`State::losers`].
    losers: BTreeSet<Place>,
    /// An estimate of its memory.
    size_bytes: usize,
}

/// One space of ids. It outlives its deletion, so that none of them is given out again.
#[derive(Debug, Default)]
struct Context {
    /// The versions that have an id. They share one [`Content`].
    holders: AHashMap<i32, Vec<Arc<Entry>>>,
    /// An import can give one schema several ids.
    guids: BTreeSet<(Uuid, i32)>,
    highest_id: i32,
    /// Whether it has a CONTEXT record.
    is_declared: bool,
}
