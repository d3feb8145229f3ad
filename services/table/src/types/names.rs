//! The columns that every table has, and the name of a field's column.
//!
//! A column's comment names its source, the field that fills it. So a field finds its column although SQL needs another
//! name for it, a catalog has lowered that name, or a user has changed it.

use std::borrow::Cow;

use super::Field;

/// The record's partition: `int`. Iceberg reserves the name `_partition`.
pub const PARTITION: &str = "_kafka_partition";
/// The record's offset: `long`.
pub const OFFSET: &str = "_offset";
/// The record's time: `timestamptz`. See [`super::timestamp_micros`].
pub const TIMESTAMP: &str = "_timestamp";
/// The record's key: `string`.
pub const KEY: &str = "_key";
/// The record's headers: `list<struct<key: string, value: string>>`.
pub const HEADERS: &str = "_headers";
/// A value that has no fields: `binary`. A table gets this column with the first such value.
pub const VALUE: &str = "_value";
/// Whether the record's value is null: `boolean`.
pub const TOMBSTONE: &str = "_tombstone";
/// All these columns, in their order. They follow the fields of the value.
pub const OURS: [&str; 7] = [PARTITION, OFFSET, TIMESTAMP, KEY, HEADERS, VALUE, TOMBSTONE];

/// The time of the last change of a mirror's row: `timestamptz`.
pub const CHANGE_TIME: &str = "_change_time";
/// The LSN of that change: `long`.
pub const CHANGE_LSN: &str = "_change_lsn";
/// The sources of these two columns, which follow all others. Their names stay free for the fields of values.
pub(crate) const STAMP_SOURCES: [&str; 2] = ["time of the change event", "LSN of the change event"];

pub(crate) const ELEMENT: &str = "element";
pub(crate) const MAP_KEY: &str = "key";
pub(crate) const MAP_VALUE: &str = "value";

/// Iceberg's metadata columns, and the partition fields of our tables. Engines refuse a column with such a name.
const RESERVED: [&str; 11] = [
    "_file",
    "_pos",
    "_deleted",
    "_spec_id",
    "_partition",
    "_row_id",
    "_last_updated_sequence_number",
    "_timestamp_hour",
    "_timestamp_day",
    "_timestamp_month",
    "_timestamp_year",
];
const SOURCE_OPENING: &str = "From the field `";

impl Field {
    /// The name of the field that fills this column: the one in its comment, or else its own.
    pub fn source(&self) -> &str {
        let named = self.doc.as_deref().and_then(|doc| doc.split_once(SOURCE_OPENING)?.1.strip_suffix('`'));
        named.unwrap_or(&self.name)
    }

    /// Turns the name of a record's field into the source and the name of its column.
    pub(crate) fn named_for_sql(self) -> Self {
        let name =
            if self.name.is_empty() { "_".into() } else { self.name.replace(|c: char| !c.is_alphanumeric(), "_") };
        Self { name, doc: Some(format!("{SOURCE_OPENING}{}`", self.name)), ..self }
    }
}

/// The source for an outermost field of a value. No two fields get the same, and none gets one of [`OURS`].
pub(crate) fn outer_source(field: &str) -> Cow<'_, str> {
    if OURS.contains(&field.trim_end_matches('_')) { format!("{field}_").into() } else { field.into() }
}

/// The names that no outermost field of a value may give to its column.
pub(super) fn reserved() -> impl Iterator<Item = String> {
    OURS.into_iter().chain(RESERVED).map(str::to_owned)
}
