//! Texts, paths and Iceberg's types in DuckDB's SQL. Producers choose the names of columns, so every name is quoted.

use weir_table::types::{Field, Primitive, Type};

use crate::admin::deliveries::identifier;
use crate::terminal;

/// Quotes a text.
pub(super) fn text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Quotes a path, so that DuckDB does not take it for a pattern.
pub(super) fn path(path: &str) -> String {
    text(&path.replace('[', "[[]").replace('*', "[*]").replace('?', "[?]"))
}

/// Returns a query that fails with this message once it runs.
pub(super) fn failure(message: &str) -> String {
    format!("SELECT NULL AS unreadable WHERE error({})", text(&terminal::escaped(message, &[])))
}

pub(super) fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

pub(super) fn type_of(field: &Field) -> String {
    match &field.kind {
        Type::Primitive(primitive) => primitive_type(*primitive),
        Type::Struct(fields) => {
            format!("STRUCT({})", joined(fields.iter().map(|it| format!("{} {}", identifier(&it.name), type_of(it)))))
        }
        Type::List(element) => format!("{}[]", type_of(element)),
        Type::Map(entry) => format!("MAP({})", joined(entry.iter().map(type_of))),
    }
}

fn primitive_type(primitive: Primitive) -> String {
    let name = match primitive {
        Primitive::Decimal { precision, scale } => return format!("DECIMAL({precision}, {scale})"),
        Primitive::Boolean => "BOOLEAN",
        Primitive::Int => "INTEGER",
        Primitive::Long => "BIGINT",
        Primitive::Float => "FLOAT",
        Primitive::Double => "DOUBLE",
        Primitive::Date => "DATE",
        Primitive::Time => "TIME",
        Primitive::Timestamp => "TIMESTAMP",
        Primitive::Timestamptz => "TIMESTAMPTZ",
        Primitive::String => "VARCHAR",
        Primitive::Uuid => "UUID",
        Primitive::Fixed(_) | Primitive::Binary => "BLOB",
    };
    name.to_owned()
}
