//! One commit that takes rows out of the data files of one manifest, for a retention or an erasure.
//!
//! It lands beside appends, but not after a change of that manifest or a new delete file. A rewritten file loses its deleted
//! rows too, so no row comes back.

use std::collections::HashSet;

use weir_table::iceberg::DataFile;
use weir_table::iceberg::inventory::{Inventory, LiveFile};
use weir_table::iceberg::manifest::ManifestEntry;
use weir_table::iceberg::manifest_list::Manifest;
use weir_table::iceberg::metadata::Metadata;
use weir_table::parquet::{DELETED_POSITION_ID, ParquetError, Projection, RowSet, read_deletes};

use crate::halt::Halt;
use crate::tables::projection;
use crate::tables::rewrite::{Input, Rewrite, target_bytes};
use crate::tables::store::Store;
use crate::tables::table::{Amend, Outcome, Table};

/// The reason why Weir leaves the rows of a file alone. It continues "the file".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("was written by another engine")]
    Foreign,
    #[error("may be subject to equality deletes, or to a delete file for several data files")]
    OtherDeletes,
    #[error("is in a partitioning that Weir cannot write")]
    Partitioning,
    #[error("or one of its delete files is damaged, outside the table's location, or not Parquet with field ids")]
    Unreadable,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// A repetition fails alike.
    #[error(transparent)]
    Obstacle(#[from] Obstacle),
    #[error(transparent)]
    Halt(#[from] Halt),
}

pub(super) struct Removal<'a> {
    table: &'a Table,
    base: &'a Metadata,
    added: Vec<DataFile>,
    /// The URLs of the data files and delete files that leave the table.
    pub(super) removed: HashSet<String>,
    rewritten_bytes: u64,
}

impl<'a> Removal<'a> {
    pub(super) fn new(table: &'a Table, base: &'a Metadata) -> Self {
        Self { table, base, added: Vec::new(), removed: HashSet::new(), rewritten_bytes: 0 }
    }

    /// Whether it has rewritten as much as one merge. Further files belong in the next commit.
    pub(super) fn is_full(&self) -> bool {
        self.rewritten_bytes >= target_bytes(self.table)
    }

    /// Removes a file of any writer with all its rows.
    pub(super) fn drop_file(&mut self, live: &LiveFile<'_>) -> Result<(), Obstacle> {
        self.check_partitioning(live)?;
        self.removed.extend(live.deletes.iter().chain([&live.file]).map(|file| file.url.clone()));
        Ok(())
    }

    pub(super) fn check_rewritable(&self, live: &LiveFile<'_>) -> Result<(), Obstacle> {
        if !self.table.store.is_ours(&live.file.url) {
            return Err(Obstacle::Foreign);
        }
        if live.has_other_deletes { Err(Obstacle::OtherDeletes) } else { self.check_partitioning(live) }
    }

    /// Replaces a file by one without `rows`, which must include its [`deleted`] rows.
    pub(super) async fn remove_rows(&mut self, live: &LiveFile<'_>, rows: RowSet) -> Result<(), Failure> {
        let file = live.file;
        if rows.len() < file.size.rows {
            self.check_rewritable(live)?;
            let inputs = vec![Input { url: &file.url, size: file.size, removed: rows }];
            let rewrite = Rewrite { spec_id: file.spec_id, partition: file.partition.clone(), inputs };
            let mut is_refused = false;
            let outcome = rewrite.run(self.table, self.base, &mut |_| is_refused = true).await;
            if is_refused {
                return Err(Obstacle::Unreadable.into());
            }
            self.added.extend(outcome?);
            self.rewritten_bytes += file.size.bytes;
        }
        Ok(self.drop_file(live)?)
    }

    /// `inventory` is the one from which the files were taken.
    pub(super) async fn commit(self, inventory: &Inventory, amend: Amend<'_>) -> Result<Outcome, Halt> {
        self.table.job.step("table-removal-written");
        let change = inventory.removal(self.base, self.added, self.removed);
        let outcome = self.table.commit(self.base, change, amend).await?;
        self.table.job.step("table-removed");
        Ok(outcome)
    }

    fn check_partitioning(&self, live: &LiveFile<'_>) -> Result<(), Obstacle> {
        if self.base.is_writable(live.file.spec_id) { Ok(()) } else { Err(Obstacle::Partitioning) }
    }
}

/// The files of the manifest `data`, with all delete files of a snapshot that has `manifests`.
pub(super) async fn inventory(
    store: &Store,
    manifests: &[Manifest],
    data: &Manifest,
    entries: Vec<ManifestEntry>,
) -> Result<Inventory, Halt> {
    let mut inventory = Inventory(vec![(data.clone(), entries.into())]);
    for manifest in manifests {
        if manifest.holds_deletes && manifest.live_files() > 0 {
            let entries = store.entries(manifest).await?;
            inventory.0.push((manifest.clone(), entries.into()));
        }
    }
    Ok(inventory)
}

/// The rows that the position delete files of a data file name.
pub(super) async fn deleted(table: &Table, live: &LiveFile<'_>) -> Result<RowSet, Failure> {
    let file_rows = live.file.size.rows;
    let add = move |rows: &mut RowSet, group: &Projection| read_deletes(group, file_rows, rows);
    let mut rows = RowSet::default();
    for file in &live.deletes {
        rows = read(table, &file.url, file.size.bytes, Some(DELETED_POSITION_ID), rows, add).await?;
    }
    Ok(rows)
}

/// Folds one column of a file of this length into `state`.
pub(super) async fn read<S: Send + 'static>(
    table: &Table,
    url: &str,
    bytes: u64,
    column: Option<i32>,
    state: S,
    add: impl Fn(&mut S, &Projection) -> Result<(), ParquetError> + Copy + Send + 'static,
) -> Result<S, Failure> {
    if column.is_none() || table.store.folder.name_of(url).is_none() {
        return Err(Obstacle::Unreadable.into());
    }
    Ok(projection::fold(table, url, bytes, &[column], state, add).await?.map_err(|_| Obstacle::Unreadable)?)
}
