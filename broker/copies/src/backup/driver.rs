//! Makes the backups, while this broker is the active one with the lowest id. On any other broker, it only checks that the
//! bucket is still the cluster's.
//!
//! It keeps nothing that matters: each attempt begins with a listing of the bucket.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::{AHashMap, AHashSet};
use futures_util::future::join_all;
use tokio::time::timeout;
use weir_broker::durability::tiering::{is_lost, on_disk};
use weir_bucket::layout::Folder;
use weir_bucket::{BucketError, Listed};
use weir_config::in_metadata::{layers, topic_config};
use weir_config::key;
use weir_controller::decide::BackupsRequest;
use weir_controller::image::MetadataImage;
use weir_private::backups::KeptFor;
use weir_protocol::backoff::Backoff;
use weir_protocol::bucket::ObjectId;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{BrokerId, Offset};

use super::attempt::{Attempt, Cut, UNEXPECTED};
use super::head::{Head, HeadName, Notes, Saved};
use super::keeper::{Keeper, Written};
use super::ownership::Look;
use super::repack::repack;
use super::requests::Purpose;
use super::reuse::{Reusable, next_number};
use super::steps::{Done, Report, Step};
use super::{Backups, cut, history, inherited, pins, tidy};

/// The time between two cuts, as a part of the upload interval. Below a half, the uploader needs no rounds of its own.
const PERIOD: f64 = 0.45;

/// Interval of the look whether a backup is due, and the first delay after a failure.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// The least time between two attempts that are asked for.
const MIN_REQUESTED_PERIOD: Duration = Duration::from_millis(100);

pub(super) async fn run(backups: Arc<Backups>) {
    let period = backups.interval.mul_f64(PERIOD);
    let look_interval = LOOK_INTERVAL.min(period / 4);
    let mut driver = Driver::default();
    let mut began = Instant::now();
    let mut due = began;
    let mut backoff = Backoff::new(look_interval, period);
    let mut was_driver = false;
    loop {
        let is_driver = backups.node.image().driving_broker() == Some(backups.node.id());
        if was_driver && !is_driver {
            driver = Driver::default();
            tidy::report(&backups, &[]);
        }
        if Instant::now() >= due || (is_driver && !was_driver) {
            began = Instant::now();
            let outcome =
                if is_driver { driver.cycle(&backups).await } else { backups.check_ownership(false).await.map(drop) };
            due = match outcome {
                Ok(()) => {
                    backoff.reset();
                    began + period
                }
                Err(reason) => {
                    tracing::debug!(reason, "no backup was made");
                    backups.attempted.send_replace(Some(Err(reason.clone())));
                    backups.note(Err(reason));
                    if let Some(trouble) = backups.trouble().filter(|_| is_driver && backoff.last_pause() < period) {
                        tracing::warn!("{}", trouble.what);
                    }
                    Instant::now() + backoff.next_pause()
                }
            };
        }
        was_driver = is_driver;
        let pause = due.saturating_duration_since(Instant::now()).min(look_interval);
        if timeout(pause, backups.wake.notified()).await.is_ok() {
            due = due.min(began + MIN_REQUESTED_PERIOD);
        }
    }
}

/// The driver's memory of earlier backups, which spares it reading them again.
#[derive(Default)]
struct Driver {
    keeper: Keeper,
    /// The newest head that is known, and its content unless it is lost.
    last: Option<(HeadName, Option<Arc<Head>>)>,
    reusable: Reusable,
}

/// A new backup.
struct Made {
    name: HeadName,
    head: Arc<Head>,
    /// The objects of copies that were there before it.
    objects: AHashSet<ObjectId>,
}

