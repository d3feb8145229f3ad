//! Splits a JSON text that is known to be valid. It checks nothing.

use std::borrow::Cow;
use std::iter;

/// The punctuation, the strings with their quotes, and the other scalars of `json`, without the space between them.
pub fn tokens(mut json: &str) -> impl Iterator<Item = &str> {
    iter::from_fn(move || {
        json = json.trim_ascii_start();
        let bytes = json.as_bytes();
        let length = match bytes.first()? {
            b'{' | b'}' | b'[' | b']' | b',' | b':' => 1,
            b'"' => string_length(bytes),
            _ => scalar_length(bytes),
        };
        let (token, rest) = json.split_at(length);
        json = rest;
        Some(token)
    })
}

/// The content of a string token, borrowed unless it has an escape. Fails for half a surrogate pair.
#[inline]
pub fn unquote(token: &str) -> serde_json::Result<Cow<'_, str>> {
    let content = &token[1..token.len() - 1];
    if content.contains('\\') { serde_json::from_str(token).map(Cow::Owned) } else { Ok(content.into()) }
}

/// The length of the string that `text` starts with, quotes included. A string without an end takes the whole text.
pub fn string_length(text: &[u8]) -> usize {
    let mut at = 1;
    while let Some(plain) = text.get(at..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        at += plain;
        if text[at] == b'"' {
            return at + 1;
        }
        at += 2;
    }
    text.len()
}

/// The length of the number, `true`, `false` or `null` that `text` starts with.
pub(crate) fn scalar_length(text: &[u8]) -> usize {
    text.iter().position(|byte| byte.is_ascii_whitespace() || matches!(byte, b',' | b']' | b'}')).unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_keep_all_but_the_space_between_them() {
        let found = Vec::from_iter(tokens(" {\"é\\\\\" :\r\n[1.50 ,\"\\\", ]\",null]}\t"));
        assert_eq!(found, ["{", r#""é\\""#, ":", "[", "1.50", ",", r#""\", ]""#, ",", "null", "]", "}"]);
        assert_eq!(Vec::from_iter(tokens("-1e3")), ["-1e3"]);
    }

    #[test]
    fn a_string_without_an_end_takes_the_whole_text() {
        for text in ["\"", "\"a", "\"a\\", "\"\\\"", "\"\\é"] {
            assert_eq!(string_length(text.as_bytes()), text.len(), "{text}");
        }
    }
}
