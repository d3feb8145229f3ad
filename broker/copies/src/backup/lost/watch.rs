//! The routine by which a broker notices lost objects soon: it compares listings of the bucket with the objects that its
//! [logs](Losses::logs) need. For tiered logs in the steady state, that takes no other request.
//!
//! A partition is examined if it needs an object that is not listed, if a reader or the scrub has met damage, if it has a
//! gap, and again and again while it has losses. A copy is not repaired: the next backup copies its partition anew.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::{AHashMap, AHashSet};
use futures_util::future::{Either, ready};
use futures_util::stream::{self, StreamExt};
use tokio::time::sleep;
use weir_broker::durability::tiering::{Pointers, copy_key};
use weir_broker::partition::{Partition, PartitionKey};
use weir_bucket::BucketError;
use weir_bucket::layout::Folder;
use weir_config::key;
use weir_controller::record::{BucketPointer, PointerEnd};
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::Offset;

use super::Losses;
use super::loss::{Loss, Piece};
use super::objects::{Access, Objects};
use super::repair::{Order, ROUTINE_LEVEL};
use super::survey::{Survey, Surveyed, manifest_of};

/// The longest time between two looks at the partitions.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// The listing of this many objects is worth one interval. Longer ones are repeated less often.
const OBJECTS_PER_INTERVAL: usize = 10_000;

/// The longest time between two searches for the same lost records.
const MAX_SEARCH_DELAY: Duration = Duration::from_secs(6 * 3600);

/// The most manifests that are walked at a time.
const PARALLEL_WALKS: usize = 8;

/// The most needed objects that are remembered, at some 60 bytes each. The scrub checks the others.
const MAX_NEEDED: usize = 1_000_000;

struct Watch {
    losses: Arc<Losses>,
    interval: Duration,
    /// The end up to which the objects of each partition are in `needed`.
    walked: AHashMap<PartitionKey, PointerEnd>,
    /// For each data object, a part or a page in it.
    needed: AHashMap<ObjectId, (PartitionKey, Offset)>,
    walk_at: Instant,
    list_at: Instant,
    /// The partitions to examine, with the offsets to read.
    due: AHashMap<PartitionKey, Vec<Range<Offset>>>,
    retries: AHashMap<PartitionKey, Retry>,
}

/// The schedule of a partition with losses.
struct Retry {
    read_at: Instant,
    search_at: Instant,
    delay: Duration,
    /// Whether the broker was not allowed to repair at its last look.
    was_barred: bool,
}

pub(super) async fn run(losses: Arc<Losses>, interval: Duration) {
    let mut watch = Watch {
        losses,
        interval,
        walked: AHashMap::new(),
        needed: AHashMap::new(),
        walk_at: Instant::now(),
        list_at: Instant::now(),
        due: AHashMap::new(),
        retries: AHashMap::new(),
    };
    loop {
        sleep(LOOK_INTERVAL.min(interval / 4)).await;
        if let Err(error) = watch.look().await {
            // The store has reported its failure.
            tracing::debug!(%error, "the check for lost objects is retried");
            sleep(interval).await;
        }
    }
}

impl Watch {
    async fn look(&mut self) -> Result<(), BucketError> {
        let losses = self.losses.clone();
        let mut led = losses.partitions.all();
        led.retain(|it| (it.is_tiered() || it.awaits_bucket()) && losses.leads(it));
        self.forget_others(&led, &losses.logs());
        for (key, offsets) in losses.tiering.findings.take_suspects() {
            self.due.entry(key).or_default().extend(offsets);
        }
        // The other cluster deletes what it does not need.
        if losses.tiering.store.is_superseded() {
            self.due.clear();
            return Ok(());
        }
        self.examine(&led).await;
        let mut logs = Vec::from_iter(losses.logs());
        // An object is remembered by the part that is kept longest.
        logs.sort_by_cached_key(|(key, _)| {
            let partition = [*key, copy_key(*key)].into_iter().find_map(|key| losses.partitions.get(key.0, key.1));
            std::cmp::Reverse(partition.map(|it| it.topic().config.load().log.retention_ms.cast_unsigned()))
        });
        self.walk(&logs).await?;
        let is_wanted = losses.tiering.setting(key!("scrub.bucket.bytes.per.second")) > 0;
        if is_wanted && !logs.is_empty() && Instant::now() >= self.list_at {
            self.compare(&logs).await?;
        }
        self.examine(&led).await;
        self.examine_copies().await
    }

