//! A job's table, and the one way in which a snapshot gets into it.
//!
//! Each attempt reads the head and its ledger, lets the caller judge them, and commits on the condition that the head has
//! not moved. So of all attempts from one head at most one lands, however late, and no file is deleted after a failure.

use std::sync::Arc;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use uuid::Uuid;
use weir_protocol::clock::now_ms;
use weir_table::iceberg::history::{ancestors, surplus_schemas, surplus_snapshots};
use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::snapshot::{Change, Draft};
use weir_table::iceberg::update::Commit;

use super::attempts::Attempts;
use super::catalog::{Catalog, Loaded};
use super::ledger::Ledger;
use super::register::{Identity, refusal, table_of};
use super::store::{MAX_REQUESTS, Store};
use crate::halt::Halt;
use crate::job::Job;
use crate::settings::TableSettings;

pub(super) struct Table {
    pub(super) job: Arc<Job>,
    pub(super) catalog: Catalog,
    pub(super) store: Store,
    /// The turn to replace files, so that the job's own tasks do not undo each other's work. Appends do not take it.
    pub(super) rewriting: tokio::sync::Mutex<()>,
    /// The latest rollback when the job began.
    pub(super) rollback: Option<(i64, i64)>,
    uuid: Uuid,
    last_seen: Mutex<Arc<Metadata>>,
    /// The only version that a preview sees.
    pinned: Option<Loaded>,
}

/// One version of the table.
pub(super) struct Head {
    /// The URL of its metadata file.
    pub(super) url: String,
    pub(super) metadata: Arc<Metadata>,
    pub(super) ledger: Ledger,
}

/// The known end of a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Landed,
    /// The table has changed so that the work must be done anew.
    Overtaken,
}

impl Outcome {
    /// The outcome if `table` has the change's snapshot, which a rollback may have undone since. If the snapshot has
    /// expired, the ledger or the manifests show that the change is overtaken.
    fn of_earlier_attempt(table: &Metadata, snapshot_id: i64) -> Option<Self> {
        table.snapshot(snapshot_id)?;
        let holds = ancestors(table, table.current_snapshot_id()).any(|it| it.snapshot_id == snapshot_id);
        Some(if holds { Self::Landed } else { Self::Overtaken })
    }
}

/// Judges and changes the ledger for one attempt. False means that the change is overtaken.
pub(super) type Amend<'a> = &'a (dyn Fn(&mut Ledger) -> bool + Sync);

impl Table {
    pub(super) fn new(job: &Arc<Job>, catalog: Catalog, loaded: Loaded) -> Result<Self, Halt> {
        let store = Identity::of(&loaded).store(&job.node, &job.settings)?;
        Ok(Self {
            job: job.clone(),
            catalog,
            store,
            rewriting: tokio::sync::Mutex::default(),
            rollback: Ledger::of(&loaded.metadata).ok().and_then(|ledger| ledger.rollback),
            uuid: loaded.metadata.table_uuid,
            last_seen: loaded.metadata.into(),
            pinned: None,
        })
    }

    /// The table as it is in `loaded`, whatever is committed meanwhile. Its new files stay in memory.
    pub(super) fn for_preview(job: &Arc<Job>, catalog: Catalog, loaded: Loaded) -> Result<Self, Halt> {
        let table = Self::new(job, catalog, loaded.clone())?;
        Ok(Self { store: table.store.for_preview(), pinned: Some(loaded), ..table })
    }

    pub(super) fn settings(&self) -> &TableSettings {
        table_of(&self.job.settings)
    }

    /// A recent version, without a request.
    pub(super) fn last_seen(&self) -> Arc<Metadata> {
        self.last_seen.lock().clone()
    }

    /// The present version, if the job may still write it.
    pub(super) async fn head(&self) -> Result<Head, Halt> {
        let head = self.load().await?;
        if !head.ledger.is_of(&self.job.definition) {
            return Err(Halt::wait(
                "another delivery or a new start has taken over the table",
                "see `weir delivery list`",
            ));
        }
        Ok(head)
    }

