//! A masked value without the rest of its record, as Firehose and the S3 sinks of Connect write it. Pure.
//!
//! In lines, each record is exactly one line, so a value that would take several is a bad record. Raw values follow each
//! other with only the delimiters that their producer wrote.

use weir_json::Json;
use weir_table::entry::{BadRecord, Entry, Part};

use super::texts::Texts;

/// Appends the value as one line. A line break at its end is that line's end, and JSON loses those inside it.
pub(super) fn write_line(entry: &Entry, texts: &mut Texts, out: &mut Vec<u8>) -> Result<(), BadRecord> {
    let text = texts.of(entry, Part::Value)?.ok_or_else(no_value)?;
    let line = &text[..text.len() - line_end(&text).len()];
    let unfit = |cause: &str| BadRecord(format!("the value {cause}: --file-format jsonl and raw take any value"));
    if str::from_utf8(line).is_err() {
        return Err(unfit("is not text in UTF-8"));
    }
    if line.contains(&b'\n') || line.contains(&b'\r') {
        Json::parse(line).ok_or_else(|| unfit("has several lines"))?.write(out);
    } else {
        out.extend_from_slice(line);
    }
    out.push(b'\n');
    Ok(())
}

/// Appends the value's bytes. A value with a schema becomes a line of JSON, since no reader could find its end.
pub(super) fn write_raw(entry: &Entry, texts: &mut Texts, out: &mut Vec<u8>) -> Result<(), BadRecord> {
    if entry.framing(Part::Value).is_some() {
        return write_line(entry, texts, out);
    }
    let bytes = entry.bytes(Part::Value, texts.mask())?.ok_or_else(no_value)?;
    out.extend_from_slice(&bytes);
    // A mask writes the value anew, without its delimiter.
    if line_end(&bytes).is_empty() {
        out.extend_from_slice(line_end(entry.record.value.as_deref().unwrap_or_default()));
    }
    Ok(())
}

fn line_end(text: &[u8]) -> &'static [u8] {
    match text {
        [.., b'\r', b'\n'] => b"\r\n",
        [.., b'\n'] => b"\n",
        _ => b"",
    }
}

fn no_value() -> BadRecord {
    BadRecord("the record has no value to write: --tombstones skip leaves tombstones out".to_owned())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use weir_protocol::records::{Record, TimestampType};
    use weir_table::mask::Mask;

    use super::*;

    type Write = fn(&Entry, &mut Texts, &mut Vec<u8>) -> Result<(), BadRecord>;

    fn written(write: Write, omit: &[String], value: Option<&'static [u8]>) -> Option<Vec<u8>> {
        let record = Record { offset: 0, timestamp: 0, key: None, value: value.map(Bytes::from), headers: Vec::new() };
        let mut texts = Texts::new(&Mask::new(omit, &[], None).unwrap(), false);
        let mut out = Vec::new();
        let outcome = write(&Entry::new(record, TimestampType::CreateTime), &mut texts, &mut out);
        assert!(outcome.is_ok() || out.is_empty());
        outcome.ok().map(|()| out)
    }

    #[test]
    fn a_record_is_one_line_or_bad() {
        for (value, line) in [("a b", "a b\n"), ("a\n", "a\n"), ("a\r\n", "a\n"), ("", "\n"), ("null", "null\n")] {
            assert_eq!(written(write_line, &[], Some(value.as_bytes())).unwrap(), line.as_bytes());
        }
        let line = written(write_line, &[], Some(b"{\r\n\"a\":\"x\\ny\"\n}\n")).unwrap();
        assert_eq!(line.iter().filter(|byte| b"\r\n".contains(byte)).count(), 1);
        assert_eq!(Json::parse(&line).unwrap().get("a").unwrap().as_str().unwrap(), "x\ny");
        for bad in [None, Some(&b"a\nb"[..]), Some(b"a\rb"), Some(b"a\n\n"), Some(b"\xff"), Some(b"{}\n{}")] {
            assert_eq!(written(write_line, &[], bad), None);
        }
    }

    #[test]
    fn raw_values_keep_their_bytes_and_under_a_mask_their_delimiter() {
        assert_eq!(written(write_raw, &[], Some(b"\xff\n\0")).unwrap(), b"\xff\n\0");
        assert_eq!(written(write_raw, &[], None), None);
        let omit = ["b".to_owned()];
        assert_eq!(written(write_raw, &omit, Some(b"{\"a\":1,\"b\":2}\n")).unwrap(), b"{\"a\":1}\n");
        assert_eq!(written(write_raw, &omit, Some(b"{\"a\":1,\"b\":2}")).unwrap(), b"{\"a\":1}");
    }
}
