//! Uploads the committed records of the partitions that this broker leads, in rounds.
//!
//! It keeps nothing that matters: each round begins from the pointers in the metadata. So a failure, a lost answer and a
//! change of leader need no handling of their own.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use tokio::sync::MutexGuard;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use weir_bucket::BucketError;
use weir_bucket::layout::{Folder, Manifest};
use weir_config::{Copying, key};
use weir_controller::decide::PointerChange;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::Log;

use super::decide::Draft;
use super::loader::Asker;
use super::packing::{OBJECT_BYTES, Packed, Packing, Target, pack_manifests};
use super::store::{is_lost, is_of_object};
use super::{QUOTA_BURST_MS, Tiering, on_disk, pointer_move};
use crate::partition::Partition;
use crate::partition::decide::Throttle;

/// Interval of the look at how much is waiting, and the first delay after a failure.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// The longest delay after repeated failures.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(10);

/// The most objects that are in memory and on their way at a time.
const PARALLEL_OBJECTS: usize = 3;

/// Time after the last full object for which their memory is kept.
const BUFFERS_KEPT: Duration = Duration::from_secs(5);

/// The most objects before a commit. A failure wastes no more than these.
const OBJECTS_PER_COMMIT: usize = 8;

/// The most manifests that are read at a time.
const PARALLEL_MANIFESTS: usize = 32;

/// Time for which rounds must fail before that is a trouble. An election of the controller fails one too.
const TROUBLE_DELAY: Duration = Duration::from_secs(15);

const TROUBLE: &str = "bucket uploads";

/// The reason why a round did not end.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    #[error(transparent)]
    Store(#[from] BucketError),
    #[error("{0}")]
    Other(String),
    #[error("it has not found this cluster's objects in its bucket yet")]
    Unconfirmed,
    #[error("the broker stops")]
    Ended,
}

/// The state between rounds. A round holds its lock.
pub struct Uploader {
    quota: Throttle,
    last_round: Instant,
    /// The bytes that producers had sent before that round.
    produced_bytes: u64,
    last_full_object: Option<Instant>,
    /// The end of the first round in a row that failed, and not for the store.
    failing_since: Option<Instant>,
}

/// No upload moves a pointer of this broker while this exists.
pub type Paused<'a> = MutexGuard<'a, Uploader>;

impl Default for Uploader {
    fn default() -> Self {
        let quota = Throttle::new(QUOTA_BURST_MS);
        Self { quota, last_round: Instant::now(), produced_bytes: 0, last_full_object: None, failing_since: None }
    }
}

pub(super) async fn run(tiering: Arc<Tiering>) {
    let interval = tiering.settings.upload_interval / 2;
    let look_interval = LOOK_INTERVAL.min(interval / 2);
    let mut backoff = Backoff::new(look_interval, MAX_RETRY_DELAY.min(2 * interval));
    loop {
        let delay = backoff.last_pause();
        sleep(delay.max(look_interval)).await;
        let mut uploader = tiering.uploader.lock().await;
        if uploader.last_full_object.is_none_or(|filled| filled.elapsed() >= BUFFERS_KEPT) {
            tiering.store.buffers().release();
        }
        let waiting_bytes = tiering.produced_bytes().saturating_sub(uploader.produced_bytes);
        if delay.is_zero() && uploader.last_round.elapsed() < interval && waiting_bytes < u64::from(OBJECT_BYTES) {
            continue;
        }
        match uploader.round(&tiering).await {
            Ok(()) => backoff.reset(),
            Err(UploadError::Ended) => return,
            Err(_) => {
                backoff.next_pause();
            }
        }
    }
}

impl Tiering {
    /// Uploads what is committed now. A partition that does not get on is no failure: `weir health` names it.
    pub async fn upload_now(self: &Arc<Self>) -> Result<(), UploadError> {
        match self.uploader.lock().await.round(self).await {
            Err(UploadError::Other(_)) => Ok(()),
            outcome => outcome,
        }
    }

    /// Waits for the end of a round, and starts no other until the result is dropped.
    pub async fn pause_uploads(&self) -> Paused<'_> {
        self.uploader.lock().await
    }

    fn produced_bytes(&self) -> u64 {
        self.tiered().iter().map(|partition| partition.traffic().produced.bytes()).sum()
    }
}

