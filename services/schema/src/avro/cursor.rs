//! Reads the parts of Avro's binary encoding from a payload or a container file.
//!
//! A null or a record takes no byte of its own, so a few bytes can stand for any number of values. The cursor counts fields
//! and items against an allowance, which keeps the work within a multiple of the payload's size.

use super::fault::{Fault, Problem};
use crate::utf8;

/// The fields and items that any payload may have.
pub(super) const FREE_VALUES: u64 = 1024;
/// The fields and items that each byte adds to those.
pub(super) const MAX_VALUES_PER_BYTE: u64 = 32;

const NOT_UTF8: Problem<'static> = Problem::Malformed("UTF-8 string");

/// The bytes that have not been read yet.
pub struct Cursor<'a> {
    rest: &'a [u8],
    values_left: u64,
    checks_block_sizes: bool,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Self {
        let values_left = FREE_VALUES + MAX_VALUES_PER_BYTE * payload.len() as u64;
        Self { rest: payload, values_left, checks_block_sizes: true }
    }

    /// Reads a part of a container file. The caller must limit the number of values. The sizes of blocks are ignored.
    pub fn of_file(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, values_left: u64::MAX, checks_block_sizes: false }
    }

    /// The number of unread bytes.
    pub fn bytes_left(&self) -> usize {
        self.rest.len()
    }

    /// Checks that the whole payload has been read.
    pub(super) fn finish(self) -> Result<(), Fault<'a>> {
        if self.rest.is_empty() { Ok(()) } else { Err(Problem::LeftOver(self.rest.len()).into()) }
    }

    /// Takes `values` from the allowance.
    #[inline]
    pub(super) fn count(&mut self, values: u64) -> Result<(), Fault<'a>> {
        self.values_left = self.values_left.checked_sub(values).ok_or(Problem::TooManyValues)?;
        Ok(())
    }

    /// Reads a fixed number of bytes.
    #[inline]
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], Fault<'a>> {
        Ok(self.rest.split_off(..length).ok_or(Problem::Truncated)?)
    }

    #[inline]
    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault<'a>> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or(Problem::Truncated)?;
        self.rest = rest;
        Ok(*bytes)
    }

    pub(super) fn boolean(&mut self) -> Result<bool, Fault<'a>> {
        match self.array()? {
            [byte @ (0 | 1)] => Ok(byte == 1),
            _ => Err(Problem::Malformed("boolean").into()),
        }
    }

    #[inline]
    pub(super) fn int(&mut self) -> Result<i64, Fault<'a>> {
        self.zigzag(i32::BITS, "int")
    }

    /// Reads a number of up to 64 bits.
    #[inline]
    pub fn long(&mut self) -> Result<i64, Fault<'a>> {
        self.zigzag(i64::BITS, "long")
    }

    /// Reads seven bits from each byte, the lowest first. The lowest bit of all is the sign.
    #[inline]
    fn zigzag(&mut self, bits: u32, what: &'static str) -> Result<i64, Fault<'a>> {
        // Most lengths, counts and indexes take one byte.
        if let [byte @ ..0x80, rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(i64::from(byte >> 1) ^ -i64::from(byte & 1));
        }
        self.long_zigzag(bits, what)
    }

    fn long_zigzag(&mut self, bits: u32, what: &'static str) -> Result<i64, Fault<'a>> {
        let (mut value, mut shift) = (0u64, 0);
        loop {
            let [byte] = self.array()?;
            if shift + 7 > bits && byte >> (bits - shift) != 0 {
                return Err(Problem::Malformed(what).into());
            }
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((value >> 1) as i64 ^ -((value & 1) as i64));
            }
            shift += 7;
        }
    }

    /// Reads a long that must not be negative.
    #[inline(always)]
    pub fn length(&mut self) -> Result<usize, Fault<'a>> {
        usize::try_from(self.long()?).map_err(|_| Problem::Malformed("length").into())
    }

    /// Reads a length, and that many bytes.
    #[inline(always)]
    pub fn bytes(&mut self) -> Result<&'a [u8], Fault<'a>> {
        let length = self.length()?;
        self.take(length)
    }

    pub(super) fn string(&mut self) -> Result<&'a str, Fault<'a>> {
        str::from_utf8(self.bytes()?).map_err(|_| NOT_UTF8.into())
    }

    /// Reads the bytes of a string. For a short string, that is several times as fast as [`Self::string`].
    #[inline(always)]
    pub(super) fn text(&mut self) -> Result<&'a [u8], Fault<'a>> {
        let bytes = self.bytes()?;
        if utf8::is_valid(bytes) { Ok(bytes) } else { Err(NOT_UTF8.into()) }
    }

    /// Reads the index of an enum's symbol or of a union's branch.
    #[inline]
    pub(super) fn index_below(&mut self, count: usize) -> Result<usize, Fault<'a>> {
        let index = usize::try_from(self.int()?).ok().filter(|index| *index < count);
        Ok(index.ok_or(Problem::Malformed("index of a symbol or a branch"))?)
    }

    /// Reads such an index, and returns the symbol or the branch.
    #[inline]
    pub(super) fn one_of<T>(&mut self, choices: &'a [T]) -> Result<&'a T, Fault<'a>> {
        Ok(&choices[self.index_below(choices.len())?])
    }

    /// Calls `item` for each item of an array or a map. Items come in blocks; a negative count is followed by the block's
    /// size, which readers trust when they skip it.
    pub fn items<E: From<Fault<'a>>>(&mut self, mut item: impl FnMut(&mut Self) -> Result<(), E>) -> Result<(), E> {
        loop {
            let count = self.long()?;
            if count == 0 {
                return Ok(());
            }
            self.count(count.unsigned_abs())?;
            let size = if count < 0 { Some(self.length()?) } else { None };
            let before = self.rest.len();
            for _ in 0..count.unsigned_abs() {
                item(self)?;
            }
            if size.is_some_and(|size| size != before - self.rest.len()) && self.checks_block_sizes {
                return Err(Fault::from(Problem::Malformed("size of a block")).into());
            }
        }
    }
}
