//! The files of one table. Nothing outside its folder is read, written or deleted.
//!
//! Our files are named `weir-TABLE-BIRTH-RANDOM`. TABLE is the start of the table's UUID, since a table may get the folder
//! of an earlier one. BIRTH is the table's last sequence number before the file was written. The metadata files of Weir's
//! catalog are named `NUMBER-UUID` like those of other catalogs, but that UUID begins with TABLE.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use uuid::Uuid;
use weir_table::iceberg::Unreadable;
use weir_table::iceberg::manifest::{self, ManifestEntry};
use weir_table::iceberg::manifest_list::{self, Manifest};
use weir_table::iceberg::metadata::Snapshot;

use crate::Folder;
use crate::halt::Halt;

/// The most requests that one task has open at the store.
pub(super) const MAX_REQUESTS: usize = 8;
/// The largest manifest or manifest list.
const MAX_AVRO_BYTES: u64 = 32 << 20;

#[derive(Clone)]
pub(super) struct Store {
    pub(super) folder: Folder,
    /// `weir-TABLE-`.
    mark: String,
    table: Uuid,
    /// The new files of a preview by URL. They stay in memory.
    drafts: Option<Arc<Mutex<HashMap<String, Bytes>>>>,
}

impl Store {
    pub(super) fn new(folder: Folder, table: Uuid) -> Self {
        Self { folder, mark: format!("weir-{:08x}-", table.as_fields().0), table, drafts: None }
    }

    /// The same files, but new ones never reach the folder.
    pub(super) fn for_preview(self) -> Self {
        Self { drafts: Some(Arc::default()), ..self }
    }

    /// The content of a file that a preview has added.
    pub(super) fn draft(&self, url: &str) -> Option<Bytes> {
        self.drafts.as_ref()?.lock().get(url).cloned()
    }

    pub(super) fn new_data_url(&self, birth: i64) -> String {
        self.new_url("data", birth, "parquet")
    }

    pub(super) fn new_avro_url(&self, birth: i64) -> String {
        self.new_url("metadata", birth, "avro")
    }

    pub(super) fn new_tombstones_url(&self, birth: i64) -> String {
        self.new_url("metadata", birth, "tombstones")
    }

    fn new_url(&self, folder: &str, birth: i64, extension: &str) -> String {
        self.folder.url_of(&format!("{folder}/{}{birth}-{}.{extension}", self.mark, Uuid::new_v4().simple()))
    }

    /// The birth of the file with this name, if it is ours.
    pub(super) fn birth(&self, name: &str) -> Option<i64> {
        let file = name.strip_prefix("data/").or_else(|| name.strip_prefix("metadata/"))?;
        file.strip_prefix(&self.mark)?.split_once('-')?.0.parse().ok()
    }

    /// The number of the metadata file with this name, if Weir's catalog has written it for this table.
    pub(super) fn metadata_number(&self, name: &str) -> Option<u64> {
        version_of(name.strip_prefix("metadata/")?.strip_suffix(".metadata.json")?, self.table)
            .map(|(number, _)| number)
    }

    pub(super) fn is_ours(&self, url: &str) -> bool {
        self.folder.name_of(url).and_then(|name| self.birth(name)).is_some()
    }

    pub(super) async fn put(&self, url: &str, content: Bytes) -> Result<(), Halt> {
        if let Some(drafts) = &self.drafts {
            drafts.lock().insert(url.to_owned(), content);
            return Ok(());
        }
        Ok(self.folder.put(self.name(url)?, content).await?)
    }

    pub(super) async fn get(&self, url: &str, max_bytes: u64) -> Result<Bytes, Halt> {
        if let Some(content) = self.draft(url) {
            return Ok(content);
        }
        Ok(self.folder.get(self.name(url)?, max_bytes).await?)
    }

    pub(super) async fn get_range(&self, url: &str, range: Range<u64>) -> Result<Bytes, Halt> {
        if let Some(content) = self.draft(url) {
            return Ok(content.slice(range.start as usize..range.end as usize));
        }
        Ok(self.folder.get_range(self.name(url)?, range).await?)
    }

    pub(super) async fn manifests(&self, snapshot: Option<&Snapshot>) -> Result<Vec<Manifest>, Halt> {
        let Some(Snapshot { manifest_list: url, .. }) = snapshot else { return Ok(Vec::new()) };
        manifest_list::read(&self.get(url, MAX_AVRO_BYTES).await?).map_err(|flaw| unreadable(url, flaw))
    }

    pub(super) async fn entries(&self, manifest: &Manifest) -> Result<Vec<ManifestEntry>, Halt> {
        let url = &manifest.url;
        manifest::read(&self.get(url, MAX_AVRO_BYTES).await?, manifest).map_err(|flaw| unreadable(url, flaw))
    }

    fn name<'a>(&self, url: &'a str) -> Result<&'a str, Halt> {
        self.folder.name_of(url).ok_or_else(|| {
            let cause = format!("{url:.300} is outside the table's location {}", self.folder.url());
            Halt::wait(cause, "let other writers keep the table's metadata below that location")
        })
    }
}

/// The UUID in the name of a new metadata file.
pub(super) fn new_version_id(table: Uuid) -> Uuid {
    let mut id = Uuid::new_v4().into_bytes();
    id[..4].copy_from_slice(&table.as_bytes()[..4]);
    Uuid::from_bytes(id)
}

/// Reads `NUMBER-UUID`, if it names a version of `table`. The UUID of another version may stand for the table's.
pub(super) fn version_of(stem: &str, table: Uuid) -> Option<(u64, Uuid)> {
    let (number, id) = stem.split_once('-')?;
    number.parse().ok().zip(id.parse::<Uuid>().ok().filter(|id| id.as_fields().0 == table.as_fields().0))
}

fn unreadable(url: &str, flaw: Unreadable) -> Halt {
    Halt::wait(format_args!("{url:.300} cannot be read, since {flaw}"), "put the file back from a copy")
}
