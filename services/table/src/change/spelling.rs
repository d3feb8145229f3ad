//! The ways in which producers write a key of JSON: with Kafka Connect's wrapper, with spaces, in some order of fields.
//!
//! A hash of the whole key covers its spelling. A *template* is such a key with `null` in the place of each value, so it
//! can spell another key in the same way. Templates are stored, and so are a format.

use std::fmt::Write;

use weir_json::{Json, Kind};

use crate::connect::unwrapped;

/// Deeper objects count as one value.
const MAX_DEPTH: usize = 16;

/// The template of a key's text. It is empty if the key is no object of JSON.
pub fn key_template(key: &[u8]) -> String {
    let text = str::from_utf8(key).ok().filter(|text| text.trim_ascii_start().starts_with('{'));
    text.and_then(|text| with_values(text, None)).unwrap_or_default()
}

/// The texts that a producer with this template may have written for the key `given`.
pub(super) fn spellings(template: &str, given: &str) -> Vec<String> {
    let json = unwrapped(given.as_bytes());
    let quoted = serde_json::Value::from(given).to_string();
    let string = Json::parse(quoted.as_bytes()).filter(|_| json.is_none_or(|json| json.kind() == Kind::Number));
    let mut texts: Vec<_> = json.into_iter().chain(string).filter_map(|key| with_values(template, Some(key))).collect();
    let escaped: Vec<_> = texts.iter().filter(|text| !text.is_ascii()).map(|text| in_ascii(text)).collect();
    texts.extend(escaped);
    texts
}

/// Replaces the values in `model` by those of `key`, or by null. `None` if the two have different fields.
fn with_values(model: &str, key: Option<Json<'_>>) -> Option<String> {
    let mut replacements = Vec::new();
    pair_values(unwrapped(model.as_bytes())?, key, 0, &mut replacements)?;
    let mut text = String::new();
    let mut copied = 0;
    for (old, new) in replacements {
        let start = old.as_ptr().addr() - model.as_ptr().addr();
        text.extend([&model[copied..start], new]);
        copied = start + old.len();
    }
    Some(text + &model[copied..])
}

/// Adds the text of each value in `model`, in their order, together with its replacement.
fn pair_values<'a>(
    model: Json<'a>,
    key: Option<Json<'a>>,
    depth: usize,
    pairs: &mut Vec<(&'a str, &'a str)>,
) -> Option<()> {
    if model.kind() != Kind::Object || depth == MAX_DEPTH {
        pairs.push((model.text(), key.map_or("null", Json::text)));
        return Some(());
    }
    if key.is_some_and(|key| key.kind() != Kind::Object || key.members().count() != model.members().count()) {
        return None;
    }
    for (name, value) in model.members() {
        let counterpart = match key {
            Some(key) => Some(key.get(&name.as_str()?)?),
            None => None,
        };
        pair_values(value, counterpart, depth + 1, pairs)?;
    }
    Some(())
}

/// Escapes all that is not ASCII, as Python's `json.dumps` does.
fn in_ascii(json: &str) -> String {
    let mut text = String::new();
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => text.push(byte.into()),
            _ => write!(text, "\\u{unit:04x}").expect("a string can be written"),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_has_no_value_and_spells_another_key_as_its_producer_would() {
        let wrapped = |payload: &str| format!(r#"{{"schema":{{"type":"any"}},"payload":{payload}}}"#);
        for (seen, given, written) in [
            (wrapped(r#"{"id":1}"#), r#"{ "id": 42 }"#, wrapped(r#"{"id":42}"#)),
            (wrapped(r#""secret""#), "ann", wrapped(r#""ann""#)),
            (wrapped(r#""secret""#), "42", wrapped(r#""42""#)),
            (wrapped("1"), "42", wrapped("42")),
            (wrapped("1"), r#"{"schema":null,"payload":42}"#, wrapped("42")),
            (
                r#"{"b": {"c": 1}, "a": "secret"}"#.into(),
                r#"{"a":"ü","b":{"c":2}}"#,
                r#"{"b": {"c": 2}, "a": "\u00fc"}"#.into(),
            ),
        ] {
            let template = key_template(seen.as_bytes());
            assert!(!template.contains("secret") && !template.contains('1'), "{template}");
            assert!(spellings(&template, given).contains(&written), "{given} as {template}");
        }
        assert_eq!([&b"ann"[..], b"{broken", b"\xff"].map(key_template), ["", "", ""]);
        for other in [r#"{"id":1,"more":2}"#, r#"{"other":1}"#, "1"] {
            assert!(spellings(r#"{"id":null}"#, other).is_empty() && spellings("", other).is_empty(), "{other}");
        }
    }
}
