//! Makes the backups, while this broker is the active one with the lowest id, and deletes old ones.
//!
//! It keeps nothing that matters: each attempt begins with a listing of the bucket.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use ahash::{AHashMap, AHashSet};
use futures_util::future::{join_all, try_join_all};
use tokio::time::{sleep, timeout};
use weir_bucket::BucketError;
use weir_bucket::layout::Folder;
use weir_controller::decide::RestoreRequest;
use weir_controller::image::{MetadataImage, Topic};
use weir_coordinator::clock::now_ms;
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::BrokerId;

use super::head::{Copied, Head, HeadName, Saved};
use super::steps::{Done, Kind, Report, STEP_TIMEOUT, Step};
use super::{Backups, cut, generation};
use crate::config::in_metadata::topic_config;
use crate::config::key;
use crate::partition::PartitionKey;
use crate::tiering::{KEPT_BACKUPS, Reach, is_lost, on_disk};

/// The time between two cuts, as a part of the upload interval. Below a half, the uploader needs no rounds of its own.
const PERIOD: f64 = 0.45;

/// Interval of the look whether a backup is due, and the first delay after a failure.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Time after a restore in which every replica in sync has started. The pointers of untiered topics go after that.
const RELEASE_DELAY: Duration = Duration::from_secs(10);

pub(super) async fn run(backups: Arc<Backups>) {
    let period = backups.interval.mul_f64(PERIOD);
    let look_interval = LOOK_INTERVAL.min(period / 4);
    let (mut driver, mut due, mut delay) = (Driver::default(), Instant::now(), Duration::ZERO);
    let mut was_driver = false;
    while !backups.tiering.store.is_superseded() {
        let image = backups.node.image();
        let is_driver = image.brokers().find(|it| it.is_active()).is_some_and(|it| it.id == backups.node.id());
        drop(image);
        if Instant::now() >= due || (is_driver && !was_driver) {
            let began = Instant::now();
            let outcome = if is_driver { driver.cycle(&backups).await } else { look_on(&backups).await };
            due = match outcome {
                Ok(()) => {
                    delay = Duration::ZERO;
                    began + period
                }
                Err(reason) => {
                    tracing::debug!(reason, "no backup was made");
                    backups.note(Err(reason));
                    if let Some(trouble) = backups.trouble().filter(|_| is_driver && delay < period) {
                        tracing::warn!("{}", trouble.what);
                    }
                    delay = (2 * delay).clamp(look_interval, period);
                    Instant::now() + delay
                }
            };
        }
        was_driver = is_driver;
        sleep(due.saturating_duration_since(Instant::now()).min(look_interval)).await;
    }
}

/// The work of a broker that does not drive.
async fn look_on(backups: &Backups) -> Result<(), String> {
    backups.check_generation().await?;
    if backups.node.newest_backup_ms.load(Ordering::Relaxed) == 0 {
        list_heads(backups).await.map_err(|error| error.to_string())?;
    }
    Ok(())
}

async fn list_heads(backups: &Backups) -> Result<Vec<HeadName>, BucketError> {
    let folder = HeadName::folder(backups.node.controller.cluster_id());
    let heads = HeadName::all_in(&backups.tiering.store.list_folder(&folder).await?);
    backups.node.newest_backup_ms.fetch_max(heads.last().map_or(0, |head| head.cut_ms), Ordering::Relaxed);
    Ok(heads)
}

/// The driver's memory of earlier backups, which spares it reading them again.
#[derive(Default)]
struct Driver {
    /// The objects that each kept backup names.
    named: BTreeMap<HeadName, AHashSet<ObjectId>>,
    /// The copies of the newest backup, or of failed attempts since.
    copies: AHashMap<PartitionKey, Vec<Copied>>,
    /// The time at which it first saw the pointers of a restore.
    restored_since: Option<Instant>,
}

/// The brokers of one attempt.
struct Attempt<'a> {
    backups: &'a Backups,
    id: u64,
    brokers: Vec<BrokerId>,
}

/// A cut that holds.
struct Cut {
    at_ms: i64,
    image: Arc<MetadataImage>,
    reports: Vec<(BrokerId, Report)>,
    /// The partitions that need no copies.
    empty: Vec<Saved>,
}

