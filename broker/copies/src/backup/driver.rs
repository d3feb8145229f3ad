//! Makes the backups, while this broker is the active one with the lowest id. On any other broker, it only checks that the
//! bucket is still the cluster's.
//!
//! It keeps nothing that matters: each attempt begins with a listing of the bucket.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::timeout;
use weir_broker::durability::tiering::{Pointers, on_disk};
use weir_bucket::BucketError;
use weir_config::in_metadata::layers;
use weir_controller::decide::BackupsRequest;
use weir_controller::image::MetadataImage;
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::BrokerId;

use super::attempt::{Attempt, Cut, UNEXPECTED};
use super::head::{Head, HeadName, Notes, Saved};
use super::history::MAX_REQUESTED;
use super::keeper::{Keeper, Written};
use super::ownership::Look;
use super::requests::Purpose;
use super::reuse::{Reusable, next_number};
use super::steps::{Continued, Done, Report, Step};
use super::{Backups, cut, inherited, tidy};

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
            backups.tiering.set_copies(Pointers::new());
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
                    // An attempt that has copied for long is continued at once.
                    began + backoff.next_pause()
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
    /// The newest head that is known.
    last: Option<HeadName>,
    /// The requested backups that this head names.
    requested: Vec<HeadName>,
    reusable: Reusable,
    /// The generation of the logs that `reusable` is of.
    generation: u64,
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
        attempt.end(outcome.clone().map(|name| name.cut_ms)).await;
        let name = outcome?;
        // A restore that begins after this check finds the new head, and needs nothing that goes below.
        let Look { heads, .. } = backups.check_ownership(true).await?;
        backups.wanted.lock().fulfil(name.cut_ms);
        backups.attempted.send_replace(Some(Ok(name.cut_ms)));

        if heads.last() != Some(&name) {
            return Ok(());
        }
        let image = &backups.node.image();
        let retention_ms = backups.retention_ms();
        let hold = image.deletion_hold(now_ms());
        let written =
            Written { heads: &heads, requested: &self.requested, image, retention_ms, hold, now: Instant::now() };
        if let Err(reason) = tidy::run(backups, self.keeper.tidy(written), before.bucket()).await {
            tracing::debug!(reason, "old backups stay until the next one");
        }
        Ok(())
    }

    async fn back_up(&mut self, attempt: &Attempt<'_>, before: &MetadataImage) -> Result<HeadName, String> {
        let backups = attempt.backups;
        let Look { heads, lineage, .. } = backups.check_ownership(true).await?;
        let generation = lineage.generation;
        cut::check_whole(before.bucket().state(), generation)?;
        cut::check_leaders(before, |topic| attempt.kind(before, topic))?;
        let number = next_number(&heads, &lineage.backups);
        let newest = heads.last().copied();

        attempt.all(|| Step::Upload).await?;
        let held = backups.tiering.hold_copies().await;
        self.catch_up(backups, generation, newest).await.map_err(|error| error.to_string())?;
        let Cut { at_ms: cut_ms, image, reports, empty } = attempt.cut().await?;
        let name = HeadName { generation, number, cut_ms };
        let mut partitions = self.copy(attempt, name, image.bucket().state().sweep, &reports).await;
        if let Ok(partitions) = &mut partitions {
            self.reusable.on_cut(partitions, &image);
        }
        backups.tiering.set_copies(self.reusable.pointers());
        drop(held);
        let mut partitions = partitions?;
        partitions.extend(empty);

        let mut head = Head { image: (*image).clone(), partitions, notes: None };
        if backups.node.image().has_backup_history() {
            backups
                .ask_controller(BackupsRequest::Announce { newest: newest.map(Into::into), next: name.into() })
                .await?;
            head.notes = Some(self.notes(backups, name, &image, &heads));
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
        self.on_head(name, Some(&head));
        Ok(name)
    }

    /// The notes of the new backup `name`. `heads` are those before it.
    fn notes(&self, backups: &Backups, name: HeadName, image: &MetadataImage, heads: &[HeadName]) -> Notes {
        let wanted = backups.wanted.lock();
        let mut requested = self.requested.clone();
        requested.retain(|head| heads.binary_search(head).is_ok());
        requested.extend(wanted.has_before(Purpose::Command, name.cut_ms).then_some(name));
        requested.drain(..requested.len().saturating_sub(MAX_REQUESTED));
        Notes {
            settings: inherited::in_effect(layers(backups.node.id(), &backups.node.settings, image)),
            upload_interval: backups.interval,
            is_last: wanted.has_before(Purpose::LastStop, name.cut_ms),
            requested,
        }
    }

    /// Notes the newest head; `None` if it is lost.
    fn on_head(&mut self, name: HeadName, head: Option<&Head>) {
        self.last = Some(name);
        if let Some(notes) = head.and_then(|head| head.notes.as_ref()) {
            self.requested.clone_from(&notes.requested);
        }
    }

    /// Finds the copies that a backup of `generation` continues: those of the `newest` head, or of this driver's attempts since.
    async fn catch_up(
        &mut self,
        backups: &Backups,
        generation: u64,
        newest: Option<HeadName>,
    ) -> Result<(), BucketError> {
        self.reusable.on_rewritten(&backups.tiering.copies());
        if let Some(newest) = newest.filter(|newest| self.last != Some(*newest)) {
            let head = match backups.read_head(newest).await {
                Err(BucketError::Newer { .. }) => None,
                other => other?,
            };
            self.on_head(newest, head.as_ref());
            self.generation = newest.generation;
            self.reusable = Reusable::default();
            if let Some(mut head) = head {
                head.partitions.retain(|saved| saved.copy().is_some());
                self.reusable.on_copied(&head.partitions);
            }
        }
        // The logs of another generation are not these, and a restore may have fallen back behind its newest head.
        if std::mem::replace(&mut self.generation, generation) != generation {
            self.reusable = Reusable::default();
        }
        for key in backups.losses.take_damaged_copies() {
            self.reusable.forget(key);
        }
        backups.tiering.set_copies(self.reusable.pointers());
        Ok(())
    }

    async fn copy(
        &mut self,
        attempt: &Attempt<'_>,
        HeadName { number, cut_ms, .. }: HeadName,
        sweep: u32,
        reports: &[(BrokerId, Report)],
    ) -> Result<Vec<Saved>, String> {
        let calls = reports.iter().map(|(broker, report)| {
            let keys = || report.ends.iter().map(|end| end.key);
            let earlier = keys().filter_map(|key| Some((key, self.reusable.bare(key)?))).collect();
            let copies = keys().filter_map(|key| Some((key, self.reusable.copy(key)?))).collect();
            attempt.call(*broker, Step::Copy { number, cut_ms, earlier, continued: Some(Continued { sweep, copies }) })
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
