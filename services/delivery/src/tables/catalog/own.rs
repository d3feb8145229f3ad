//! Weir's own catalog. A commit writes a metadata file under a new name, and swaps the pointer in the state. So the store needs
//! no conditional write.
//!
//! `version-hint.text` follows the pointer, for readers without a catalog. It is never ahead of it, except after a restore.

use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_bucket::{BucketError, TABLES_FOLDER};
use weir_protocol::clock::now_ms;
use weir_table::iceberg::metadata::{Metadata, NewTable};
use weir_table::iceberg::update::{Commit, MAX_METADATA_LOG};

use super::{Committed, Loaded, MAX_METADATA_BYTES};
use crate::Folder;
use crate::halt::Halt;
use crate::job::Node;
use crate::place;
use crate::settings::TableSettings;
use crate::tables::store::{new_version_id, version_of};

const HINT: &str = "metadata/version-hint.text";
const MAX_HINT_BYTES: u64 = 256;
/// The most times that one call writes the hint. If the pointer moves that often, the next commit writes it.
const MAX_HINT_WRITES: usize = 3;

/// The name of a table's present metadata file.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Pointer {
    number: u64,
    id: Uuid,
    /// The number of times that the cluster had been restored when this was written.
    restores: u64,
}

impl Pointer {
    /// The content of the hint. Readers fail at a line break after it.
    fn stem(&self) -> String {
        format!("{:05}-{}", self.number, self.id)
    }

    fn file(&self) -> String {
        format!("metadata/{}.metadata.json", self.stem())
    }
}

pub(super) struct Own {
    node: Arc<Node>,
    key: String,
    folder: Folder,
    /// The last file that was read or written. Files never change.
    known: Mutex<Option<Loaded>>,
}

impl Own {
    pub(super) fn open(
        node: &Arc<Node>,
        table: &TableSettings,
        ca_pem: Option<&str>,
        location: Option<&str>,
    ) -> Result<Self, Halt> {
        let (access, default) = (place::Access { aws: &table.aws, ca_pem }, format!("{TABLES_FOLDER}/{}", table.name));
        let mut folder = place::open(node, table.to.as_deref(), access, &default)?;
        if let Some(location) = location.filter(|it| table.to.is_none() && *it != folder.url()) {
            // A single node keeps its folder when it gets a bucket. But a cluster that was restored from the copy of a
            // bucket must leave the original alone, whose files the copied metadata names.
            folder =
                place::at(node, location, access).ok().filter(|_| location.starts_with("file:")).ok_or_else(|| {
                    let cause = format!("the table was made in {location}, which is no longer this cluster's location");
                    Halt::wait(cause, "go back to that location, or create a delivery with another --table-name")
                })?;
        }
        Ok(Self { node: node.clone(), key: key_of(&table.name), folder, known: Mutex::default() })
    }

    pub(super) async fn load(&self) -> Result<Option<Loaded>, Halt> {
        let Some(pointer) = self.pointer().await? else { return Ok(None) };
        self.read(pointer).await.map(Some)
    }

    pub(super) async fn create(&self, table: NewTable) -> Result<(), Halt> {
        let is_taken = self.read_hint().await?.is_some();
        if self.pointer().await?.is_some() {
            return Ok(());
        }
        if is_taken {
            let cause = format!("{} holds a table that this cluster does not know", self.folder.url());
            return Err(Halt::stop(cause, "move that folder away and resume, or create a delivery with another --to"));
        }
        self.swap(None, Metadata::new(table, Uuid::new_v4(), self.folder.url().to_owned(), now_ms())).await.map(drop)
    }

    pub(super) async fn commit(&self, commit: &Commit) -> Result<Committed, Halt> {
        let Some(pointer) = self.pointer().await? else { return Ok(Committed::Conflict) };
        let base = self.read(pointer).await?;
        let Some(next) = commit.apply(&base.metadata, &base.url, now_ms()) else { return Ok(Committed::Conflict) };
        let outcome = self.swap(Some(pointer), next).await?;
        if let Committed::Yes = outcome
            && let Some(oldest) = base.metadata.metadata_log.iter().nth_back(MAX_METADATA_LOG - 1)
            && let Some(name) = self.folder.name_of(&oldest.metadata_file)
        {
            self.discard(name.to_owned()).await;
        }
        Ok(outcome)
    }

    pub(super) async fn remove(&self, table: Uuid) -> Result<(), Halt> {
        let hint = self.read_hint().await?;
        forget_key(&self.node, &self.key).await?;
        // After a restore the folder may hold a later table.
        if hint.is_some_and(|hint| version_of(&hint, table).is_some()) {
            self.folder.delete(&[HINT.to_owned()]).await?;
        }
        Ok(())
    }

