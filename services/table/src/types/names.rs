//! The columns that every table has, and the name of a field's column.
//!
//! A column's comment names its source, the field that fills it. So a field finds its column although SQL needs another
//! name for it, a catalog has lowered that name, or a user has changed it.

use std::borrow::Cow;

use super::{Field, Primitive, Schema, Type};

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
/// The values that fit no column: a `string` of JSON. A table gets this column with the first such value.
pub const REST: &str = "_rest";

/// The time of the last change of a mirror's row: `timestamptz`.
pub const CHANGE_TIME: &str = "_change_time";
/// The LSN of that change: `long`.
pub const CHANGE_LSN: &str = "_change_lsn";
/// The sources of these two columns, which follow all others. Their names stay free for the fields of values.
pub(crate) const STAMP_SOURCES: [&str; 2] = ["time of the change event", "LSN of the change event"];

/// The source of [`REST`]. It differs from the name, because an older table may have a column for a field `_rest`.
pub(crate) const REST_SOURCE: &str = "_rest\0";
pub(crate) const REST_DOC: &str = "The values that fit no column, as JSON (version 1)";
/// The comment of [`OFFSET`]. A table without it was made under version 1 of the mapping.
pub(crate) const MAPPING_DOC: &str = "The record's offset (mapping of types: version 2)";
pub(crate) const ELEMENT: &str = "element";
pub(crate) const MAP_KEY: &str = "key";
pub(crate) const MAP_VALUE: &str = "value";

/// Iceberg's metadata columns, and the partition fields of our tables: engines refuse a column with such a name. Also [`REST`].
const RESERVED: [&str; 12] = [
    REST,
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
/// Precedes [`SOURCE_OPENING`] in the comment of a column that has missed a value.
const MISFITS_NOTE: &str = "Some values are in _rest. ";
const RETIRED_OPENING: &str = "No longer filled: earlier values of ";

/// The content of a column of strings, or of the strings in a list or map. The column's comment begins with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// Strings as they are, and other values as JSON.
    Text,
    /// Every value as JSON.
    Json,
}

impl Content {
    fn opening(self) -> &'static str {
        match self {
            Self::Text => "Text or JSON. ",
            Self::Json => "JSON. ",
        }
    }
}

impl Schema {
    /// Whether the table was made under version 1 of the mapping.
    pub fn has_first_mapping(&self) -> bool {
        self.fields.iter().any(|field| field.source() == OFFSET && field.doc.as_deref() != Some(MAPPING_DOC))
    }

    /// The same with names in lower case, wherever a comment ties the column to its field.
    #[must_use]
    pub fn in_lower_case(mut self) -> Self {
        fn lower(field: &mut Field) {
            if field.doc.as_deref().is_some_and(|doc| doc.contains(SOURCE_OPENING)) {
                field.name = field.name.to_lowercase();
            }
            field.kind.children_mut().iter_mut().for_each(lower);
        }
        self.fields.iter_mut().for_each(lower);
        self
    }

    /// The id of the outermost column with this source.
    pub fn id_of(&self, source: &str) -> Option<i32> {
        self.fields.iter().find(|field| field.source() == source).map(|field| field.id)
    }
}

impl Field {
    /// The name of the field that fills this column: the one in its comment, or else its own.
    pub fn source(&self) -> &str {
        let Some(doc) = self.doc.as_deref() else {
            let is_rest = self.name == REST && self.kind == Type::Primitive(Primitive::String);
            return if is_rest { REST_SOURCE } else { &self.name };
        };
        match doc.split_once(SOURCE_OPENING).and_then(|(_, named)| named.strip_suffix('`')) {
            _ if self.is_retired() => doc,
            Some(named) => named,
            None if doc == REST_DOC => REST_SOURCE,
            None => &self.name,
        }
    }

    pub(crate) fn content(&self) -> Option<Content> {
        let doc = self.doc.as_deref()?;
        [Content::Text, Content::Json].into_iter().find(|content| doc.starts_with(content.opening()))
    }

    /// Notes the content in the comment, unless that has a content already or was changed by a user.
    pub(crate) fn set_content(&mut self, content: Option<Content>) {
        let is_plain = |doc: &&mut String| doc.trim_start_matches(MISFITS_NOTE).starts_with(SOURCE_OPENING);
        if let Some((content, doc)) = content.zip(self.doc.as_mut().filter(is_plain)) {
            doc.insert_str(0, content.opening());
        }
    }

    /// Whether its comment says that values of its field have gone to [`REST`] instead.
    pub fn has_misfits(&self) -> bool {
        self.doc
            .as_deref()
            .and_then(|doc| doc.split_once(SOURCE_OPENING))
            .is_some_and(|it| it.0.ends_with(MISFITS_NOTE))
    }

    /// Says so in the comment, unless a user has written that.
    pub(crate) fn note_misfits(&mut self) {
        if self.has_misfits() {
            return;
        }
        let doc = self.doc.get_or_insert_with(|| format!("{SOURCE_OPENING}{}`", self.name));
        if let Some(place) = doc.find(SOURCE_OPENING) {
            doc.insert_str(place, MISFITS_NOTE);
        }
    }

    /// Takes that note back.
    pub(crate) fn forget_misfits(&mut self) {
        if self.has_misfits() {
            self.doc = self.doc.take().map(|doc| doc.replacen(MISFITS_NOTE, "", 1));
        }
    }

    /// Whether it has the values of the field of `other` from before a change of the type.
    pub fn is_predecessor_of(&self, other: &Self) -> bool {
        self.doc.as_deref().and_then(|doc| doc.strip_prefix(RETIRED_OPENING)) == Some(other.name.as_str())
    }

    /// Whether a column of another type has taken over its field.
    pub fn is_retired(&self) -> bool {
        self.doc.as_deref().is_some_and(|doc| doc.starts_with(RETIRED_OPENING))
    }

    /// Unties the column from its field.
    pub(super) fn retire(&mut self, new_name: String) {
        self.doc = Some(format!("{RETIRED_OPENING}{}", self.name));
        self.name = new_name;
    }

    /// Turns the name of a record's field into the source and the name of its column.
    pub(crate) fn named_for_sql(self) -> Self {
        let name = column_name(&self.name);
        Self { name, doc: Some(format!("{SOURCE_OPENING}{}`", self.name)), ..self }
    }
}

/// The name of the column with this source, unless another column has it.
pub fn column_name(source: &str) -> String {
    if source.is_empty() { "_".into() } else { source.replace(|c: char| !c.is_alphanumeric(), "_") }
}

/// The source for an outermost field of a value. No two fields get the same, and none gets one of [`OURS`].
pub(crate) fn outer_source(field: &str) -> Cow<'_, str> {
    if is_ours(field.trim_end_matches('_')) { format!("{field}_").into() } else { field.into() }
}

/// The outermost field of a value that has this source.
pub fn outer_field(source: &str) -> &str {
    source.strip_suffix('_').filter(|_| is_ours(source.trim_end_matches('_'))).unwrap_or(source)
}

/// Whether an outermost column with this source is Weir's own.
pub fn is_ours(source: &str) -> bool {
    OURS.contains(&source) || source == REST_SOURCE
}

/// The names that no outermost field of a value may give to its column.
pub(super) fn reserved() -> impl Iterator<Item = String> {
    OURS.into_iter().chain(RESERVED).map(str::to_owned)
}
