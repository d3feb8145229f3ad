//! Texts, paths and Iceberg's types in DuckDB's SQL. Producers choose the names of columns, so every name is quoted.

use std::fmt::Write;

use weir_delivery::settings::NAMESPACE;
use weir_table::types::{Field, Primitive, Type};

/// The words of DuckDB that name a table only in quotes.
const KEYWORDS: &str = "\
    all analyse analyze and anti any array as asc asof asymmetric at authorization binary both by case cast check \
    collate collation column columns concurrently constraint create cross default deferrable desc describe \
    distinct do else end except false fetch for foreign freeze from full generated glob group having ilike in \
    initially inner intersect into is isnull join lambda lateral leading left like limit map natural not notnull \
    null offset on only or order outer overlaps pivot pivot_longer pivot_wider placing positional primary qualify \
    references returning right select semi show similar some struct summarize symmetric table tablesample then to \
    trailing true try_cast union unique unpack unpivot using variadic verbose when where window with";
/// The variable that is true while views are defined. DuckDB would otherwise reject the view of a [`failure`].
pub(crate) const IS_DEFINING: &str = "weir_is_defining";

/// Quotes a text.
pub fn text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// A text as an expression that has no character with a meaning for the shell or for SQL.
pub(crate) fn encoded_text(content: &str) -> String {
    let mut digits = String::with_capacity(2 * content.len());
    content.bytes().for_each(|byte| write!(digits, "{byte:02x}").expect("a string takes any text"));
    format!("decode(from_hex('{digits}'))")
}

/// A text as an expression without a line break.
pub(crate) fn one_line_text(content: &str) -> String {
    if content.contains(char::is_control) { encoded_text(content) } else { text(content) }
}

/// The part of a JSON pointer that leads to a member.
pub(crate) fn pointer_step(name: &str) -> String {
    format!("/{}", name.replace('~', "~0").replace('/', "~1"))
}

/// Quotes a name.
pub(crate) fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a name only if it needs that.
pub(crate) fn readable_identifier(name: &str) -> String {
    let is_word = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    let is_keyword = KEYWORDS.split(' ').any(|keyword| keyword.eq_ignore_ascii_case(name));
    if is_word && !is_keyword { name.to_owned() } else { identifier(name) }
}

/// Returns the quoted name of a table's view. The views of Weir's namespace need no prefix.
pub fn sql_name(namespace: &str, name: &str) -> String {
    if namespace == NAMESPACE { identifier(name) } else { format!("{}.{}", identifier(namespace), identifier(name)) }
}

/// Returns the pattern that matches only this path. DuckDB takes every path for a pattern.
pub(crate) fn pattern(path: &str) -> String {
    path.replace('[', "[[]").replace('*', "[*]").replace('?', "[?]")
}

/// Returns a query that fails with this message as soon as DuckDB looks up its columns, as DESCRIBE does. It has one line.
pub fn failure(message: &str) -> String {
    let error = error(message);
    let rows = format!("range(CASE WHEN getvariable('{IS_DEFINING}') THEN 1 ELSE {error} END)");
    format!(r#"SELECT NULL AS "(cannot be read)" FROM {rows} WHERE {error}"#)
}

/// Returns an expression that fails with this message once it is evaluated.
pub(crate) fn error(message: &str) -> String {
    format!("error({})", text(&message.replace(char::is_control, " ")))
}

pub(crate) fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

pub(crate) fn type_of(field: &Field) -> String {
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
