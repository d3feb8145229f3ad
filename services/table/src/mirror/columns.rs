//! The columns from which an index is built: key, partition and stamp.

use crate::types::{Field, Primitive, Schema, Type, names};

/// The sources and types of these columns.
pub(super) const INDEXED: [(&str, Primitive); 4] = [
    (names::KEY, Primitive::String),
    (names::PARTITION, Primitive::Int),
    (names::STAMP_SOURCES[0], Primitive::Timestamptz),
    (names::STAMP_SOURCES[1], Primitive::Long),
];

/// The field ids of the indexed columns that `schema` has.
pub fn indexed_columns(schema: &Schema) -> [Option<i32>; 4] {
    INDEXED.map(|(source, _)| schema.id_of(source))
}

/// The columns of a mirror that records fill.
pub fn without_stamps(table: &Schema) -> Schema {
    let mut schema = table.clone();
    schema.fields.retain(|field| !names::STAMP_SOURCES.contains(&field.source()));
    schema
}

/// The columns of a mirror whose rows need these.
pub fn with_stamps(needed: &Schema) -> Schema {
    let stamp = |(name, (source, primitive)): (&str, &(&str, Primitive))| Field {
        name: name.to_owned(),
        ..Field::optional(0, source, Type::Primitive(*primitive)).named_for_sql()
    };
    let mut schema = without_stamps(needed);
    schema.fields.extend([names::CHANGE_TIME, names::CHANGE_LSN].into_iter().zip(&INDEXED[2..]).map(stamp));
    Schema::default().union(&schema, 0).expect("a schema without columns conflicts with none")
}

/// The columns of a tombstone file. Their ids are a format.
pub fn tombstone_schema() -> Schema {
    let field = |(source, primitive): &(&str, Primitive)| Field::optional(0, source, Type::Primitive(*primitive));
    with_stamps(&Schema { fields: INDEXED[..2].iter().map(field).collect(), ..Schema::default() })
}
