//! The records of a topic as Parquet, for SQL over a topic without a table. The broker keeps nothing between two steps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use weir_private::search::Times;
use weir_protocol::ids::TopicId;
use weir_table::types::{Field, Schema, names};

use super::Content;

/// Offsets by partition.
pub type OffsetRanges = BTreeMap<i32, Range<i64>>;

/// One step of reading. It needs Read on the topic, and counts against the caller's quotas.
#[derive(Clone, Serialize, Deserialize)]
pub struct ExcerptRequest {
    /// The topic.
    pub topic: String,
    /// Its id, so that no step reads a later topic of that name.
    pub topic_id: Option<TopicId>,
    /// The offsets that are still to be read.
    pub ranges: OffsetRanges,
    /// The timestamps of the records that get a row.
    #[serde(default)]
    pub times: Times,
    /// The columns after the previous step.
    pub schema: Schema,
    /// Whether the rows need more than partition, offset and timestamp.
    pub needs_content: bool,
    /// The names in the query, in lower case, if the files may lack the columns of all other fields.
    #[serde(default)]
    pub only_names: Option<BTreeSet<String>>,
}

impl ExcerptRequest {
    /// Whether the files for a request with `only_names` have this outermost column.
    pub fn wants(only_names: Option<&BTreeSet<String>>, column: &Field) -> bool {
        let is_named = |name: &str| only_names.is_none_or(|only| only.contains(&name.to_ascii_lowercase()));
        names::is_ours(column.source()) || is_named(&column.name) || is_named(column.source())
    }
}

/// The committed records at the start of the requested ranges, with the columns that a table would give them.
#[derive(Default, Serialize, Deserialize)]
pub struct Excerpt {
    /// The columns of the request, with those that these records add or widen.
    pub schema: Schema,
    /// The same with wider types, if numbers have not fitted. Files of the two schemas cannot be read together.
    #[serde(default)]
    pub wider: Option<Schema>,
    /// The rows.
    pub files: Vec<Content>,
    /// The ranges for the next step.
    pub unread: OffsetRanges,
    /// The findings about the records.
    pub summary: ExcerptSummary,
}

/// The findings of one step or of several.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct ExcerptSummary {
    /// The number of rows.
    pub rows: u64,
    /// The memory of the records, uncompressed.
    pub size_bytes: u64,
    /// The rows that have their value as bytes, because it is broken JSON or no known schema fits it.
    pub undecoded: u64,
    /// All rows that have their value as bytes, such as plain text.
    #[serde(default)]
    pub byte_values: u64,
    /// The records that are too large for the node's memory, and have no row.
    pub too_large: u64,
    /// Whether a record names a schema that the caller may not read.
    pub is_schema_denied: bool,
    /// Whether a record is a dead letter of a queue or a delivery.
    pub has_letters: bool,
    /// Whether a limit has denied a field its column.
    #[serde(default)]
    pub has_met_limit: bool,
    /// The timestamp of the oldest row of each partition.
    pub oldest_ms: BTreeMap<i32, i64>,
}

impl ExcerptSummary {
    /// Adds the findings about other records.
    pub fn add(&mut self, other: &Self) {
        self.rows += other.rows;
        self.size_bytes += other.size_bytes;
        self.undecoded += other.undecoded;
        self.byte_values += other.byte_values;
        self.too_large += other.too_large;
        self.is_schema_denied |= other.is_schema_denied;
        self.has_letters |= other.has_letters;
        self.has_met_limit |= other.has_met_limit;
        other.oldest_ms.iter().for_each(|(&partition, &time_ms)| self.note_time(partition, time_ms));
    }

    pub(crate) fn note_time(&mut self, partition: i32, time_ms: i64) {
        let oldest = self.oldest_ms.entry(partition).or_insert(time_ms);
        *oldest = time_ms.min(*oldest);
    }
}
