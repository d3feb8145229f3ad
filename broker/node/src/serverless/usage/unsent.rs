//! The records of usage that are not acknowledged yet, and the file that keeps them over a stop.
//!
//! They stay in the order of their keys, and keep their keys, so a reader can drop every second copy. The file has a
//! line for each: the key, a blank, and the value.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use uuid::Uuid;
use weir_client::NewRecord;
use weir_private::usage::{UsageKey, UsageRecord};
use weir_protocol::ids::PartitionIndex;

/// Bytes of records from which a batch takes no more.
const FULL_BATCH_BYTES: usize = 256 * 1024;

/// The records, oldest first.
#[derive(Debug)]
pub(super) struct Unsent {
    /// The writer in the keys of this run.
    writer: String,
    next_sequence: u64,
    records: VecDeque<(String, UsageRecord)>,
}

impl Unsent {
    pub(super) fn new(broker: i32, run: Uuid) -> Self {
        Self { writer: format!("{broker}-{}", run.simple()), next_sequence: 0, records: VecDeque::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Gives each record its key.
    pub(super) fn extend(&mut self, records: Vec<UsageRecord>) {
        for record in records {
            let key = UsageKey { writer: &self.writer, sequence: self.next_sequence };
            self.records.push_back((key.to_string(), record));
            self.next_sequence += 1;
        }
    }

    /// The oldest records, as many as make a batch. A record's timestamp is the end of its interval.
    pub(super) fn batch(&self) -> Vec<NewRecord> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (key, record) in &self.records {
            let value = json(record);
            bytes += key.len() + value.len();
            batch.push(NewRecord {
                partition: Some(PartitionIndex(0)),
                timestamp: Some(record.end_ms),
                key: Some(key.clone().into()),
                value: Some(value.into()),
                headers: Vec::new(),
            });
            if bytes >= FULL_BATCH_BYTES {
                break;
            }
        }
        batch
    }

    /// Forgets the records of a batch that was acknowledged.
    pub(super) fn acknowledge(&mut self, count: usize) {
        self.records.drain(..count);
    }

    /// Takes over the records in a file, if there is one.
    pub(super) fn load(&mut self, path: &Path) -> io::Result<()> {
        let text = match fs::read_to_string(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read?,
        };
        let record = |line: &str| {
            let (key, value) = line.split_once(' ')?;
            Some((key.to_owned(), serde_json::from_str(value).ok()?))
        };
        self.records.extend(text.lines().filter_map(record));
        Ok(())
    }

    /// Replaces the file by one with all records.
    pub(super) fn save(&self, path: &Path) -> io::Result<()> {
        let text: String = self.records.iter().map(|(key, record)| format!("{key} {}\n", json(record))).collect();
        let temporary = path.with_extension("tmp");
        let mut file = File::create(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(temporary, path)
    }
}

fn json(record: &UsageRecord) -> String {
    serde_json::to_string(record).expect("numbers and strings have a form in JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_keep_their_keys_and_their_order_over_a_stop() {
        let dir = tempfile::tempdir().unwrap();
        let record = |topic: &str| UsageRecord { topic: topic.into(), ..UsageRecord::default() };
        let (mut before, mut after) = (Unsent::new(1, Uuid::from_u128(1)), Unsent::new(1, Uuid::from_u128(2)));
        before.extend(vec![record("sent"), record("a b\n")]);
        before.acknowledge(1);
        before.save(&dir.path().join("unsent")).unwrap();
        after.load(&dir.path().join("unsent")).unwrap();
        after.extend(vec![record("new")]);
        assert_eq!(after.records[0], before.records[0]);
        let keys: Vec<_> = after.records.iter().map(|(key, _)| key.replace('0', "")).collect();
        assert_eq!((keys, after.batch().len()), (vec!["1-1:1".to_owned(), "1-2:".to_owned()], 2));
    }
}
