//! The remarks on Weir's own columns whose types mislead: `_value` is no text, and `_headers` is no map. Pure.

use weir_table::types::Field;
use weir_table::types::names::{HEADERS, VALUE};

use crate::words::Words;

struct Hint {
    column: &'static str,
    /// A query with one of these names already heeds the column's type.
    unless: &'static [&'static str],
    text: &'static str,
}

const HINTS: &[Hint] = &[
    Hint {
        column: VALUE,
        unless: &["decode", "hex", "to_hex", "base64", "to_base64", "octet_length"],
        text: "is binary, and `try(decode(_value))` gives its text; \
            a cast to VARCHAR escapes quotes, line breaks and all that is not ASCII",
    },
    Hint {
        column: HEADERS,
        unless: &["key", "map_from_entries", "unnest"],
        text: "is a list, and `[h.value for h in _headers if h.key = 'NAME'][-1]` gives the last header of a name",
    },
];

/// Returns a remark for each such column of a view that the query names.
pub(crate) fn remarks(view: &str, columns: &[Field], words: &Words) -> Vec<String> {
    HINTS
        .iter()
        .filter(|hint| words.names(hint.column) && columns.iter().any(|it| it.name == hint.column))
        .filter(|hint| !hint.unless.iter().any(|name| words.names(name)))
        .map(|hint| format!("{view}.{} {}", hint.column, hint.text))
        .collect()
}
