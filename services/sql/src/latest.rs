//! The query of the view NAME_latest over a table that appends. It applies tombstones, and Debezium's deletes and truncates.
//!
//! Within a partition, the newest row of a key has the highest offset. Between partitions, the later timestamp decides.
//! It decides within a partition too if offsets repeat, because the topic was recreated or truncated.

use weir_table::debezium::{Notice, Outline};
use weir_table::types::names::{KEY, OFFSET, OURS, PARTITION, REST, TIMESTAMP, TOMBSTONE};
use weir_table::types::{Field, Type};

use crate::key;
use crate::syntax::identifier;

pub(crate) fn newest_rows(view: &str, columns: &[Field], repeats_offsets: bool) -> String {
    let key = key::comparable();
    let field = |path: &[&str]| column(columns, path).or_else(|| column(columns, &[&["payload"], path].concat()));
    let op = field(&["op"]).filter(|_| is_envelope(columns));
    let marks = [(op.clone(), "d"), (field(&["__op"]), "d"), (field(&["__deleted"]), "true")].into_iter();
    let is_live =
        marks.filter_map(|(column, mark)| Some(format!(" AND {}::VARCHAR IS DISTINCT FROM '{mark}'", column?)));
    let no_notice =
        String::from_iter(notices(columns, &field).iter().map(|is_notice| format!(" AND ({is_notice}) IS NOT TRUE")));
    let by_time = if repeats_offsets { format!("{TIMESTAMP} DESC NULLS LAST, ") } else { String::new() };
    // The names have spaces, which no column of a field has.
    let newest = format!(
        "SELECT * EXCLUDE (\"the key\") FROM (SELECT *, {key} AS \"the key\" FROM {view} WHERE {KEY} IS NOT NULL{no_notice} \
         QUALIFY row_number() OVER (PARTITION BY \"the key\", {PARTITION} ORDER BY {by_time}{OFFSET} DESC) = 1) \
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
        r#"FROM ({newest}) ANTI JOIN (SELECT {PARTITION} AS "t p", {OFFSET} AS "t o", {stamp} AS "t s", {table} AS "t t" FROM {view} WHERE {op}::VARCHAR = 't') ON {table} = "t t" AND CASE WHEN {PARTITION} = "t p" AND NOT {repeats_offsets} THEN {OFFSET} <= "t o" ELSE {stamp} < "t s" END"#
    )
}

/// The conditions for Debezium's heartbeats, transaction markers and schema changes, as far as the columns can hold one.
///
/// An application's records can have the same fields, so a notice must be null in all other columns. A table without other
/// columns has no rows for a notice to be told from.
fn notices(columns: &[Field], field: &dyn Fn(&[&str]) -> Option<String>) -> Vec<String> {
    let keyed_by = |name: &str| format!(r#"regexp_full_match("the key", '\{{"{name}": ?"[^"]*"\}}')"#);
    let heartbeat = field(&["ts_ms"]).map(|time| format!("{time} IS NOT NULL AND {}", keyed_by("serverName")));
    let marker = field(&["event_count"])
        .and(field(&["status"]))
        .map(|status| format!("{status}::VARCHAR IN ('BEGIN', 'END') AND {}", keyed_by("id")));
    let schema_change =
        field(&["source", "connector"]).and(field(&["databaseName"])).map(|name| format!("{name} IS NOT NULL"));
    let outermost = outermost_columns(columns);
    [(Notice::Heartbeat, heartbeat), (Notice::Transaction, marker), (Notice::SchemaChange, schema_change)]
        .into_iter()
        .filter_map(|(notice, condition)| {
            let others = outermost.iter().filter(|(source, _)| !notice.may_have(source));
            let nulls = String::from_iter(others.map(|(_, column)| format!(" AND {column} IS NULL")));
            condition.filter(|_| !nulls.is_empty()).map(|condition| format!("{condition}{nulls}"))
        })
        .collect()
}

/// The outermost fields of the values with their columns. A stored table may have them inside `payload`.
fn outermost_columns(columns: &[Field]) -> Vec<(&str, String)> {
    let payload = columns.iter().find(|it| it.source() == "payload" && matches!(it.kind, Type::Struct(_)));
    let mut found = Vec::new();
    for field in columns {
        let is_wrapper = payload.is_some() && matches!(field.source(), "schema" | "payload");
        if !is_wrapper && field.name != REST && !OURS.contains(&field.source()) {
            found.push((field.source(), identifier(&field.name)));
        }
    }
    if let Some(payload) = payload {
        let parent = identifier(&payload.name);
        found.extend(
            payload.kind.children().iter().map(|it| (it.source(), format!("{parent}.{}", identifier(&it.name)))),
        );
    }
    found
}

/// Whether the columns are those of Debezium's envelope. A stored table may have them inside `payload`.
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
