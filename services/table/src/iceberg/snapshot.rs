//! From a change of files to a snapshot.
//!
//! A [`Change`] is written once into the manifests of a [`Draft`]. Each attempt to commit puts the draft on the head of
//! that moment, which takes only a new manifest list.

use std::collections::HashSet;

use super::data_file::DataFile;
use super::manifest::{self, ManifestEntry, Status};
use super::manifest_list::{self, Manifest};
use super::merging::Size;
use super::metadata::{Metadata, Properties, Snapshot};

/// The most entries that Weir puts into a manifest. A merge of files rewrites their manifests, so those stay small.
pub const MAX_MANIFEST_ENTRIES: usize = 400;
/// The sequence number of a commit that has not happened.
const UNASSIGNED: i64 = i64::MAX;

/// An `append` if it rewrites no manifest. Otherwise a `replace`, which must leave the table's rows as they are.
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
}

/// A change whose manifests are written.
pub struct Draft {
    /// The id of its snapshot in all attempts.
    pub snapshot_id: i64,
    manifests: Vec<Manifest>,
    rewritten: HashSet<String>,
    /// The lowest sequence number of a removed file.
    oldest_removed: Option<i64>,
    added: Tally,
    removed: Tally,
}

/// A file that must be stored before the commit.
pub struct Upload {
    /// Its URL.
    pub url: String,
    /// Its bytes.
    pub content: Vec<u8>,
}

impl Change {
    /// Writes the manifests. `None` if `table` lacks the partition spec of a file.
    pub fn draft(
        self,
        table: &Metadata,
        snapshot_id: i64,
        new_url: &dyn Fn() -> String,
    ) -> Option<(Draft, Vec<Upload>)> {
        let Self { added, rewritten, mut entries, removed } = self;
        entries.retain(ManifestEntry::is_live);
        for entry in &mut entries {
            entry.status = Status::Existing;
            if removed.contains(&entry.file.url) {
                (entry.status, entry.snapshot_id) = (Status::Deleted, snapshot_id);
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
        // Old partitions gather in full manifests, which are not touched again.
        entries.sort_by_key(|entry| (entry.file.spec_id, !entry.is_live(), entry.file.partition, entry.sequence));

        let (mut manifests, mut uploads) = (Vec::new(), Vec::new());
        let by_spec = entries.chunk_by(|a, b| a.file.spec_id == b.file.spec_id);
        for entries in by_spec.flat_map(|entries| entries.chunks(MAX_MANIFEST_ENTRIES)) {
            let spec = table.spec_by_id(entries[0].file.spec_id)?;
            let upload = Upload { url: new_url(), content: manifest::write(table.schema(), spec, entries) };
            let tallies = [Status::Added, Status::Existing, Status::Deleted].map(|status| Tally::of(entries, status));
            manifests.push(Manifest {
                url: upload.url.clone(),
                bytes: upload.content.len() as u64,
                spec_id: spec.spec_id,
                holds_deletes: false,
                sequence: UNASSIGNED,
                min_sequence: oldest(entries, Status::Existing).unwrap_or(UNASSIGNED),
                snapshot_id,
                files: tallies.map(|tally| tally.files),
                rows: tallies.map(|tally| tally.size.rows),
                details: manifest::details(spec, entries),
            });
            uploads.push(upload);
        }
        let (added, removed) = (Tally::of(&entries, Status::Added), Tally::of(&entries, Status::Deleted));
        assert!(rewritten.is_empty() || added.size.rows == removed.size.rows, "a replace keeps the rows");
        let oldest_removed = oldest(&entries, Status::Deleted);
        Some((Draft { snapshot_id, manifests, rewritten, oldest_removed, added, removed }, uploads))
    }
}

impl Draft {
    /// Whether the change is valid on a head with these manifests: its inputs are live, and no delete applies to them.
    pub fn fits(&self, head: &[Manifest]) -> bool {
        head.iter().filter(|manifest| self.rewritten.contains(&manifest.url)).count() == self.rewritten.len()
            && self.oldest_removed.is_none_or(|oldest| oldest > last_delete(head))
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

    fn summary(&self, parent: Option<&Snapshot>) -> Properties {
        let operation = if self.rewritten.is_empty() { "append" } else { "replace" };
        let mut summary = Properties::from([("operation".to_owned(), operation.to_owned())]);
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
        count("data-files", "deleted", self.added.files.into(), self.removed.files.into());
        count("records", "deleted", self.added.size.rows, self.removed.size.rows);
        count("files-size", "removed", self.added.size.bytes, self.removed.size.bytes);
        for noun in ["delete-files", "position-deletes", "equality-deletes"] {
            count(noun, "removed", 0, 0);
        }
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
    fn of(entries: &[ManifestEntry], status: Status) -> Self {
        let entries = entries.iter().filter(|entry| entry.status == status);
        entries.fold(Self::default(), |sum, entry| Self { files: sum.files + 1, size: sum.size.plus(entry.file.size) })
    }
}
