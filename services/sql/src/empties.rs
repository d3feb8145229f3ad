//! `[]` and `{}` tell no type, so they are in `_rest` until their field has a column. A view puts them into that column.

use weir_table::types::names::{REST, is_ours, outer_field};
use weir_table::types::{Field, Schema, Type};

use crate::gaps::{UNTYPED, has_rest};
use crate::syntax::{identifier, joined, one_line_text, pointer_step};
use crate::words::Words;

/// The pattern of an [`UNTYPED`] list that has no inner brackets.
const UNTYPED_FLAT: &str = r"\[(null,?)*\]";

/// Fills in the empty values at any depth. One in a map, or not of its column's type, stays null, and `gaps` guards it.
pub(crate) fn restored(query: String, columns: &[Field]) -> String {
    if !has_rest(columns) {
        return query;
    }
    let replacement = |field: &Field| {
        let name = identifier(&field.name);
        let value = value(field, &name, &one_line_text(&pointer_step(outer_field(field.source()))), 0);
        format!("CASE WHEN json_valid({REST}) THEN {value} ELSE {name} END AS {name}")
    };
    // Another engine may have put a line break into a name.
    let all = joined(containers(columns).map(replacement).filter(|sql| !sql.contains(char::is_control)));
    if all.is_empty() { query } else { format!("SELECT * REPLACE ({all}) FROM ({query})") }
}

/// The warning for a table of the first mapping, which has no trace of such values.
pub(crate) fn warning(table: &str, schema: &Schema, words: Option<&Words>) -> Option<String> {
    let is_used = |field: &&Field| words.is_none_or(|it| it.takes_all_columns() || it.may_use(&field.name));
    let names = joined(containers(&schema.fields).filter(is_used).map(|it| it.name.clone()));
    (schema.has_first_mapping() && !names.is_empty())
        .then(|| format!("table {table} may have NULL for [] or {{}} of plain JSON in {names}, in its older rows"))
}

fn containers(columns: &[Field]) -> impl Iterator<Item = &Field> {
    columns.iter().filter(|it| is_container(it) && !is_ours(it.source()) && !it.is_retired())
}

fn is_container(field: &Field) -> bool {
    matches!(field.kind, Type::List(_) | Type::Struct(_))
}

/// The SQL of a field's value, from that of its `cell` and of its JSON `pointer` in `_rest`. `depth` counts the lists around it.
fn value(field: &Field, cell: &str, pointer: &str, depth: usize) -> String {
    let (json_type, pattern, has_inner, rebuilt) = match &field.kind {
        Type::Struct(fields) => {
            let members = fields.iter().map(|inner| {
                let cell = format!("{cell}[{}]", one_line_text(&inner.name));
                let pointer = format!("{pointer} || {}", one_line_text(&pointer_step(inner.source())));
                format!("{} := {}", identifier(&inner.name), value(inner, &cell, &pointer, depth))
            });
            ("OBJECT", UNTYPED, fields.iter().any(is_container), format!("struct_pack({})", joined(members)))
        }
        Type::List(element) => {
            let index = format!("\"index {depth}\"");
            let item =
                value(element, &format!("{cell}[{index} + 1]"), &format!("{pointer} || '/' || {index}"), depth + 1);
            let length = format!("coalesce(len({cell}), json_array_length({REST}, {pointer})::BIGINT)");
            let pattern = if is_container(element) { UNTYPED } else { UNTYPED_FLAT };
            let has_inner = element.kind.children().iter().any(is_container);
            ("ARRAY", pattern, has_inner, format!("[{item} FOR {index} IN range({length})]"))
        }
        Type::Primitive(_) | Type::Map(_) => return cell.to_owned(),
    };
    format!(
        "CASE WHEN CASE WHEN {cell} IS NOT NULL THEN {has_inner} AND json_exists({REST}, {pointer}) \
         ELSE json_type({REST}, {pointer}) = '{json_type}' AND regexp_full_match(json_extract({REST}, {pointer}), '{pattern}') END \
         THEN {rebuilt} ELSE {cell} END"
    )
}
