//! The live data files of a snapshot, each with its delete files, and the changes that are planned on them.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::data_file::{Content, DataFile};
use super::manifest::ManifestEntry;
use super::manifest_list::Manifest;
use super::metadata::Metadata;
use super::snapshot::{Basis, Change, MAX_MANIFEST_ENTRIES};

/// The number of small manifests from which a change joins them.
const MAX_SMALL_MANIFESTS: usize = 8;

/// All manifests of a snapshot, with their entries.
pub struct Inventory(pub Vec<(Manifest, Arc<[ManifestEntry]>)>);

/// A data file that is part of the table.
pub struct LiveFile<'a> {
    /// The file.
    pub file: &'a DataFile,
    /// The position delete files that name it alone.
    pub deletes: Vec<&'a DataFile>,
    /// Whether another kind of delete file may apply to it too. A rewrite would then bring rows back.
    pub has_other_deletes: bool,
}

impl LiveFile<'_> {
    /// The number of its deleted rows, unless another engine has deleted a row twice.
    pub fn deleted_rows(&self) -> u64 {
        self.deletes.iter().fold(0_u64, |sum, it| sum.saturating_add(it.size.rows)).min(self.file.size.rows)
    }
}

impl Inventory {
    /// The data files, oldest first.
    pub fn files(&self) -> Vec<LiveFile<'_>> {
        let mut data = Vec::new();
        let mut deletes = HashMap::<&str, Vec<_>>::new();
        let mut last_other = -1;
        for entry in self.live() {
            match (entry.file.content, &entry.file.target) {
                (Content::Data, _) => data.push(entry),
                (_, Some(target)) => deletes.entry(target).or_default().push(&entry.file),
                (_, None) => last_other = last_other.max(entry.sequence),
            }
        }
        data.sort_by_key(|entry| entry.sequence);
        let files = data.into_iter().map(|entry| LiveFile {
            file: &entry.file,
            deletes: deletes.remove(&*entry.file.url).unwrap_or_default(),
            has_other_deletes: entry.sequence <= last_other,
        });
        files.collect()
    }

    /// The delete files whose data file another engine has removed.
    pub fn dangling(&self) -> Vec<&DataFile> {
        let live: HashSet<_> = self.live().map(|entry| &entry.file.url).collect();
        let files = self.live().map(|entry| &entry.file);
        files.filter(|file| file.target.as_ref().is_some_and(|target| !live.contains(target))).collect()
    }

    /// The change that adds and removes these files, and fits no other snapshot. Their specs must be writable. It
    /// `keeps_rows` if readers see no difference.
    pub fn change(&self, table: &Metadata, added: Vec<DataFile>, removed: HashSet<String>, keeps_rows: bool) -> Change {
        let listed = self.0.iter().filter(|(manifest, _)| manifest.live_files() > 0);
        let manifests = listed.clone().map(|(manifest, _)| manifest.url.clone()).collect();
        let basis = Basis { manifests, keeps_rows, is_partial: false };
        let writable = listed.filter(|(it, _)| table.is_writable(it.spec_id));
        let is_small = |manifest: &Manifest| manifest.live_files() < MAX_MANIFEST_ENTRIES / 2;
        let joins = writable.clone().filter(|(manifest, _)| is_small(manifest)).count() >= MAX_SMALL_MANIFESTS;
        let mut change = Change { added, basis: Some(basis), ..Change::default() };
        for (manifest, entries) in writable {
            if joins && is_small(manifest) || entries.iter().any(|it| it.is_live() && removed.contains(&it.file.url)) {
                change.rewritten.insert(manifest.url.clone());
                change.entries.extend_from_slice(entries);
            }
        }
        Change { removed, ..change }
    }

    /// The same for a change that only takes rows out of files, and so also fits after appends. The inventory needs all
    /// delete files, but only the data files that change.
    pub fn removal(&self, table: &Metadata, added: Vec<DataFile>, removed: HashSet<String>) -> Change {
        let change = self.change(table, added, removed, false);
        Change { basis: change.basis.map(|basis| Basis { is_partial: true, ..basis }), ..change }
    }

    fn live(&self) -> impl Iterator<Item = &ManifestEntry> {
        self.0.iter().flat_map(|(_, entries)| entries.iter()).filter(|entry| entry.is_live())
    }
}
