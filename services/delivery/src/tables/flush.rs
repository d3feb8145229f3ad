//! From a buffer to a snapshot: new columns, then letters, then files, then the commit that moves the offsets.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use weir_table::columns::Batch;
use weir_table::iceberg::metadata::{Metadata, PartitionSpec};
use weir_table::iceberg::snapshot::Change;
use weir_table::iceberg::update::Commit;
use weir_table::iceberg::{DataFile, Partition};
use weir_table::mirror::with_stamps;
use weir_table::parquet::{self, Codec, ParquetError};

use super::attempts::Attempts;
use super::buffer::Buffer;
use super::layout::{self, due_spec};
use super::ledger::Ledger;
use super::mirror::Mirror;
use super::store::MAX_REQUESTS;
use super::table::{Head, Outcome, Table};
use crate::halt::Halt;
use crate::job::Counts;
use crate::letters::Letters;

pub(super) async fn flush(
    table: &Table,
    letters: &Letters,
    mirror: Option<&mut Mirror<'_>>,
    buffer: Buffer,
) -> Result<Outcome, Halt> {
    let job = &table.job;
    let _turn = if mirror.is_some() { Some(table.rewriting.lock().await) } else { None };
    let Some(base) = make_room(table, &buffer).await? else { return Ok(Outcome::Overtaken) };
    job.step("table-columns-added");
    letters.send(&buffer.letters).await?;
    job.step("table-letters-sent");

    let Buffer { rows, spec, from, next, mut counts, intake, .. } = buffer;
    let fits = rows.fits();
    let mut batches = rows.finish();
    let mut mirrored = None;
    if let Some((mirror, intake)) = mirror.zip(intake) {
        let Some(staged) = mirror.stage(&base, batches.pop(), intake, &from).await? else {
            return Ok(Outcome::Overtaken);
        };
        letters.send(&staged.letters).await?;
        for record in staged.letters.iter().map(|letter| &letter.record) {
            counts.records -= 1;
            counts.bytes -= record.key.iter().chain(&record.value).map(|part| part.len() as u64).sum::<u64>();
        }
        mirrored = Some((mirror, staged));
    }
    let counts = job.with_letters(&next, counts);
    // A rescan meets the records that the filter has dropped before.
    let is_rescan = job.redrive.as_ref().is_some_and(|redrive| !redrive.rescan.is_empty());
    let added = if is_rescan { Counts { filtered: 0, ..counts } } else { counts };
    let totals = Mutex::new(None);
    let advance = |ledger: &mut Ledger| {
        // A redrive was screened against rows and offsets that a rollback changes.
        let continues = ledger.advance(&from, &next) && (job.redrive.is_none() || ledger.rollback == table.rollback);
        ledger.count(added);
        *totals.lock() = ledger.totals;
        continues
    };
    let outcome = if let Some((mirror, staged)) = mirrored {
        mirror.apply(&base, staged, &advance).await?
    } else {
        let metadata = base.clone();
        let files = job.node.compute(move || divide(&metadata, spec.as_ref(), batches)).await;
        let writes: Vec<_> = files.into_iter().map(|file| write(table, &base, file)).collect();
        let added = stream::iter(writes).buffer_unordered(MAX_REQUESTS).try_collect().await?;
        job.step("table-files-written");
        table.commit(&base, Change { added, ..Change::default() }, &advance).await?
    };
    if outcome == Outcome::Landed {
        job.step("table-committed");
        job.count_misfits(fits);
        job.note_table_totals(*totals.lock());
        job.advance_committed(&next, counts);
    }
    Ok(outcome)
}

/// Gives the table the columns and the specs that `buffer` needs, and returns a version with the catalog's ids for them.
/// `None` if the buffer is overtaken.
async fn make_room(table: &Table, buffer: &Buffer) -> Result<Option<Arc<Metadata>>, Halt> {
    let (needed, mut attempts) = (buffer.rows.schema(), Attempts::default());
    let needed = if buffer.intake.is_some() { with_stamps(&needed) } else { needed };
    loop {
        let Head { metadata, ledger, .. } = table.head().await?;
        if !ledger.ends_at(&buffer.from) {
            return Ok(None);
        }
        let commit = match layout::united(&metadata, &needed) {
            // Another flush was first to give a column its type. A second reading sets the unfit records aside.
            Err(_) if metadata.current_schema_id != buffer.schema_id => return Ok(None),
            Err(conflict) => return Err(Halt::wait(conflict, "rename or drop that column")),
            Ok(united) if united != *metadata.schema() => {
                due_spec(&metadata, &united, table.settings())?;
                Commit::of_schema(&metadata, united)
            }
            Ok(united) if let Some(spec) = due_spec(&metadata, &united, table.settings())? => {
                Commit::of_default_spec(&metadata, spec)
            }
            Ok(_) if buffer.rows.has_period(None) && metadata.spec_without_fields().is_none() => {
                Commit::of_spec_without_fields(&metadata)
            }
            Ok(_) => return Ok(Some(metadata)),
        };
        attempts.make(&table.catalog, &commit).await?;
    }
}

/// Gives each file its spec and its partition. Rows that are not by the records' time are divided only now.
fn divide(base: &Metadata, by_time: Option<&PartitionSpec>, batches: Vec<Batch>) -> Vec<(i32, Partition, Batch)> {
    let spec_id = by_time.map_or(base.default_spec_id, |spec| spec.spec_id);
    let files = batches.into_iter().flat_map(|batch| match by_time {
        Some(_) => vec![(batch.period().map(Partition::of_period), batch)],
        None => base.divide(batch),
    });
    let placed = files.map(|(partition, batch)| match partition {
        Some(partition) => (spec_id, partition, batch),
        None => (base.spec_without_fields().expect("`make_room` has added it").spec_id, Partition::default(), batch),
    });
    placed.collect()
}

async fn write(
    table: &Table,
    base: &Arc<Metadata>,
    (spec_id, partition, batch): (i32, Partition, Batch),
) -> Result<DataFile, Halt> {
    let metadata = base.clone();
    let written = table.job.node.compute(move || parquet::write(metadata.schema(), &batch, Codec::Zstd)).await;
    let written = written.map_err(unwritable)?;
    let file = DataFile::new(table.store.new_data_url(base.last_sequence_number), spec_id, partition, &written);
    table.store.put(&file.url, written.bytes).await?;
    Ok(file)
}

pub(super) fn unwritable(cause: ParquetError) -> Halt {
    Halt::wait(format_args!("a file cannot be written ({cause})"), "undo the last change of the table's columns")
}
