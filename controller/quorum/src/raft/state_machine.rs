//! The replicated state machine: applies committed entries to the image and publishes it.
//!
//! Owns the applied image, the last applied log id and membership, and the snapshots made of them. Only `apply` and
//! `install_snapshot` change the image, and both publish it before any request is answered. The state machine makes no
//! decisions. Invariant: a record that cannot be decoded or applied stops the machine before any part of its entry is
//! visible, and nothing after it is applied.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::Mutex;
use tokio::sync::Notify;
use weir_controller::decide::SupportedFeatures;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_controller::record::{decode_change, encode_change};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::encryption::Keyring;

use super::types::{Entry, LogId, RaftTypes, Snapshot, SnapshotMeta, StoredMembership};
use crate::disk::readable::{OfNewerBuild, check_change};
use crate::disk::snapshot_file::{
    ReadFailure, SnapshotError, SnapshotFile, SnapshotId, SnapshotWriter, remove_older_snapshots,
};
use crate::disk::space::{DiskSpace, Wait, is_shortage};
use crate::failure::ControllerFailure;
use crate::publisher::Publication;

/// Bytes of applied changes after which a snapshot is made (Kafka: `metadata.log.max.record.bytes.between.snapshots`).
pub(crate) const SNAPSHOT_INTERVAL_BYTES: u64 = 20 * 1024 * 1024;

/// Applied entries after which a snapshot is made: many small entries slow down a restart as much as a few large ones.
pub(crate) const SNAPSHOT_INTERVAL_ENTRIES: u64 = 100_000;

/// Records of the image in one batch of a snapshot.
const SNAPSHOT_BATCH_RECORDS: usize = 1_000;

/// Most applied entries that are published as one delta. A restart applies its whole log.
const MAX_ENTRIES_PER_DELTA: usize = 4_096;

/// State that a snapshot saves and the state machine holds.
#[derive(Clone, Default)]
struct Applied {
    image: MetadataImage,
    last: Option<LogId>,
    membership: StoredMembership,
}

impl Applied {
    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last, last_membership: self.membership.clone() }
    }

    fn mark(&mut self, log_id: LogId) {
        self.last = Some(log_id);
        if let (Ok(offset), Ok(epoch)) = (i64::try_from(log_id.index()), i32::try_from(term_of(log_id))) {
            self.image.set_applied(Offset(offset), LeaderEpoch(epoch));
        }
    }
}

fn term_of(log_id: LogId) -> u64 {
    log_id.committed_leader_id().term
}

#[derive(Clone, Debug)]
struct CurrentSnapshot {
    meta: SnapshotMeta,
    file: SnapshotFile,
}

impl From<CurrentSnapshot> for Snapshot {
    fn from(current: CurrentSnapshot) -> Self {
        Self { meta: current.meta, snapshot: current.file }
    }
}

/// openraft's state machine over the metadata image.
pub(crate) struct StateMachine {
    directory: PathBuf,
    keyring: Option<Arc<Keyring>>,
    /// Feature levels that this build supports.
    supported: SupportedFeatures,
    applied: Applied,
    publication: Arc<Publication>,
    snapshot: Arc<Mutex<Option<CurrentSnapshot>>>,
    snapshot_due: Arc<Notify>,
    /// Free space for snapshots. Entries are applied even while a snapshot waits for space.
    snapshot_disk_space: Arc<DiskSpace>,
    bytes_since_snapshot: u64,
    entries_since_snapshot: u64,
}

impl StateMachine {
    /// Loads the newest readable snapshot of `directory`. A damaged one is logged and kept for the operator. The log
    /// reaches back to the snapshot before it.
    pub(crate) fn open(
        directory: &Path,
        keyring: Option<Arc<Keyring>>,
        supported: SupportedFeatures,
    ) -> Result<Self, SnapshotError> {
        let list = SnapshotFile::list(directory, keyring.as_ref())
            .map_err(|source| SnapshotError::Io { path: directory.to_path_buf(), source })?;
        let mut loaded = None;
        let mut first_error = None;
        for file in list {
            match load(&file, &supported) {
                Ok(applied) => {
                    loaded = Some((applied, file));
                    break;
                }
                // This snapshot is not damaged, and the one before it would not help.
                Err(error @ SnapshotError::OfNewerBuild { .. }) => return Err(error),
                Err(error) => {
                    tracing::error!(%error, "a metadata snapshot cannot be used; trying the one before");
                    first_error.get_or_insert(error);
                }
            }
        }
        let (applied, snapshot) = match (loaded, first_error) {
            (Some((applied, file)), _) => {
                let meta = applied.meta();
                (applied, Some(CurrentSnapshot { meta, file }))
            }
            (None, Some(error)) => return Err(error),
            (None, None) => (Applied::default(), None),
        };
        Ok(Self {
            directory: directory.to_path_buf(),
            keyring,
            supported,
            publication: Arc::new(Publication::new(applied.image.clone())),
            applied,
            snapshot: Arc::new(Mutex::new(snapshot)),
            snapshot_due: Arc::default(),
            snapshot_disk_space: DiskSpace::new(directory),
            bytes_since_snapshot: 0,
            entries_since_snapshot: 0,
        })
    }

