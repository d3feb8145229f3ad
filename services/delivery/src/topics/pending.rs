//! All that the next transaction covers: masked records, dead letters and positions. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use weir_protocol::records::Record;
use weir_schema::frame::{KEY_HEADER, VALUE_HEADER};
use weir_table::entry::{BadRecord, Entry, Part, content_bytes};
use weir_table::mask::Mask;

use crate::job::Counts;
use crate::letters::Letter;
use crate::position::Positions;
use crate::source::Chunk;

/// A record on its way to the target.
pub(super) struct Outgoing {
    input: i32,
    original: Record,
    pub(super) masked: Record,
}

impl Outgoing {
    pub(super) fn letter(&self, cause: &str) -> Letter {
        Letter::new(self.input, &self.original, format_args!("the target topic rejects the record: {cause}"))
    }

    /// Its part of the totals.
    pub(super) fn counts(&self) -> Counts {
        let bytes = self.masked.key.iter().chain(&self.masked.value).map(|part| part.len() as u64).sum();
        Counts { records: 1, bytes, ..Counts::default() }
    }
}

#[derive(Default)]
pub(super) struct Pending {
    /// The records of each target partition, in order.
    pub(super) records: BTreeMap<i32, Vec<Outgoing>>,
    pub(super) letters: Vec<Letter>,
    pub(super) positions: Positions,
    /// Only the filtered and the skipped offsets. Records count once the target has accepted them.
    pub(super) counts: Counts,
    pub(super) size_bytes: usize,
}

impl Pending {
    /// Takes a chunk whose records go to the target's `partition`.
    pub(super) fn add(mut self, chunk: Chunk, partition: i32, mask: &Mask) -> Self {
        let input = chunk.partition;
        self.letters.extend(chunk.letters);
        self.counts.filtered += chunk.filtered;
        self.counts.skipped += chunk.gap;
        self.size_bytes += chunk.size_bytes;
        for entry in chunk.entries {
            match masked(&entry, mask) {
                Ok(masked) => {
                    self.size_bytes += size_of::<Record>() + content_bytes(&masked);
                    self.records.entry(partition).or_default().push(Outgoing { input, original: entry.record, masked });
                }
                Err(cause) => self.letters.push(Letter::new(input, &entry.record, cause)),
            }
        }
        if chunk.next.offset > chunk.from {
            self.positions.insert(input, chunk.next);
        }
        self
    }
}

/// A part that the mask changes loses its schema, so it also loses a header that names the schema.
fn masked(entry: &Entry, mask: &Mask) -> Result<Record, BadRecord> {
    let mut headers = entry.headers(mask)?.into_owned();
    let mut masked_part = |part: Part, schema_header: &str| -> Result<Option<Bytes>, BadRecord> {
        let bytes = entry.bytes(part, mask)?;
        if headers.iter().any(|(name, _)| name == schema_header) && bytes.as_ref() != part.of(&entry.record) {
            headers.retain(|(name, _)| name != schema_header);
        }
        Ok(bytes)
    };
    let key = masked_part(Part::Key, KEY_HEADER)?;
    let value = masked_part(Part::Value, VALUE_HEADER)?;
    Ok(Record { offset: entry.record.offset, timestamp: entry.record.timestamp, key, value, headers })
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::TimestampType;

    use super::*;

    #[test]
    fn only_a_changed_part_loses_the_header_of_its_schema() {
        let headers = [KEY_HEADER, VALUE_HEADER, "trace"].map(|name| (name.into(), Some("1".into()))).to_vec();
        let value = Some(r#"{"a":1,"card":2}"#.into());
        let record = Record { offset: 3, timestamp: 4, key: Some("k".into()), value, headers };
        let entry = Entry::new(record.clone(), TimestampType::CreateTime);
        assert_eq!(masked(&entry, &Mask::default()), Ok(record.clone()));
        let headers = vec![record.headers[0].clone(), record.headers[2].clone()];
        let expected = Record { value: Some(r#"{"a":1}"#.into()), headers, ..record };
        assert_eq!(masked(&entry, &Mask::new(&["card".to_owned()], &[], None).unwrap()), Ok(expected));
    }
}
