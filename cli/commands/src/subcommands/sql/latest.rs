//! The query of the view NAME_latest over a table that appends. It applies tombstones, and Debezium's deletes and truncates.
//!
//! Within a partition, the newest row of a key has the highest offset. Between partitions, the later timestamp decides.
//! So the view is wrong for a table whose topic was created again, because offsets then repeat.

use weir_table::debezium::Outline;
use weir_table::types::names::{KEY, OFFSET, PARTITION, TIMESTAMP, TOMBSTONE};
use weir_table::types::{Field, Type};

use crate::admin::deliveries::identifier;

pub(super) fn newest_rows(view: &str, columns: &[Field]) -> String {
    // Connect's wrapper has the schema, which changes when a key is widened.
    let key = format!(
        r#"coalesce(CASE WHEN starts_with({KEY}, '{{"schema"') AND json_valid({KEY}) THEN {KEY} ->> '$.payload' END, {KEY})"#
    );
    let field = |path: &[&str]| column(columns, path).or_else(|| column(columns, &[&["payload"], path].concat()));
    let op = field(&["op"]).filter(|_| is_envelope(columns));
    let marks = [(op.clone(), "d"), (field(&["__op"]), "d"), (field(&["__deleted"]), "true")].into_iter();
    let is_live =
        marks.filter_map(|(column, mark)| Some(format!(" AND {}::VARCHAR IS DISTINCT FROM '{mark}'", column?)));
    let newest = format!(
        "FROM (FROM {view} WHERE {KEY} IS NOT NULL \
         QUALIFY row_number() OVER (PARTITION BY {key}, {PARTITION} ORDER BY {OFFSET} DESC) = 1) \
         QUALIFY row_number() OVER (PARTITION BY {key} ORDER BY {TIMESTAMP} DESC NULLS LAST, {PARTITION} DESC) = 1 \
         AND {TOMBSTONE} IS NOT TRUE{}",
        String::from_iter(is_live)
    );
    let Some(op) = op else { return newest };

    let number = |path: &[&str]| format!("TRY_CAST({} AS BIGINT)", field(path).as_deref().unwrap_or("NULL"));
    let stamp = format!(
        "[coalesce({}, epoch_us({TIMESTAMP}), 0), coalesce({}, 0)]",
        number(&["ts_us"]),
        number(&["source", "lsn"])
    );
    // A truncate concerns only its own source table.
    let table = ["db", "schema", "table"].map(|name| field(&["source", name]).unwrap_or_else(|| "NULL".to_owned()));
    let table = format!("concat_ws('.', {})", table.join(", "));
    // The names have spaces, which no column of a field has.
    format!(
        r#"FROM ({newest}) ANTI JOIN (SELECT {PARTITION} AS "t p", {OFFSET} AS "t o", {stamp} AS "t s", {table} AS "t t" FROM {view} WHERE {op}::VARCHAR = 't') ON {table} = "t t" AND CASE WHEN {PARTITION} = "t p" THEN {OFFSET} <= "t o" ELSE {stamp} < "t s" END"#
    )
}

/// Whether the columns are those of Debezium's envelope, which an earlier release has put inside `payload`.
fn is_envelope(columns: &[Field]) -> bool {
    let payload = columns.iter().find(|column| column.source() == "payload").map(|column| column.kind.children());
    [columns].into_iter().chain(payload).any(|fields| {
        let mut outline = Outline::new(column(fields, &["source", "connector"]).is_some());
        for field in fields.iter().filter(|field| !field.name.starts_with('_') && !field.is_retired()) {
            outline.add(field.source(), matches!(field.kind, Type::Struct(_)));
        }
        outline.is_envelope()
    })
}

/// The column that the field at `path` fills.
fn column(columns: &[Field], path: &[&str]) -> Option<String> {
    let (name, rest) = path.split_first()?;
    let found = columns.iter().find(|column| column.source() == *name)?;
    match &found.kind {
        _ if rest.is_empty() => Some(identifier(&found.name)),
        Type::Struct(inner) => Some(format!("{}.{}", identifier(&found.name), column(inner, rest)?)),
        _ => None,
    }
}