    /// Rewrites the plain snapshots of an encrypted directory. Only a start may call this.
    pub(crate) fn encrypt_plain_snapshots(&self) -> io::Result<()> {
        for file in SnapshotFile::list(&self.directory, self.keyring.as_ref())? {
            let encrypted = file.encrypt(&self.directory)?;
            if let Some(current) = self.snapshot.lock().as_mut().filter(|current| current.file.path == file.path) {
                current.file = encrypted;
            }
        }
        Ok(())
    }

    /// The members of the quorum as of the last applied entry.
    pub(crate) fn membership(&self) -> &StoredMembership {
        &self.applied.membership
    }

    pub(crate) fn publication(&self) -> Arc<Publication> {
        Arc::clone(&self.publication)
    }

    /// Notified when enough was applied since the last snapshot to make another.
    pub(crate) fn snapshot_due(&self) -> Arc<Notify> {
        Arc::clone(&self.snapshot_due)
    }

    /// Id of the newest snapshot, from which a start loads the state.
    pub(crate) fn snapshot_id(&self) -> Option<SnapshotId> {
        self.snapshot.lock().as_ref().map(|current| current.file.id)
    }

    /// Records why no further entry is applied. openraft stops at the returned error.
    fn refuse(&self, failure: ControllerFailure) -> io::Error {
        let error = io::Error::new(io::ErrorKind::InvalidData, failure.to_string());
        self.publication.fail(failure);
        error
    }

    fn count(&mut self, bytes: usize) {
        self.bytes_since_snapshot += bytes as u64;
        self.entries_since_snapshot += 1;
        if self.bytes_since_snapshot >= SNAPSHOT_INTERVAL_BYTES
            || self.entries_since_snapshot >= SNAPSHOT_INTERVAL_ENTRIES
        {
            self.bytes_since_snapshot = 0;
            self.entries_since_snapshot = 0;
            self.snapshot_due.notify_one();
        }
    }

    /// Makes the staged state the applied one and publishes it.
    fn publish(&mut self, staged: &Applied, delta: &mut MetadataDelta) {
        self.applied = staged.clone();
        self.publication.publish(&std::mem::take(delta), staged.image.clone());
    }
}

/// Reason why an entry cannot be applied.
enum Refusal {
    OfNewerBuild(OfNewerBuild),
    Impossible(String),
}

impl Refusal {
    fn of(self, log_id: LogId) -> ControllerFailure {
        let (offset, epoch) = (log_id.index(), term_of(log_id));
        match self {
            Self::OfNewerBuild(found) => {
                let place = format!("the metadata record at offset {offset} (epoch {epoch})");
                ControllerFailure::OfNewerBuild { place, found }
            }
            Self::Impossible(reason) => ControllerFailure::Replay { offset, epoch, reason },
        }
    }
}

/// Applies one entry to the staged state.
fn stage(
    staged: &mut Applied,
    delta: &mut MetadataDelta,
    entry: Entry,
    supported: &SupportedFeatures,
) -> Result<usize, Refusal> {
    let mut bytes = 0;
    match entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Membership(membership) => {
            staged.membership = StoredMembership::new(Some(entry.log_id), membership);
        }
        EntryPayload::Normal(change) => {
            bytes = change.0.len();
            check_change(&change.0, supported).map_err(Refusal::OfNewerBuild)?;
            let records = decode_change(&change.0).map_err(|error| Refusal::Impossible(error.to_string()))?;
            for (position, record) in records.iter().enumerate() {
                delta.apply(&mut staged.image, record).map_err(|error| {
                    Refusal::Impossible(format!("record {position} of the entry, {record:?}: {error}"))
                })?;
            }
        }
    }
    staged.mark(entry.log_id);
    Ok(bytes)
}

/// Rebuilds the applied state from a snapshot.
fn load(file: &SnapshotFile, supported: &SupportedFeatures) -> Result<Applied, SnapshotError> {
    let mut applied = Applied::default();
    applied.membership = file.read(|change| {
        check_change(&change, supported)?;
        for record in decode_change(&change).map_err(|error| ReadFailure::Damaged(error.to_string()))? {
            let impossible = |error| ReadFailure::Damaged(format!("{record:?}: {error}"));
            applied.image.apply(&record).map_err(impossible)?;
        }
        Ok(())
    })?;
    if let Some(last) = file.id.last_log_id() {
        applied.mark(last);
    }
    Ok(applied)
}

