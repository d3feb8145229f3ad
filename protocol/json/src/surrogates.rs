//! Replaces the escapes of lone surrogates in JSON by U+FFFD.
//!
//! JavaScript and Java write such an escape for a string that was truncated inside an emoji. RFC 8259 allows it, but UTF-8
//! cannot hold it. So `serde_json` rejects it in a string that it reads, and DuckDB fails a whole query on it.

use std::borrow::Cow;

use memchr::memchr;

const ESCAPE_BYTES: usize = 6;

/// `json` with the same length. It is borrowed if it has no lone surrogate.
#[inline]
pub fn replaced(json: &[u8]) -> Cow<'_, [u8]> {
    let mut out = Cow::Borrowed(json);
    let mut at = 0;
    while let Some(distance) = json.get(at..).and_then(|rest| memchr(b'\\', rest)) {
        at += distance;
        at += match code_unit(json, at) {
            Some(0xd800..0xdc00) if matches!(code_unit(json, at + ESCAPE_BYTES), Some(0xdc00..0xe000)) => {
                2 * ESCAPE_BYTES
            }
            Some(0xd800..0xe000) => {
                out.to_mut()[at..at + ESCAPE_BYTES].copy_from_slice(br"\ufffd");
                ESCAPE_BYTES
            }
            _ => 2,
        };
    }
    out
}

fn code_unit(json: &[u8], at: usize) -> Option<u32> {
    let digits = json.get(at..at + ESCAPE_BYTES)?.strip_prefix(br"\u")?;
    digits.iter().try_fold(0, |unit, digit| Some(unit * 16 + char::from(*digit).to_digit(16)?))
}
