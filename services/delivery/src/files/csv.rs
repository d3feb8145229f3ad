//! A masked record as a row of CSV, with the cells of `weir_admin::records::csv`. Pure.
//!
//! Files follow RFC 4180, and begin with a byte order mark, which Excel needs. With `--fields`, a value that is neither
//! an object nor null is a dead letter. A null or missing field is an empty cell, objects and arrays are JSON, and
//! bytes that are not UTF-8 are written as `base64:` and their encoding.

use weir_admin::records::csv;
use weir_admin::text::timestamp;
use weir_json::{Json, Kind};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::mask::Mask;
use weir_table::types::{names, timestamp_micros};

pub(super) fn heading(fields: &[String]) -> Vec<u8> {
    if fields.is_empty() {
        return csv::HEADING.into();
    }
    let mut out = Vec::from("\u{feff}");
    row(fields, &mut out, &|field, out| cell(field.as_bytes(), out));
    out
}

/// Appends the row of a whole record.
pub(super) fn write_record(
    from: &TopicPartition,
    entry: &Entry,
    mask: &Mask,
    out: &mut Vec<u8>,
) -> Result<(), BadRecord> {
    let (key, value) = (entry.text(Part::Key, mask)?, entry.text(Part::Value, mask)?);
    let record = Record { key, value, headers: entry.headers(mask)?.into_owned(), ..entry.record };
    csv::write(out, from, &record).expect("memory can be written");
    Ok(())
}

/// Appends the row of `--fields`.
pub(super) fn write_fields(
    fields: &[String],
    partition: i32,
    entry: &Entry,
    mask: &Mask,
    out: &mut Vec<u8>,
) -> Result<(), BadRecord> {
    let key = if fields.iter().any(|field| field == names::KEY) { entry.text(Part::Key, mask)? } else { None };
    let text = entry.text(Part::Value, mask)?;
    let value = text.as_deref().and_then(Json::parse).filter(|json| json.kind() == Kind::Object);
    if text.is_some() && value.is_none() {
        return Err(BadRecord("the value has no fields for --fields: it is no JSON object".to_owned()));
    }
    let record = &entry.record;
    row(fields, out, &|field, out| match field {
        names::PARTITION => out.extend(partition.to_string().bytes()),
        names::OFFSET => out.extend(record.offset.to_string().bytes()),
        names::TIMESTAMP if timestamp_micros(record.timestamp).is_none() => {}
        names::TIMESTAMP => out.extend(timestamp::format(record.timestamp).bytes()),
        names::TOMBSTONE => out.extend(record.value.is_none().to_string().bytes()),
        names::KEY => key.iter().for_each(|key| cell(key, out)),
        _ => {
            let find = |path: &str| value?.get(path).or_else(|| path.split('.').try_fold(value?, Json::get));
            // Masks and `--prefix` spell a field as `value.total`.
            let found = find(field).or_else(|| find(field.strip_prefix("value.")?).filter(|_| find("value").is_none()));
            match found.map(|json| (json.kind(), json)) {
                None | Some((Kind::Null, _)) => {}
                Some((Kind::Boolean | Kind::Number, json)) => json.write(out),
                Some((_, json)) => cell(json.as_str().as_deref().unwrap_or(json.text()).as_bytes(), out),
            }
        }
    });
    Ok(())
}

fn row(fields: &[String], out: &mut Vec<u8>, write: &dyn Fn(&str, &mut Vec<u8>)) {
    let start = out.len();
    for (index, field) in fields.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        write(field, out);
    }
    // Readers skip an empty line.
    if out.len() == start {
        cell(b"", out);
    }
    out.extend(b"\r\n");
}

fn cell(bytes: &[u8], out: &mut Vec<u8>) {
    csv::cell(out, bytes).expect("memory can be written");
}
