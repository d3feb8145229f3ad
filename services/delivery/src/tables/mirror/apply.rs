//! The commit of a buffer to a mirror: its data files, and a position delete file for each data file that loses rows.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;
use tokio::time::Instant;
use weir_table::iceberg::DataFile;
use weir_table::iceberg::inventory::LiveFile;
use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::snapshot::Change;
use weir_table::mirror::{Changes, Join, Truncate};
use weir_table::parquet::{RowSet, write_deletes};

use super::cache::no_scratch;
use super::stage::Staged;
use super::{Mirror, MirrorState};
use crate::halt::Halt;
use crate::tables::flush::unwritable;
use crate::tables::ledger::Ledger;
use crate::tables::store::{MAX_REQUESTS, Store};
use crate::tables::table::{Amend, Head, Outcome};

/// The most plans for one buffer.
const MAX_PLANS: usize = 20;
/// The most delete files of a data file. The next one replaces them all.
const MAX_DELETE_FILES: usize = 4;
/// Writing this many positions again costs less than a request for one more file in each query.
const TRIVIAL_ROWS: u64 = 4096;

/// The files that a commit adds and removes.
#[derive(Default)]
struct Edit {
    added: Vec<DataFile>,
    removed: HashSet<String>,
    /// The added files that are not stored yet.
    unsent: Vec<(String, Bytes)>,
}

