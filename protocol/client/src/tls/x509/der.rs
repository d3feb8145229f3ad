//! Reads ASN.1 in DER (X.690), and the two forms of BER that some PKCS #12 writers use: indefinite lengths, and octet
//! strings in pieces.
//!
//! ```text
//! | tag | length < 0x80 |                 | content |
//! | tag | 0x80 + n      | length: n bytes | content |
//! | tag | 0x80          |                 | elements | 0x00 0x00 |
//! ```

use std::borrow::Cow;
use std::fmt::Write;

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
const OBJECT_IDENTIFIER: u8 = 0x06;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
/// `[0]` around other elements.
pub(crate) const EXPLICIT_0: u8 = 0xa0;

/// The bit of a tag whose content is further elements.
const CONSTRUCTED: u8 = 0x20;
/// The deepest nesting of indefinite lengths, and of pieces of octet strings.
const MAX_DEPTH: usize = 24;

/// The bytes are not the expected ASN.1 structure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is damaged or truncated")]
pub struct Malformed;

/// One value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Element<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// Tag, length and content.
    pub(crate) encoded: &'a [u8],
}

impl<'a> Element<'a> {
    /// The content of an octet string, whatever its tag, with its pieces joined.
    pub(crate) fn octets(self) -> Result<Cow<'a, [u8]>, Malformed> {
        self.joined(MAX_DEPTH)
    }

    fn joined(self, depth: usize) -> Result<Cow<'a, [u8]>, Malformed> {
        if self.tag & CONSTRUCTED == 0 {
            return Ok(Cow::Borrowed(self.content));
        }
        let depth = depth.checked_sub(1).ok_or(Malformed)?;
        let (mut pieces, mut joined) = (Reader::new(self.content), Vec::new());
        while !pieces.is_empty() {
            joined.extend_from_slice(&pieces.any()?.joined(depth)?);
        }
        Ok(Cow::Owned(joined))
    }
}

/// Elements that follow each other.
#[derive(Clone, Debug)]
pub(crate) struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The next element, whatever its tag.
    pub(crate) fn any(&mut self) -> Result<Element<'a>, Malformed> {
        self.next_within(MAX_DEPTH)
    }

    /// The next element, which must have this tag.
    pub(crate) fn element(&mut self, tag: u8) -> Result<Element<'a>, Malformed> {
        self.optional(tag)?.ok_or(Malformed)
    }

    /// The next element, if it has this tag.
    pub(crate) fn optional(&mut self, tag: u8) -> Result<Option<Element<'a>>, Malformed> {
        (self.0.first() == Some(&tag)).then(|| self.any()).transpose()
    }

    /// The elements within the next one.
    pub(crate) fn nested(&mut self, tag: u8) -> Result<Reader<'a>, Malformed> {
        Ok(Reader(self.element(tag)?.content))
    }

    pub(crate) fn octets(&mut self) -> Result<Cow<'a, [u8]>, Malformed> {
        let element = self.any()?;
        if element.tag & !CONSTRUCTED == OCTET_STRING { element.octets() } else { Err(Malformed) }
    }

    /// A bit string of whole bytes.
    pub(crate) fn bits(&mut self) -> Result<&'a [u8], Malformed> {
        self.element(BIT_STRING)?.content.strip_prefix(&[0]).ok_or(Malformed)
    }

    /// An integer that is not negative.
    pub(crate) fn number(&mut self) -> Result<u32, Malformed> {
        match self.element(INTEGER)?.content {
            [] | [0x80..=0xff, ..] => Err(Malformed),
            digits => big_endian(digits),
        }
    }

    /// An object identifier, with dots between its numbers.
    pub(crate) fn identifier(&mut self) -> Result<String, Malformed> {
        let content = self.element(OBJECT_IDENTIFIER)?.content;
        if content.last().is_none_or(|last| last & 0x80 != 0) {
            return Err(Malformed);
        }
        let mut text = String::new();
        for digits in content.split_inclusive(|byte| byte & 0x80 == 0) {
            // A number that begins with a zero would be a second form of the same identifier.
            if digits[0] == 0x80 {
                return Err(Malformed);
            }
            let add = |number: u128, byte: &u8| Some(number.checked_mul(128)? | u128::from(byte & 0x7f));
            let number = digits.iter().try_fold(0, add).ok_or(Malformed)?;
            // The first two numbers are encoded as one.
            let _ = match (text.is_empty(), (number / 40).min(2)) {
                (true, first) => write!(text, "{first}.{}", number - 40 * first),
                (false, _) => write!(text, ".{number}"),
            };
        }
        Ok(text)
    }

    fn next_within(&mut self, depth: usize) -> Result<Element<'a>, Malformed> {
        let [tag, first, rest @ ..] = self.0 else { return Err(Malformed) };
        // The structures that are read here have no tag of several bytes.
        if tag & 0x1f == 0x1f {
            return Err(Malformed);
        }
        let (content, rest) = match *first {
            length @ 0..0x80 => rest.split_at_checked(usize::from(length)).ok_or(Malformed)?,
            0x80 if tag & CONSTRUCTED != 0 => until_end_mark(rest, depth.checked_sub(1).ok_or(Malformed)?)?,
            0x80 => return Err(Malformed),
            long => {
                let (digits, rest) = rest.split_at_checked(usize::from(long & 0x7f)).ok_or(Malformed)?;
                rest.split_at_checked(big_endian(digits)? as usize).ok_or(Malformed)?
            }
        };
        let element = Element { tag: *tag, content, encoded: &self.0[..self.0.len() - rest.len()] };
        self.0 = rest;
        Ok(element)
    }
}

