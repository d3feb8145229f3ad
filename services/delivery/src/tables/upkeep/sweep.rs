//! Deletes files that no snapshot needs.
//!
//! - Only two kinds of files are considered: those of snapshots that Weir has expired, and old orphans with our names. So a
//!   file that another engine is about to commit is never touched.
//! - A file goes after two sweeps in a row have found it unused. Readers have the time between them to finish. Only an
//!   erasure does not wait.
//! - Before an orphan goes, a commit raises the ledger's fence above its birth. So its writer cannot commit it afterwards,
//!   however long that node was frozen and whatever the clocks say.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::Instant;
use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::snapshot::Change;

use crate::halt::Halt;
use crate::place::is_in_s3_tables;
use crate::tables::ledger::Ledger;
use crate::tables::store::{MAX_REQUESTS, Store};
use crate::tables::table::{Head, Table};

/// The time between sweeps is `--keep-snapshots`, within these bounds.
const MIN_GRACE: Duration = Duration::from_secs(3);
const MAX_GRACE: Duration = Duration::from_secs(15 * 60);
/// The age from which an unused file counts as an orphan. A flush or a merge that takes longer is done again.
const ORPHAN_AGE: Duration = Duration::from_secs(3600);
/// The most names that are kept between sweeps. Our other files are found as orphans.
const MAX_NAMES: usize = 50_000;
/// The endings of metadata files, hints and checksums, which hold no value of a row.
const WITHOUT_ROWS: [&str; 4] = [".metadata.json", ".metadata.json.gz", "version-hint.text", ".crc"];

/// The names of files, with the birth of those that a writer may still try to commit.
type Files = HashMap<String, Option<i64>>;

pub(super) struct Sweeper {
    grace: Duration,
    last_sweep: Option<Instant>,
    /// The files of the snapshots that have expired since the last sweep.
    released: Files,
    /// The files that the last sweep has found unused.
    unused: Files,
}

impl Sweeper {
    pub(super) fn new(keep_snapshots: Duration) -> Self {
        Self {
            grace: keep_snapshots.clamp(MIN_GRACE, MAX_GRACE),
            last_sweep: None,
            released: Files::new(),
            unused: Files::new(),
        }
    }

    pub(super) fn release(&mut self, table: &Table, urls: HashSet<String>) {
        let names = urls.iter().filter_map(|url| table.store.folder.name_of(url)).take(MAX_NAMES - self.released.len());
        self.released.extend(names.map(|name| (name.to_owned(), None)));
    }

    pub(super) async fn sweep_if_due(&mut self, table: &Table) -> Result<(), Halt> {
        let pause = if self.released.is_empty() && self.unused.is_empty() { ORPHAN_AGE } else { self.grace };
        let metadata = table.last_seen();
        if self.last_sweep.is_some_and(|last| last.elapsed() < pause)
            || !metadata.may_be_cleaned()
            || is_in_s3_tables(&metadata.location)
        {
            return Ok(());
        }
        self.sweep(table).await
    }

    pub(super) async fn sweep(&mut self, table: &Table) -> Result<(), Halt> {
        if let Some(&youngest) = self.unused.values().flatten().max() {
            table.commit(&table.head().await?.metadata, Change::default(), &|it| it.raise_fence(youngest)).await?;
        }
        let head = table.head().await?;
        let mut files = old_files(table, &head).await?;
        files.extend(self.unused.clone());
        files.extend(self.released.clone());
        remove_used(&table.store, &head.metadata, &mut files).await?;

        let is_doomed = |name: &String, birth: &mut _| {
            self.unused.contains_key(name) && self.stays_unused(name, *birth, &head.ledger)
        };
        let doomed: Vec<_> = files.extract_if(is_doomed).map(|(name, _)| name).collect();
        table.store.folder.delete(&doomed).await?;
        (self.released, self.unused) = (Files::new(), files.into_iter().take(MAX_NAMES).collect());
        self.last_sweep = Some(Instant::now());
        Ok(())
    }

