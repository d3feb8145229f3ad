//! Looks for a text as it is stored, and in every spelling that a string of JSON gives it.
//!
//! Encoders differ: Python escapes all beyond ASCII, PHP also `/`, and Go, Gson and .NET the characters of HTML. So escapes
//! are undone, but only in bytes that have the longest part of the text which none of them escapes.

use memchr::memchr;
use memchr::memmem::Finder;

/// The printable characters of ASCII that some encoder escapes.
const ESCAPED: &str = "\"\\/<>&'=+`";

pub(super) struct Text<'a> {
    whole: Finder<'a>,
    /// Its longest part with one spelling; `None` if that is the whole.
    plain_part: Option<Finder<'a>>,
}

impl<'a> Text<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let parts = text.split(|it| !matches!(it, ' '..='~') || ESCAPED.contains(it));
        let plain_part = parts.max_by_key(|part| part.len()).filter(|part| *part != text);
        Self { whole: Finder::new(text), plain_part: plain_part.map(Finder::new) }
    }

    /// False only if it is in no part of `bytes`.
    pub(super) fn may_be_in(&self, bytes: &[u8]) -> bool {
        self.whole.find(bytes).is_some() || self.may_be_escaped_in(bytes)
    }

    pub(super) fn is_in(&self, bytes: &[u8]) -> bool {
        let is_in = |bytes: &[u8]| self.whole.find(bytes).is_some();
        is_in(bytes) || self.may_be_escaped_in(bytes) && is_in(&unescaped(bytes))
    }

    fn may_be_escaped_in(&self, bytes: &[u8]) -> bool {
        self.plain_part.as_ref().is_some_and(|part| memchr(b'\\', bytes).is_some() && part.find(bytes).is_some())
    }
}

/// A backslash that begins no escape stays.
fn unescaped(mut bytes: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(bytes.len());
    while let Some(at) = memchr(b'\\', bytes) {
        let (character, length) = json_escape(&bytes[at..]).unwrap_or(('\\', 1));
        plain.extend_from_slice(&bytes[..at]);
        plain.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        bytes = &bytes[at + length..];
    }
    plain.extend_from_slice(bytes);
    plain
}

/// The meaning and the length of the escape at the start of `bytes`.
pub fn json_escape(bytes: &[u8]) -> Option<(char, usize)> {
    const UNIT_BYTES: usize = r"\u0000".len();
    let character = match *bytes.get(1)? {
        same @ (b'"' | b'\\' | b'/') => same.into(),
        b'b' => '\x08',
        b'f' => '\x0c',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        _ => {
            let units = bytes.as_chunks::<UNIT_BYTES>().0.iter().map_while(|it| utf16_unit(it));
            return char::decode_utf16(units).next()?.ok().map(|it| (it, it.len_utf16() * UNIT_BYTES));
        }
    };
    Some((character, 2))
}

fn utf16_unit(escape: &[u8]) -> Option<u16> {
    let add = |unit: u16, digit: &u8| Some(unit * 16 + char::from(*digit).to_digit(16)? as u16);
    escape.strip_prefix(br"\u")?.iter().try_fold(0, add)
}
