//! The thread that takes roles, in the order of the metadata. It may wait for running appends.

use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use ahash::AHashMap;
use weir_controller::image::MetadataImage;

use super::fetchers::{Fetchers, Shared};
use super::log_reports::LogReports;
use super::roles::WaitingRoles;
use super::{LostLeaders, RelaySlot, ReplicaDependencies, ReplicaMetrics, Task};
use crate::partition::LeaderWork;
use crate::partition::decide::RoleChange;
use crate::partition::{Partition, PartitionKey, TableChange};
use crate::replication::files::FileTask;

/// State of the control thread.
pub(super) struct Control {
    dependencies: ReplicaDependencies,
    fetchers: Fetchers,
    /// The partitions whose followers are checked for lag.
    followed: AHashMap<PartitionKey, Weak<Partition>>,
    next_lag_check: Instant,
    waiting: WaitingRoles,
    log_reports: LogReports,
}

impl Control {
    pub(super) fn new(
        dependencies: ReplicaDependencies,
        tasks: Sender<Task>,
        metrics: Arc<ReplicaMetrics>,
        lost_leaders: Arc<LostLeaders>,
        relay: RelaySlot,
    ) -> Self {
        let (local, image) = (dependencies.partitions.local().clone(), dependencies.image.clone());
        let (settings, peers) = (dependencies.settings.clone(), dependencies.peers.clone());
        let fetchers = Fetchers::new(Shared { settings, local, image, peers, tasks, metrics, lost_leaders, relay });
        Self {
            dependencies,
            fetchers,
            followed: AHashMap::new(),
            next_lag_check: Instant::now(),
            waiting: WaitingRoles::default(),
            log_reports: LogReports::default(),
        }
    }

    pub(super) fn run(mut self, tasks: &Receiver<Task>) {
        while let Some(task) = self.next(tasks) {
            match task {
                Task::Metadata(change, image) => self.on_metadata(change, &image),
                Task::Settings(partitions, image) => {
                    partitions.iter().for_each(|partition| partition.refresh_leadership(&image));
                    partitions.iter().for_each(|partition| self.fetchers.on_settings(partition));
                }
                Task::Registered => {
                    let image = (self.dependencies.image)();
                    let changed = self.dependencies.partitions.registered(&image);
                    self.on_metadata(TableChange { changed, ..TableChange::default() }, &image);
                }
                Task::Lane(partition, lane) => self.fetchers.change_lane(&partition, lane),
                Task::Fetchers(count) => self.fetchers.set_count(count),
                Task::RolesTaken(done) => drop(done),
                Task::Stop => break,
            }
        }
        self.fetchers.stop();
    }

    /// Returns the next task. Meanwhile it checks followers for lag, if there are any, retries delayed roles and sends
    /// log reports.
    fn next(&mut self, tasks: &Receiver<Task>) -> Option<Task> {
        loop {
            let now = Instant::now();
            if self.followed.is_empty() || self.next_lag_check <= now {
                self.check_lag();
                self.next_lag_check = now + self.lag_check_interval();
            }
            let until_check = (!self.followed.is_empty()).then(|| self.next_lag_check.saturating_duration_since(now));
            // Retried when it is due, not when the queue is empty: the queue may never stay empty for long.
            let until_retry = self.waiting.due().map(|due| due.saturating_duration_since(now));
            if until_retry.is_some_and(|wait| wait.is_zero()) {
                self.retry_roles();
                continue;
            }
            let until_report = self.log_reports.due().map(|due| due.saturating_duration_since(now));
            if until_report.is_some_and(|wait| wait.is_zero()) {
                self.log_reports.report(&self.dependencies);
                continue;
            }
            let received = match until_check.into_iter().chain(until_retry).chain(until_report).min() {
                None => return tasks.recv().ok(),
                Some(wait) => tasks.recv_timeout(wait),
            };
            match received {
                Ok(task) => return Some(task),
                Err(RecvTimeoutError::Disconnected) => return None,
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    fn retry_roles(&mut self) {
        let image = (self.dependencies.image)();
        for (partition, role) in self.waiting.retry(&image) {
            self.act(&partition, role);
        }
    }

    /// Half of the allowed lag, as in Kafka: a lagging follower is found at most that much later.
    fn lag_check_interval(&self) -> Duration {
        Duration::from_millis((self.dependencies.settings.max_lag_ms / 2).max(1) as u64)
    }

    fn check_lag(&mut self) {
        self.followed.retain(|_, partition| match partition.upgrade().filter(|partition| partition.is_followed()) {
            Some(partition) => {
                partition.check_lag();
                true
            }
            None => false,
        });
    }

    fn on_metadata(&mut self, change: TableChange, image: &Arc<MetadataImage>) {
        for partition in change.removed {
            self.waiting.leave(&partition);
            self.fetchers.unfollow(&partition.key());
            self.followed.remove(&partition.key());
            // Done before the partition's files are deleted, which may take long.
            self.tell_workers(&partition, |work| work.on_resigned(&partition, partition.registration().leader_epoch));
        }
        for partition in change.created {
            // The files thread opens the log.
            let (role, registration) = partition.first_role();
            self.log_reports.note(&partition, &registration);
            self.watch_followers(&partition);
            if role == RoleChange::Follows {
                self.fetchers.follow(&partition, &registration);
            }
            if role == RoleChange::Leads {
                self.tell_workers(&partition, |work| work.on_elected(&partition, registration.leader_epoch));
            }
        }
        for (partition, registration) in change.changed {
            self.log_reports.note(&partition, &registration);
            if let Some(role) = self.waiting.take(&partition, &registration, image) {
                self.act(&partition, role);
            }
        }
    }

    fn act(&mut self, partition: &Arc<Partition>, change: RoleChange) {
        let key = partition.key();
        self.watch_followers(partition);
        if !change.ends_role() {
            return;
        }
        // Only this thread changes the registration. It may be newer than the one that caused the change.
        let registration = partition.registration();
        if change == RoleChange::Follows {
            self.fetchers.follow(partition, &registration);
        } else {
            self.fetchers.unfollow(&key);
        }
        if change == RoleChange::Leads {
            self.tell_workers(partition, |work| work.on_elected(partition, registration.leader_epoch));
            // The log is opened now, because followers and workers need it open.
            let _ = self.dependencies.files.send(FileTask::Open(partition.clone()));
        } else {
            self.tell_workers(partition, |work| work.on_resigned(partition, registration.leader_epoch));
        }
    }

    /// Passes on a change of the partition's leadership, unless its topic has been deleted and created again: workers
    /// that know partitions by name would take it for the new one.
    fn tell_workers(&self, partition: &Partition, call: impl Fn(&dyn LeaderWork)) {
        let topic = partition.topic();
        if (self.dependencies.image)().topic_id(&topic.name).is_none_or(|id| id == topic.id)
            && let Some(workers) = self.dependencies.workers.upgrade()
        {
            workers.tell(call);
        }
    }

    fn watch_followers(&mut self, partition: &Arc<Partition>) {
        if partition.is_followed() {
            self.followed.insert(partition.key(), Arc::downgrade(partition));
        }
    }
}