/// Splits `bytes` into the elements before the end mark of an indefinite length, and the bytes after the mark.
fn until_end_mark(bytes: &[u8], depth: usize) -> Result<(&[u8], &[u8]), Malformed> {
    let mut inner = Reader(bytes);
    loop {
        if let Some(rest) = inner.0.strip_prefix(&[0, 0]) {
            return Ok((&bytes[..bytes.len() - inner.0.len()], rest));
        }
        inner.next_within(depth)?;
    }
}

fn big_endian(digits: &[u8]) -> Result<u32, Malformed> {
    digits.iter().try_fold(0_u32, |number, digit| Some(number.checked_mul(256)? | u32::from(*digit))).ok_or(Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_indefinite_length_ends_at_its_own_mark_and_pieces_are_joined() {
        let mut reader = Reader::new(b"\x30\x80\x24\x80\x04\x02\0\0\x04\x01c\0\0\0\0\x02\x02\x01\x00");
        assert_eq!(reader.nested(SEQUENCE).unwrap().octets().unwrap(), &b"\0\0c"[..]);
        assert_eq!(reader.number(), Ok(256));
        assert!(reader.is_empty());
    }

    #[test]
    fn nesting_and_lengths_are_bounded() {
        let deep = [b"\x30\x80".repeat(100_000), vec![0; 200_000]].concat();
        for bytes in [&deep[..], b"\x30\x84\xff\xff\xff\xff", b"\x30\x89\x01\0\0\0\0\0\0\0\0", b"\x04\x80\0\0", b"\x30"]
        {
            assert!(Reader::new(bytes).any().is_err());
        }
    }

    #[test]
    fn an_identifier_is_written_with_dots() {
        let identifier = |bytes: &[u8]| Reader::new(bytes).identifier();
        assert_eq!(identifier(b"\x06\x06\x2a\x86\x48\x86\xf7\x0d").unwrap(), "1.2.840.113549");
        assert_eq!(identifier(b"\x06\x03\x88\x37\x03").unwrap(), "2.999.3");
        assert_eq!(identifier(b"\x06\x02\x2a\x86"), Err(Malformed));
    }
}