    /// The present version, whichever delivery its ledger names.
    pub(super) async fn load(&self) -> Result<Head, Halt> {
        let loaded = if self.pinned.is_some() { self.pinned.clone() } else { self.catalog.load().await? };
        let loaded = loaded.filter(|loaded| loaded.metadata.table_uuid == self.uuid);
        let Loaded { url, metadata } = loaded.ok_or_else(|| dropped(self.settings()))?;
        let ledger = Ledger::of(&metadata).map_err(|cause| {
            let next = "undo that and resume, or create the delivery again with another --table-name";
            refusal(self.settings(), &cause.to_string(), next)
        })?;
        *self.last_seen.lock() = metadata.clone();
        Ok(Head { url, metadata, ledger })
    }

    /// Commits a change of the job's own table. Its files were born at `base` or later.
    pub(super) async fn commit(&self, base: &Metadata, change: Change, amend: Amend<'_>) -> Result<Outcome, Halt> {
        self.commit_unclaimed(base, change, &|ledger| ledger.is_of(&self.job.definition) && amend(ledger)).await
    }

    /// The same, but `amend` alone decides whether the job may write.
    pub(super) async fn commit_unclaimed(
        &self,
        base: &Metadata,
        change: Change,
        amend: Amend<'_>,
    ) -> Result<Outcome, Halt> {
        let Some(draft) = self.draft(base, change).await? else { return Ok(Outcome::Overtaken) };
        let mut attempts = Attempts::default();
        loop {
            let Head { metadata, mut ledger, .. } = self.load().await?;
            if let Some(outcome) = Outcome::of_earlier_attempt(&metadata, draft.snapshot_id) {
                return Ok(outcome);
            }
            // After a rollback, an old snapshot may be the only one that knows the right offsets.
            if ledger.is_of(&self.job.definition) && !ledger.is_rewound {
                self.trim(&metadata).await;
            }
            let manifests = self.store.manifests(metadata.current_snapshot()).await?;
            let fence = ledger.fence;
            if ledger.is_fenced(base.last_sequence_number) || !draft.fits(&manifests) || !amend(&mut ledger) {
                return Ok(Outcome::Overtaken);
            }
            debug_assert!(ledger.fence >= fence, "a lower fence admits files that may have been deleted");
            let list_url = self.store.new_avro_url(metadata.last_sequence_number);
            let (mut snapshot, list) = draft.on(&metadata, &manifests, list_url, now_ms());
            self.store.put(&snapshot.manifest_list, list.into()).await?;
            self.job.step("table-list-written");

            ledger.sequence = snapshot.sequence_number;
            let properties = ledger.to_properties();
            snapshot.summary.extend(properties.clone());
            if attempts.make(&self.catalog, &Commit::of_snapshot(&metadata, snapshot, properties)).await? {
                return Ok(Outcome::Landed);
            }
        }
    }

    /// Bounds the metadata when commits outrun the upkeep, which later finds our files as orphans. The head stays, so
    /// `table` still serves the caller's attempt. A refusal must not hold up rows: the next attempt asks again.
    async fn trim(&self, table: &Metadata) {
        let (snapshots, schemas) = (surplus_snapshots(table), surplus_schemas(table));
        let expiry = (!snapshots.is_empty() && table.may_be_cleaned()).then(|| Commit::of_expiry(table, &snapshots));
        let removal = (!schemas.is_empty()).then(|| Commit::of_schema_removal(table, schemas));
        for commit in expiry.into_iter().chain(removal) {
            if let Err(halt) = self.catalog.commit(&commit).await {
                tracing::warn!(delivery = self.job.definition.name, "the metadata of a table stays large: {halt}");
            }
        }
    }

    /// Writes and stores the manifests.
    async fn draft(&self, base: &Metadata, change: Change) -> Result<Option<Draft>, Halt> {
        let (high, low) = Uuid::new_v4().as_u64_pair();
        let (snapshot_id, new_url) =
            (((high ^ low) >> 1) as i64, || self.store.new_avro_url(base.last_sequence_number));
        let Some((draft, mut uploads)) = change.draft(base, snapshot_id, &new_url) else { return Ok(None) };
        for some in uploads.chunks_mut(MAX_REQUESTS) {
            try_join_all(some.iter_mut().map(|it| self.store.put(&it.url, std::mem::take(&mut it.content).into())))
                .await?;
        }
        Ok(Some(draft))
    }
}

pub(super) fn dropped(table: &TableSettings) -> Halt {
    refusal(
        table,
        "was dropped, renamed or replaced",
        "bring it back and resume, or delete the delivery and create it again",
    )
}
