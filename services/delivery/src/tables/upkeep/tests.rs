//! A table that appends, with its merges and its cleaning, in the seeded model.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::FutureExt;
use weir_protocol::clock::now_ms;
use weir_table::iceberg::history;
use weir_table::iceberg::metadata::Metadata;
use weir_table::parquet::Projection;
use weir_table::types::names;

use super::*;
use crate::job::Job;
use crate::letters::Letters;
use crate::tables::buffer::Buffer;
use crate::tables::claim::claim;
use crate::tables::flush::flush;
use crate::tables::projection;
use crate::tables::register::catalog_of;
use crate::tables::table::Outcome;
use crate::tests::{Delivered, Model, World};

/// `feed` without its timers.
async fn deliver(world: Arc<World>, job: Arc<Job>) -> Result<(), Halt> {
    let Some(table) = claim(&job).await? else { return Ok(()) };
    let letters = Letters::new(&job);
    let mut positions = table.head().await?.ledger.positions_of(&job.inputs);
    loop {
        let mut buffer = Buffer::new(&table.last_seen(), &job.settings);
        for chunk in world.read(&mut positions).await {
            assert!(buffer.add(chunk, usize::MAX, now_ms()).is_none());
        }
        if !buffer.next.is_empty() && flush(&table, &letters, None, buffer).await? == Outcome::Overtaken {
            return Ok(());
        }
    }
}

async fn merge(world: Arc<World>, job: Arc<Job>) -> Result<(), Halt> {
    let Some(table) = claim(&job).await? else { return Ok(()) };
    let mut survey = Survey::default();
    let mut failures = Failures::default();
    loop {
        failures.note(&table, "no merge", merge::once(&table, &mut survey).await)?;
        for _ in 0..20 {
            world.pause().await;
        }
    }
}

/// Expires and sweeps without any time for readers or writers, and sometimes as an erasure does.
async fn clean(world: Arc<World>, job: Arc<Job>) -> Result<(), Halt> {
    let Some(table) = claim(&job).await? else { return Ok(()) };
    let mut sweeper = Sweeper::new(Duration::ZERO);
    let mut failures = Failures::default();
    loop {
        let kept = world.lock().random.i64(1..4);
        let is_erasure = world.lock().random.u8(..4) == 0;
        let old = |table: &Metadata| {
            let mut ids = history::expired(table, 0, i64::MAX);
            ids.retain(|&id| table.snapshot(id).unwrap().sequence_number <= table.last_sequence_number - kept);
            ids
        };
        let cleaning = async {
            sweeper.release(&table, expire::chosen(&table, &old).await?);
            if is_erasure { sweeper.sweep_now(&table).await.map(drop) } else { sweeper.sweep(&table).await }
        };
        failures.note(&table, "no cleaning", cleaning.await)?;
    }
}

/// Also checks that all files of all snapshots exist, and that the ledger has the offsets and the count of the rows.
async fn inspect(job: Arc<Job>) -> Result<Delivered, Halt> {
    let catalog = catalog_of(&job.node, &job.settings)?;
    let Some(loaded) = catalog.load().await? else { return Ok(Delivered::new()) };
    let table = Table::new(&job, catalog, loaded)?;
    let head = table.head().await?;
    let store = &table.store;
    let stored: HashSet<_> = store.folder.list("").await?.iter().map(|file| store.folder.url_of(&file.name)).collect();
    let columns = [names::PARTITION, names::OFFSET, names::TIMESTAMP].map(|name| head.metadata.schema().id_of(name));
    let add = |rows: &mut Delivered, group: &Projection| {
        group.visit_places(&mut |partition, offset, _| rows.push((partition, offset)))
    };

    let mut rows = Delivered::new();
    let mut seen = HashSet::new();
    // The current snapshot is the last one.
    for (age, snapshot) in head.metadata.snapshots.iter().rev().enumerate() {
        for manifest in store.manifests(Some(snapshot)).await? {
            if !seen.insert(manifest.url.clone()) {
                continue;
            }
            for file in store.entries(&manifest).await?.iter().filter(|it| it.is_live()).map(|it| &it.file) {
                assert!(stored.contains(&file.url), "a snapshot names {}, which was deleted", file.url);
                if age == 0 {
                    rows = projection::fold(&table, &file.url, file.size.bytes, &columns, rows, add).await?.unwrap();
                }
            }
        }
    }
    let offsets: i64 = head.ledger.positions.values().map(|position| position.offset).sum();
    let counted = head.ledger.totals.map_or(0, |(_, totals)| totals.records);
    assert_eq!([offsets as usize, counted as usize], [rows.len(); 2], "the ledger differs from the rows");
    Ok(rows)
}

#[tokio::test]
async fn each_record_is_in_the_table_exactly_once_and_no_file_of_a_snapshot_is_deleted() {
    const MODEL: Model = Model {
        options: &[("table", &[])],
        deliver: |world, job| deliver(world, job).boxed_local(),
        upkeep: &[|world, job| merge(world, job).boxed_local(), |world, job| clean(world, job).boxed_local()],
        inspect: |_, job| inspect(job).boxed_local(),
    };
    MODEL.check(0..4).await;
}
