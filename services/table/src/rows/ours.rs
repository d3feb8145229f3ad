//! The columns for all of a record except its value.

use weir_json::Json;
use weir_schema::shape::Value;

use super::row::Row;
use super::tree::{Kind, ROW, Tree};
use crate::entry::{BadRecord, Entry, Part};
use crate::mask::Mask;
use crate::types::{Primitive, names, timestamp_micros};

/// The start of bytes in hexadecimal digits, as in PostgreSQL.
const HEX_PREFIX: &[u8] = b"\\x";

/// The nodes of these columns.
pub(super) struct Ours {
    partition: usize,
    offset: usize,
    timestamp: usize,
    key: usize,
    tombstone: usize,
    headers: usize,
    header: usize,
    header_key: usize,
    header_value: usize,
    hex: Vec<u8>,
}

impl Ours {
    pub(super) fn new(tree: &mut Tree) -> Self {
        let headers = tree.insert(ROW, names::HEADERS, Kind::List);
        let header = tree.insert(headers, names::ELEMENT, Kind::Struct);
        let mut add = |parent, name, primitive| tree.insert(parent, name, Kind::Primitive(primitive));
        Self {
            partition: add(ROW, names::PARTITION, Primitive::Int),
            offset: add(ROW, names::OFFSET, Primitive::Long),
            timestamp: add(ROW, names::TIMESTAMP, Primitive::Timestamptz),
            key: add(ROW, names::KEY, Primitive::String),
            tombstone: add(ROW, names::TOMBSTONE, Primitive::Boolean),
            headers,
            header,
            header_key: add(header, "key", Primitive::String),
            header_value: add(header, "value", Primitive::String),
            hex: Vec::new(),
        }
    }

    pub(super) fn fill(
        &mut self,
        row: &mut Row<'_>,
        partition: i32,
        entry: &Entry,
        mask: &Mask,
    ) -> Result<(), BadRecord> {
        let record = &entry.record;
        row.put(self.partition, Value::Integer(partition.into()))?;
        row.put(self.offset, Value::Integer(record.offset))?;
        row.put(self.tombstone, Value::Boolean(record.value.is_none()))?;
        if let Some(micros) = timestamp_micros(record.timestamp) {
            row.put(self.timestamp, Value::Integer(micros))?;
        }
        if let Some(key) = entry.text(Part::Key, mask)? {
            // A key whose schema is a string reads like one without a schema.
            let string =
                entry.key_schema.as_ref().filter(|_| key.starts_with(b"\"")).and_then(|_| Json::parse(&key)?.as_str());
            row.put(self.key, self.readable(string.as_deref().map_or(&key, str::as_bytes)))?;
        }
        row.open(self.headers);
        for (key, value) in entry.headers(mask)?.iter() {
            row.item(self.headers)?;
            row.open(self.header);
            row.put(self.header_key, self.readable(key))?;
            if let Some(value) = value {
                row.put(self.header_value, self.readable(value))?;
            }
        }
        Ok(())
    }

    /// Marks a row as a delete, although its record has a value.
    pub(super) fn mark_deleted(&self, row: &mut Row<'_>) -> Result<(), BadRecord> {
        row.put(self.tombstone, Value::Boolean(true))
    }

    fn readable<'a>(&'a mut self, bytes: &'a [u8]) -> Value<'a> {
        Value::Text(readable(bytes, &mut self.hex))
    }
}

/// Text as it is, and other bytes in hexadecimal. Different bytes never give the same string, so rows can be grouped by it.
pub(crate) fn readable<'a>(bytes: &'a [u8], hex: &'a mut Vec<u8>) -> &'a [u8] {
    let has_control = bytes.iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace());
    if !has_control && !bytes.starts_with(HEX_PREFIX) && (bytes.is_ascii() || str::from_utf8(bytes).is_ok()) {
        return bytes;
    }
    HEX_PREFIX.clone_into(hex);
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    hex.extend(digits.map(|digit| b"0123456789abcdef"[usize::from(digit)]));
    hex
}