impl Uploader {
    async fn round(&mut self, tiering: &Arc<Tiering>) -> Result<(), UploadError> {
        if !tiering.store.is_own() {
            return Err(UploadError::Unconfirmed);
        }
        (self.last_round, self.produced_bytes) = (Instant::now(), tiering.produced_bytes());
        let mut partitions = tiering.tiered();
        partitions.retain(|partition| !tiering.may_have_lost_pointer(partition));
        let found = on_disk(move || partitions.into_iter().filter_map(target).collect::<Vec<_>>());
        let (mut targets, mut outcome) = (found.await.ok_or(UploadError::Ended)?, Ok(()));
        while !targets.is_empty() {
            let packing = self.begin(tiering, targets).await?;
            let mut packing = self.put_parts(tiering, packing).await?;
            outcome = outcome.and(packing.failure.take().map_or(Ok(()), Err));
            let committed = self.commit(tiering, packing).await?;
            (targets, outcome) = (committed.unfinished, outcome.and(committed.outcome));
        }
        self.report(tiering, &outcome);
        outcome.map_err(UploadError::Other)
    }

    /// Tells `weir health` of a failure that lasts, and is not the store's.
    fn report(&mut self, tiering: &Tiering, outcome: &Result<(), String>) {
        let Err(reason) = outcome else {
            self.failing_since = None;
            return tiering.node.troubles.clear(TROUBLE);
        };
        if self.failing_since.get_or_insert_with(Instant::now).elapsed() < TROUBLE_DELAY {
            return tracing::debug!(reason, "an upload is retried");
        }
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("Uploads to the bucket are stalled: {}", reason.trim_end_matches('.')),
            effect: "The records stay on disk meanwhile.".to_owned(),
            next: "remove that cause; the upload is retried automatically".to_owned(),
        };
        tiering.node.troubles.raise(TROUBLE, trouble);
    }

    /// Begins the upload of each target at its pointer.
    async fn begin(&mut self, tiering: &Tiering, targets: Vec<Target>) -> Result<Packing, UploadError> {
        let mut begun = stream::iter(targets).map(|target| begin(tiering, target)).buffered(PARALLEL_MANIFESTS);
        let mut packing = Packing::default();
        while let Some(packed) = begun.next().await {
            match packed {
                Ok(packed) => packing.unfinished.extend(packed),
                Err(error) if is_of_object(&error) => drop(packing.failure.get_or_insert_with(|| error.to_string())),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(packing)
    }

    /// Packs and writes the objects of one commit. The next one is packed while others are on their way.
    async fn put_parts(&mut self, tiering: &Arc<Tiering>, mut packing: Packing) -> Result<Packing, UploadError> {
        packing.sweep = tiering.node.image().bucket().state().sweep;
        let mut puts = FuturesUnordered::<JoinHandle<Result<(), BucketError>>>::new();
        for _ in 0..OBJECTS_PER_COMMIT {
            if packing.unfinished.is_empty() {
                break;
            }
            if puts.len() == PARALLEL_OBJECTS
                && let Some(put) = puts.next().await
            {
                put.map_err(|_| UploadError::Ended)??;
            }
            let max_bytes = self.wait_for_quota(tiering).await;
            let own = tiering.clone();
            let fill = move || (own.store.buffers().with(|buffer| packing.fill(buffer, max_bytes)), packing);
            let object;
            (object, packing) = on_disk(fill).await.ok_or(UploadError::Ended)?;
            if !tiering.store.is_own() {
                return Err(UploadError::Unconfirmed);
            }
            if !packing.unfinished.is_empty() {
                self.last_full_object = Some(Instant::now());
            }
            if !object.is_empty() {
                self.quota.record(tiering.partitions.local().now_ms(), u64::from(object.size()));
                let (tiering, name) = (tiering.clone(), tiering.store.name(Folder::Data, object.id()));
                puts.push(tokio::spawn(async move { tiering.store.put(&name, object.finish()).await }));
            }
        }
        while let Some(put) = puts.next().await {
            put.map_err(|_| UploadError::Ended)??;
        }
        Ok(packing)
    }

    /// Waits until `remote.log.manager.copy.max.bytes.per.second` allows another object, and returns its size: no more
    /// than a second's worth.
    async fn wait_for_quota(&mut self, tiering: &Tiering) -> u32 {
        loop {
            let now_ms = tiering.partitions.local().now_ms();
            let limit = tiering.setting(key!("remote.log.manager.copy.max.bytes.per.second"));
            self.quota.set_limit(now_ms, Some(limit));
            match self.quota.exceeded_until(now_ms) {
                Some(until_ms) => sleep(Duration::from_millis(until_ms.abs_diff(now_ms))).await,
                None => return limit.min(u64::from(OBJECT_BYTES)) as u32,
            }
        }
    }

    /// Writes the manifests, and has the pointers moved.
    async fn commit(&mut self, tiering: &Tiering, packing: Packing) -> Result<Committed, UploadError> {
        let Packing { unfinished, finished, sweep, .. } = packing;
        let (untouched, unfinished): (Vec<_>, Vec<_>) = unfinished.into_iter().partition(|it| it.draft.is_empty());
        let mut committed =
            Committed { unfinished: untouched.into_iter().map(|it| it.target).collect(), outcome: Ok(()) };
        let finished = finished.into_iter().filter(|it| !it.draft.is_empty()).map(|packed| (packed, false));
        let uploads: Vec<_> = finished.chain(unfinished.into_iter().map(|packed| (packed, true))).collect();

        let (objects, places) = pack_manifests(sweep, uploads.iter().map(|(it, _)| it.draft.manifest.encode()));
        for (object, content) in objects {
            tiering.store.put(&tiering.store.name(Folder::Manifests, object), content).await?;
        }
        let mut uploads: Vec<_> = uploads.into_iter().zip(places).collect();
        uploads.retain(|((Packed { target, draft, .. }, _), _)| {
            let log = target.partition.opened_log();
            log.is_some_and(|log| draft.is_current(target.partition.log_start(log.log_start_offset())))
        });
        let mut moves = Vec::with_capacity(uploads.len());
        for ((Packed { target, draft, parts }, _), at) in &mut uploads {
            let upload = draft.commit(*at);
            tiering.findings.note_new_parts(target.partition.key(), &upload, std::mem::take(parts));
            moves.push(pointer_move(&target.partition, target.leader_epoch, PointerChange::Upload(upload)));
        }
        let outcomes = tiering.move_pointers(moves).await;
        for (((Packed { target, draft, .. }, has_more), at), outcome) in uploads.into_iter().zip(outcomes) {
            match outcome {
                Ok(()) => {
                    tiering.findings.note_uploaded(target.partition.key(), at, draft.manifest);
                    committed.unfinished.extend(has_more.then_some(target));
                }
                Err(error) if error.code == ErrorCode::RequestTimedOut => committed.outcome = Err(error.to_string()),
                Err(error) => {
                    tracing::debug!(partition = %target.partition.topic_partition(), %error, "an upload was rejected")
                }
            }
        }
        if !tiering.node.image().bucket().state().accepts(sweep) {
            committed.outcome = Err("An upload took longer than bucket.sweep.interval.ms.".to_owned());
        }
        Ok(committed)
    }
}

/// The result of a commit.
struct Committed {
    /// The partitions with more to upload in this round.
    unfinished: Vec<Target>,
    outcome: Result<(), String>,
}

/// The share of a partition in a round that begins now, if it has one.
fn target(partition: Arc<Partition>) -> Option<Target> {
    let copying = partition.topic().config.load().copying?;
    partition.opened_log()?;
    let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE).ok()?;
    let from = Draft::first_offset(partition.pointer().as_ref(), log.log_start_offset());
    let stable = log.last_stable_offset();
    let upper = if from < stable { due_end(&log, copying, from)?.min(stable) } else { from };
    (from < upper).then_some(Target { partition, leader_epoch, upper })
}

