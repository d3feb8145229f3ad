//! Retention of tiered logs. Each replica deletes its own segments, and the leader raises the start in the bucket.
//!
//! These are two tasks, because the first must go on while the store is away.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt};
use tokio::time::{sleep, timeout};
use weir_bucket::layout::Walk;
use weir_controller::decide::{PointerChange, PointerMove};
use weir_controller::record::PointerStart;
use weir_coordinator::clock::now_ms;
use weir_protocol::bucket::BucketUsage;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::{Log, ReadError, Uploaded};
use weir_storage::retention_hold::RetentionHold;

use super::decide::{Draft, Expiry};
use super::loader::Asker;
use super::{Lag, Tiering, on_disk, pointer_move};
use crate::config::key;
use crate::partition::decide::tier::{gap, uploaded};
use crate::partition::{Partition, PartitionKey};

/// The longest time between two looks at the disks. A full disk and the metrics need them often.
const MAX_LOCAL_INTERVAL: Duration = Duration::from_secs(10);

/// The shortest one, however often pointers move.
const MIN_LOCAL_INTERVAL: Duration = Duration::from_millis(200);

/// The most manifests that retention reads at a time.
const PARALLEL_MANIFESTS: usize = 16;

impl Tiering {
    fn retention_interval(&self) -> Duration {
        Duration::from_millis(self.setting(key!("log.retention.check.interval.ms")))
    }
}

/// Deletes the segments that no replica here needs any more, and measures the lag of uploads.
pub(super) async fn delete_segments(tiering: Arc<Tiering>) {
    loop {
        let interval = tiering.retention_interval().min(tiering.settings.upload_interval).min(MAX_LOCAL_INTERVAL);
        let _ = timeout(interval, tiering.pointers_moved.notified()).await;
        let partitions = tiering.tiered();
        if !partitions.is_empty() || !tiering.figures.lags.lock().is_empty() {
            let own = tiering.clone();
            let Some(lags) = on_disk(move || delete_and_measure(&own, &partitions)).await else { return };
            *tiering.figures.lags.lock() = lags;
        }
        let get = |key: &PartitionKey| tiering.partitions.get(key.0, key.1).filter(|it| it.is_tiered());
        let is_led = |key: &PartitionKey| get(key).is_some_and(|it| it.check_leadership(LeaderEpoch::NONE).is_ok());
        tiering.findings.retain(|key| get(key).is_some(), is_led);
        tiering.loader.tidy();
        tiering.upkeep.tidy();
        tiering.manifests_in_use.lock().forget_old(Instant::now());
        sleep(MIN_LOCAL_INTERVAL).await;
    }
}

fn delete_and_measure(tiering: &Tiering, partitions: &[Arc<Partition>]) -> BTreeMap<Arc<str>, Lag> {
    let lost = tiering.lost.lock().clone();
    let is_proved = tiering.store.is_proved();
    let mut lags = BTreeMap::<_, Lag>::new();
    for partition in partitions {
        let lag = lags.entry(partition.topic().name.clone()).or_default();
        let Some(log) = partition.opened_log().filter(|log| log.context().is_available()) else { continue };
        if partition.awaits_bucket() {
            continue;
        }
        let pointer = partition.pointer();
        partition.follow_committed_start(&log);
        let mut safe = uploaded(pointer.as_ref());
        let local_start = log.log_start_offset();
        let pending_start = local_start.max(safe.end);
        let scrubbed = lost.get(&partition.key()).into_iter().flatten().find(|it| it.end > local_start);
        let kept = tiering.findings.first_kept(partition.key(), local_start);
        if let Some(first_lost) = scrubbed.map(|it| it.start).into_iter().chain(kept).min() {
            safe = Uploaded { end: safe.end.min(first_lost), end_epoch: LeaderEpoch::NONE, ..safe };
        }
        if !is_proved {
            safe = Uploaded { newest_ms: safe.newest_ms, ..Uploaded::NOTHING };
        }
        let is_stopped = tiering.gap(partition).is_some() || tiering.may_have_lost_pointer(partition);
        if !is_stopped && let Err(error) = log.delete_tiered_segments(&safe, now_ms()) {
            tracing::warn!(partition = %partition.topic_partition(), %error, "retention failed");
        }
        if !is_stopped && log.log_start_offset() > pending_start {
            tiering.findings.note_expired(partition.key(), pending_start..log.log_start_offset());
        } else if !is_stopped && pointer.is_some_and(|pointer| gap(&pointer, local_start).is_some()) {
            // Uploads wait for the new start, which the controller has not stored yet.
            tiering.findings.expired.notify_one();
        }
        if partition.check_leadership(LeaderEpoch::NONE).is_ok() {
            let from = first_pending(partition, &log);
            lag.uploaded_bytes += pointer.map_or(0, |pointer| pointer.size_bytes());
            lag.pending_bytes += log.bytes_from(from).unwrap_or(0);
            lag.pending_records += u64::try_from(log.log_end_offset() - from).unwrap_or(0);
        }
    }
    lags
}

