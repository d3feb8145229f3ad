//! Retention of tiered logs. The leader has the controller raise the start of the whole log. A replica deletes only segments
//! that are uploaded or below that start, so retention makes no gap between the bucket and a leader's disk.
//!
//! There are two tasks, because the one for the disks must go on while the store is unavailable.
//!
//! A segment counts as uploaded only below the end of the committed pointer, only before the first offset that the
//! bucket is known to have lost, and only once the bucket has proved to be this cluster's. A partition with a gap, or
//! whose pointer the metadata may have lost, deletes no segment, because its disk may hold the only copy.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt};
use tokio::time::{sleep, timeout};
use weir_bucket::layout::Walk;
use weir_config::key;
use weir_controller::decide::{PointerChange, PointerMove};
use weir_controller::record::PointerStart;
use weir_private::bucket_usage::BucketUsage;

use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::config::LogConfig;
use weir_storage::log::{Log, ReadError, Uploaded};
use weir_storage::retention_hold::{RetentionHold, without_firm};

use super::decide::{Draft, Expiry};
use super::loader::Asker;
use super::{Lag, Tiering, WholeLog, on_disk, pointer_move};
use crate::partition::decide::tier::uploaded;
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
            let Some((lags, trims)) = on_disk(move || delete_and_measure(&own, &partitions)).await else { return };
            *tiering.figures.lags.lock() = lags;
            // A trim that is refused or lost is found again next time.
            tiering.move_pointers(trims).await;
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

/// Returns the lags, and the trims that need no manifest.
fn delete_and_measure(
    tiering: &Arc<Tiering>,
    partitions: &[Arc<Partition>],
) -> (BTreeMap<Arc<str>, Lag>, Vec<PointerMove>) {
    let is_proved = tiering.store.is_proved();
    let now_ms = tiering.node.expiry_ms();
    let mut lags = BTreeMap::<_, Lag>::new();
    let mut trims = Vec::new();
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
        if let Some(first_lost) = tiering.findings.first_kept(partition.key(), local_start) {
            safe = Uploaded { end: safe.end.min(first_lost), end_epoch: LeaderEpoch::NONE, ..safe };
        }
        if !is_proved {
            safe = Uploaded { newest_ms: safe.newest_ms, ..Uploaded::NOTHING };
        }
        assert!(safe.end <= uploaded(pointer.as_ref()).end.max(Offset(0)), "segments would go before their upload");
        let may_have_lost_pointer = tiering.may_have_lost_pointer(partition);
        let is_stopped = may_have_lost_pointer || partition.gap().is_some();
        let leader_epoch = partition.check_leadership(LeaderEpoch::NONE).ok();
        // A leader with room keeps to the holds on retention, which a disk that is nearly full cannot.
        if leader_epoch.is_none()
            && log.context().is_tight()
            && let Ok(Some(end)) = log.expired_end(safe.newest_ms, now_ms)
            && !is_stopped
        {
            let _ = log.advance_log_start_offset(end);
        }
        if !is_stopped && let Err(error) = log.delete_tiered_segments(&safe, now_ms) {
            tracing::warn!(partition = %partition.topic_partition(), %error, "retention failed");
        }
        if let Some(leader_epoch) = leader_epoch {
            let whole = WholeLog::new(partition, Some(tiering));
            let start = if may_have_lost_pointer { None } else { whole.start_on_disk(now_ms) };
            trims.extend(start.map(|start| pointer_move(partition, leader_epoch, PointerChange::Trim(start))));
            let from = first_pending(partition, &log);
            lag.uploaded_bytes += pointer.map_or(0, |pointer| pointer.size_bytes());
            lag.pending_bytes += log.bytes_from(from).unwrap_or(0);
            lag.pending_records += u64::try_from(log.log_end_offset() - from).unwrap_or(0);
        }
    }
    (lags, trims)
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

/// Raises the starts of the logs that this broker leads past the parts that have expired. The sweep deletes them later.
pub(super) async fn expire_parts(tiering: Arc<Tiering>) {
    loop {
        sleep(tiering.retention_interval()).await;
        let own = tiering.clone();
        let due = move || {
            own.tiered().into_iter().filter_map(|it| Due::of(&own, it, None, own.node.expiry_ms())).collect::<Vec<_>>()
        };
        let Some(due) = on_disk(due).await else { return };
        let moves: Vec<_> = due.into_iter().map(|due| due.into_move(&tiering)).collect();
        let moves: Vec<_> = stream::iter(moves).buffer_unordered(PARALLEL_MANIFESTS).collect().await;
        // A move that is refused or lost is found again next time.
        tiering.move_pointers(moves.into_iter().flatten().collect()).await;
    }
}

/// A partition of which a part may have expired.
pub(super) struct Due {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    expiry: Expiry<'static>,
    holds: Vec<RetentionHold>,
}

impl Due {
    /// Judges by `config`, or else by the log's own retention.
    pub(super) fn of(
        tiering: &Arc<Tiering>,
        partition: Arc<Partition>,
        config: Option<&LogConfig>,
        now_ms: i64,
    ) -> Option<Self> {
        partition.opened_log()?;
        let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE).ok()?;
        let expiry = WholeLog::new(&partition, Some(tiering)).expiry(config.unwrap_or(&log.config()), now_ms)?;
        let holds = (expiry.is_due() && partition.gap().is_none()).then(|| log.retention_holds())?;
        let is_due = expiry.with_holds(&holds).is_due();
        if !is_due && expiry.with_holds(&without_firm(&holds)).is_due() {
            log.note_overdue(expiry.pointer().start.offset + 1);
        }
        drop(log);
        is_due.then(|| Self { partition, leader_epoch, expiry, holds })
    }

    async fn into_move(self, tiering: &Tiering) -> Option<PointerMove> {
        let start = self.start(tiering).await?;
        (start != self.expiry.pointer().start)
            .then(|| pointer_move(&self.partition, self.leader_epoch, PointerChange::Trim(start)))
    }

    /// The start of the first part that has not expired.
    pub(super) async fn start(&self, tiering: &Tiering) -> Option<PointerStart> {
        let Self { partition, expiry, holds, .. } = self;
        let expiry = expiry.with_holds(holds);
        let (loader, before) = (&tiering.loader, expiry.pointer());
        let start = if expiry.takes_all() {
            expiry.start(None)
        } else {
            let at = before.end.manifest?;
            let walked = loader.until_loaded(|| {
                let manifest = loader.manifest(partition.key(), at, Asker::TASK)?;
                let mut expiry = expiry.over(&manifest);
                let first = loader.next_part(&mut Walk::new(manifest.entries), Asker::TASK, |it| expiry.keeps(it))?;
                if let Some((first, log)) = first.as_ref().zip(partition.opened_log())
                    && !expiry.with_holds(&without_firm(holds)).keeps(first)
                {
                    log.note_overdue(first.end);
                }
                Ok(expiry.start(first.as_ref()))
            });
            walked.await.ok()?
        };
        debug_assert!(start.offset >= before.start.offset, "retention moves the log start back");
        Some(start)
    }
}