    fn forget_others(&mut self, led: &[Arc<Partition>], logs: &Pointers) {
        let keys: AHashSet<_> = led.iter().map(|partition| partition.key()).chain(logs.keys().copied()).collect();
        self.walked.retain(|key, _| keys.contains(key));
        self.retries.retain(|key, _| keys.contains(key));
        self.due.retain(|key, _| keys.contains(key));
        // Another leader takes over the reports. This disk still keeps the records, in case it leads again.
        let mut known = self.losses.known.lock();
        if known.keys().any(|key| !keys.contains(key)) {
            known.retain(|key, _| keys.contains(key));
            self.losses.tiering.forget_damage();
        }
    }

    /// Notes the objects that the pointers have come to need.
    async fn walk(&mut self, logs: &[(PartitionKey, BucketPointer)]) -> Result<(), BucketError> {
        let is_due = Instant::now() >= self.walk_at;
        let losses = self.losses.clone();
        let objects = Objects::new(Access::Cache(&losses.tiering), losses.node.controller.cluster_id());
        let mut walks = Vec::new();
        for (key, pointer) in logs {
            let walked = self.walked.get(key);
            let from = match walked {
                Some(walked) if !is_due || walked.manifest == pointer.end.manifest => continue,
                // The sizes tell whether a log has been copied anew.
                Some(walked) if walked.offset < pointer.end.offset && pointer.start.bytes < walked.bytes => {
                    walked.offset.max(pointer.start.offset)
                }
                _ => pointer.start.offset,
            };
            walks.push((*key, *pointer, from, walked.and_then(|walked| walked.manifest)));
        }
        let walks = stream::iter(walks).map(|(key, pointer, from, walked)| {
            match losses.tiering.findings.take_new_parts(key, walked, pointer.end.manifest) {
                Some(met) => Either::Left(ready((key, pointer.end, Ok(Surveyed { met, ..Surveyed::default() })))),
                None => Either::Right(walk(&losses, &objects, key, pointer, from)),
            }
        });
        let mut walks = walks.buffered(PARALLEL_WALKS);
        while let Some((key, end, surveyed)) = walks.next().await {
            let Surveyed { pieces, is_changed, met, .. } = match surveyed {
                // The readers report an object of a newer release.
                Err(BucketError::Newer { .. }) => Surveyed::default(),
                surveyed => surveyed?,
            };
            let lost: Vec<_> = pieces.iter().filter_map(|piece| piece.loss().map(last_offset)).collect();
            if is_changed || !lost.is_empty() {
                self.due.entry(key).or_default().extend(lost);
            }
            for (object, end) in met.into_iter().take(MAX_NEEDED.saturating_sub(self.needed.len())) {
                self.needed.entry(object).or_insert((key, end));
            }
            self.walked.insert(key, end);
        }
        if is_due {
            self.walk_at = Instant::now() + self.interval;
        }
        Ok(())
    }

    /// Lists the manifests and the data objects, and finds the partitions that need another.
    async fn compare(&mut self, logs: &[(PartitionKey, BucketPointer)]) -> Result<(), BucketError> {
        let losses = self.losses.clone();
        let manifests = losses.tiering.reads().list(Folder::Manifests).await?;
        let data = losses.tiering.reads().list(Folder::Data).await?;
        let intervals = ((manifests.len() + data.len()) / OBJECTS_PER_INTERVAL).max(1);
        self.list_at = Instant::now() + self.interval * intervals as u32;

        for (key, pointer) in logs {
            let is_listed = pointer.end.manifest.is_none_or(|at| manifests.binary_search(&at.object).is_ok());
            if !is_listed && !self.retries.contains_key(key) {
                self.due.entry(*key).or_default();
            }
        }
        let starts: AHashMap<_, _> = logs.iter().map(|(key, pointer)| (*key, pointer.start.offset)).collect();
        let mut gone = AHashSet::new();
        let mut suspects = AHashMap::<_, Vec<_>>::new();
        self.needed.retain(|object, (key, end)| {
            let is_listed = data.binary_search(object).is_ok();
            if !is_listed && starts.get(key).is_some_and(|start| *start < *end) {
                gone.insert(*object);
                suspects.entry(*key).or_default().push(*end + -1..*end);
            }
            is_listed
        });
        if gone.is_empty() {
            return Ok(());
        }
        // Mostly these parts were rewritten, and the sweep has deleted their former objects. If not, the objects have parts
        // of other partitions too.
        let objects = Objects::new(Access::Cache(&losses.tiering), losses.node.controller.cluster_id());
        let mut is_lost = false;
        for (key, pointer) in logs {
            if suspects.contains_key(key) {
                is_lost |= self.needs(&objects, *key, *pointer, &gone).await?;
            }
        }
        for (key, pointer) in logs {
            if is_lost && !suspects.contains_key(key) {
                self.needs(&objects, *key, *pointer, &gone).await?;
            }
        }
        Ok(())
    }

