//! A total order of JSON values, in which `1` equals `1.0`.

use std::cmp::Ordering;

use serde_json::Value;

use super::types::Types;

pub(super) fn compare(a: &Value, b: &Value) -> Ordering {
    match (a, b) {
        (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
        (Value::String(a), Value::String(b)) => a.cmp(b),
        (Value::Number(a), Value::Number(b)) => {
            // Large integers share their nearest float.
            let [a, b] = [a, b].map(|it| (it.as_f64(), it.as_i128().or(it.as_f64().map(|float| float as i128))));
            a.partial_cmp(&b).unwrap_or(Ordering::Equal)
        }
        (Value::Array(a), Value::Array(b)) => {
            a.iter().zip(b).map(|(a, b)| compare(a, b)).find(|it| it.is_ne()).unwrap_or(a.len().cmp(&b.len()))
        }
        (Value::Object(a), Value::Object(b)) => {
            let mut members = a.iter().zip(b).map(|(a, b)| a.0.cmp(b.0).then_with(|| compare(a.1, b.1)));
            members.find(|it| it.is_ne()).unwrap_or(a.len().cmp(&b.len()))
        }
        _ => Types::of(a).cmp(&Types::of(b)),
    }
}

/// `uniqueItems`.
pub(super) fn are_unique(items: &[Value]) -> bool {
    let mut items = Vec::from_iter(items);
    items.sort_unstable_by(|a, b| compare(a, b));
    items.windows(2).all(|pair| compare(pair[0], pair[1]).is_ne())
}