impl RaftStateMachine<RaftTypes> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied.last, self.applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<RaftTypes>>> + Unpin + OptionalSend,
    {
        let mut staged = self.applied.clone();
        let mut delta = MetadataDelta::default();
        let mut responders = Vec::new();
        let mut unpublished = 0;
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            let log_id = entry.log_id;
            let bytes = stage(&mut staged, &mut delta, entry, &self.supported);
            let bytes = bytes.map_err(|refusal| self.refuse(refusal.of(log_id)))?;
            self.count(bytes);
            responders.extend(responder);
            unpublished += 1;
            if unpublished == MAX_ENTRIES_PER_DELTA {
                self.publish(&staged, &mut delta);
                unpublished = 0;
            }
        }
        if unpublished > 0 {
            self.publish(&staged, &mut delta);
        }
        // Requests are answered after all publishers were called: a client may read the image, or ask the broker, at
        // once.
        for responder in responders {
            responder.send(());
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            directory: self.directory.clone(),
            keyring: self.keyring.clone(),
            applied: self.applied.clone(),
            current: Arc::clone(&self.snapshot),
            disk_space: Arc::clone(&self.snapshot_disk_space),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> io::Result<()> {
        let (directory, expected, supported) = (self.directory.clone(), meta.clone(), self.supported.clone());
        let place = format!("the metadata snapshot {}", snapshot.id);
        // Loading runs on another thread, because this one must go on answering heartbeats.
        let installed = tokio::task::spawn_blocking(move || {
            let failed = |source| SnapshotError::Io { path: snapshot.path.clone(), source };
            // The snapshot is loaded before it gets its final name, because the next start trusts a file with that
            // name.
            let applied = load(&snapshot, &supported)?;
            if applied.meta() != expected {
                let held = applied.meta();
                return Err(failed(io::Error::other(format!("it holds {held}, not {expected}"))));
            }
            let file = snapshot.install_into(&directory).map_err(failed)?;
            remove_older_snapshots(&directory).map_err(failed)?;
            Ok((file, applied))
        });
        let (file, applied) = installed.await.map_err(io::Error::other)?.map_err(|error| match error {
            SnapshotError::OfNewerBuild { found, .. } => self.refuse(ControllerFailure::OfNewerBuild { place, found }),
            error => io::Error::other(error),
        })?;
        let delta = MetadataDelta::between(&self.applied.image, &applied.image);
        *self.snapshot.lock() = Some(CurrentSnapshot { meta: meta.clone(), file });
        self.publication.publish(&delta, applied.image.clone());
        self.applied = applied;
        self.bytes_since_snapshot = 0;
        self.entries_since_snapshot = 0;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshot.lock().clone().map(Snapshot::from))
    }
}

/// Writes a snapshot of the state at its creation. The state machine goes on applying entries meanwhile.
pub(crate) struct SnapshotBuilder {
    directory: PathBuf,
    keyring: Option<Arc<Keyring>>,
    applied: Applied,
    current: Arc<Mutex<Option<CurrentSnapshot>>>,
    disk_space: Arc<DiskSpace>,
}

impl SnapshotBuilder {
    /// Size of the current snapshot, as an estimate for the next one.
    fn previous_bytes(&self) -> u64 {
        let current = self.current.lock();
        current.as_ref().and_then(|current| std::fs::metadata(&current.file.path).ok()).map_or(0, |file| file.len())
    }
}

impl RaftSnapshotBuilder<RaftTypes> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    /// Waits while the disk has no room for the snapshot. Nothing is lost meanwhile: the previous snapshot and the log
    /// are still there.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let mut wait = None;
        let current = loop {
            let (directory, keyring, applied) = (self.directory.clone(), self.keyring.clone(), self.applied.clone());
            let written = tokio::task::spawn_blocking(move || write(&directory, keyring, &applied)).await;
            match written.map_err(io::Error::other)? {
                Err(error) if is_shortage(&error) => {
                    let begin = || self.disk_space.begin("a snapshot", self.previous_bytes(), &error);
                    wait.get_or_insert_with(begin).until_worth_trying().await?;
                }
                written => break written?,
            }
        };
        wait.into_iter().for_each(Wait::end);
        let mut newest = self.current.lock();
        // A snapshot that was installed meanwhile covers more.
        if newest.as_ref().is_none_or(|newest| newest.file.id <= current.file.id) {
            *newest = Some(current.clone());
        }
        Ok(current.into())
    }
}

/// Writes a snapshot. If that fails, removes the unfinished file.
fn write(directory: &Path, keyring: Option<Arc<Keyring>>, applied: &Applied) -> io::Result<CurrentSnapshot> {
    let id = SnapshotId::after(applied.last);
    let file = write_file(directory, keyring, id, applied)?;
    remove_older_snapshots(directory)?;
    tracing::info!(snapshot = %id, "wrote a metadata snapshot");
    Ok(CurrentSnapshot { meta: applied.meta(), file })
}

fn write_file(
    directory: &Path,
    keyring: Option<Arc<Keyring>>,
    id: SnapshotId,
    applied: &Applied,
) -> io::Result<SnapshotFile> {
    let mut writer = SnapshotWriter::create(directory, keyring, id, &applied.membership)?;
    let mut batch = Vec::with_capacity(SNAPSHOT_BATCH_RECORDS);
    let mut records = applied.image.to_records().peekable();
    while records.peek().is_some() {
        batch.clear();
        batch.extend(records.by_ref().take(SNAPSHOT_BATCH_RECORDS));
        writer.append(&encode_change(&batch).map_err(io::Error::other)?)?;
    }
    writer.finish()
}
