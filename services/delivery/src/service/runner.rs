//! One delivery on this node. A job ends, and its positions are stored, before its partitions go to another node.
//!
//! ```text
//! definition ─► join ─► job ─► end of the job ─► checkpoint ─► leave ─► next definition
//!                ▲                                  │
//!                └─────────── rebalance ────────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, maybe_done};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};
use weir_client::Client;
use weir_client::host::Identity;
use weir_protocol::clock::now_ms;
use weir_protocol::ordered::Ordered;

use super::attempts::{Attempts, store_instead, store_stop};
use super::board::{Slot, View};
use super::member::Member;
use super::{census, identity, topic};
use crate::halt::Halt;
use crate::job::{Definition, Job, Node, Progress};
use crate::settings::Kind;
use crate::tables;

/// Time in which a job may finish up.
const GRACE: Duration = Duration::from_secs(4);
const CHECKPOINT_INTERVAL_MS: i64 = 1000;
/// Time for the checkpoint after a job.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which the topic's partitions and their ends are looked up.
const TOPIC_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct Runner {
    node: Arc<Node>,
    slot: Arc<Slot>,
    client: Client,
    /// Asks for a checkpoint out of turn. It goes on if the asker gives up, so that no news is lost.
    checkpoints: mpsc::Sender<oneshot::Sender<()>>,
}

impl Runner {
    /// Runs until the sender of `orders` is dropped.
    pub(super) async fn run(node: Arc<Node>, slot: Arc<Slot>, client: Client, orders: watch::Receiver<Definition>) {
        let (checkpoints, askers) = mpsc::channel(1);
        let runner = Self { node, slot, client, checkpoints };
        tokio::select! {
            () = runner.follow(orders) => {}
            () = runner.keep_books(askers) => {}
        }
    }

    async fn follow(&self, mut orders: watch::Receiver<Definition>) {
        while orders.has_changed().is_ok() {
            let definition = orders.borrow_and_update().clone();
            self.show(&definition, &BTreeSet::new());
            let next_order = orders.changed().map(drop);
            let step_back = identity::step_back(&self.node, &definition);
            if definition.is_paused || definition.stop.is_some() || step_back.is_some() {
                tokio::select! {
                    () = next_order => {}
                    () = self.rest(&definition, step_back) => {}
                }
            } else {
                self.serve(&definition, next_order).await;
            }
        }
    }

    /// Never resolves. One node goes on measuring the lag, so that an alert on it still works.
    async fn rest(&self, definition: &Definition, step_back: Option<&str>) {
        if self.node.host.identity() == Identity::ReadOnly {
            if !definition.is_paused {
                store_instead(&self.node, definition, Definition { is_paused: true, ..definition.clone() }).await;
            }
        } else if let Some(cause) = step_back.filter(|_| definition.stop.is_none()) {
            store_stop(&self.node, definition, identity::stop_after_step_back(definition, cause)).await;
        }
        loop {
            let found = topic::find(&self.client, &definition.topic).await.ok().flatten();
            let found = found.filter(|_| topic::is_first_broker(&self.client, &*self.node.host));
            let is_recreated = found.as_ref().is_some_and(|it| topic::is_recreated(&*self.node.host, definition, it));
            let partitions = Vec::from_iter(0..found.map_or(0, |topic| topic.partitions.len() as i32));
            let ends = topic::ends(&self.client, &definition.topic, &partitions).await;
            let recreated_lag: Option<u64> = if is_recreated {
                let starts = topic::starts(&self.client, &definition.topic, &partitions).await;
                Some(ends.iter().filter_map(|(index, end)| Some(topic::lag(*starts.get(index)?, *end))).sum())
            } else {
                None
            };
            self.slot.view.lock().recreated_lag = recreated_lag;
            self.load_positions(definition, &partitions.into_iter().into_set());
            self.slot.view.lock().ends = ends;
            sleep(TOPIC_INTERVAL).await;
        }
    }

    /// Takes part in the group until the next order, or until the topic gets more partitions.
    async fn serve(&self, definition: &Definition, next_order: impl Future<Output = ()>) {
        let count = self.count_partitions(definition).await;
        let mut over = pin!(async {
            tokio::select! {
                () = next_order => {}
                () = self.until_resized(definition, count) => {}
                () = self.count_lost_letters(definition) => {}
                () = self.keep_table(definition), if count == Some(0) && has_table(definition) => {}
            }
        });
        let (mut member, mut is_over) = (Member::new(&*self.node.host, definition, &self.slot), false);
        while !is_over {
            self.show(definition, &BTreeSet::new());
            let partitions = tokio::select! {
                assigned = member.assignment() => share_of(definition, assigned, count),
                () = &mut over => break,
            };
            self.show(definition, &partitions);
            let (end, is_ending) = watch::channel(false);
            let attempts = Attempts { node: &self.node, slot: &self.slot, definition, partitions, is_ending };
            let mut work = Box::pin(maybe_done(attempts.run()));
            tokio::select! {
                () = member.hold() => {}
                () = &mut over => is_over = true,
                _ = async { tokio::join!(&mut work, self.measure_lag(definition)) } => {}
            }
            end.send_replace(true);
            let finish = async {
                let _ = timeout(GRACE, work).await;
                let (asker, done) = oneshot::channel();
                let _ = timeout(CHECKPOINT_TIMEOUT, self.checkpoints.send(asker).map(drop).then(|()| done)).await;
            };
            tokio::select! {
                () = finish => {}
                () = member.linger() => {}
            }
        }
        member.leave().await;
    }

