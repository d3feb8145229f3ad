//! The first part of an erasure: takes the rows of its keys out of the current snapshot's files, also deleted rows.
//!
//! It searches one snapshot, and ends when it has itself replaced each file that had a key. Every later file then derives
//! from clean files, or has later records. If a merge or another engine replaces such a file first, it searches again.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use weir_table::change::comparable_key;
use weir_table::iceberg::history::is_rolled_back;
use weir_table::iceberg::inventory::{Inventory, LiveFile};
use weir_table::iceberg::metadata::Metadata;
use weir_table::mirror::tombstone_schema;
use weir_table::parquet::{Projection, RowSet};
use weir_table::types::{Schema, names};

use super::removal::{self, Failure, Obstacle, Removal};
use crate::halt::Halt;
use crate::job::{Erasure, KeySet};
use crate::tables::ledger::Ledger;
use crate::tables::table::{Outcome, Table};

/// The most files that are remembered as searched. Further ones are read again by a second search.
const MAX_SEARCHED: usize = 50_000;

pub(super) struct RowEraser<'a> {
    table: &'a Table,
    erasure: &'a Erasure,
    keys: Arc<KeySet>,
    /// The URLs of files that need no second search.
    searched: HashSet<String>,
    /// The URL of one file for each obstacle.
    pub(super) blocked: BTreeMap<Obstacle, String>,
    /// Whether the table has equality deletes, which hold values of rows.
    pub(super) has_equality_deletes: bool,
}

/// The rows of one file that have a key of the erasure.
struct Finds {
    keys: Arc<KeySet>,
    next_row: u64,
    rows: RowSet,
    deleted: RowSet,
    /// The indexes of the keys that have a row that is not deleted.
    matched: BTreeSet<usize>,
}

impl<'a> RowEraser<'a> {
    pub(super) fn new(table: &'a Table, erasure: &'a Erasure) -> Self {
        let keys = Arc::new(erasure.key_set());
        Self { table, erasure, keys, searched: HashSet::new(), blocked: BTreeMap::new(), has_equality_deletes: false }
    }

    /// Returns the sequence number of a snapshot without the rows, apart from those of blocked files.
    pub(super) async fn run(&mut self) -> Result<i64, Halt> {
        loop {
            let base = self.table.head().await?.metadata;
            let hits = self.search(&base).await?;
            if let Some(sequence) = self.replace(hits, base.current_sequence()).await? {
                return Ok(sequence);
            }
        }
    }

    /// Whether a mirror remembers the delete of a key. Forgetting it could bring an earlier row of that key back.
    pub(super) async fn is_remembered(&self, ledger: &Ledger) -> Result<bool, Halt> {
        for file in ledger.mirror.iter().flat_map(|state| &state.tombstones) {
            match self.find(&file.url, file.bytes, &tombstone_schema(), RowSet::default()).await {
                Ok(finds) if finds.rows.is_empty() => {}
                Ok(_) | Err(Failure::Obstacle(_)) => return Ok(true),
                Err(Failure::Halt(halt)) => return Err(halt),
            }
        }
        Ok(false)
    }

    /// Returns the URLs of the data files that have a key.
    async fn search(&mut self, base: &Metadata) -> Result<HashSet<String>, Halt> {
        let store = &self.table.store;
        let mut hits = HashSet::new();
        for manifest in store.manifests(base.current_snapshot()).await? {
            for entry in store.entries(&manifest).await? {
                self.has_equality_deletes |= entry.is_live() && entry.file.holds_equality_deletes();
                if !entry.is_live() || manifest.holds_deletes || self.searched.contains(&entry.file.url) {
                    continue;
                }
                let url = entry.file.url;
                match self.find(&url, entry.file.size.bytes, base.schema(), RowSet::default()).await {
                    Ok(finds) if !finds.rows.is_empty() => drop(hits.insert(url)),
                    Ok(_) => self.searched.extend((self.searched.len() < MAX_SEARCHED).then_some(url)),
                    Err(failure) => self.skip(&url, failure)?,
                }
            }
        }
        Ok(hits)
    }

