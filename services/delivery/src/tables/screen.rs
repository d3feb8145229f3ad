//! Keeps a redrive from doubling a row of an appending table, and from adding one that `--keep-rows` would remove.
//!
//! A record can have both a letter and a row: after a rollback, a restore or a new start, or because of a frozen node or an
//! unsigned letter. Whatever the cause, the table knows its rows by partition, offset and time. The time tells apart
//! the records of two logs that had the same offsets.

use std::collections::BTreeMap;

use weir_protocol::records::Record;
use weir_table::iceberg::aging::Times;
use weir_table::iceberg::metadata::Metadata;
use weir_table::parquet::Projection;
use weir_table::types::{names, timestamp_micros};

use super::projection;
use super::table::{Head, Table};
use super::upkeep::oldest_kept_ms;
use crate::halt::Halt;
use crate::job::Fate;
use crate::source::Chunk;

/// The times of some records of one partition, by their offsets.
type Records = BTreeMap<i64, Option<i64>>;

/// Takes the records out of a redrive's chunk that the table must not get.
pub(super) async fn screen(table: &Table, mut chunk: Chunk) -> Result<Chunk, Halt> {
    let job = &table.job;
    if job.redrive.is_none() || table.settings().is_mirror {
        return Ok(chunk);
    }
    let Head { metadata, ledger, .. } = table.head().await?;
    // The delivery has yet to read the records from the table's end on.
    let end = ledger.position(chunk.origin()).offset;
    let records = chunk.entries.iter().map(|entry| &entry.record).chain(chunk.letters.iter().map(|it| &it.record));
    let passed = records.filter(|record| record.offset < end).map(|it| (it.offset, timestamp_micros(it.timestamp)));
    let passed: Records = passed.collect();
    let absent = without_rows(table, &metadata, chunk.origin(), passed).await?;

    let oldest_ms = oldest_kept_ms(table).await?.unwrap_or(i64::MIN);
    let input = chunk.partition;
    let stays = |record: &Record| {
        let fate = match absent.get(&record.offset) {
            None => Fate::Present,
            Some(Some(_)) if record.timestamp < oldest_ms => Fate::Removed,
            Some(_) => return true,
        };
        job.note_fate(input, record.offset, fate);
        false
    };
    chunk.entries.retain(|entry| stays(&entry.record));
    chunk.letters.retain(|letter| letter.is_written || stays(&letter.record));
    Ok(chunk)
}

/// Returns the `records` that no data file has. It reads three columns of the files whose offsets may include one.
async fn without_rows(table: &Table, head: &Metadata, partition: i32, mut records: Records) -> Result<Records, Halt> {
    let store = &table.store;
    let columns = [names::PARTITION, names::OFFSET, names::TIMESTAMP].map(|name| head.schema().id_of(name));
    let Some(offsets) = columns[1].filter(|_| !records.is_empty()) else { return Ok(records) };
    let remove = move |records: &mut Records, group: &Projection| {
        group.visit_places(&mut |of, offset, time| {
            if of == partition && records.get(&offset) == Some(&time) {
                records.remove(&offset);
            }
        })
    };
    for manifest in store.manifests(head.current_snapshot()).await? {
        if manifest.holds_deletes {
            continue;
        }
        for entry in store.entries(&manifest).await? {
            let file = &entry.file;
            let bounds = Times::of(file, offsets).bounds();
            if !entry.is_live() || bounds.is_none_or(|bounds| records.range(bounds).next().is_none()) {
                continue;
            }
            let left = projection::fold(table, &file.url, file.size.bytes, &columns, records, remove).await?;
            records = left.map_err(|cause| {
                let stop = format!("weir delivery redrive {} --stop", table.job.definition.name);
                Halt::wait(
                    format_args!("the redrive cannot tell whether {:.300} has its records ({cause})", file.url),
                    format!("let another engine rewrite that file as Parquet, or run `{stop}`"),
                )
            })?;
        }
    }
    Ok(records)
}
