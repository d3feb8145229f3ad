//! `--format`: a record as the user lays it out, with kcat's tokens, so that its scripts carry over.

use std::io::{self, Write};
use std::str::FromStr;

use bytes::Bytes;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

/// A part of the layout.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Text(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Key,
    KeyLength,
    Value,
    ValueLength,
    /// The value's length as a big-endian i32.
    ValueLengthBytes,
    /// Milliseconds since 1970, or -1.
    Timestamp,
    Headers,
}

/// The tokens after `%`, as the error for an unknown one lists them.
const TOKENS: [(char, Piece, &str); 10] = [
    ('t', Piece::Topic, "topic"),
    ('p', Piece::Partition, "partition"),
    ('o', Piece::Offset, "offset"),
    ('k', Piece::Key, "key"),
    ('K', Piece::KeyLength, "length of the key, -1 for none"),
    ('s', Piece::Value, "value"),
    ('S', Piece::ValueLength, "length of the value, -1 for none"),
    ('R', Piece::ValueLengthBytes, "the same as 4 bytes"),
    ('T', Piece::Timestamp, "timestamp in milliseconds"),
    ('h', Piece::Headers, "headers"),
];

/// How a record is laid out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RecordFormat(Vec<Piece>);

impl FromStr for RecordFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut pieces = Vec::new();
        let mut literal = Vec::new();
        let mut rest = text.chars();
        while let Some(letter) = rest.next() {
            match letter {
                '%' => match rest.next() {
                    Some('%') => literal.push(b'%'),
                    token => {
                        let found = TOKENS.into_iter().find(|(name, ..)| Some(*name) == token);
                        let (_, piece, _) = found.ok_or_else(|| unknown(token))?;
                        if !literal.is_empty() {
                            pieces.push(Piece::Text(std::mem::take(&mut literal)));
                        }
                        pieces.push(piece);
                    }
                },
                '\\' => unescape(&mut rest, &mut literal),
                letter => literal.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
            }
        }
        if !literal.is_empty() {
            pieces.push(Piece::Text(literal));
        }
        Ok(Self(pieces))
    }
}

fn unknown(token: Option<char>) -> String {
    let token = token.map_or_else(|| "a single %".to_owned(), |token| format!("%{token}"));
    let known: Vec<_> = TOKENS.iter().map(|(name, _, meaning)| format!("%{name} {meaning}")).collect();
    format!("{token} is not a token; there are {}, %% for a percent sign, and \\n \\r \\t \\xHH", known.join(", "))
}

/// Adds the byte that follows a backslash: `\n`, `\r`, `\t`, `\xHH`, a number as C writes it (`\0`), or the character itself.
fn unescape(rest: &mut std::str::Chars<'_>, literal: &mut Vec<u8>) {
    let escaped = rest.clone().next();
    let (radix, most_digits) = match escaped {
        Some('x') => {
            rest.next();
            (16, 2)
        }
        Some('0') => (8, 4),
        Some('1'..='9') => (10, 3),
        _ => {
            let letter = match rest.next() {
                Some('n') => '\n',
                Some('r') => '\r',
                Some('t') => '\t',
                letter => letter.unwrap_or('\\'),
            };
            return literal.extend(letter.encode_utf8(&mut [0; 4]).bytes());
        }
    };
    let digits = rest.as_str().chars().take(most_digits).take_while(|letter| letter.is_digit(radix)).count();
    let (number, left) = rest.as_str().split_at(digits);
    *rest = left.chars();
    // As in C, a number beyond a byte keeps its last eight bits.
    literal.push(u32::from_str_radix(number, radix).unwrap_or(0) as u8);
}

impl RecordFormat {
    pub(super) fn write(&self, out: &mut impl Write, partition: &TopicPartition, record: &Record) -> io::Result<()> {
        for piece in &self.0 {
            match piece {
                Piece::Text(text) => out.write_all(text)?,
                Piece::Topic => out.write_all(partition.topic.as_bytes())?,
                Piece::Partition => write!(out, "{}", partition.partition)?,
                Piece::Offset => write!(out, "{}", record.offset)?,
                Piece::Key => out.write_all(record.key.as_deref().unwrap_or_default())?,
                Piece::KeyLength => write!(out, "{}", length(record.key.as_ref()))?,
                Piece::Value => out.write_all(record.value.as_deref().unwrap_or_default())?,
                Piece::ValueLength => write!(out, "{}", length(record.value.as_ref()))?,
                Piece::ValueLengthBytes => out.write_all(&length(record.value.as_ref()).to_be_bytes())?,
                Piece::Timestamp => write!(out, "{}", record.timestamp)?,
                Piece::Headers => super::printer::write_headers(out, &record.headers, b"NULL")?,
            }
        }
        Ok(())
    }
}

/// Kafka's own limit on a record keeps the length within an i32.
fn length(bytes: Option<&Bytes>) -> i32 {
    bytes.map_or(-1, |bytes| i32::try_from(bytes.len()).unwrap_or(i32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(format: &str, value: Option<&'static [u8]>) -> Vec<u8> {
        let bytes = Bytes::from_static;
        let headers = vec![(bytes(b"a"), Some(bytes(b"1"))), (bytes(b"b"), None)];
        let record = Record { offset: 7, timestamp: 1000, key: Some(bytes(b"key")), value: value.map(bytes), headers };
        let mut out = Vec::new();
        format.parse::<RecordFormat>().unwrap().write(&mut out, &TopicPartition::new("t", 2), &record).unwrap();
        out
    }

    #[track_caller]
    fn check(format: &str, expected: &[u8]) {
        assert_eq!(written(format, Some(b"value")), expected, "{format}");
    }

    #[test]
    fn the_example_of_kcats_help_gives_the_same_line() {
        check(r"Topic %t [%p] at offset %o: key %k: %s\n", b"Topic t [2] at offset 7: key key: value\n");
    }

    #[test]
    fn every_token_and_escape_is_written() {
        check("%K,%S,%T,%h,%%", b"3,5,1000,a=1,b=NULL,%");
        check("%R", &[0, 0, 0, 5]);
        check(r"\t\r\\\x41\x0a9\0|\0101\é", "\t\r\\A\n9\0|Aé".as_bytes());
        check("é\\", "é\\".as_bytes());
    }

    #[test]
    fn a_null_value_is_nothing_and_has_no_length() {
        assert_eq!(written("<%s>%S", None), b"<>-1");
    }

    #[test]
    fn an_unknown_token_is_refused_with_the_known_ones() {
        for format in ["%v", "100%"] {
            let error = format.parse::<RecordFormat>().unwrap_err();
            assert!(error.contains("%t topic") && error.contains("%%"), "{error}");
        }
    }
}
