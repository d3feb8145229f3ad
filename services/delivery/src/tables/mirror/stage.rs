//! The data files of a commit: its rows, and the complete rows of the updates that leave TOAST values out.
//!
//! The previous values are read from the row groups that have them, and only their columns are downloaded. An update
//! whose previous value is unknown becomes a dead letter.

use std::ops::Range;
use std::sync::Arc;

use weir_table::columns::Batch;
use weir_table::entry::BadRecord;
use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::{DataFile, Partition};
use weir_table::mirror::{Carry, Changes, Lineage, tombstone_schema};
use weir_table::parquet::{Projection, RowSet, Written};

use super::cache::{no_scratch, unreadable};
use super::{Intake, Mirror};
use crate::halt::Halt;
use crate::letters::Letter;
use crate::position::{Positions, redrive_input};
use crate::tables::flush::unwritable;
use crate::tables::projection;

/// The values that are held for one file take this part of the job's memory.
const MEMORY_PARTS: usize = 16;
const MAX_HELD_BYTES: usize = 256 << 20;

/// A buffer whose data files are stored.
pub(in crate::tables) struct Staged {
    pub(super) changes: Changes,
    /// In the order in which the changes number their rows.
    pub(super) files: Vec<DataFile>,
    pub(super) horizon_micros: i64,
    /// The records that the buffer has counted as delivered, but that get no row.
    pub(in crate::tables) letters: Vec<Letter>,
}

impl Mirror<'_> {
    /// Stores the data files of a buffer. `base` has their columns. `None` if the table no longer ends at `from`.
    pub(in crate::tables) async fn stage(
        &mut self,
        base: &Arc<Metadata>,
        batch: Option<Batch>,
        intake: Intake,
        from: &Positions,
    ) -> Result<Option<Staged>, Halt> {
        let table = self.table;
        let node = &table.job.node;
        let Intake { mut changes, behind, incomplete, classifier, .. } = intake;
        self.sources.merge(&classifier.sources);
        changes.is_redrive = table.job.redrive.is_some();
        self.times.extend(changes.times());
        self.is_behind = !behind.is_empty();
        let horizon_micros = self.horizon(&behind);
        let mut files = Vec::new();
        let Some(batch) = batch else {
            return Ok(Some(Staged { changes, files, horizon_micros, letters: Vec::new() }));
        };
        let metadata = base.clone();
        let is_complete = incomplete.is_empty();
        let write = move || (changes.write(metadata.schema(), &batch), changes, (!is_complete).then_some(batch));
        let (written, changes, batch) = node.compute(write).await;
        self.store(base, vec![written.map_err(unwritable)?], &mut files).await?;
        let Some(batch) = batch else {
            return Ok(Some(Staged { changes, files, horizon_micros, letters: Vec::new() }));
        };

        let head = table.head().await?;
        if !head.ledger.ends_at(from) {
            return Ok(None);
        }
        let inventory = self.cache.inventory(&head).await?;
        let stored = inventory.files();
        let state = head.ledger.mirror.clone().unwrap_or_default();
        let indexer = self.cache.indexer.clone();
        let mut lineage = node.compute(move || Lineage::new(changes, &indexer, state.truncate)).await;
        lineage.may_lack_changes = node.is_compacted(&table.job.definition.topic).await?;
        for file in &state.tombstones {
            let index = self.cache.index(&file.url, file.bytes, &tombstone_schema()).await?;
            let search = move || lineage.search(&index, None, &RowSet::default()).map(|()| lineage);
            lineage = node.compute(search).await.map_err(no_scratch)?;
        }
        for (number, live) in stored.iter().enumerate() {
            let index = self.cache.index(&live.file.url, live.file.size.bytes, head.metadata.schema()).await?;
            let deleted = self.cache.deleted(live).await?;
            let search = move || lineage.search(&index, Some(number), &deleted).map(|()| lineage);
            lineage = node.compute(search).await.map_err(no_scratch)?;
        }

        let schema = base.schema().clone();
        let max_bytes = MAX_HELD_BYTES.min(table.job.memory.bytes() / MEMORY_PARTS);
        let mut carry = node.compute(move || Carry::new(lineage, schema, batch, horizon_micros, max_bytes)).await;
        for (number, live) in stored.iter().enumerate() {
            carry = self.read_previous(carry, number, live.file).await?;
            self.store(base, carry.take_files(), &mut files).await?;
        }
        let mut carry = node.compute(move || carry.write().map(|()| carry)).await.map_err(unwritable)?;
        self.store(base, carry.take_files(), &mut files).await?;

        let (changes, failed) = carry.finish();
        let letters = failed.iter().map(|(origin, field)| {
            let input = if changes.is_redrive { redrive_input(origin.partition) } else { origin.partition };
            Letter::new(input, &incomplete[&(origin.partition, origin.offset)], BadRecord::unavailable(field))
        });
        let letters = letters.collect();
        Ok(Some(Staged { changes, files, horizon_micros, letters }))
    }

    async fn read_previous(&self, carry: Carry, number: usize, file: &DataFile) -> Result<Carry, Halt> {
        let positions = carry.positions(number);
        if positions.is_empty() {
            return Ok(carry);
        }
        let is_wanted = |rows: Range<u64>| positions.range(rows).next().is_some();
        let read = move |carry: &mut Carry, group: &Projection| carry.read(number, group);
        let ids = carry.columns();
        let carry =
            projection::fold_some(self.table, &file.url, file.size.bytes, &ids, &is_wanted, carry, read).await?;
        carry.map_err(|cause| unreadable(&file.url, cause))
    }

    async fn store(&self, base: &Metadata, written: Vec<Written>, files: &mut Vec<DataFile>) -> Result<(), Halt> {
        let store = &self.table.store;
        let spec_id = base.spec_without_fields().expect("`make_room` has added it").spec_id;
        for written in written {
            let url = store.new_data_url(base.last_sequence_number);
            let file = DataFile::new(url, spec_id, Partition::default(), &written);
            store.put(&file.url, written.bytes).await?;
            files.push(file);
        }
        Ok(())
    }
}
