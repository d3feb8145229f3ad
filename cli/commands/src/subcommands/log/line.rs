//! The lines of `weir log dump`: a kind and named fields, as `kind name=value ...` or as one JSON object.
//!
//! Lines are written as they are made, so a dump of any size takes no memory. In text, a line never holds a control
//! character, whatever the records hold. In JSON, keys and values look as in `weir consume`.

use std::io::{self, Write};
use std::path::Path;

use serde_json::{Value, json};
use weir_admin::text::{base64, timestamp};

use super::shown;
use crate::output::Format;
use crate::terminal;

/// The first millisecond of the year 10000. Later times are printed as numbers.
const END_OF_CALENDAR_MS: i64 = 253_402_300_800_000;

/// Writes lines.
pub(super) struct Lines<W> {
    out: W,
    format: Format,
    /// The file that the lines are about: its heading in text, and its path as a JSON string otherwise.
    file: String,
    /// Whether the heading of the file is still to be written.
    owes_heading: bool,
}

impl<W: Write> Lines<W> {
    pub(super) fn new(out: W, format: Format) -> Self {
        Self { out, format, file: String::new(), owes_heading: false }
    }

    /// Names the file of the next lines. A file without lines gets no heading.
    pub(super) fn set_file(&mut self, path: &Path) {
        self.owes_heading = true;
        self.file = match self.format {
            Format::Table => terminal::heading(&shown(path)),
            Format::Json => json!(path.to_string_lossy()).to_string(),
        };
    }

    /// Begins a line, which [`Self::end`] ends.
    pub(super) fn begin(&mut self, kind: &str) -> io::Result<&mut Self> {
        match self.format {
            Format::Json => write!(self.out, r#"{{"kind":"{kind}","file":{}"#, self.file)?,
            Format::Table if std::mem::take(&mut self.owes_heading) => write!(self.out, "{}\n{kind}", self.file)?,
            Format::Table => write!(self.out, "{kind}")?,
        }
        Ok(self)
    }

    /// Adds a field. Text leaves out a null, and the quotes around a single word.
    pub(super) fn field(&mut self, name: &str, value: impl Into<Value>) -> io::Result<&mut Self> {
        let is_word = |text: &str| {
            !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-:".contains(&byte))
        };
        match (self.format, value.into()) {
            (Format::Json, value) => write!(self.out, r#","{name}":{value}"#)?,
            (Format::Table, Value::Null) => {}
            (Format::Table, Value::String(word)) if is_word(&word) => write!(self.out, " {name}={word}")?,
            (Format::Table, value) => write!(self.out, " {name}={}", terminal::escaped(&value.to_string(), &[]))?,
        }
        Ok(self)
    }

    /// Adds a field that text shows only if it is true.
    pub(super) fn flag(&mut self, name: &str, is_set: bool) -> io::Result<&mut Self> {
        if is_set || self.format == Format::Json { self.field(name, is_set) } else { Ok(self) }
    }

    /// Adds a time: in UTC in text, and in milliseconds since 1970 in JSON. -1 stands for none.
    pub(super) fn time(&mut self, name: &str, time_ms: i64) -> io::Result<&mut Self> {
        match time_ms {
            -1 => self.field(name, Value::Null),
            0..END_OF_CALENDAR_MS if self.format == Format::Table => self.field(name, timestamp::format(time_ms)),
            _ => self.field(name, time_ms),
        }
    }

    /// Adds a key or a value.
    pub(super) fn bytes(&mut self, name: &str, bytes: Option<&[u8]>) -> io::Result<&mut Self> {
        if self.format == Format::Json {
            return self.field(name, json_of(bytes));
        }
        write!(self.out, " {name}=")?;
        write_quoted(&mut self.out, bytes)?;
        Ok(self)
    }

    /// Adds the headers of a record.
    pub(super) fn headers<'a>(
        &mut self,
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> io::Result<&mut Self> {
        if self.format == Format::Json {
            write!(self.out, r#","headers":["#)?;
            for (index, (name, value)) in headers.enumerate() {
                let header = json!({ "key": String::from_utf8_lossy(name), "value": json_of(value) });
                write!(self.out, "{}{header}", if index == 0 { "" } else { "," })?;
            }
            write!(self.out, "]")?;
            return Ok(self);
        }
        for (index, (name, value)) in headers.enumerate() {
            write!(self.out, "{}", if index == 0 { " headers=" } else { "," })?;
            write_quoted(&mut self.out, Some(name))?;
            write!(self.out, ":")?;
            write_quoted(&mut self.out, value)?;
        }
        Ok(self)
    }

    pub(super) fn end(&mut self) -> io::Result<()> {
        self.out.write_all(if self.format == Format::Json { b"}\n" } else { b"\n" })
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// A string if the bytes are UTF-8, and otherwise `{"base64": "..."}`.
fn json_of(bytes: Option<&[u8]>) -> Value {
    let Some(bytes) = bytes else { return Value::Null };
    std::str::from_utf8(bytes).map_or_else(|_| json!({ "base64": base64::encode(bytes) }), Value::from)
}

/// Writes `null`, or the bytes in single quotes, which leave a value that is JSON readable.
fn write_quoted(out: &mut impl Write, bytes: Option<&[u8]>) -> io::Result<()> {
    let Some(bytes) = bytes else { return write!(out, "null") };
    write!(out, "'")?;
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '\'' | '\\' | '\n' | '\r' | '\t' => write!(out, "{}", letter.escape_default())?,
                _ if letter.is_ascii_control() => write!(out, "\\x{:02x}", u32::from(letter))?,
                _ if letter.is_control() => write!(out, "{}", letter.escape_unicode())?,
                _ => out.write_all(letter.encode_utf8(&mut [0; 4]).as_bytes())?,
            }
        }
        chunk.invalid().iter().try_for_each(|byte| write!(out, "\\x{byte:02x}"))?;
    }
    write!(out, "'")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(format: Format) -> io::Result<String> {
        let mut lines = Lines::new(Vec::new(), format);
        lines.set_file(Path::new("a\nb"));
        lines.begin("record")?.field("name", "two\u{9b} words")?.field("absent", Value::Null)?.flag("set", false)?;
        lines.time("first", 0)?.time("far", i64::MAX)?.time("none", -1)?;
        lines.bytes("key", Some(b"\xff\0"))?.bytes("value", Some("{\"größe\"}\x1b[2J\u{9b}\n'".as_bytes()))?;
        lines.headers([(&b"h"[..], None), (b"i", Some(&b"null"[..]))].into_iter())?.end()?;
        Ok(String::from_utf8(lines.out).unwrap())
    }

    #[test]
    fn text_has_no_control_characters() {
        let expected = [
            r"a\nb",
            r#"record name="two\u{9b} words" first=1970-01-01T00:00:00.000Z far=9223372036854775807 key='\xff\x00' value='{"größe"}\x1b[2J\u{9b}\n\'' headers='h':null,'i':'null'"#,
        ];
        assert_eq!(line(Format::Table).unwrap().lines().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn json_keeps_every_byte() {
        let expected = json!({
            "kind": "record", "file": "a\nb", "name": "two\u{9b} words", "absent": null, "set": false,
            "first": 0, "far": i64::MAX, "none": null,
            "key": { "base64": "/wA=" }, "value": "{\"größe\"}\x1b[2J\u{9b}\n'",
            "headers": [{ "key": "h", "value": null }, { "key": "i", "value": "null" }],
        });
        assert_eq!(serde_json::from_str::<Value>(&line(Format::Json).unwrap()).unwrap(), expected);
    }
}