    /// Lets one node go on with the erasures and the retention of a table whose topic was deleted. Never resolves.
    async fn keep_table(&self, definition: &Definition) {
        let (_end, is_ending) = watch::channel(false);
        loop {
            let upkeep = async {
                let tally = self.slot.tally.clone();
                let job =
                    Job::open(self.node.clone(), definition.clone(), [0].into(), tally, is_ending.clone()).await?;
                tables::keep_up(&Arc::new(job)).await
            };
            if topic::is_first_broker(&self.client, &*self.node.host)
                && let Err(halt) = Box::pin(identity::while_sole(&self.node, upkeep)).await
            {
                self.slot.tally.lock().fail(now_ms(), Some(0), halt);
            }
            sleep(TOPIC_INTERVAL).await;
        }
    }

    /// Lets one node count the dead letters once after each restore. Never resolves.
    async fn count_lost_letters(&self, definition: &Definition) {
        while census::is_due(&self.node, definition) {
            if topic::is_first_broker(&self.client, &*self.node.host) {
                // The job meets the same obstacles, and reports them.
                let _ = Box::pin(census::count_lost(&self.node, definition)).await;
            }
            sleep(TOPIC_INTERVAL).await;
        }
        std::future::pending().await
    }

    fn show(&self, definition: &Definition, partitions: &BTreeSet<i32>) {
        self.load_positions(definition, partitions);
        self.slot.tally.lock().recover_all();
        let partitions = partitions.iter().copied().collect();
        *self.slot.view.lock() = View { partitions, ..View::idle(definition.clone()) };
    }

    /// A progress that cannot be read halts the job, which says so.
    fn load_positions(&self, definition: &Definition, partitions: &BTreeSet<i32>) {
        if let Ok(stored) = Progress::load(&self.node.state, definition) {
            self.slot.tally.lock().take_over(&stored, partitions);
        }
    }

    async fn count_partitions(&self, definition: &Definition) -> Option<usize> {
        Some(topic::find(&self.client, &definition.topic).await.ok()?.map_or(0, |topic| topic.partitions.len()))
    }

    async fn until_resized(&self, definition: &Definition, known: Option<usize>) {
        loop {
            sleep(TOPIC_INTERVAL).await;
            match self.count_partitions(definition).await {
                Some(count) if Some(count) != known => return,
                // Without partitions no job runs that could tell.
                Some(0) => {
                    let when =
                        if has_table(definition) { ", once its table needs no erasure and no --keep-rows" } else { "" };
                    let next = format!("run `weir delivery delete {}`{when}", definition.name);
                    self.slot.fail(Halt::wait(format_args!("the topic {} was deleted", definition.topic), next));
                }
                _ => {}
            }
        }
    }

    /// Never resolves. The age of the lag is the time since a set of ends was seen that the job has not reached yet.
    async fn measure_lag(&self, definition: &Definition) {
        let (partitions, mut goal) = (self.slot.view.lock().partitions.clone(), BTreeMap::new());
        loop {
            let ends = topic::ends(&self.client, &definition.topic, &partitions).await;
            if self.slot.lag(&goal) == 0 {
                goal.clone_from(&ends);
                let behind_since_ms = (self.slot.lag(&goal) > 0).then(now_ms);
                self.slot.view.lock().behind_since_ms = behind_since_ms;
            }
            self.slot.view.lock().ends.extend(ends);
            sleep(TOPIC_INTERVAL).await;
        }
    }

    /// Makes the checkpoints, and logs the beginning and the end of each wait. Never resolves.
    async fn keep_books(&self, mut askers: mpsc::Receiver<oneshot::Sender<()>>) {
        let (delivery, mut was_waiting) = (self.slot.view.lock().definition.name.clone(), false);
        // The runners of a node wake together and share a batch. Nodes take turns.
        let phase_ms = i64::from(self.node.host.node_id().0) * CHECKPOINT_INTERVAL_MS * 3 / 10;
        loop {
            let passed_ms = (now_ms() + phase_ms).rem_euclid(CHECKPOINT_INTERVAL_MS);
            let asked = timeout(Duration::from_millis(CHECKPOINT_INTERVAL_MS.abs_diff(passed_ms)), askers.recv()).await;
            self.checkpoint().await;
            if let Ok(Some(asker)) = asked {
                let _ = asker.send(());
            }
            let obstacle = self.slot.tally.lock().obstacles().pop();
            match &obstacle {
                Some(obstacle) if !was_waiting => tracing::warn!(delivery, "a delivery waits: {}", obstacle.halt),
                None if was_waiting => tracing::info!(delivery, "a delivery no longer waits"),
                _ => {}
            }
            was_waiting = obstacle.is_some();
        }
    }

    async fn checkpoint(&self) {
        let Some(news) = self.slot.tally.lock().take_news() else { return };
        let definition = self.slot.view.lock().definition.clone();
        if self.node.state.update(|transaction| news.store(transaction, &definition)).await.is_err() {
            self.slot.tally.lock().keep_news(&news);
        }
    }
}

fn has_table(definition: &Definition) -> bool {
    definition.options.kind() == Ok(Kind::Table)
}

/// The partitions that this node reads. The node that is assigned partition 0 of a mirror reads all `count` of them.
fn share_of(definition: &Definition, assigned: BTreeSet<i32>, count: Option<usize>) -> BTreeSet<i32> {
    if !definition.is_mirror() {
        return assigned;
    }
    (0..count.filter(|_| assigned.contains(&0)).unwrap_or(0) as i32).into_set()
}