    /// Deletes at once all unused files that were released, or are ours and were born before the fence. Returns the table,
    /// and the URL of an unused file of another writer that may hold rows or their bounds.
    pub(super) async fn sweep_now(&mut self, table: &Table) -> Result<(Arc<Metadata>, Option<String>), Halt> {
        let store = &table.store;
        let mut files = Files::new();
        for folder in ["data", "metadata"] {
            for file in store.folder.list(folder).await? {
                if !WITHOUT_ROWS.iter().any(|ending| file.name.ends_with(ending)) {
                    let birth = store.birth(&file.name);
                    files.insert(file.name, birth);
                }
            }
        }
        let head = table.head().await?;
        remove_used(store, &head.metadata, &mut files).await?;
        let is_doomed = |name: &String, birth: &mut _| self.stays_unused(name, *birth, &head.ledger);
        let doomed: Vec<_> = files.extract_if(is_doomed).map(|(name, _)| name).collect();
        store.folder.delete(&doomed).await?;
        let foreign = files.iter().find(|(_, birth)| birth.is_none()).map(|(name, _)| store.folder.url_of(name));
        Ok((head.metadata, foreign))
    }

    /// Whether no later version can use a file that the version with `ledger` does not use. Only such a file is deleted.
    ///
    /// A new snapshot uses files of the head and new files. A file with a birth may be new, until it is fenced. A released
    /// file was committed before, so it is not new, and a commit that has found it in an earlier head fails. A metadata
    /// file below the present number has lost its race. Any other file may belong to a commit of another engine.
    fn stays_unused(&self, name: &str, birth: Option<i64>, ledger: &Ledger) -> bool {
        match birth {
            Some(birth) => ledger.is_fenced(birth),
            None => self.released.contains_key(name) || self.unused.contains_key(name),
        }
    }
}

/// Lists our files that are old enough to be orphans.
async fn old_files(table: &Table, head: &Head) -> Result<Files, Halt> {
    let (store, mut files) = (&table.store, Files::new());
    // A metadata file with a lower number than the present one can never become the present one.
    let present =
        store.folder.name_of(&head.url).and_then(|it| store.metadata_number(it)).filter(|_| table.catalog.is_own());
    for folder in ["data", "metadata"] {
        for file in store.folder.list(folder).await?.into_iter().filter(|file| file.age >= ORPHAN_AGE) {
            let birth = store.birth(&file.name).filter(|birth| *birth <= head.metadata.last_sequence_number);
            if birth.is_some() || store.metadata_number(&file.name).is_some_and(|number| Some(number) < present) {
                files.insert(file.name, birth);
            }
        }
    }
    Ok(files)
}

/// Takes all that `table` needs out of `files`. It fails unless every manifest can be read.
async fn remove_used(store: &Store, table: &Metadata, files: &mut Files) -> Result<(), Halt> {
    if files.is_empty() {
        return Ok(());
    }
    let mut keep = |url: &str| {
        if let Some(name) = store.folder.name_of(url) {
            files.remove(name);
        } else if let Some((_, file)) = url.rsplit_once('/') {
            // Another engine may know the folder by another address.
            files.remove(&format!("data/{file}"));
        }
    };
    table.metadata_log.iter().for_each(|earlier| keep(&earlier.metadata_file));
    table.snapshots.iter().for_each(|snapshot| keep(&snapshot.manifest_list));
    let ledgers = table.snapshots.iter().map(|snapshot| &snapshot.summary).chain([&table.properties]);
    ledgers.flat_map(Ledger::files_in).for_each(|url| keep(&url));
    let mut seen = HashSet::new();
    for some in table.snapshots.chunks(MAX_REQUESTS) {
        let lists = try_join_all(some.iter().map(|snapshot| store.manifests(Some(snapshot)))).await?;
        for manifest in lists.concat() {
            if seen.insert(manifest.url.clone()) {
                keep(&manifest.url);
                store.entries(&manifest).await?.iter().filter(|it| it.is_live()).for_each(|it| keep(&it.file.url));
            }
        }
    }
    Ok(())
}
