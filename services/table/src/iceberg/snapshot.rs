//! From a change of files to a snapshot.
//!
//! A [`Change`] is written once into the manifests of a [`Draft`]. Each attempt to commit puts the draft on the head of
//! that moment, which takes only a new manifest list.

use std::collections::HashSet;

use super::data_file::{Content, DataFile};
use super::manifest::{self, ManifestEntry, Status};
use super::manifest_list::{self, Manifest};
use super::merging::Size;
use super::metadata::{Metadata, Properties, Snapshot};

/// The most entries that Weir puts into a manifest. A merge of files rewrites their manifests, so those stay small.
pub const MAX_MANIFEST_ENTRIES: usize = 400;
/// The sequence number of a commit that has not happened.
const UNASSIGNED: i64 = i64::MAX;

/// Without a basis it is an `append` if it rewrites no manifest, and otherwise a `replace` that keeps all rows of its inputs.
#[derive(Default)]
pub struct Change {
    /// The new files.
    pub added: Vec<DataFile>,
    /// The URLs of the manifests that it replaces.
    pub rewritten: HashSet<String>,
    /// All entries of those manifests.
    pub entries: Vec<ManifestEntry>,
    /// The URLs of the files among them that it removes.
    pub removed: HashSet<String>,
    /// The snapshot that it was planned on, if it depends on all files and deletes of the table.
    pub basis: Option<Basis>,
}

/// The files that a change was planned on. An [`Inventory`](super::inventory::Inventory) makes it.
pub struct Basis {
    /// The URLs of the manifests that have live files.
    pub(super) manifests: HashSet<String>,
    pub(super) keeps_rows: bool,
    /// Whether the change depends only on the manifests that it rewrites, and on the delete files.
    pub(super) is_partial: bool,
}

/// A change whose manifests are written.
pub struct Draft {
    /// The id of its snapshot in all attempts.
    pub snapshot_id: i64,
    manifests: Vec<Manifest>,
    rewritten: HashSet<String>,
    /// The lowest sequence number of a removed file.
    oldest_removed: Option<i64>,
    basis: Option<Basis>,
    /// The files by their [`Content`].
    added: [Tally; 3],
    removed: [Tally; 3],
}

/// A file that must be stored before the commit.
pub struct Upload {
    /// Its URL.
    pub url: String,
    /// Its bytes.
    pub content: Vec<u8>,
}

impl Change {
    /// Writes the manifests. `None` if a file has no writable partition spec in `table`.
    pub fn draft(
        self,
        table: &Metadata,
        snapshot_id: i64,
        new_url: &dyn Fn() -> String,
    ) -> Option<(Draft, Vec<Upload>)> {
        let Self { added, rewritten, mut entries, removed, basis } = self;
        entries.retain(ManifestEntry::is_live);
        for entry in &mut entries {
            entry.status = Status::Existing;
            if removed.contains(&entry.file.url) {
                (entry.status, entry.snapshot_id) = (Status::Deleted, snapshot_id);
                entry.file.forget_statistics();
            }
        }
        let new = |file| ManifestEntry {
            status: Status::Added,
            snapshot_id,
            sequence: UNASSIGNED,
            file_sequence: None,
            file,
        };
        entries.extend(added.into_iter().map(new));
        let kind = |entry: &ManifestEntry| (entry.file.holds_deletes(), entry.file.spec_id);
        // Old partitions gather in full manifests, which are not touched again.
        entries
            .sort_by_cached_key(|entry| (kind(entry), !entry.is_live(), entry.file.partition.clone(), entry.sequence));

        let (mut manifests, mut uploads) = (Vec::new(), Vec::new());
        let by_kind = entries.chunk_by(|a, b| kind(a) == kind(b));
        for entries in by_kind.flat_map(|entries| entries.chunks(MAX_MANIFEST_ENTRIES)) {
            let spec = table.spec_by_id(entries[0].file.spec_id)?;
            let types = table.partition_types(spec)?;
            let upload = Upload { url: new_url(), content: manifest::write(table.schema(), spec, &types, entries)? };
            let tallies = [Status::Added, Status::Existing, Status::Deleted]
                .map(|status| Tally::of(entries, |it| it.status == status));
            manifests.push(Manifest {
                url: upload.url.clone(),
                bytes: upload.content.len() as u64,
                spec_id: spec.spec_id,
                holds_deletes: entries[0].file.holds_deletes(),
                sequence: UNASSIGNED,
                min_sequence: oldest(entries, Status::Existing).unwrap_or(UNASSIGNED),
                snapshot_id,
                files: tallies.map(|tally| tally.files),
                rows: tallies.map(|tally| tally.size.rows),
                details: manifest::details(&types, entries),
            });
            uploads.push(upload);
        }
        let [added, removed] = [Status::Added, Status::Deleted].map(|status| {
            let contents = [Content::Data, Content::PositionDeletes, Content::EqualityDeletes];
            contents.map(|content| Tally::of(&entries, |it| it.status == status && it.file.content == content))
        });
        let is_merge = basis.is_none() && !rewritten.is_empty();
        assert!(!is_merge || added[0].size.rows == removed[0].size.rows, "a replace keeps the rows");
        let oldest_removed = oldest(&entries, Status::Deleted);
        Some((Draft { snapshot_id, manifests, rewritten, oldest_removed, basis, added, removed }, uploads))
    }
}