fn first_pending(partition: &Partition, log: &Log) -> Offset {
    let local_start = log.log_start_offset();
    Draft::first_offset(partition.pointer().as_ref(), local_start)
}

/// Measures the uploaded and the pending records of a partition. May wait for the disk.
pub(crate) fn usage(partition: &Partition, log: &Log) -> Result<BucketUsage, ReadError> {
    let from = first_pending(partition, log);
    Ok(BucketUsage {
        uploaded_bytes: partition.pointer().map_or(0, |pointer| pointer.size_bytes()).cast_signed(),
        pending_bytes: log.bytes_from(from)?.cast_signed(),
        oldest_pending_ms: partition.record_time_ms(from).unwrap_or(-1),
    })
}

/// Raises the starts of the logs that this broker leads. The sweep deletes the objects below them later.
pub(super) async fn expire_parts(tiering: Arc<Tiering>) {
    loop {
        let _ = timeout(tiering.retention_interval(), tiering.findings.expired.notified()).await;
        let own = tiering.clone();
        let due = move || own.tiered().into_iter().filter_map(|it| Due::of(&own, it)).collect::<Vec<_>>();
        let Some(due) = on_disk(due).await else { return };
        let moves: Vec<_> = due.into_iter().map(|due| due.into_move(&tiering)).collect();
        let moves: Vec<_> = stream::iter(moves).buffer_unordered(PARALLEL_MANIFESTS).collect().await;
        // A move that is refused or lost is found again next time.
        tiering.move_pointers(moves.into_iter().flatten().collect()).await;
    }
}

/// A partition of which a part may have expired.
struct Due {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    expiry: Expiry<'static>,
    holds: Vec<RetentionHold>,
    /// The new start, if it follows without the manifest.
    start: Option<PointerStart>,
}

impl Due {
    fn of(tiering: &Tiering, partition: Arc<Partition>) -> Option<Self> {
        partition.opened_log()?;
        let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE).ok()?;
        let (local_start, pointer, config) = (log.log_start_offset(), partition.pointer()?, log.config());
        let (ms, bytes) = if config.cleanup.delete { (config.retention_ms, config.retention_bytes) } else { (-1, -1) };
        let pending_bytes = if bytes < 0 { 0 } else { log.bytes_from(pointer.end.offset).ok()? };
        let expiry = Expiry::new(pointer, ms, bytes, pending_bytes, now_ms());
        let gap = gap(&pointer, local_start);
        let holds = if expiry.is_due() || gap.is_some() { log.retention_holds() } else { Vec::new() };
        let start = if let Some(gap) = gap {
            // Only the size proves that the records of the gap have expired. Their age is unknown, so it counts only once
            // the bucket has none of them.
            let ms = if tiering.findings.was_searched(partition.key(), local_start) { ms } else { -1 };
            let in_force = Expiry::new(pointer, ms, bytes, pending_bytes, now_ms()).with_holds(&holds);
            (tiering.findings.has_expired(partition.key(), &gap) || in_force.takes_all_before(local_start))
                .then_some(())?;
            Some(PointerStart { offset: local_start, ..expiry.start(None) })
        } else {
            let expiry = expiry.with_holds(&holds);
            expiry.is_due().then_some(())?;
            expiry.takes_all().then(|| expiry.start(None))
        };
        Some(Self { partition, leader_epoch, expiry, holds, start })
    }

    async fn into_move(self, tiering: &Tiering) -> Option<PointerMove> {
        let Self { partition, leader_epoch, expiry, holds, start } = self;
        let (loader, before) = (&tiering.loader, expiry.pointer());
        let start = match start {
            Some(start) => start,
            None => {
                let at = before.end.manifest?;
                let walked = loader.until_loaded(|| {
                    let manifest = loader.manifest(partition.key(), at, Asker::TASK)?;
                    let mut expiry = expiry.with_holds(&holds).over(&manifest);
                    let first =
                        loader.next_part(&mut Walk::new(manifest.entries), Asker::TASK, |it| expiry.keeps(it))?;
                    Ok(expiry.start(first.as_ref()))
                });
                walked.await.ok()?
            }
        };
        (start != before.start).then(|| pointer_move(&partition, leader_epoch, PointerChange::Trim(start)))
    }
}
