//! Looks for a text as it is stored, in every spelling that a string of JSON gives it, and as the console shows it.
//!
//! Encoders differ: Python escapes all beyond ASCII, PHP also `/`, and Go, Gson and .NET the characters of HTML. So escapes
//! are undone, but only in bytes that have the longest part of the text which none of them escapes. The console lays JSON
//! out, so blanks do not count in a text that looks like a piece of JSON.

use std::cmp::Ordering;

use memchr::memchr;
use memchr::memmem::Finder;
use weir_admin::records::decoder::{self, Decoder};
use weir_admin::records::hex;

use super::meaning::Meaning;
use crate::filter::like;
use crate::filter::order::Bound;

/// The printable characters of ASCII that some encoder escapes.
const ESCAPED: &str = "\"\\/<>&'=+`";

/// The treatment of upper and lower case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    Exact,
    IgnoredInAscii,
    Ignored,
}

pub(super) struct Text {
    case: Case,
    whole: Finder<'static>,
    /// Its longest part with one spelling; `None` if that is the whole.
    plain_part: Option<Finder<'static>>,
    /// The text without blanks, if it looks like a piece of JSON.
    compact: Option<Finder<'static>>,
    /// The bytes that it stands for, if it is written in hex.
    bytes: Option<Finder<'static>>,
    /// Whether it may be a part of an integer or of a UUID.
    is_digits: bool,
    /// The number, time or text that it spells, if it may be in a [`Meaning`].
    spelt: Option<Bound>,
}

impl Text {
    pub(super) fn exact(text: &str) -> Self {
        Self::new(text, Case::Exact)
    }

    pub(super) fn in_any_case(text: &str) -> Self {
        let case = if text.is_ascii() { Case::IgnoredInAscii } else { Case::Ignored };
        let may_be_meant = Meaning::may_contain(text.as_bytes()) && text.contains(|it: char| it.is_ascii_digit());
        let spelt = Some(Bound::of(text)).filter(|it| may_be_meant || matches!(it, Bound::Time { .. }));
        Self { spelt, ..Self::new(&like::folded(text), case) }
    }

    fn new(text: &str, case: Case) -> Self {
        let finder = |bytes: &[u8]| Finder::new(bytes).into_owned();
        let is_json = text.contains("\":") || text.contains("\",") || text.starts_with(['{', '[']);
        let varies = |it: char| !matches!(it, ' '..='~') || ESCAPED.contains(it) || is_json && " :,{}[]".contains(it);
        let plain_part = text.split(varies).max_by_key(|part| part.len()).filter(|part| *part != text);
        let is_hex = text.starts_with("0x") || text.contains(' ');
        Self {
            case,
            whole: finder(text.as_bytes()),
            plain_part: plain_part.map(|part| finder(part.as_bytes())),
            compact: is_json.then(|| finder(&without_blanks(text.as_bytes()))),
            bytes: hex::literal(text).filter(|_| is_hex).map(|bytes| finder(&bytes)),
            is_digits: text.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-'),
            spelt: None,
        }
    }

    /// `scratch` is memory for reuse.
    pub(super) fn is_in(&self, bytes: &[u8], scratch: &mut Vec<u8>) -> bool {
        let folded = self.folded(bytes, scratch);
        if self.whole.find(folded).is_some() {
            return true;
        }
        let Some(plain_part) = &self.plain_part else { return false };
        let has_escapes = memchr(b'\\', bytes).is_some();
        if !has_escapes && self.compact.is_none() || plain_part.find(folded).is_none() {
            return false;
        }
        let has = |folded: &[u8]| {
            self.whole.find(folded).is_some()
                || self.compact.as_ref().is_some_and(|compact| compact.find(&without_blanks(folded)).is_some())
        };
        has(folded) || has_escapes && has(self.folded(&unescaped(bytes), scratch))
    }

    /// Whether a part of `records` that is not decoded may have it. False only if one pass over all of them tells.
    pub(super) fn may_be_in(&self, records: &[u8], scratch: &mut Vec<u8>) -> bool {
        let needs_parts = self.is_digits || self.needs_meanings() || self.bytes.is_some() || self.case == Case::Ignored;
        needs_parts || self.plain_part.as_ref().unwrap_or(&self.whole).find(self.folded(records, scratch)).is_some()
    }

    /// Whether it is in the hex, the integer or the UUID that the console shows for binary `bytes`.
    pub(super) fn is_in_digits_of(&self, bytes: &[u8], decoder: Decoder) -> bool {
        let is_in_hex = self.bytes.as_ref().is_some_and(|it| it.find(bytes).is_some());
        is_in_hex && (decoder == Decoder::Hex || decoder::is_binary(bytes))
            || self.is_digits && decoder::guess(bytes).is_some_and(|(_, it)| self.whole.find(it.as_bytes()).is_some())
    }

    /// Whether it may be in a decimal, a date or a time.
    pub(super) fn needs_meanings(&self) -> bool {
        self.spelt.is_some()
    }

    /// Whether it is a part of a decimal, a date or a time, or is that time in another zone.
    pub(super) fn is_in_meaning(&self, meaning: &Meaning, scratch: &mut Vec<u8>) -> bool {
        match (meaning, &self.spelt) {
            (Meaning::Decimal(number), _) => self.is_in(number.as_bytes(), scratch),
            // A number such as 12 is in most times.
            (_, None | Some(Bound::Number { .. })) => false,
            (Meaning::Timestamp(ns), Some(time)) if time.side_of_time(*ns) == Some(Ordering::Equal) => true,
            _ => meaning.spellings().iter().any(|it| self.is_in(it.as_bytes(), scratch)),
        }
    }

    fn folded<'a>(&self, bytes: &'a [u8], scratch: &'a mut Vec<u8>) -> &'a [u8] {
        scratch.clear();
        match self.case {
            Case::Exact => return bytes,
            Case::Ignored if !bytes.is_ascii() => scratch.extend(like::folded(&String::from_utf8_lossy(bytes)).bytes()),
            Case::Ignored | Case::IgnoredInAscii => scratch.extend(bytes.iter().map(u8::to_ascii_lowercase)),
        }
        scratch
    }
}

fn without_blanks(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect()
}

/// A backslash that begins no escape stays.
pub(super) fn unescaped(mut bytes: &[u8]) -> Vec<u8> {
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