impl Draft {
    /// Whether the change is valid on a head with these manifests: its inputs are live, and no delete applies to them.
    /// With a basis, no file may have come or gone. With a partial one, no delete file may have come.
    pub fn fits(&self, head: &[Manifest]) -> bool {
        let has_inputs = head.iter().filter(|it| self.rewritten.contains(&it.url)).count() == self.rewritten.len();
        if let Some(Basis { manifests, is_partial, .. }) = &self.basis {
            let mut live = head.iter().filter(|manifest| manifest.live_files() > 0);
            if *is_partial {
                return has_inputs && live.all(|it| !it.holds_deletes || manifests.contains(&it.url));
            }
            return live.clone().count() == manifests.len() && live.all(|manifest| manifests.contains(&manifest.url));
        }
        has_inputs && self.oldest_removed.is_none_or(|oldest| oldest > last_delete(head))
    }

    /// Returns the snapshot after the head of `table`, which has the manifests `head`, and the content of its list.
    pub fn on(&self, table: &Metadata, head: &[Manifest], list_url: String, now_ms: i64) -> (Snapshot, Vec<u8>) {
        let (parent, sequence) = (table.current_snapshot(), table.last_sequence_number.saturating_add(1));
        let new = self.manifests.iter().map(|it| Manifest {
            sequence,
            min_sequence: it.min_sequence.min(sequence),
            ..it.clone()
        });
        let kept = head.iter().filter(|it| it.live_files() > 0 && !self.rewritten.contains(&it.url));
        let snapshot = Snapshot {
            snapshot_id: self.snapshot_id,
            parent_snapshot_id: table.current_snapshot_id(),
            sequence_number: sequence,
            // The clocks of nodes differ, and some readers take the latest snapshot for the current one.
            timestamp_ms: parent.map_or(now_ms, |parent| now_ms.max(parent.timestamp_ms.saturating_add(1))),
            manifest_list: list_url,
            summary: self.summary(parent),
            schema_id: Some(table.current_schema_id),
        };
        let list = manifest_list::write(&snapshot, &new.chain(kept.cloned()).collect::<Vec<_>>());
        (snapshot, list)
    }

    /// Other engines look for conflicts with their own commits only in snapshots of certain operations.
    fn operation(&self) -> &'static str {
        let deletes = self.removed[0].files + self.added[1].files > 0;
        match &self.basis {
            None if self.rewritten.is_empty() => "append",
            None | Some(Basis { keeps_rows: true, .. }) => "replace",
            Some(_) if !deletes => "append",
            Some(_) if self.added[0].files == 0 => "delete",
            Some(_) => "overwrite",
        }
    }

    fn summary(&self, parent: Option<&Snapshot>) -> Properties {
        let mut summary = Properties::from([("operation".to_owned(), self.operation().to_owned())]);
        let mut count = |noun: &str, removal: &str, added: u64, removed: u64| {
            for (verb, number) in [("added", added), (removal, removed)].into_iter().filter(|it| it.1 > 0) {
                summary.insert(format!("{verb}-{noun}"), number.to_string());
            }
            // A total that another writer has left out stays unknown.
            let key = format!("total-{noun}");
            let before = parent.map_or(Some(0u64), |parent| parent.summary.get(&key)?.parse().ok());
            let total = before.and_then(|before| before.checked_add(added)?.checked_sub(removed));
            summary.extend(total.map(|total| (key, total.to_string())));
        };
        let Self { added, removed, .. } = self;
        let bytes = |all: &[Tally]| all.iter().fold(Size::default(), |sum, it| sum.plus(it.size)).bytes;
        let files = |all: &[Tally]| all.iter().map(|it| u64::from(it.files)).sum::<u64>();
        count("data-files", "deleted", files(&added[..1]), files(&removed[..1]));
        count("records", "deleted", added[0].size.rows, removed[0].size.rows);
        count("files-size", "removed", bytes(added), bytes(removed));
        count("delete-files", "removed", files(&added[1..]), files(&removed[1..]));
        count("position-deletes", "removed", added[1].size.rows, removed[1].size.rows);
        count("equality-deletes", "removed", added[2].size.rows, removed[2].size.rows);
        summary
    }
}

/// The highest sequence number of rows that a delete file may hit, or -1. A merge of such rows would bring them back.
pub fn last_delete(manifests: &[Manifest]) -> i64 {
    manifests.iter().filter(|it| it.holds_deletes && it.live_files() > 0).map(|it| it.sequence).max().unwrap_or(-1)
}

fn oldest(entries: &[ManifestEntry], status: Status) -> Option<i64> {
    entries.iter().filter(|entry| entry.status == status).map(|entry| entry.sequence).min()
}

#[derive(Clone, Copy, Default)]
struct Tally {
    files: u32,
    size: Size,
}

impl Tally {
    fn of(entries: &[ManifestEntry], counts: impl Fn(&ManifestEntry) -> bool) -> Self {
        let entries = entries.iter().filter(|entry| counts(entry));
        entries.fold(Self::default(), |sum, entry| Self { files: sum.files + 1, size: sum.size.plus(entry.file.size) })
    }
}
