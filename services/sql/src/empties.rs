//! `[]` and `{}` tell no type, so they are null until their field has a column.
//!
//! A topic is read again when it gets such a column. A table has kept no trace of them, so a query gets a warning.

use weir_table::types::names::is_ours;
use weir_table::types::{Field, Type};

use crate::syntax::joined;
use crate::words::Words;

/// The lists and structs of the records' values, at any depth.
pub(crate) fn containers(columns: &[Field]) -> Vec<&Field> {
    let mut pending: Vec<&Field> = columns.iter().filter(|it| !is_ours(it.source())).collect();
    let mut found = Vec::new();
    while let Some(field) = pending.pop() {
        pending.extend(field.kind.children());
        found.extend(matches!(field.kind, Type::List(_) | Type::Struct(_)).then_some(field));
    }
    found
}

/// The warning for a query of a table whose answer depends on the difference between empty and null.
pub(crate) fn warning(table: &str, columns: &[Field], words: &Words) -> Option<String> {
    let tested = containers(columns).into_iter().filter(|it| words.tells_empty_from_null(&it.name));
    let names = joined(tested.map(|it| it.name.clone()));
    (!names.is_empty()).then(|| {
        format!(
            "table {table} may have NULL for [] or {{}} in {names}, if plain JSON had them before the field's first \
             other value; treat NULL as empty, or query the topic as topics.NAME"
        )
    })
}