impl Driver {
    async fn cycle(&mut self, backups: &Backups) -> Result<(), String> {
        // The time of the newest backup decides which others have expired.
        if backups.node.clock.is_wrong() {
            return Err("the clock of the broker that makes them is wrong".to_owned());
        }
        let before = backups.node.image();
        let attempt = Attempt::new(backups, &before);
        let outcome = self.back_up(&attempt, &before).await;
        attempt.end(outcome.as_ref().map(|made| made.name.cut_ms).map_err(Clone::clone)).await;
        let Made { name, head, objects } = outcome?;
        // A restore that begins after this check finds the new head, and needs nothing that goes below.
        let Look { heads, .. } = backups.check_ownership(true).await?;
        backups.wanted.lock().fulfil(name.cut_ms);
        backups.attempted.send_replace(Some(Ok(name.cut_ms)));
        let pins = head.notes.as_ref().map_or(&[][..], |notes| &notes.pins);
        if heads.last() != Some(&name) {
            return Ok(());
        }
        let image = &backups.node.image();
        let retention_ms = backups.retention_ms();
        let hold = image.deletion_hold(now_ms());
        let written =
            Written { heads: &heads, pins, objects: &objects, image, retention_ms, hold, now: Instant::now() };
        if let Err(reason) = tidy::run(backups, self.keeper.tidy(written), before.bucket()).await {
            tracing::debug!(reason, "old backups stay until the next one");
        }
        Ok(())
    }

    async fn back_up(&mut self, attempt: &Attempt<'_>, before: &MetadataImage) -> Result<Made, String> {
        let backups = attempt.backups;
        let Look { heads, lineage, .. } = backups.check_ownership(true).await?;
        let generation = lineage.generation;
        cut::check_whole(before.bucket().state(), generation)?;
        cut::check_leaders(before, |topic| attempt.kind(before, topic))?;
        let number = next_number(&heads, &lineage.backups);
        let newest = heads.last().copied();
        let objects = self.survey(backups, generation, newest, number).await.map_err(|error| error.to_string())?;

        attempt.all(|| Step::Upload).await?;
        let Cut { at_ms: cut_ms, image, reports, empty } = attempt.cut().await?;
        let name = HeadName { generation, number, cut_ms };
        let mut partitions = self.copy(attempt, name, &reports).await?;
        self.reusable.on_cut(&mut partitions, &image);
        partitions.extend(empty);

        let mut head = Head { image: (*image).clone(), partitions, notes: None };
        if backups.node.image().has_backup_history() {
            backups
                .ask_controller(BackupsRequest::Announce { newest: newest.map(Into::into), next: name.into() })
                .await?;
            let mut notes = self.notes(backups, &head, &heads, &reports);
            notes.is_last = backups.wanted.lock().has_before(Purpose::LastStop, cut_ms);
            if backups.wanted.lock().has_before(Purpose::Command, cut_ms) {
                history::pin(&mut notes.pins, name, KeptFor::Request);
            }
            head.notes = Some(notes);
        }
        backups.tiering.store.replace_lost_keys().await.map_err(|error| error.to_string())?;
        let head = Arc::new(head);
        let encoded = head.clone();
        let content = on_disk(move || encoded.encode()).await.ok_or("the broker stops")?;
        let content = content.map_err(|error| error.to_string())?;
        backups
            .tiering
            .store
            .put(&name.path(backups.cluster_id()), vec![content])
            .await
            .map_err(|error| error.to_string())?;
        backups.accept(name).await;
        self.keeper.note(name, Some(&head));
        self.last = Some((name, Some(head.clone())));
        Ok(Made { name, head, objects })
    }

    /// The notes of the new backup `head`. It passes the pins of the last one on, and may add that one to them.
    fn notes(&self, backups: &Backups, head: &Head, heads: &[HeadName], reports: &[(BrokerId, Report)]) -> Notes {
        let node = &backups.node;
        let settings = inherited::in_effect(layers(node.id(), &node.settings, &head.image));
        let mut pins = Vec::new();
        if let Some((last_name, Some(last))) = &self.last {
            pins.extend(
                last.notes.iter().flat_map(|notes| &notes.pins).filter(|pin| heads.binary_search(&pin.head).is_ok()),
            );
            let ends = reports.iter().flat_map(|(_, report)| &report.ends);
            let trims: AHashMap<_, Offset> = ends.filter_map(|end| Some((end.key, end.trimmed_to?))).collect();
            let config = |image: &MetadataImage, topic: &str| topic_config(node.id(), &node.settings, image, topic).log;
            // The node's files may have changed, which no image shows.
            let is_shortened =
                last.notes.as_ref().is_some_and(|notes| inherited::is_shortened(&notes.settings, &settings));
            if let Some(kept_for) = pins::between(last, head, &trims, config).or(is_shortened.then_some(KeptFor::Trim))
            {
                history::pin(&mut pins, *last_name, kept_for);
            }
        }
        Notes { settings, upload_interval: backups.interval, is_last: false, pins }
    }

