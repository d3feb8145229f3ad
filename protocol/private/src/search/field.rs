//! Looks for a value at a dotted path in JSON, without building a tree.
//!
//! - An array on the path stands for any of its elements, and a number in the path for one of them.
//! - Numbers are compared as text, so none is rounded. Only zeros at the end of a fraction do not count.
//! - `42` finds the number and the string, because Protobuf's JSON quotes 64-bit numbers. `"42"` finds only the string.

use std::borrow::Cow;
use std::fmt;

use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// The most objects and arrays around a field. The parser skips deeper ones without recursion.
const MAX_DEPTH: usize = 32;

/// Whether `json` has `wanted` at `path`. The empty path names the whole.
pub(super) fn has(json: &[u8], path: &str, wanted: &str) -> bool {
    str::from_utf8(json).is_ok_and(|json| LookUp { path, wanted, depth: 0 }.finds_in(json.trim_ascii()))
}

/// A text that all JSON with this value contains, unless it has escapes.
pub(super) fn trace(wanted: &str) -> &str {
    without_final_zeros(unquoted(wanted))
}

fn unquoted(text: &str) -> &str {
    text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text)
}

fn without_final_zeros(number: &str) -> &str {
    let has_fraction = number.split_once('.').is_some_and(|(_, digits)| digits.bytes().all(|it| it.is_ascii_digit()));
    if has_fraction { number.trim_end_matches('0').trim_end_matches('.') } else { number }
}

/// A string of JSON, borrowed unless it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

#[derive(Clone, Copy)]
struct LookUp<'a> {
    /// The rest of the path.
    path: &'a str,
    wanted: &'a str,
    depth: usize,
}

impl LookUp<'_> {
    fn finds_in(self, json: &str) -> bool {
        match json.bytes().next() {
            Some(b'{' | b'[') => {
                let inside = Self { depth: self.depth + 1, ..self };
                self.depth < MAX_DEPTH
                    && serde_json::Deserializer::from_str(json).deserialize_any(inside).unwrap_or(false)
            }
            _ if !self.path.is_empty() => false,
            Some(b'"') => serde_json::from_str(json).is_ok_and(|Text(text)| text == unquoted(self.wanted)),
            _ => without_final_zeros(json) == without_final_zeros(self.wanted),
        }
    }

    /// Follows the path into a member. Its name may have dots too.
    fn finds_in_member(self, name: &str, member: &RawValue) -> bool {
        let rest = self.path.strip_prefix(name).filter(|_| !name.is_empty());
        let rest = rest.and_then(|rest| if rest.is_empty() { Some(rest) } else { rest.strip_prefix('.') });
        rest.is_some_and(|path| Self { path, ..self }.finds_in(member.get()))
    }
}

impl<'de> Visitor<'de> for LookUp<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<bool, A::Error> {
        let mut is_found = false;
        while let Some((Text(name), member)) = members.next_entry::<Text<'_>, &RawValue>()? {
            is_found = is_found || self.finds_in_member(&name, member);
        }
        Ok(is_found)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<bool, A::Error> {
        let (first, rest) = self.path.split_once('.').unwrap_or((self.path, ""));
        let chosen = first.parse::<usize>().ok();
        let inside = if chosen.is_some() { Self { path: rest, ..self } } else { self };
        let (mut index, mut is_found) = (0, false);
        while let Some(element) = elements.next_element::<&RawValue>()? {
            is_found = is_found || chosen.is_none_or(|chosen| chosen == index) && inside.finds_in(element.get());
            index += 1;
        }
        Ok(is_found)
    }
}
