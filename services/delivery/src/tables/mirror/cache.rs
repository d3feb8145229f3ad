//! The manifests, key indexes and deleted rows that the job has read. Files never change, so no entry can be out of date.
//!
//! Indexes and deleted rows are in a scratch file. Of a data file only the indexed columns are downloaded.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::env::temp_dir;
use std::sync::Arc;

use futures_util::future::try_join_all;
use weir_table::iceberg::inventory::{Inventory, LiveFile};
use weir_table::iceberg::manifest::ManifestEntry;
use weir_table::mirror::{Index, IndexError, Indexer, StoredRows, indexed_columns};
use weir_table::parquet::{DELETED_POSITION_ID, ParquetError, Projection, RowSet, read_deletes};
use weir_table::types::Schema;

use crate::halt::Halt;
use crate::tables::projection;
use crate::tables::store::MAX_REQUESTS;
use crate::tables::table::{Head, Table};

pub(super) struct Cache<'a> {
    table: &'a Table,
    pub(super) indexer: Indexer,
    /// Each map has the URL of a file as its key.
    manifests: HashMap<String, Arc<[ManifestEntry]>>,
    indexes: HashMap<String, Arc<Index>>,
    /// The deleted rows of a data file, with the URLs of the delete files that name them.
    deleted: HashMap<String, (BTreeSet<String>, Arc<StoredRows>)>,
}

impl<'a> Cache<'a> {
    pub(super) fn open(table: &'a Table) -> Result<Self, Halt> {
        let indexer = Indexer::open(&temp_dir()).map_err(no_scratch)?;
        Ok(Self { table, indexer, manifests: HashMap::new(), indexes: HashMap::new(), deleted: HashMap::new() })
    }

    /// Returns the files of `head`, and forgets all others.
    pub(super) async fn inventory(&mut self, head: &Head) -> Result<Inventory, Halt> {
        let store = &self.table.store;
        let mut listed = store.manifests(head.metadata.current_snapshot()).await?;
        listed.retain(|manifest| manifest.live_files() > 0);
        self.manifests = listed.iter().filter_map(|manifest| self.manifests.remove_entry(&manifest.url)).collect();
        let unread: Vec<_> = listed.iter().filter(|manifest| !self.manifests.contains_key(&manifest.url)).collect();
        for some in unread.chunks(MAX_REQUESTS) {
            let entries = try_join_all(some.iter().map(|manifest| store.entries(manifest))).await?;
            self.manifests.extend(some.iter().zip(entries).map(|(it, entries)| (it.url.clone(), entries.into())));
        }
        let inventory = Inventory(listed.iter().map(|it| (it.clone(), self.manifests[&it.url].clone())).collect());

        let tombstones = head.ledger.mirror.iter().flat_map(|state| &state.tombstones).map(|file| &file.url);
        let live: HashSet<_> = inventory.files().into_iter().map(|it| &it.file.url).chain(tombstones).collect();
        self.indexes.retain(|url, _| live.contains(url));
        self.deleted.retain(|url, _| live.contains(url));
        Ok(inventory)
    }

    /// The index of a file of this length, whose columns have the ids of `schema`.
    pub(super) async fn index(&mut self, url: &str, bytes: u64, schema: &Schema) -> Result<Arc<Index>, Halt> {
        if !self.indexes.contains_key(url) {
            let index = self.read(url, bytes, &indexed_columns(schema), self.indexer.begin(), Index::extend).await?;
            self.indexes.insert(url.to_owned(), index.into());
        }
        Ok(self.indexes[url].clone())
    }

    /// The rows that the position delete files of a data file name.
    pub(super) async fn deleted(&mut self, live: &LiveFile<'_>) -> Result<RowSet, Halt> {
        if live.deletes.is_empty() {
            return Ok(RowSet::default());
        }
        let sources: BTreeSet<_> = live.deletes.iter().map(|file| file.url.clone()).collect();
        if let Some((_, stored)) = self.deleted.get(&live.file.url).filter(|(known, _)| *known == sources) {
            let stored = stored.clone();
            return self.table.job.node.compute(move || stored.load()).await.map_err(no_scratch);
        }
        let file_rows = live.file.size.rows;
        let add = move |rows: &mut RowSet, group: &Projection| Ok(read_deletes(group, file_rows, rows)?);
        let mut rows = RowSet::default();
        for file in &live.deletes {
            rows = self.read(&file.url, file.size.bytes, &[Some(DELETED_POSITION_ID)], rows, add).await?;
        }
        self.note_deleted(&live.file.url, sources, rows.clone()).await?;
        Ok(rows)
    }

    /// Notes that the delete files `sources` name these rows. That holds whether they are committed or not.
    pub(super) async fn note_deleted(
        &mut self,
        url: &str,
        sources: BTreeSet<String>,
        rows: RowSet,
    ) -> Result<(), Halt> {
        let indexer = self.indexer.clone();
        let stored = self.table.job.node.compute(move || indexer.store(&rows)).await.map_err(no_scratch)?;
        self.deleted.insert(url.to_owned(), (sources, stored.into()));
        Ok(())
    }

    /// Folds some columns of a file into `state`, one row group at a time.
    async fn read<S: Send + 'static>(
        &self,
        url: &str,
        bytes: u64,
        ids: &[Option<i32>],
        state: S,
        add: impl Fn(&mut S, &Projection) -> Result<(), IndexError> + Copy + Send + 'static,
    ) -> Result<S, Halt> {
        projection::fold(self.table, url, bytes, ids, state, add).await?.map_err(|error| match error {
            IndexError::File(cause) => unreadable(url, cause),
            IndexError::Scratch(cause) => no_scratch(cause),
        })
    }
}

pub(super) fn unreadable(url: &str, cause: ParquetError) -> Halt {
    let next = "put the file back from a copy, or rewrite it as Parquet";
    Halt::wait(format_args!("{url:.300} cannot be read ({cause})"), next)
}

pub(super) fn no_scratch(cause: std::io::Error) -> Halt {
    let cause = format!("the index of the mirror's keys cannot be kept in {} ({cause})", temp_dir().display());
    Halt::wait(cause, "make room there, or start the node with another folder in TMPDIR")
}