impl Driver {
    async fn cycle(&mut self, backups: &Backups) -> Result<(), String> {
        let before = backups.node.image();
        let brokers = before.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id).collect();
        let attempt = Attempt { backups, id: fastrand::u64(..), brokers };
        let outcome = self.back_up(&attempt, &before).await;
        let end = || Step::End(outcome.as_ref().map(|written| written.name.cut_ms).map_err(Clone::clone));
        // A broker that misses this gives the attempt up by itself.
        join_all(attempt.brokers.iter().map(|broker| backups.call(*broker, attempt.id, end()))).await;
        let written = outcome?;
        // A restore that begins after this check finds the new head, and needs nothing that goes below.
        backups.check_generation().await?;
        backups.tiering.on_backup(Reach { present: before.bucket().clone(), kept: Vec::new() });
        if let Err(reason) = self.tidy(backups, written).await {
            tracing::debug!(reason, "old backups stay until the next one");
        }
        Ok(())
    }

    async fn back_up(&mut self, attempt: &Attempt<'_>, before: &MetadataImage) -> Result<Written, String> {
        let backups = attempt.backups;
        let generation = backups.check_generation().await?;
        cut::check_whole(before.bucket().state(), generation)?;
        cut::check_leaders(before, |topic| attempt.kind(before, topic))?;
        let (heads, objects) = self.survey(backups, generation).await.map_err(|error| error.to_string())?;
        let number = heads.iter().map(|head| head.number).max().map_or(1, |number| number.saturating_add(1));
        self.check_a_copy(backups, number).await;

        attempt.all(|| Step::Upload).await?;
        let Cut { at_ms: cut_ms, image, reports, empty } = attempt.cut().await?;
        let mut partitions = self.copy(attempt, number, cut_ms, &reports).await?;
        partitions.retain(|saved| image.partition(saved.topic_id, saved.partition).is_some());
        self.copies.retain(|key, _| image.partition(key.0, key.1).is_some());
        partitions.extend(empty);

        let (name, named) = (HeadName { generation, number, cut_ms }, objects_of(&partitions));
        let content = on_disk(move || Head { image: (*image).clone(), partitions }.encode()).await;
        let content = content.ok_or("the broker stops")?.map_err(|error| error.to_string())?;
        let path = name.path(backups.node.controller.cluster_id());
        backups.tiering.store.put(&path, vec![content]).await.map_err(|error| error.to_string())?;
        self.named.insert(name, named);
        Ok(Written { name, heads, objects })
    }

    /// Lists the heads and the objects of copies, and finds the copies that the next backup may reuse.
    async fn survey(
        &mut self,
        backups: &Backups,
        generation: u64,
    ) -> Result<(Vec<HeadName>, AHashSet<ObjectId>), BucketError> {
        let heads = list_heads(backups).await?;
        // The logs of another generation are not these, and a restore may have fallen back behind that head.
        if let Some(newest) = heads.last().filter(|it| it.generation == generation && !self.named.contains_key(it)) {
            match read_partitions(backups, *newest).await {
                Ok(partitions) => {
                    self.named.insert(*newest, objects_of(&partitions));
                    self.copies = partitions.into_iter().map(|saved| (saved.key(), saved.copies)).collect();
                }
                Err(BucketError::Newer { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let objects = AHashSet::from_iter(backups.tiering.store.list(Folder::Copies).await?);
        self.copies.retain(|_, copies| copies.iter().all(|copy| objects.contains(&copy.at.object)));
        Ok((heads, objects))
    }

    /// Reads one of the copies that the last backup has reused. If it is damaged, the backup `number` copies that log anew.
    async fn check_a_copy(&mut self, backups: &Backups, number: u32) {
        if backups.tiering.setting(key!("scrub.bucket.bytes.per.second")) == 0 {
            return;
        }
        let all = self.copies.iter().flat_map(|(key, copies)| copies.iter().map(|copy| (*key, copy.at)));
        let reused: Vec<_> = all.filter(|(_, at)| at.object.sweep < number - 1).collect();
        let (Some((key, at)), store) = (fastrand::choice(reused), &backups.tiering.store) else { return };
        // Any other failure says nothing of the copy: this broker may be the last to get the master key.
        if let Err(error) = store.get_range(&store.name(Folder::Copies, at.object), at.range()).await
            && is_lost(&error)
        {
            tracing::warn!(%error, "the backups' copy of a log is damaged: the next backup copies it anew");
            self.copies.remove(&key);
        }
    }

    async fn copy(
        &mut self,
        attempt: &Attempt<'_>,
        number: u32,
        cut_ms: i64,
        reports: &[(BrokerId, Report)],
    ) -> Result<Vec<Saved>, String> {
        let calls = reports.iter().map(|(broker, report)| {
            let earlier = report.ends.iter().filter_map(|end| Some((end.key, self.copies.get(&end.key)?.clone())));
            attempt.backups.call(*broker, attempt.id, Step::Copy { number, cut_ms, earlier: earlier.collect() })
        });
        let calls: Vec<_> = calls.collect();
        let (mut all, mut failed) = (Vec::new(), None);
        for answer in join_all(calls).await {
            match answer {
                Ok(Done::Copied { partitions, failure }) => {
                    all.extend(partitions);
                    failed = failed.or(failure);
                }
                other => failed = failed.or(other.err()).or_else(|| Some(UNEXPECTED.to_owned())),
            }
        }
        for saved in &all {
            if saved.copies.is_empty() {
                self.copies.remove(&saved.key());
            } else {
                self.copies.insert(saved.key(), saved.copies.clone());
            }
        }
        failed.map_or(Ok(all), Err)
    }

    /// Deletes the backups that are not kept, and the copies that no kept one names.
    async fn tidy(&mut self, backups: &Backups, written: Written) -> Result<(), String> {
        if backups.node.image().restored_pointers().next().is_some() {
            // Replicas may still need the copies of the backup that was restored.
            if self.restored_since.get_or_insert_with(Instant::now).elapsed() >= RELEASE_DELAY {
                generation::in_answer(backups.node.controller_client.submit(RestoreRequest::Release).await)?;
            }
            return Ok(());
        }
        let Written { name, mut heads, objects } = written;
        heads.push(name);
        heads.sort_unstable();
        let (old, kept) = heads.split_at(heads.len().saturating_sub(KEPT_BACKUPS));
        self.named.retain(|head, _| kept.contains(head));
        for head in kept {
            if !self.named.contains_key(head) {
                let partitions = read_partitions(backups, *head).await.map_err(|error| error.to_string())?;
                self.named.insert(*head, objects_of(&partitions));
            }
        }
        let (store, cluster_id) = (&backups.tiering.store, backups.node.controller.cluster_id());
        let heads: Vec<_> = old.iter().map(|head| head.path(cluster_id)).collect();
        let copies: Vec<_> = garbage(&objects, &self.named).map(|object| store.name(Folder::Copies, object)).collect();
        // The heads go first, so that no backup is left without its copies.
        for names in [heads, copies] {
            if !names.is_empty() {
                store.delete(&names).await.map_err(|error| error.to_string())?;
            }
        }
        Ok(())
    }
}

const UNEXPECTED: &str = "a broker answered another step";

/// A new backup, and what was in the bucket before it.
struct Written {
    name: HeadName,
    heads: Vec<HeadName>,
    objects: AHashSet<ObjectId>,
}

impl Attempt<'_> {
    fn kind(&self, image: &MetadataImage, topic: &Topic) -> Kind {
        let node = &self.backups.node;
        cut::kind(image, &topic.name, topic_config(node.id(), &node.settings, image, &topic.name).log.cleanup.compact)
    }

    /// Has every broker take a step. The first failure ends the wait, so that no broker holds markers back for it.
    async fn all(&self, step: fn() -> Step) -> Result<Vec<Done>, String> {
        let calls: Vec<_> = self.brokers.iter().map(|broker| self.backups.call(*broker, self.id, step())).collect();
        try_join_all(calls).await
    }

    async fn cut(&self) -> Result<Cut, String> {
        self.all(|| Step::Prepare).await?;
        let node = &self.backups.node;
        let (before, at_ms) = (node.image(), now_ms());
        self.all(|| Step::Hold).await?;
        self.all(|| Step::NoteOffsets).await?;
        self.all(|| Step::NoteLogs).await?;
        let mut reports = Vec::new();
        for (done, broker) in self.all(|| Step::Release).await?.into_iter().zip(&self.brokers) {
            let Done::Released(report) = done else { return Err(UNEXPECTED.to_owned()) };
            let applied = timeout(STEP_TIMEOUT, node.controller.until_applied(report.applied)).await;
            applied.ok().and_then(Result::ok).ok_or_else(|| format!("the metadata of broker {} lag", node.id()))?;
            reports.push((*broker, report));
        }
        let image = node.image();
        let empty = cut::check(&before, &image, &reports, |topic| self.kind(&image, topic))?;
        // A former leader may have reported a partition too.
        for (_, report) in &reports {
            let epoch = |key: PartitionKey| image.partition(key.0, key.1).map(|it| it.leader_epoch);
            if report.ends.iter().any(|end| epoch(end.key).is_some_and(|epoch| epoch != end.leader_epoch)) {
                return Err("a partition has changed its leader".to_owned());
            }
        }
        Ok(Cut { at_ms, image, reports, empty })
    }
}

/// The partitions of a backup; none if its head is lost.
async fn read_partitions(backups: &Backups, head: HeadName) -> Result<Vec<Saved>, BucketError> {
    let path = head.path(backups.node.controller.cluster_id());
    let content = backups.tiering.store.get(&path).await;
    match content.and_then(|content| Head::decode(&content).map_err(|error| error.in_object(path))) {
        Ok(head) => Ok(head.partitions),
        Err(error) if is_lost(&error) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

fn objects_of(partitions: &[Saved]) -> AHashSet<ObjectId> {
    partitions.iter().flat_map(|saved| &saved.copies).map(|copy| copy.at.object).collect()
}

/// The objects that no kept backup names. Those with the number of a kept one stay, because an attempt of another driver
/// may still come to name them.
fn garbage(
    objects: &AHashSet<ObjectId>,
    kept: &BTreeMap<HeadName, AHashSet<ObjectId>>,
) -> impl Iterator<Item = ObjectId> {
    let oldest = kept.keys().map(|head| head.number).min().unwrap_or(0);
    objects.iter().copied().filter(move |it| it.sweep < oldest && !kept.values().any(|named| named.contains(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_goes_once_it_is_older_than_every_kept_backup_and_named_by_none() {
        let object = |sweep| ObjectId { sweep, random: 0 };
        let head =
            |number, named| (HeadName { generation: 1, number, cut_ms: 0 }, AHashSet::from_iter([object(named)]));
        let (objects, kept) = ((1..=6).map(object).collect(), BTreeMap::from([head(4, 1), head(5, 3)]));
        assert_eq!(garbage(&objects, &kept).collect::<Vec<_>>(), [object(2)]);
    }
}
