//! A table in memory.

mod division;
mod expiry;
mod files;
mod snapshots;

use std::collections::HashMap;

use uuid::Uuid;

use super::manifest::{self, ManifestEntry};
use super::manifest_list::{self, Manifest};
use super::metadata::{Metadata, NewTable, PartitionSpec, Properties};
use super::snapshot::{Change, Draft};
use super::update::Commit;
use super::{DataFile, Partition, Term};
use crate::parquet::{ColumnStats, Written};
use crate::types::{Period, Schema};

struct Table {
    metadata: Metadata,
    objects: HashMap<String, Vec<u8>>,
    drafts: i64,
}

fn file(url: &str, day: i32, rows: u64) -> DataFile {
    let (lower, upper) = (Some(vec![1; 8]), Some(vec![2; 8]));
    let columns = [(1, ColumnStats { size_bytes: 9, values: rows, nulls: 0, nans: None, lower, upper })].into();
    DataFile::new(
        url.into(),
        0,
        Partition::of_period(day),
        &Written { bytes: vec![0; 100].into(), rows, columns, split_offsets: vec![4] },
    )
}

impl Table {
    fn new() -> Self {
        let text = r#"{"type":"struct","fields":[{"id":1,"name":"_timestamp","required":false,"type":"timestamptz"}]}"#;
        Self::with(serde_json::from_str(text).unwrap(), &[Term::by_time(Period::Day)])
    }

    fn with(schema: Schema, terms: &[Term]) -> Self {
        let new = NewTable {
            partition_spec: PartitionSpec::of_terms(terms, &schema, 1000).unwrap(),
            schema,
            properties: Properties::new(),
        };
        Self { metadata: Metadata::new(new, Uuid::nil(), "file:///t".into(), 0), objects: HashMap::new(), drafts: 0 }
    }

    /// Snapshots get the ids 1, 2, 3 and so on.
    fn draft(&mut self, change: Change) -> Draft {
        self.drafts += 1;
        let (draft, uploads) = change.draft(&self.metadata, self.drafts, &|| Uuid::new_v4().to_string()).unwrap();
        self.objects.extend(uploads.into_iter().map(|upload| (upload.url, upload.content)));
        draft
    }

    fn merge(&mut self, removed: &[&str], into: DataFile) -> Draft {
        self.draft(Change {
            added: vec![into],
            rewritten: self.head().into_iter().map(|manifest| manifest.url).collect(),
            entries: self.entries(),
            removed: removed.iter().map(|url| url.to_string()).collect(),
            basis: None,
        })
    }

    /// Commits at as many seconds after 1970 as the snapshot's id says.
    fn commit(&mut self, draft: &Draft) {
        assert!(draft.fits(&self.head()));
        let (snapshot, list) = draft.on(&self.metadata, &self.head(), "list".into(), draft.snapshot_id * 1000);
        self.objects.insert("list".into(), list);
        self.apply(&Commit::of_snapshot(&self.metadata, snapshot, Properties::new()));
    }

    fn apply(&mut self, commit: &Commit) {
        self.metadata = commit.apply(&self.metadata, "", 0).unwrap();
    }

    fn append(&mut self, added: Vec<DataFile>) {
        let draft = self.draft(Change { added, ..Change::default() });
        self.commit(&draft);
    }

    fn head(&self) -> Vec<Manifest> {
        self.objects.get("list").map_or(Vec::new(), |list| manifest_list::read(list).unwrap())
    }

    fn entries(&self) -> Vec<ManifestEntry> {
        self.head().iter().flat_map(|it| manifest::read(&self.objects[&it.url], it).unwrap()).collect()
    }
}
