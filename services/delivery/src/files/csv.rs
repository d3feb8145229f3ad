//! A masked record as a row of CSV, with the cells of `weir_admin::records::csv`. Pure.
//!
//! Files follow RFC 4180, and begin with a byte order mark, which Excel needs, unless their cells are exact.
//! With `--fields`, a value that is neither an object nor null is a dead letter.
//! Fields are also found inside Kafka Connect's wrapper. A null or missing field is an empty cell, objects and arrays are JSON, and
//! bytes that are not UTF-8 are written as `base64:` and their encoding.

use weir_admin::records::csv::{self, Cells};
use weir_admin::text::timestamp;
use weir_json::{Json, Kind};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;
use weir_table::connect::Wrapper;
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::types::{names, timestamp_micros};

use super::texts::Texts;

const BYTE_ORDER_MARK: &str = "\u{feff}";

pub(super) fn heading(fields: &[String], cells: Cells) -> Vec<u8> {
    let mut out = Vec::from(if cells == Cells::Safe { BYTE_ORDER_MARK } else { "" });
    if fields.is_empty() {
        out.extend(csv::HEADING.trim_start_matches(BYTE_ORDER_MARK).bytes());
    } else {
        row(fields, &mut out, &|field, out| cell(field.as_bytes(), cells, out));
    }
    out
}

/// Appends the row of a whole record.
pub(super) fn write_record(
    from: &TopicPartition,
    entry: &Entry,
    texts: &mut Texts,
    cells: Cells,
    out: &mut Vec<u8>,
) -> Result<(), BadRecord> {
    let key = texts.of(entry, Part::Key)?;
    let value = texts.of(entry, Part::Value)?;
    let record = Record { key, value, headers: entry.headers(texts.mask())?.into_owned(), ..entry.record };
    csv::write(out, from, &record, &[], cells).expect("memory can be written");
    Ok(())
}

/// Appends the row of `--fields`.
pub(super) fn write_fields(
    fields: &[String],
    partition: i32,
    entry: &Entry,
    texts: &mut Texts,
    cells: Cells,
    out: &mut Vec<u8>,
) -> Result<(), BadRecord> {
    let key = if fields.iter().any(|field| field == names::KEY) { texts.of(entry, Part::Key)? } else { None };
    let text = texts.of(entry, Part::Value)?;
    let value = text.as_deref().and_then(Json::parse).filter(|json| json.kind() == Kind::Object);
    if text.is_some() && value.is_none() {
        return Err(BadRecord("the value has no fields for --fields: it is no JSON object".to_owned()));
    }
    let payload = value.and_then(Wrapper::of).map(|wrapper| wrapper.payload);
    let record = &entry.record;
    row(fields, out, &|field, out| match field {
        names::PARTITION => out.extend(partition.to_string().bytes()),
        names::OFFSET => out.extend(record.offset.to_string().bytes()),
        names::TIMESTAMP if timestamp_micros(record.timestamp).is_none() => {}
        names::TIMESTAMP => out.extend(timestamp::format(record.timestamp).bytes()),
        names::TOMBSTONE => out.extend(record.value.is_none().to_string().bytes()),
        names::KEY => key.iter().for_each(|key| cell(key, cells, out)),
        _ => {
            let find = |path: &str| {
                let mut holders = value.into_iter().chain(payload);
                holders.find_map(|it| it.get(path).or_else(|| path.split('.').try_fold(it, Json::get)))
            };
            // Masks and `--prefix` spell a field as `value.total`.
            let found = find(field).or_else(|| find(field.strip_prefix("value.")?).filter(|_| find("value").is_none()));
            match found.map(|json| (json.kind(), json)) {
                None | Some((Kind::Null, _)) => {}
                Some((Kind::Boolean | Kind::Number, json)) => json.write(out),
                Some((_, json)) => cell(json.as_str().as_deref().unwrap_or(json.text()).as_bytes(), cells, out),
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
        cell(b"", Cells::Exact, out);
    }
    out.extend(b"\r\n");
}

fn cell(bytes: &[u8], cells: Cells, out: &mut Vec<u8>) {
    csv::cell(out, bytes, cells).expect("memory can be written");
}