/// The end of the records that have waited for `remote.copy.lag.ms`, or have `remote.copy.lag.bytes` behind them
/// (KIP-1241). A full disk waits for neither.
fn due_end(log: &Log, copying: Copying, from: Offset) -> Option<Offset> {
    let all = log.log_end_offset();
    if copying.lag_ms == 0 || copying.lag_bytes == 0 || log.context().is_full() {
        return Some(all);
    }
    let by_age = match copying.lag_ms {
        ..0 => from,
        lag_ms => log.first_written_since(now_ms().saturating_sub(lag_ms)).ok()?,
    };
    let by_size = u64::try_from(copying.lag_bytes).map_or(from, |bytes| log.start_of_last(bytes));
    Some(by_age.max(by_size))
}

async fn begin(tiering: &Tiering, target: Target) -> Result<Option<Packed>, BucketError> {
    let key = target.partition.key();
    let Some(local_start) = target.partition.opened_log().map(|log| log.log_start_offset()) else { return Ok(None) };
    let pointer = target.partition.pointer();
    let from = Draft::first_offset(pointer.as_ref(), local_start);
    if pointer.is_some_and(|pointer| pointer.end.offset < from) {
        // A repair fills the gap, or an operator skips it.
        return Ok(None);
    }
    let continued = Draft::continued(pointer.as_ref(), from);
    let manifest = match (continued, continued.and_then(|at| tiering.uploaded_manifest(key, at))) {
        (None, _) => Manifest::new(key.0, key.1),
        (Some(_), Some(manifest)) => manifest,
        (Some(at), None) => match tiering.loader.until_loaded(|| tiering.loader.manifest(key, at, Asker::TASK)).await {
            // It names no record any more.
            Err(error) if is_lost(&error) && pointer.is_some_and(|it| it.is_empty()) => Manifest::new(key.0, key.1),
            Err(error) if is_lost(&error) => {
                tiering.findings.suspect(key, from + -1..from);
                return Err(error);
            }
            loaded => loaded?,
        },
    };
    let draft = Draft::new(pointer.as_ref(), from, manifest);
    Ok((from < target.upper).then(|| Packed { target, draft, parts: Vec::new() }))
}
