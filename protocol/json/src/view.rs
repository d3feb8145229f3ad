//! A JSON text that is checked once and then walked in place.
//!
//! No tree is built, so numbers keep their digits, objects keep repeated names, and any depth is safe to skip.

use std::borrow::Cow;
use std::iter;

use serde_json::value::RawValue;

use crate::tokens::{scalar_length, string_length, unquote};

/// Exactly one valid JSON value, without space around it.
#[derive(Clone, Copy, Debug)]
pub struct Json<'a>(&'a str);

/// The types of JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `null`.
    Null,
    /// `true` or `false`.
    Boolean,
    /// A number of any size.
    Number,
    /// A string.
    String,
    /// An array.
    Array,
    /// An object.
    Object,
}

impl<'a> Json<'a> {
    /// `None` if `bytes` are not JSON.
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        serde_json::from_slice::<&RawValue>(bytes).ok().map(|raw| Self(raw.get()))
    }

    /// Its text, as it was written.
    pub fn text(self) -> &'a str {
        self.0
    }

    /// Its type.
    #[inline]
    pub fn kind(self) -> Kind {
        match self.0.as_bytes()[0] {
            b'n' => Kind::Null,
            b't' | b'f' => Kind::Boolean,
            b'"' => Kind::String,
            b'[' => Kind::Array,
            b'{' => Kind::Object,
            _ => Kind::Number,
        }
    }

    /// The content of a string. `None` for other types, and for a string with half a surrogate pair.
    pub fn as_str(self) -> Option<Cow<'a, str>> {
        if self.0.starts_with('"') { unquote(self.0).ok() } else { None }
    }

    /// The items of an array. Other types have none.
    pub fn items(self) -> impl Iterator<Item = Self> {
        let mut rest = self.0.strip_prefix('[').unwrap_or_default();
        iter::from_fn(move || take(&mut rest))
    }

    /// The names and values of an object. Other types have none.
    pub fn members(self) -> impl Iterator<Item = (Self, Self)> {
        let mut rest = self.0.strip_prefix('{').unwrap_or_default();
        iter::from_fn(move || Some((take(&mut rest)?, take(&mut rest)?)))
    }

    /// The value of the last member with this name, which is the one that most readers take.
    pub fn get(self, name: &str) -> Option<Self> {
        self.members().filter(|(found, _)| found.as_str().as_deref() == Some(name)).last().map(|(_, value)| value)
    }

    /// Appends its text as one line. A string of JSON holds no bare line break.
    pub fn write(self, out: &mut Vec<u8>) {
        let mut rest = self.0.as_bytes();
        while let Some(end) = memchr::memchr2(b'\n', b'\r', rest) {
            out.extend_from_slice(&rest[..end]);
            rest = rest[end..].trim_ascii_start();
        }
        out.extend_from_slice(rest);
    }
}

/// Appends `text` as a string of JSON.
pub fn write_string(text: &str, out: &mut Vec<u8>) {
    serde_json::to_writer(out, text).expect("a string can be written to memory");
}

/// Takes the next name or value from the inside of a valid array or object.
fn take<'a>(rest: &mut &'a str) -> Option<Json<'a>> {
    let start = rest.bytes().position(|byte| !byte.is_ascii_whitespace() && !matches!(byte, b',' | b':'))?;
    let bytes = &rest.as_bytes()[start..];
    let length = match bytes[0] {
        b']' | b'}' => return None,
        b'"' => string_length(bytes),
        b'[' | b'{' => container_length(bytes)?,
        _ => scalar_length(bytes),
    };
    let (value, after) = rest[start..].split_at(length);
    *rest = after;
    Some(Json(value))
}

fn container_length(bytes: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (1, 1_usize);
    while depth > 0 {
        match bytes.get(at)? {
            b'"' => at += string_length(&bytes[at..]) - 1,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
    Some(at)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn tree(json: Json<'_>) -> Value {
        match json.kind() {
            Kind::Array => json.items().map(tree).collect(),
            Kind::Object => json.members().map(|(name, value)| (name.as_str().unwrap(), tree(value))).collect(),
            _ => serde_json::from_str(json.text()).unwrap(),
        }
    }

    #[test]
    fn a_walk_and_a_line_of_any_changed_text_agree_with_serde() {
        let seed = " {\"a\\\"]\" :\r\n [1 ,-2.5e3,{},[[]],\"é\\\\\"],\t\"\\u0062\":{\"c\":null,\"c\":true}}\n";
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..20_000 {
            let mut bytes = seed.as_bytes().to_vec();
            for _ in 0..random.usize(..3) {
                bytes[random.usize(..seed.len())] = random.choice(seed.bytes()).unwrap();
            }
            let json = Json::parse(&bytes);
            let Ok(expected) = serde_json::from_slice::<Value>(&bytes) else { continue };
            let mut line = Vec::new();
            json.unwrap().write(&mut line);
            assert!(!line.contains(&b'\n'));
            assert_eq!([&tree(json.unwrap()), &tree(Json::parse(&line).unwrap())], [&expected; 2]);
        }
    }

    #[test]
    fn any_depth_is_skipped() {
        let text = format!(r#"{{"a":{}{},"b":1}}"#, "[".repeat(500_000), "]".repeat(500_000));
        assert_eq!(Json::parse(text.as_bytes()).unwrap().get("b").unwrap().text(), "1");
    }
}
