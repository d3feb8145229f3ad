//! The cost of reading a value, in the steps that bound a validation or a comparison.

use serde_json::Value;

/// The steps that it takes to read or compare `text` once.
pub(super) fn text_weight(text: &str) -> usize {
    1 + text.len() / 64
}

/// The steps that it takes to read or compare all of `value` once.
pub(super) fn weight(value: &Value) -> usize {
    match value {
        Value::String(text) => text_weight(text),
        Value::Array(items) => 1 + items.iter().map(weight).sum::<usize>(),
        Value::Object(members) => 1 + members.iter().map(|(key, it)| text_weight(key) + weight(it)).sum::<usize>(),
        _ => 1,
    }
}
