//! The tokens of JSON (RFC 8259), checked in the one pass that reads them.
//!
//! A visitor of `serde_json` would get a long integer already rounded, and [`weir_json::Json`] reads a text once for each level.

use serde::de::IgnoredAny;

use crate::entry::BadRecord;

pub(super) struct Scanner<'a> {
    text: &'a str,
    at: usize,
    /// The content of the latest string with an escape.
    unescaped: &'a mut String,
}

/// A valid number.
#[derive(Clone, Copy)]
pub(super) struct Number<'a> {
    pub(super) text: &'a str,
    /// Whether it has neither a point nor an exponent.
    pub(super) is_integer: bool,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(json: &'a [u8], unescaped: &'a mut String) -> Result<Self, BadRecord> {
        let text = str::from_utf8(json).map_err(|error| invalid(error.valid_up_to()))?;
        Ok(Self { text, at: 0, unescaped })
    }

    #[inline]
    pub(super) fn position(&self) -> usize {
        self.at
    }

    pub(super) fn go_back(&mut self, position: usize) {
        self.at = position;
    }

    /// Skips space, and returns the first byte of the next token; 0 at the end.
    #[inline]
    pub(super) fn peek(&mut self) -> u8 {
        while matches!(self.byte(), b' ' | b'\t' | b'\n' | b'\r') {
            self.at += 1;
        }
        self.byte()
    }

    /// Takes the next token, if it is `token`.
    #[inline]
    pub(super) fn take(&mut self, token: &str) -> bool {
        self.peek();
        let is_next = self.text.as_bytes()[self.at..].starts_with(token.as_bytes());
        self.at += if is_next { token.len() } else { 0 };
        is_next
    }

    #[inline]
    pub(super) fn expect(&mut self, token: &str) -> Result<(), BadRecord> {
        if self.take(token) { Ok(()) } else { Err(invalid(self.at)) }
    }

    /// Takes the next value, if it is `[]` or `{}`.
    pub(super) fn take_empty(&mut self) -> Option<&'static str> {
        let start = self.at;
        let empty = if self.peek() == b'[' { "[]" } else { "{}" };
        let is_empty = self.take(&empty[..1]) && self.take(&empty[1..]);
        self.at = if is_empty { self.at } else { start };
        is_empty.then_some(empty)
    }

    /// Checks that only space is left.
    pub(super) fn finish(mut self) -> Result<(), BadRecord> {
        self.peek();
        if self.at == self.text.len() { Ok(()) } else { Err(invalid(self.at)) }
    }

    /// Takes any value, and returns its text.
    pub(super) fn any(&mut self) -> Result<&'a str, BadRecord> {
        self.peek();
        let rest = &self.text[self.at..];
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
        values.next().and_then(Result::ok).ok_or_else(|| invalid(self.at))?;
        self.at += values.byte_offset();
        Ok(&rest[..values.byte_offset()])
    }

    #[inline]
    pub(super) fn number(&mut self) -> Result<Number<'a>, BadRecord> {
        self.peek();
        let start = self.at;
        self.skip(b"-");
        if !self.skip(b"0") {
            self.digits()?;
        }
        let integer_end = self.at;
        if self.skip(b".") {
            self.digits()?;
        }
        if self.skip(b"eE") {
            self.skip(b"+-");
            self.digits()?;
        }
        Ok(Number { text: &self.text[start..self.at], is_integer: self.at == integer_end })
    }

    /// Takes a string, and returns its content.
    #[inline(always)]
    pub(super) fn string(&mut self) -> Result<&str, BadRecord> {
        self.expect("\"")?;
        let plain = self.plain();
        if self.skip(b"\"") { Ok(plain) } else { self.escaped_string(plain) }
    }

    #[cold]
    fn escaped_string(&mut self, start: &str) -> Result<&str, BadRecord> {
        start.clone_into(self.unescaped);
        while !self.skip(b"\"") {
            let letter = self.escape().ok_or_else(|| invalid(self.at))?;
            let plain = self.plain();
            self.unescaped.push(letter);
            self.unescaped.push_str(plain);
        }
        Ok(self.unescaped)
    }

    /// Takes all up to a quote, a backslash or a control character.
    #[inline(always)]
    fn plain(&mut self) -> &'a str {
        let rest = &self.text[self.at..];
        let length = plain_length(rest.as_bytes());
        self.at += length;
        &rest[..length]
    }

    fn escape(&mut self) -> Option<char> {
        let letter = match self.text.as_bytes()[self.at..].strip_prefix(b"\\")?.first()? {
            byte @ (b'"' | b'\\' | b'/') => char::from(*byte),
            b'b' => '\x08',
            b'f' => '\x0c',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            _ => return char::decode_utf16(std::iter::from_fn(|| self.code_unit())).next()?.ok(),
        };
        self.at += 2;
        Some(letter)
    }

    fn code_unit(&mut self) -> Option<u16> {
        let digits = self.text[self.at..].strip_prefix("\\u")?.get(..4).filter(|digits| !digits.starts_with('+'))?;
        u16::from_str_radix(digits, 16).ok().inspect(|_| self.at += 6)
    }

    #[inline]
    fn digits(&mut self) -> Result<(), BadRecord> {
        let count = self.text.as_bytes()[self.at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        self.at += count;
        if count > 0 { Ok(()) } else { Err(invalid(self.at)) }
    }

    /// Takes the next byte, if it is one of `choices`.
    #[inline]
    fn skip(&mut self, choices: &[u8]) -> bool {
        if !choices.contains(&self.byte()) {
            return false;
        }
        self.at += 1;
        true
    }

    #[inline]
    fn byte(&self) -> u8 {
        self.text.as_bytes().get(self.at).copied().unwrap_or(0)
    }
}

/// The number of bytes before the first special one. Eight are tested at once, as in "Hacker's Delight", section 6-1.
#[inline]
fn plain_length(text: &[u8]) -> usize {
    let each = |byte| u64::from_le_bytes([byte; 8]);
    // Marks the first byte below `limit` by its high bit. A borrow may also mark later bytes.
    let below = |word: u64, limit| word.wrapping_sub(each(limit)) & !word & each(0x80);
    let (words, tail) = text.as_chunks::<8>();
    for (index, word) in words.iter().map(|word| u64::from_le_bytes(*word)).enumerate() {
        let marks = below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1) | below(word, b' ');
        if marks != 0 {
            return 8 * index + marks.trailing_zeros() as usize / 8;
        }
    }
    8 * words.len() + tail.iter().take_while(|byte| !is_special(**byte)).count()
}

fn is_special(byte: u8) -> bool {
    matches!(byte, b'"' | b'\\' | ..b' ')
}

#[cold]
fn invalid(at: usize) -> BadRecord {
    BadRecord(format!("the value is not valid JSON (at byte {at})"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_ends_at_its_first_special_byte() {
        for (filler, byte) in (0..=u8::MAX).flat_map(|filler| (0..=u8::MAX).map(move |byte| (filler, byte))) {
            for place in [0, 3, 7, 8, 17] {
                let mut text = [filler; 19];
                text[place] = byte;
                assert_eq!(plain_length(&text), text.into_iter().position(is_special).unwrap_or(text.len()));
            }
        }
    }
}