    /// Finds the copies that the backup `number` may reuse. Returns the objects of copies.
    async fn survey(
        &mut self,
        backups: &Backups,
        generation: u64,
        newest: Option<HeadName>,
        number: u32,
    ) -> Result<AHashSet<ObjectId>, BucketError> {
        let store = &backups.tiering.store;
        if let Some(newest) = newest.filter(|newest| self.last.as_ref().is_none_or(|(last, _)| last != newest)) {
            let head = match backups.read_head(newest).await {
                Err(BucketError::Newer { .. }) => None,
                other => other?,
            };
            self.reusable = Reusable::of(newest, head.as_ref());
            self.last = Some((newest, head.map(Arc::new)));
        }
        let listed = store.list_folder(&Folder::Copies.path(backups.cluster_id())).await?;
        let sizes: AHashMap<_, _> = listed.iter().filter_map(id_and_size).collect();
        self.reusable.on_listing(generation, &sizes);
        self.check_a_copy(backups, number).await;
        if let Err(error) = repack(store, &mut self.reusable.copies, &sizes, number).await {
            tracing::debug!(%error, "copies stay in objects that are partly obsolete");
        }
        Ok(sizes.into_keys().collect())
    }

    /// Reads one of the copies that the last backup has reused. If it is damaged, the backup `number` copies that log anew.
    async fn check_a_copy(&mut self, backups: &Backups, number: u32) {
        if backups.tiering.setting(key!("scrub.bucket.bytes.per.second")) == 0 {
            return;
        }
        let all = self.reusable.copies.iter().flat_map(|(key, copies)| copies.iter().map(|copy| (*key, copy.at)));
        let reused: Vec<_> = all.filter(|(_, at)| at.object.sweep < number - 1).collect();
        let Some((key, at)) = fastrand::choice(reused) else { return };
        let store = &backups.tiering.store;
        // Any other failure says nothing of the copy: this broker may be the last to get the master key.
        if let Err(error) = store.get_range(&store.name(Folder::Copies, at.object), at.range()).await
            && is_lost(&error)
        {
            tracing::warn!(%error, "the backups' copy of a log is damaged: the next backup copies it again");
            self.reusable.copies.remove(&key);
        }
    }

    async fn copy(
        &mut self,
        attempt: &Attempt<'_>,
        HeadName { number, cut_ms, .. }: HeadName,
        reports: &[(BrokerId, Report)],
    ) -> Result<Vec<Saved>, String> {
        let calls = reports.iter().map(|(broker, report)| {
            let earlier =
                report.ends.iter().filter_map(|end| Some((end.key, self.reusable.copies.get(&end.key)?.clone())));
            attempt.call(*broker, Step::Copy { number, cut_ms, earlier: earlier.collect() })
        });
        let calls: Vec<_> = calls.collect();
        let mut all = Vec::new();
        let mut failed = None;
        for answer in join_all(calls).await {
            match answer {
                Ok(Done::Copied { partitions, failure }) => {
                    all.extend(partitions);
                    failed = failed.or(failure);
                }
                other => failed = failed.or(other.err()).or_else(|| Some(UNEXPECTED.to_owned())),
            }
        }
        self.reusable.on_copied(&all);
        failed.map_or(Ok(all), Err)
    }
}

fn id_and_size(object: &Listed) -> Option<(ObjectId, u64)> {
    Some((ObjectId::parse(object.name.rsplit('/').next()?)?, object.least_content_bytes()))
}