impl Mirror<'_> {
    /// Commits the files and changes of a buffer. `base` has their columns, and `advance` moves the offsets.
    pub(in crate::tables) async fn apply(
        &mut self,
        base: &Arc<Metadata>,
        Staged { changes, files, horizon_micros, .. }: Staged,
        advance: Amend<'_>,
    ) -> Result<Outcome, Halt> {
        let table = self.table;
        let changes = Arc::new(changes);
        table.job.step("table-files-written");
        for _ in 0..MAX_PLANS {
            let head = table.head().await?;
            if !advance(&mut head.ledger.clone()) || head.ledger.is_fenced(base.last_sequence_number) {
                return Ok(Outcome::Overtaken);
            }
            let (change, state) = self.plan(&head, &changes, &files, horizon_micros).await?;
            table.job.step("table-deletes-written");
            let amend =
                |ledger: &mut Ledger| ledger.mirror.replace(state.clone()) == head.ledger.mirror && advance(ledger);
            if table.commit(base, change, &amend).await? == Outcome::Landed {
                self.last_flush = Instant::now();
                return Ok(Outcome::Landed);
            }
        }
        let cause = format!("other writers have changed the table's files during {MAX_PLANS} commits in a row");
        Err(Halt::wait(cause, "let them commit less often"))
    }

    /// Returns the files that the commit of a buffer would add and remove.
    pub(in crate::tables) async fn preview(&mut self, staged: Staged) -> Result<Change, Halt> {
        let Staged { changes, files, horizon_micros, .. } = staged;
        let head = self.table.head().await?;
        Ok(self.plan(&head, &Arc::new(changes), &files, horizon_micros).await?.0)
    }

    /// Finds the rows that the changes remove from `head` and from their own `files`, and stores the delete files.
    async fn plan(
        &mut self,
        head: &Head,
        changes: &Arc<Changes>,
        files: &[DataFile],
        horizon_micros: i64,
    ) -> Result<(Change, MirrorState), Halt> {
        let table = self.table;
        let node = &table.job.node;
        let inventory = self.cache.inventory(head).await?;
        let MirrorState { truncate, tombstones, mut sources } = head.ledger.mirror.clone().unwrap_or_default();
        let indexer = self.cache.indexer.clone();
        let changes = changes.clone();
        let mut join = node.compute(move || Join::new(changes, &indexer, truncate)).await;
        sources.merge(&self.sources);
        if let Some(Truncate(origin)) = join.truncate().filter(|it| sources.are_several_at(it.0.stamp.micros)) {
            let place = format!("offset {} of partition {}", origin.offset, origin.partition);
            return Err(Halt::stop(
                format!(
                    "the truncate at {place} concerns one of several source tables, whose rows cannot be told apart"
                ),
                "set skipped.operations=t in the connector, create a new mirror with --from end, and take a new snapshot",
            ));
        }
        let mut edit = Edit { added: files.to_vec(), ..Edit::default() };

        if !join.is_idle() {
            join = self.against_tombstones(join, &tombstones).await?;
            for live in inventory.files() {
                let index = self.cache.index(&live.file.url, live.file.size.bytes, head.metadata.schema()).await?;
                let deleted = self.cache.deleted(&live).await?;
                let search = move || join.against_rows(&index, &deleted).map(|removed| (join, deleted, removed));
                let (searched, deleted, removed) = node.compute(search).await.map_err(no_scratch)?;
                join = searched;
                if removed.len() + deleted.len() < live.file.size.rows {
                    self.delete(&head.metadata, &live, deleted, removed, &mut edit).await?;
                } else if !removed.is_empty() {
                    check_writable(&head.metadata, live.file)?;
                    edit.removed.extend(live.deletes.iter().chain([&live.file]).map(|file| file.url.clone()));
                }
            }
        }
        let superseded = join.superseded();
        let mut first_row = 0;
        for file in files {
            let removed = (0..file.size.rows).filter(|row| superseded.contains(first_row + row)).collect();
            first_row += file.size.rows;
            let live = LiveFile { file, deletes: Vec::new(), has_other_deletes: false };
            self.delete(&head.metadata, &live, RowSet::default(), removed, &mut edit).await?;
        }
        edit.send(&table.store).await?;
        let truncate = join.truncate();
        let tombstones = self.next_tombstones(&head.metadata, join, tombstones, horizon_micros).await?;
        Ok((
            inventory.change(&head.metadata, edit.added, edit.removed, false),
            MirrorState { truncate, tombstones, sources },
        ))
    }

    /// Adds the delete file for the `removed` rows of a file, of which others are `deleted` already.
    async fn delete(
        &mut self,
        head: &Metadata,
        live: &LiveFile<'_>,
        mut deleted: RowSet,
        removed: RowSet,
        edit: &mut Edit,
    ) -> Result<(), Halt> {
        if removed.is_empty() {
            return Ok(());
        }
        check_writable(head, live.file)?;
        let table = self.table;
        let replaces = live.deletes.len() >= MAX_DELETE_FILES || deleted.len() <= TRIVIAL_ROWS;
        let data_url = live.file.url.clone();
        let write = move || {
            deleted.unite(&removed);
            write_deletes(&data_url, if replaces { &deleted } else { &removed }).map(|written| (written, deleted))
        };
        let (written, deleted) = table.job.node.compute(write).await.map_err(unwritable)?;
        let file = live.file.deletes(table.store.new_data_url(head.last_sequence_number), &written);

        let mut sources: Vec<_> = live.deletes.iter().map(|file| file.url.clone()).collect();
        if replaces {
            edit.removed.extend(sources.drain(..));
        }
        sources.push(file.url.clone());
        self.cache.note_deleted(&live.file.url, sources.into_iter().collect(), deleted).await?;
        edit.unsent.push((file.url.clone(), written.bytes));
        edit.added.push(file);
        if edit.unsent.len() < MAX_REQUESTS { Ok(()) } else { edit.send(&table.store).await }
    }
}

impl Edit {
    async fn send(&mut self, store: &Store) -> Result<(), Halt> {
        let unsent = std::mem::take(&mut self.unsent);
        let puts: Vec<_> = unsent.iter().map(|(url, content)| store.put(url, content.clone())).collect();
        try_join_all(puts).await.map(drop)
    }
}

/// A delete file must be in the partition of its data file.
fn check_writable(table: &Metadata, file: &DataFile) -> Result<(), Halt> {
    if table.is_writable(file.spec_id) {
        return Ok(());
    }
    Err(Halt::wait(
        "another engine has put rows into partitions from which Weir cannot delete",
        "remove the table's partitioning, and rewrite its data files",
    ))
}
