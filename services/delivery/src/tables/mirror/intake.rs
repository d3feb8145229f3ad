//! Records as the rows and changes of a mirror's next commit.
//!
//! A record that does not become a row, because of a filter or as a dead letter, removes the row of its key. That row is out
//! of date, and must not pass for the current one.

use weir_table::change::{Action, Classifier, write_key};
use weir_table::entry::{BadRecord, Entry};
use weir_table::mask::Mask;
use weir_table::mirror::{Changes, Origin};
use weir_table::rows::Rows;

pub(in crate::tables) struct Intake {
    pub(super) changes: Changes,
    /// The partitions that had more records when the buffer was closed.
    pub(in crate::tables) behind: Vec<i32>,
    classifier: Classifier,
    mask: Mask,
    /// The key of the present record.
    key: Vec<u8>,
}

impl Intake {
    pub(in crate::tables) fn new(mask: &Mask) -> Self {
        Self {
            changes: Changes::default(),
            behind: Vec::new(),
            classifier: Classifier::default(),
            mask: mask.clone(),
            key: Vec::new(),
        }
    }

    pub(in crate::tables) fn size_bytes(&self) -> usize {
        self.changes.size_bytes()
    }

    /// Takes a record. Without `rows`, it is one that was filtered out or has a dead letter already.
    pub(in crate::tables) fn push(
        &mut self,
        rows: Option<&mut Rows>,
        partition: i32,
        entry: &mut Entry,
    ) -> Result<(), BadRecord> {
        let (action, stamp) = self.classifier.classify(entry, &self.mask);
        let origin = Origin { partition, offset: entry.record.offset, stamp };
        if let Ok(action @ (Action::Truncate | Action::Ignore)) = action {
            if action == Action::Truncate {
                self.changes.truncate(origin);
            }
            return Ok(());
        }
        self.key.clear();
        write_key(entry, &self.mask, &mut self.key)?;
        let has_row = match (action, rows) {
            (Ok(Action::Upsert), Some(rows)) => {
                // The row gets the canonical key when its file is written.
                let key = entry.record.key.take();
                let pushed = rows.push_in(None, partition, entry);
                entry.record.key = key;
                pushed.map(|()| true)
            }
            (action, _) => action.map(|_| false),
        };
        if has_row == Ok(true) {
            self.changes.upsert(&self.key, origin);
        } else {
            self.changes.delete(&self.key, origin);
        }
        has_row.map(drop)
    }
}