    /// Writes the hint, and again if the pointer has moved meanwhile: this write may have replaced a newer one.
    pub(super) async fn write_hint(&self) -> Result<(), Halt> {
        let mut written = None;
        for _ in 0..MAX_HINT_WRITES {
            let pointer = self.pointer().await?;
            match pointer {
                _ if pointer == written => break,
                Some(pointer) => self.folder.put(HINT, pointer.stem().into()).await?,
                None => self.discard(HINT.to_owned()).await,
            }
            written = pointer;
        }
        Ok(())
    }

    /// Makes `metadata` the present version, if `before` still is.
    async fn swap(&self, before: Option<Pointer>, metadata: Metadata) -> Result<Committed, Halt> {
        let number = before.map_or(0, |before| before.number + 1);
        let next = Pointer { number, id: new_version_id(metadata.table_uuid), restores: self.node.host.restores() };
        let json = metadata.to_json();
        if json.len() > MAX_METADATA_BYTES {
            let cause = format!("the table's metadata would have more than {MAX_METADATA_BYTES} bytes");
            return Err(Halt::wait(cause, "lower --keep-snapshots"));
        }
        self.folder.put(&next.file(), json.into()).await?;
        self.node.step("table-metadata-written");
        if !self.set_pointer(before, next).await? {
            // Only this call could make the pointer name the file. After an error it may have done so, and the file stays.
            self.discard(next.file()).await;
            return Ok(Committed::Conflict);
        }
        self.node.step("table-pointer-swapped");
        self.remember(next, metadata);
        self.write_hint().await?;
        Ok(Committed::Yes)
    }

    async fn set_pointer(&self, before: Option<Pointer>, next: Pointer) -> Result<bool, Halt> {
        let swap = self.node.state.update(|state| {
            let holds = match (state.get::<Pointer>(&self.key)?, before) {
                // The first commit after a restore begins at the hint.
                (Some(stored), Some(before)) if stored.restores < next.restores => stored.restores == before.restores,
                (stored, before) => stored == before,
            };
            if holds {
                state.put(&*self.key, &next);
            }
            Ok(holds)
        });
        swap.await
    }

    async fn pointer(&self) -> Result<Option<Pointer>, Halt> {
        self.node.state.catch_up().await?;
        let (stored, restores) = (self.node.state.get::<Pointer>(&self.key)?, self.node.host.restores());
        let Some(restored) = stored.filter(|pointer| pointer.restores != restores) else { return Ok(stored) };
        // The table went on after the backup, and may have removed the files of this version. The former cluster may
        // even run now, so the hint counts until this one commits.
        let hinted = self.read_hint().await?.and_then(|hint| version_of(&hint, restored.id));
        let newer = hinted.filter(|(number, _)| *number > restored.number);
        Ok(Some(newer.map_or(restored, |(number, id)| Pointer { number, id, ..restored })))
    }

    async fn read_hint(&self) -> Result<Option<String>, Halt> {
        match self.folder.get(HINT, MAX_HINT_BYTES).await {
            Err(BucketError::Missing { .. }) => Ok(None),
            hint => Ok(Some(String::from_utf8_lossy(&hint?).into_owned())),
        }
    }

    async fn read(&self, pointer: Pointer) -> Result<Loaded, Halt> {
        let url = self.folder.url_of(&pointer.file());
        if let Some(known) = self.known.lock().clone().filter(|known| known.url == url) {
            return Ok(known);
        }
        let json = self.folder.get(&pointer.file(), MAX_METADATA_BYTES as u64).await?;
        let damaged = |cause| Halt::wait(format!("{url} is damaged: {cause}"), "put the file back from a copy");
        Ok(self.remember(pointer, Metadata::parse(&json).map_err(damaged)?))
    }

    fn remember(&self, pointer: Pointer, metadata: Metadata) -> Loaded {
        let loaded = Loaded { url: self.folder.url_of(&pointer.file()), metadata: Arc::new(metadata) };
        self.known.lock().insert(loaded).clone()
    }

    /// Deletes a file that no version names. After a failure the sweep finds it.
    async fn discard(&self, name: String) {
        if let Err(error) = self.folder.delete(&[name]).await {
            tracing::debug!(%error, "a metadata file stays for now");
        }
    }
}

/// Takes a table out of Weir's catalog, and leaves its files alone.
pub(crate) async fn forget(node: &Node, table: &str) -> Result<(), Halt> {
    forget_key(node, &key_of(table)).await
}

async fn forget_key(node: &Node, key: &str) -> Result<(), Halt> {
    let removal = node.state.update(|state| {
        state.delete(key);
        Ok(())
    });
    removal.await
}

fn key_of(table: &str) -> String {
    format!("pointer/{table}")
}
