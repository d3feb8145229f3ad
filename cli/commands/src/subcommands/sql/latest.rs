//! The query of the view NAME_latest over a table that appends. It applies tombstones, and Debezium's deletes and truncates.
//!
//! Within a partition, the newest row of a key has the highest offset. Between partitions, the later timestamp decides.
//! So the view is wrong for a table whose topic was created again, because offsets then repeat.

use weir_table::debezium::Outline;
use weir_table::types::names::{KEY, OFFSET, PARTITION, TIMESTAMP, TOMBSTONE};
use weir_table::types::{Field, Type};

use super::key;
use crate::admin::deliveries::identifier;

pub(super) fn newest_rows(view: &str, columns: &[Field]) -> String {
    let key = key::comparable();
    let field = |path: &[&str]| column(columns, path).or_else(|| column(columns, &[&["payload"], path].concat()));
    let op = field(&["op"]).filter(|_| is_envelope(columns));
    let marks = [(op.clone(), "d"), (field(&["__op"]), "d"), (field(&["__deleted"]), "true")].into_iter();
    let is_live =
        marks.filter_map(|(column, mark)| Some(format!(" AND {}::VARCHAR IS DISTINCT FROM '{mark}'", column?)));
    let no_notice = String::from_iter(notices(&field).map(|is_notice| format!(" AND ({is_notice}) IS NOT TRUE")));
    // The names have spaces, which no column of a field has.
    let newest = format!(
        "SELECT * EXCLUDE (\"the key\") FROM (SELECT *, {key} AS \"the key\" FROM {view} WHERE {KEY} IS NOT NULL{no_notice} \
         QUALIFY row_number() OVER (PARTITION BY \"the key\", {PARTITION} ORDER BY {OFFSET} DESC) = 1) \
         QUALIFY row_number() OVER (PARTITION BY \"the key\" ORDER BY {TIMESTAMP} DESC NULLS LAST, {PARTITION} DESC) = 1 \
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
    format!(
        r#"FROM ({newest}) ANTI JOIN (SELECT {PARTITION} AS "t p", {OFFSET} AS "t o", {stamp} AS "t s", {table} AS "t t" FROM {view} WHERE {op}::VARCHAR = 't') ON {table} = "t t" AND CASE WHEN {PARTITION} = "t p" THEN {OFFSET} <= "t o" ELSE {stamp} < "t s" END"#
    )
}

/// The conditions for Debezium's heartbeats, transaction markers and schema changes, as far as the columns can hold one.
fn notices(field: &dyn Fn(&[&str]) -> Option<String>) -> impl Iterator<Item = String> + use<> {
    let heartbeat = field(&["ts_ms"])
        .map(|time| format!(r#"{time} IS NOT NULL AND regexp_full_match("the key", '\{{"serverName": ?"[^"]*"\}}')"#));
    let marker =
        field(&["event_count"]).and(field(&["status"])).map(|status| format!("{status}::VARCHAR IN ('BEGIN', 'END')"));
    let schema_change =
        field(&["source", "connector"]).and(field(&["databaseName"])).map(|name| format!("{name} IS NOT NULL"));
    [heartbeat, marker, schema_change].into_iter().flatten()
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
