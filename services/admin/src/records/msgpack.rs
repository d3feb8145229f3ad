//! MessagePack as JSON. Binary data become hex, a timestamp RFC 3339, and a key that is no string its own text.

use super::decoder::{float, quoted, signed, unsigned};
use super::hex;
use crate::text::timestamp;

/// The deepest nesting of arrays and maps.
const MAX_DEPTH: usize = 64;
/// The type of the extension for timestamps.
const TIMESTAMP: i64 = -1;

/// `None` unless `bytes` are exactly one value.
pub(super) fn to_json(bytes: &[u8]) -> Option<String> {
    let mut reader = Reader { rest: bytes, json: String::new() };
    reader.value(0)?;
    reader.rest.is_empty().then_some(reader.json)
}

struct Reader<'a> {
    rest: &'a [u8],
    json: String,
}

impl<'a> Reader<'a> {
    fn value(&mut self, depth: usize) -> Option<()> {
        let marker = self.take(1)?[0];
        let is_map = matches!(marker, 0x80..=0x8f | 0xde | 0xdf);
        let count = match marker {
            0x80..=0x9f => usize::from(marker & 0x0f),
            0xdc..=0xdf => self.length(2 << (marker & 1))?,
            _ => {
                let scalar = self.scalar(marker)?;
                self.json += &scalar;
                return Some(());
            }
        };
        if depth >= MAX_DEPTH {
            return None;
        }
        self.json.push(if is_map { '{' } else { '[' });
        for index in 0..count {
            if index > 0 {
                self.json.push(',');
            }
            if is_map {
                self.key()?;
            }
            self.value(depth + 1)?;
        }
        self.json.push(if is_map { '}' } else { ']' });
        Some(())
    }

    fn key(&mut self) -> Option<()> {
        let marker = self.take(1)?[0];
        let key = self.scalar(marker)?;
        self.json += &if key.starts_with('"') { key } else { quoted(&key) };
        self.json.push(':');
        Some(())
    }

    /// The JSON of the value that follows `marker`. `None` for an array and a map too.
    fn scalar(&mut self, marker: u8) -> Option<String> {
        Some(match marker {
            0x00..=0x7f | 0xe0..=0xff => marker.cast_signed().to_string(),
            0xa0..=0xbf => quoted(str::from_utf8(self.take(usize::from(marker & 0x1f))?).ok()?),
            0xc0 => "null".to_owned(),
            0xc2 | 0xc3 => (marker == 0xc3).to_string(),
            0xc4..=0xc6 => quoted(&hex::pairs(self.sized(1 << (marker - 0xc4))?)),
            0xc7..=0xc9 => {
                let length = self.length(1 << (marker - 0xc7))?;
                self.extension(length)?
            }
            0xca | 0xcb => float(self.take(4 << (marker - 0xca))?)?,
            0xcc..=0xcf => unsigned(self.take(1 << (marker - 0xcc))?).to_string(),
            0xd0..=0xd3 => signed(self.take(1 << (marker - 0xd0))?).to_string(),
            0xd4..=0xd8 => self.extension(1 << (marker - 0xd4))?,
            0xd9..=0xdb => quoted(str::from_utf8(self.sized(1 << (marker - 0xd9))?).ok()?),
            _ => return None,
        })
    }

    fn extension(&mut self, length: usize) -> Option<String> {
        let kind = signed(self.take(1)?);
        let data = self.take(length)?;
        let (seconds, nanos) = match (kind, length) {
            (TIMESTAMP, 4) => (unsigned(data).cast_signed(), 0),
            // Thirty bits of nanoseconds, and 34 of seconds.
            (TIMESTAMP, 8) => ((unsigned(data) & ((1 << 34) - 1)).cast_signed(), unsigned(data) >> 34),
            (TIMESTAMP, 12) => (signed(&data[4..]), unsigned(&data[..4])),
            _ => return Some(format!(r#"{{"extension":{kind},"data":"{}"}}"#, hex::pairs(data))),
        };
        let time = timestamp::format(seconds.checked_mul(1000)?.checked_add((nanos / 1_000_000).cast_signed())?);
        let finer = format!("{:06}", nanos % 1_000_000);
        Some(format!("\"{}{}Z\"", time.trim_end_matches('Z'), finer.trim_end_matches("000")))
    }

    /// Bytes whose length precedes them, in `width` bytes.
    fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        let length = self.length(width)?;
        self.take(length)
    }

    fn length(&mut self, width: usize) -> Option<usize> {
        unsigned(self.take(width)?).try_into().ok()
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..length)
    }
}