    /// Whether a partition needs any of the objects that are `gone`. It is then examined.
    async fn needs(
        &mut self,
        objects: &Objects<'_>,
        key: PartitionKey,
        pointer: BucketPointer,
        gone: &AHashSet<ObjectId>,
    ) -> Result<bool, BucketError> {
        let met = walk(&self.losses, objects, key, pointer, pointer.start.offset).await.2?.met;
        let mut needs = false;
        for (object, end) in met {
            if gone.contains(&object) {
                needs = true;
                self.due.entry(key).or_default().push(end + -1..end);
            } else if self.needed.len() < MAX_NEEDED {
                self.needed.entry(object).or_insert((key, end));
            }
        }
        Ok(needs)
    }

    async fn examine_copies(&mut self) -> Result<(), BucketError> {
        let losses = self.losses.clone();
        let objects = losses.objects();
        for key in Vec::from_iter(self.due.keys().copied()) {
            let Some(pointer) = losses.tiering.copy(key) else { continue };
            let manifest = manifest_of(&objects, key, &pointer).await?;
            let survey = Survey { reads: &self.due[&key], ..Survey::of(&objects, &pointer) };
            let pieces = survey.run(&pointer, manifest).await?.pieces;
            if let Some(loss) = pieces.iter().find_map(Piece::loss) {
                tracing::warn!(cause = %loss.cause, "the backups' copy of a log is damaged: the next backup copies it again");
                losses.damaged_copies.lock().insert(key);
                losses.tiering.forget_damage();
            }
            self.due.remove(&key);
        }
        Ok(())
    }

    async fn examine(&mut self, led: &[Arc<Partition>]) {
        let losses = self.losses.clone();
        let now = Instant::now();
        let may_repair = losses.may_repair();
        let is_due = |partition: &&Arc<Partition>| {
            let key = partition.key();
            match self.retries.get(&key) {
                Some(retry) => now >= retry.read_at || (retry.was_barred && may_repair),
                None => {
                    self.due.contains_key(&key)
                        || losses.known.lock().contains_key(&key)
                        || partition.lost_gap().is_some()
                        || losses.tiering.may_have_lost_pointer(partition)
                }
            }
        };
        let due: Vec<_> = led.iter().filter(is_due).cloned().collect();
        if due.is_empty() {
            return;
        }
        let objects = losses.objects();
        let mut sources = losses.sources(&objects, &due);
        for partition in &due {
            let key = partition.key();
            let known = losses.known.lock().get(&key).cloned().unwrap_or_default();
            let mut suspects = self.due.remove(&key).unwrap_or_default();
            let is_known = |it: &Range<Offset>| known.iter().any(|loss| loss.offsets.contains(&it.start));
            let has_news = !suspects.iter().all(is_known);
            // Without a flag in the manifest, only a read finds a corrupt part again.
            suspects.extend(known.iter().map(last_offset));
            let retry = self.retries.remove(&key).filter(|_| !has_news);
            let Retry { mut search_at, mut delay, .. } =
                retry.unwrap_or(Retry { read_at: now, search_at: now, delay: self.interval, was_barred: false });
            let searches = now >= search_at && may_repair;
            let outcome = losses
                .repair(&mut sources, partition, Order { suspects: &suspects, searches, ..Order::default() })
                .await;
            match outcome {
                Ok(repaired) if repaired.lost.is_empty() && !losses.tiering.may_have_lost_pointer(partition) => {
                    continue;
                }
                Ok(_) if searches => {
                    search_at = Instant::now() + delay;
                    delay = (2 * delay).min(MAX_SEARCH_DELAY);
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(partition = %partition.topic_partition(), %error, "a repair is retried");
                    suspects.truncate(suspects.len() - known.len());
                    self.due.insert(key, suspects);
                }
            }
            self.retries.insert(
                key,
                Retry { read_at: Instant::now() + self.interval, search_at, delay, was_barred: !may_repair },
            );
        }
    }
}

/// The offset whose part tells whether a loss lasts.
pub(super) fn last_offset(loss: &Loss) -> Range<Offset> {
    loss.offsets.end + -1..loss.offsets.end
}

/// Surveys the manifest and the newer pages of a partition from `from` on, and probes no object.
async fn walk(
    losses: &Losses,
    objects: &Objects<'_>,
    key: PartitionKey,
    pointer: BucketPointer,
    from: Offset,
) -> (PartitionKey, PointerEnd, Result<Surveyed, BucketError>) {
    let surveyed = async {
        let manifest = match pointer.end.manifest.and_then(|at| losses.tiering.uploaded_manifest(key, at)) {
            Some(manifest) => Ok(manifest),
            None => manifest_of(objects, key, &pointer).await?,
        };
        let survey =
            Survey { within: from..pointer.end.offset, max_level: ROUTINE_LEVEL, ..Survey::of(objects, &pointer) };
        survey.run(&pointer, manifest).await
    };
    (key, pointer.end, surveyed.await)
}
