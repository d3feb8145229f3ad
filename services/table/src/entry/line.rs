//! A masked record, or a part of it, as one line of JSON.
//!
//! A part that has a schema or is JSON stands as it is. Other text is a string, and other bytes are `{"base64": "..."}`.
//! A key counts as JSON only if it is an object or an array, so that the keys `17` and `a7` have one type.
//! A format that the user has named decides instead. After an error, the output is as it was.

use std::io::Write;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use weir_json::{Json, write_string};

use super::masked::Masked;
use super::{BadRecord, Entry, Part, PartFormat};
use crate::mask::Mask;

impl Entry {
    /// Appends a masked part.
    pub fn write_json(&self, part: Part, mask: &Mask, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        match self.masked(part, mask)? {
            Masked::Kept => return self.write_unmasked(part, out),
            Masked::Null => write_bytes(None, out),
            Masked::Hash(digits) => write_bytes(Some(&digits), out),
            Masked::Json(json) => out.extend_from_slice(&json),
        }
        Ok(())
    }

    fn write_unmasked(&self, part: Part, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        let start = out.len();
        if let Some(framing) = self.framing(part) {
            return self.decode(part, framing, out).inspect_err(|_| out.truncate(start));
        }
        let text = self.unmasked_text(part)?.unwrap_or_default();
        let may_be_json = match self.format(part) {
            PartFormat::Auto => part == Part::Value || matches!(text.first(), Some(b'{' | b'[')),
            format => format.is_json(),
        };
        match may_be_json.then(|| Json::parse(&text)).flatten() {
            Some(json) => json.write(out),
            None if self.format(part) == PartFormat::Bytes => write_base64(&text, out),
            None => write_bytes(Some(&text), out),
        }
        Ok(())
    }

    /// Appends the masked headers, as an array of objects with `key` and `value`.
    pub fn write_headers(&self, mask: &Mask, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        let headers = self.headers(mask)?;
        out.push(b'[');
        for (index, (name, value)) in headers.iter().enumerate() {
            out.extend_from_slice(if index == 0 { br#"{"key":"# } else { br#",{"key":"# });
            write_string(&String::from_utf8_lossy(name), out);
            out.extend_from_slice(br#","value":"#);
            write_bytes(value.as_deref(), out);
            out.push(b'}');
        }
        out.push(b']');
        Ok(())
    }

    /// Appends an object with `topic`, `partition`, `offset`, `timestamp`, `key`, `value` and `headers`.
    pub fn write_record(&self, topic: &str, partition: i32, mask: &Mask, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        let (start, offset, timestamp) = (out.len(), self.record.offset, self.record.timestamp);
        out.extend_from_slice(br#"{"topic":"#);
        write_string(topic, out);
        write!(out, r#","partition":{partition},"offset":{offset},"timestamp":{timestamp}"#)
            .expect("numbers can be written to memory");
        self.write_content(mask, out).inspect_err(|_| out.truncate(start))?;
        out.push(b'}');
        Ok(())
    }

    fn write_content(&self, mask: &Mask, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        out.extend_from_slice(br#","key":"#);
        self.write_json(Part::Key, mask, out)?;
        out.extend_from_slice(br#","value":"#);
        self.write_json(Part::Value, mask, out)?;
        out.extend_from_slice(br#","headers":"#);
        self.write_headers(mask, out)
    }
}

fn write_bytes(bytes: Option<&[u8]>, out: &mut Vec<u8>) {
    let Some(bytes) = bytes else { return out.extend_from_slice(b"null") };
    if let Ok(text) = str::from_utf8(bytes) {
        return write_string(text, out);
    }
    write_base64(bytes, out);
}

fn write_base64(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(br#"{"base64":""#);
    out.extend_from_slice(BASE64_STANDARD.encode(bytes).as_bytes());
    out.extend_from_slice(br#""}"#);
}