    /// Replaces the `hits` of the snapshot with the number `searched`. `None` if another search is needed.
    async fn replace(&mut self, mut hits: HashSet<String>, searched: i64) -> Result<Option<i64>, Halt> {
        let table = self.table;
        // Both hold URLs: of the files that this erasure has removed, and of the manifests without a hit.
        let mut replaced = HashSet::new();
        let mut passed = HashSet::new();
        'commits: loop {
            let _turn = table.rewriting.lock().await;
            let base = table.head().await?.metadata;
            if is_rolled_back(&base, searched) {
                return Ok(None);
            }
            let manifests = table.store.manifests(base.current_snapshot()).await?;
            for manifest in &manifests {
                if hits.is_empty() || manifest.holds_deletes || passed.contains(&manifest.url) {
                    continue;
                }
                let entries = table.store.entries(manifest).await?;
                if entries.iter().any(|entry| entry.is_live() && hits.contains(&entry.file.url)) {
                    let inventory = removal::inventory(&table.store, &manifests, manifest, entries).await?;
                    replaced.extend(self.commit(&base, &inventory, &mut hits).await?);
                    continue 'commits;
                }
                passed.insert(manifest.url.clone());
            }
            return Ok(hits.is_subset(&replaced).then(|| base.current_sequence()));
        }
    }

    /// Makes at most one commit, and returns the URLs of the files that it has removed. Blocked files leave `hits`.
    async fn commit(
        &mut self,
        base: &Metadata,
        inventory: &Inventory,
        hits: &mut HashSet<String>,
    ) -> Result<HashSet<String>, Halt> {
        let mut removal = Removal::new(self.table, base);
        let mut matched = BTreeSet::new();
        let mut rows = 0;
        for live in inventory.files() {
            if !hits.contains(&live.file.url) || removal.is_full() {
                continue;
            }
            match self.remove(&mut removal, &live, base.schema(), &mut matched).await {
                Ok(removed_rows) => rows += removed_rows,
                Err(failure) => {
                    self.skip(&live.file.url, failure)?;
                    hits.remove(&live.file.url);
                }
            }
        }
        // After the commit, no search would find these keys. The update also fails if the erasure has ended meanwhile.
        self.erasure.amend(&self.table.job, |it| it.status.unmatched.retain(|key| !matched.contains(key))).await?;
        let removed = removal.removed.clone();
        let id = self.erasure.status.started_ms;
        let count = |ledger: &mut Ledger| {
            ledger.erased = Some((id, ledger.rows_erased_by(id) + rows));
            true
        };
        let has_landed = !removed.is_empty() && removal.commit(inventory, &count).await? == Outcome::Landed;
        Ok(if has_landed { removed } else { HashSet::new() })
    }

    /// Returns the number of rows that readers lose.
    async fn remove(
        &self,
        removal: &mut Removal<'_>,
        live: &LiveFile<'_>,
        schema: &Schema,
        matched: &mut BTreeSet<usize>,
    ) -> Result<u64, Failure> {
        let deleted = removal::deleted(self.table, live).await?;
        let mut finds = self.find(&live.file.url, live.file.size.bytes, schema, deleted).await?;
        if finds.next_row != live.file.size.rows {
            return Err(Obstacle::Unreadable.into());
        }
        matched.append(&mut finds.matched);
        finds.rows.unite(&finds.deleted);
        let rows = finds.rows.len() - finds.deleted.len();
        removal.remove_rows(live, finds.rows).await.map(|()| rows)
    }

    async fn find(&self, url: &str, bytes: u64, schema: &Schema, deleted: RowSet) -> Result<Finds, Failure> {
        let keys = self.keys.clone();
        let finds = Finds { keys, next_row: 0, rows: RowSet::default(), deleted, matched: BTreeSet::new() };
        let add = |finds: &mut Finds, group: &Projection| group.visit_texts(&mut |key| finds.add(key));
        removal::read(self.table, url, bytes, schema.id_of(names::KEY), finds, add).await
    }

    fn skip(&mut self, url: &str, failure: Failure) -> Result<(), Halt> {
        match failure {
            Failure::Obstacle(obstacle) => drop(self.blocked.insert(obstacle, url.to_owned())),
            Failure::Halt(halt) => return Err(halt),
        }
        Ok(())
    }
}

impl Finds {
    fn add(&mut self, key: Option<&[u8]>) {
        if let Some(indexes) = key.and_then(|key| self.keys.find(&comparable_key(key))) {
            self.rows.insert(self.next_row);
            if !self.deleted.contains(self.next_row) {
                self.matched.extend(indexes);
            }
        }
        self.next_row += 1;
    }
}
