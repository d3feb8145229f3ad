//! Prints JSON again, token by token, so that a number keeps all its digits; and prints names for messages.
//!
//! Every JSON text here has been read as a tree: it is well formed, and its depth is bounded.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::iter::Peekable;

use serde_json::Value;
use weir_json::tokens;

/// The longest name or path in a message.
const MAX_SHOWN_BYTES: usize = 300;

/// Appends `json` without blanks.
pub(super) fn append_compact(json: &str, out: &mut Vec<u8>) {
    tokens(json).for_each(|token| out.extend_from_slice(token.as_bytes()));
}

/// Returns `json` without blanks and needless escapes.
pub(super) fn stored(json: &str) -> String {
    let respelt = |token: &str| serde_json::from_str(token).ok().map(|text| Value::String(text).to_string());
    tokens(json)
        .map(|token| token.contains('\\').then(|| respelt(token)).flatten().map_or(Cow::Borrowed(token), Cow::Owned))
        .collect()
}

/// Returns `json` with the keys of all objects in order.
pub(super) fn sorted(json: &str) -> String {
    sorted_value(&mut tokens(json).filter(|token| !matches!(*token, "," | ":")).peekable())
}

fn sorted_value<'a>(tokens: &mut Peekable<impl Iterator<Item = &'a str>>) -> String {
    match tokens.next().unwrap_or_default() {
        "[" => {
            let mut items = Vec::new();
            while tokens.peek().is_some_and(|token| *token != "]") {
                items.push(sorted_value(tokens));
            }
            tokens.next();
            format!("[{}]", items.join(","))
        }
        "{" => {
            let mut members = BTreeMap::new();
            while let Some(key) = tokens.next().filter(|token| *token != "}") {
                members.insert(key.strip_suffix('"'), format!("{key}:{}", sorted_value(tokens)));
            }
            format!("{{{}}}", Vec::from_iter(members.into_values()).join(","))
        }
        scalar => scalar.to_owned(),
    }
}

/// Returns as much of `text` as a message shows, in one line.
pub(super) fn clipped(text: &str) -> String {
    let (shown, rest) = text.split_at(text.floor_char_boundary(MAX_SHOWN_BYTES));
    shown.replace(char::is_control, "?") + if rest.is_empty() { "" } else { "..." }
}

/// Returns `name` for a message.
pub(super) fn quoted(name: &str) -> String {
    format!("'{}'", clipped(name))
}

/// Returns `name` as a step of a JSON pointer in a message.
pub(super) fn segment(name: &str) -> String {
    format!("/{}", clipped(name).replace('~', "~0").replace('/', "~1"))
}
