//! The tables and topics that a user may query, with their columns as far as they are known without reading records.

use weir_client::Client;
use weir_client::host::{Caller, Resource};
use weir_delivery::api::{self, ApiError};
use weir_delivery::settings::NAMESPACE;
use weir_protocol::acl::Operation;
use weir_table::mask::Mask;
use weir_table::rows::{Mode, Rows};
use weir_table::types::{Field, Schema};

use crate::gather::{NEWEST, TOPICS};
use crate::syntax::{readable_identifier, type_of};
use crate::words::LATEST;

/// A name that a query can read.
pub struct Relation {
    /// The name as it is shown.
    pub name: String,
    /// The name as it is typed, in quotes only if it needs them.
    pub sql: String,
    /// The same for a query that needs only some rows, and must work at any size.
    pub sample_sql: String,
    /// Its kind.
    pub kind: RelationKind,
    /// Its columns. A topic has only those that every record has.
    pub columns: Vec<Column>,
}

/// The source of a relation's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationKind {
    /// A table.
    Table,
    /// The newest row of each key of a table.
    Latest,
    /// A topic.
    Topic,
}

/// A column of a relation or of a result.
#[derive(Clone, Debug)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// DuckDB's name of its type, such as `DECIMAL(10,2)`.
    pub type_name: String,
}

/// The way in which a column's values are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnKind {
    /// Numbers, which may be `nan` or `inf`.
    Number,
    /// Dates and timestamps, in UTC.
    Time,
    /// `true` and `false`.
    Boolean,
    /// All else, also lists and structs.
    Text,
}

impl Column {
    /// The kind of its type.
    pub fn kind(&self) -> ColumnKind {
        let name = self.type_name.as_str();
        match name.split(['(', ' ', '_']).next().unwrap_or_default() {
            _ if name.ends_with(']') => ColumnKind::Text,
            "TINYINT" | "SMALLINT" | "INTEGER" | "BIGINT" | "HUGEINT" | "BIGNUM" | "UTINYINT" | "USMALLINT"
            | "UINTEGER" | "UBIGINT" | "UHUGEINT" | "FLOAT" | "DOUBLE" | "DECIMAL" => ColumnKind::Number,
            "DATE" | "TIMESTAMP" | "TIMESTAMPTZ" => ColumnKind::Time,
            "BOOLEAN" => ColumnKind::Boolean,
            _ => ColumnKind::Text,
        }
    }
}

/// Lists them by name. `client` acts for `caller`. Internal topics are left out.
pub async fn relations(client: &Client, caller: &dyn Caller) -> Result<Vec<Relation>, ApiError> {
    let mut all = Vec::new();
    let tables = api::tables(client, None).await?;
    for table in &tables {
        let columns = table.version.as_ref().map(|version| columns_of(&version.schema.fields)).unwrap_or_default();
        let latest = format!("{}{LATEST}", table.name);
        let is_taken = tables.iter().any(|it| it.namespace == table.namespace && it.name == latest);
        let latest = (!is_taken).then_some((&latest, RelationKind::Latest));
        for (name, kind) in [(&table.name, RelationKind::Table)].into_iter().chain(latest) {
            let namespace = Some(&table.namespace).filter(|namespace| *namespace != NAMESPACE);
            all.push(Relation::new(namespace.map(String::as_str), name, kind, columns.clone()));
        }
    }
    let common = columns_of(&Rows::new(&Schema::default(), &Mask::default(), Mode::Auto).schema().fields);
    let views = all.len();
    for topic in client.refresh(None, false).await?.topics.keys() {
        if topic.starts_with("__") || !caller.may(Operation::Read, Resource::Topic(topic)) {
            continue;
        }
        let is_hidden = all[..views].iter().any(|view| view.name.eq_ignore_ascii_case(topic));
        all.push(Relation::new(is_hidden.then_some(TOPICS), topic, RelationKind::Topic, common.clone()));
    }
    all.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(all)
}

impl Relation {
    fn new(schema: Option<&str>, name: &str, kind: RelationKind, columns: Vec<Column>) -> Self {
        let parts: Vec<_> = schema.into_iter().chain([name]).collect();
        let quoted: Vec<_> = parts.iter().map(|part| readable_identifier(part)).collect();
        let sql = quoted.join(".");
        let sample_sql =
            if kind == RelationKind::Topic { format!("{NEWEST}.{}", readable_identifier(name)) } else { sql.clone() };
        Self { name: parts.join("."), sql, sample_sql, kind, columns }
    }
}

fn columns_of(fields: &[Field]) -> Vec<Column> {
    fields.iter().map(|field| Column { name: field.name.clone(), type_name: type_of(field) }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_numbers_is_no_number() {
        let kind = |name: &str| Column { name: String::new(), type_name: name.to_owned() }.kind();
        let kinds = ["DECIMAL(10,2)", "DECIMAL(10,2)[]", "TIMESTAMP WITH TIME ZONE", "TIME", "INTERVAL"].map(kind);
        assert_eq!(kinds, [ColumnKind::Number, ColumnKind::Text, ColumnKind::Time, ColumnKind::Text, ColumnKind::Text]);
    }
}
