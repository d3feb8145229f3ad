//! Records as the rows and changes of a mirror's next commit.
//!
//! A record that does not become a row, because of a filter or as a dead letter, removes the row of its key. That row is out
//! of date, and must not pass for the current one.

use std::collections::BTreeMap;

use weir_protocol::records::Record;
use weir_table::change::{Action, Classifier, unchanged_fields, write_key};
use weir_table::entry::{BadRecord, Entry};
use weir_table::mask::Mask;
use weir_table::mirror::{Changes, Origin};
use weir_table::rows::Rows;

use crate::letters::detached;

/// An estimate of the memory for one unchanged field, until its row is complete.
const UNCHANGED_FIELD_BYTES: usize = 512;

pub(in crate::tables) struct Intake {
    pub(super) changes: Changes,
    /// The partitions that had more records when the buffer was closed.
    pub(in crate::tables) behind: Vec<i32>,
    /// The records with unchanged fields, by partition and offset. Each may still become a dead letter.
    pub(super) incomplete: BTreeMap<(i32, i64), Record>,
    incomplete_bytes: usize,
    pub(super) classifier: Classifier,
    mask: Mask,
    /// The key of the present record.
    key: Vec<u8>,
}

impl Intake {
    pub(in crate::tables) fn new(mask: &Mask) -> Self {
        Self {
            changes: Changes::default(),
            behind: Vec::new(),
            incomplete: BTreeMap::new(),
            incomplete_bytes: 0,
            classifier: Classifier::default(),
            mask: mask.clone(),
            key: Vec::new(),
        }
    }

    pub(in crate::tables) fn size_bytes(&self) -> usize {
        self.changes.size_bytes() + self.incomplete_bytes
    }

    /// Takes a record. Without `rows`, it is one that was filtered out or has a dead letter already.
    pub(in crate::tables) fn push(
        &mut self,
        rows: Option<&mut Rows>,
        partition: i32,
        entry: &mut Entry,
    ) -> Result<(), BadRecord> {
        let (action, stamp) = self.classifier.classify(entry);
        let origin = Origin { partition, offset: entry.record.offset, stamp };
        if let Ok(action @ (Action::Truncate | Action::Ignore)) = action {
            if action == Action::Truncate {
                self.changes.truncate(origin);
            }
            return Ok(());
        }
        self.key.clear();
        write_key(entry, &self.mask, &mut self.key)?;
        let outcome = match (action, rows) {
            (Ok(Action::Upsert), Some(rows)) => match self.upsert(rows, origin, entry) {
                Ok(()) => return Ok(()),
                Err(cause) => Err(cause),
            },
            (action, _) => action.map(drop),
        };
        self.changes.delete(&self.key, origin);
        outcome
    }

    fn upsert(&mut self, rows: &mut Rows, origin: Origin, entry: &mut Entry) -> Result<(), BadRecord> {
        let unchanged = unchanged_fields(entry, &self.mask)?;
        // The row gets the canonical key when its file is written.
        let key = entry.record.key.take();
        let pushed = rows.push_in(None, origin.partition, entry);
        entry.record.key = key;
        pushed?;
        self.changes.upsert(&self.key, origin);
        if !unchanged.is_empty() {
            self.incomplete_bytes += entry.size_bytes() + unchanged.len() * UNCHANGED_FIELD_BYTES;
            self.incomplete.insert((origin.partition, origin.offset), detached(&entry.record));
            self.changes.leave_unchanged(unchanged);
        }
        Ok(())
    }
}
