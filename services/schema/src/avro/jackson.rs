//! JSON as Java's Avro reads and writes it with Jackson: comments are allowed, and doubles and escapes have Java's
//! spelling. The spelling matters because a schema's GUID is a hash of its text.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter, Serializer};
use weir_json::string_length;

use crate::ordered_json::Json;

pub(super) fn read(text: &str) -> serde_json::Result<Json> {
    Json::parse(text).or_else(|_| Json::parse(&without_comments(text)))
}

pub(super) fn write(value: &(impl Serialize + ?Sized)) -> String {
    let mut text = Vec::new();
    value.serialize(&mut Serializer::with_formatter(&mut text, Spelling)).expect("JSON can be written to memory");
    String::from_utf8(text).expect("JSON is UTF-8")
}

/// Puts blanks in place of comments, so that errors keep their line and column.
fn without_comments(mut rest: &str) -> String {
    let mut text = String::with_capacity(rest.len());
    while let Some(start) = rest.find(['"', '/']) {
        text.push_str(&rest[..start]);
        rest = &rest[start..];
        let length = match rest.as_bytes() {
            [b'"', ..] => Some(string_length(rest.as_bytes())),
            [b'/', b'/', ..] => rest.find(['\n', '\r']).or(Some(rest.len())),
            [b'/', b'*', ..] => rest[2..].find("*/").map(|inner| inner + 4),
            _ => None,
        };
        let Some((token, after)) = length.map(|length| rest.split_at(length)) else { break };
        if token.starts_with('"') {
            text.push_str(token);
        } else {
            text.extend(token.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        }
        rest = after;
    }
    text + rest
}

struct Spelling;

impl Formatter for Spelling {
    /// Java's `Double.toString`.
    fn write_f64<W: Write + ?Sized>(&mut self, out: &mut W, value: f64) -> io::Result<()> {
        if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
            return write!(out, "{value:?}");
        }
        let shortest = format!("{value:E}");
        if shortest.contains('.') { out.write_all(shortest.as_bytes()) } else { write!(out, "{value:.1E}") }
    }

    fn write_char_escape<W: Write + ?Sized>(&mut self, out: &mut W, escape: CharEscape) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(out, "\\u{byte:04X}"),
            other => CompactFormatter.write_char_escape(out, other),
        }
    }
}
