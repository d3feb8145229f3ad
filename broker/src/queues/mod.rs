//! Share groups at the leaders of their partitions (KIP-932): sessions, and a queue for each group and partition.
//!
//! A `Queue` is the shell around one [`SharePartition`](weir_coordinator::share::SharePartition), which decides
//! everything. It begins at the first fetch, or for work without members (`orphans`). It ends with the leadership, or
//! when it has been idle for a while.
//!
//! # A delivery
//!
//! 1. `api/queues/share_fetch.rs` moves the member's session on (`sessions`), and finds the queue of each partition
//!    (`table`).
//! 2. The task of a new queue (`driver`) takes the state over at the group's coordinator (`store`).
//! 3. The fetch asks the core where to read, reads the disk or the bucket (`source`), and has the core lock records of
//!    what it has read (`fetch`). If there are none, it waits for records or for the core's news.
//! 4. The member's next request has its acknowledgements. They hold at once, so that request may get further records.
//! 5. The task writes all changes since its last write in one request. The member is answered once that is replicated.
//! 6. The task also ends locks and delays, and writes `dead_letters`.

mod blockers;
mod dead_letters;
mod driver;
mod fetch;
mod losses;
pub mod orphans;
mod queue;
mod sessions;
mod settings;
mod source;
mod store;
mod table;

use std::sync::{Arc, OnceLock};

use tokio::sync::Notify;
use weir_client::Client;
use weir_coordinator::group::GroupCoordinator;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use crate::cluster::administration::Administration;
use crate::cluster::retention_holds::RetentionHolds;
use crate::durability::tiering::Tiering;
use crate::partition::{LeaderWork, Partition, PartitionError, PartitionKey};
use crate::peers::Peers;
use crate::process::lazy_thread::LazyHandle;
pub(crate) use fetch::{Room, Taken};
pub(crate) use queue::{Holder, Queue};
pub(crate) use sessions::{Member, SessionId, Sessions, Step};
pub(crate) use store::{STATE_VERSION, answer_leader};
use table::Table;

/// The queues and the share sessions of a broker.
pub struct Queues {
    pub sessions: Sessions,
    table: Arc<Table>,
    /// Starts a round of `orphans` out of turn.
    trimmed: Notify,
    /// Set before the first request.
    parts: OnceLock<Arc<QueueParts>>,
}

/// The parts of a broker that queues use.
pub struct QueueParts {
    pub node: Arc<Administration>,
    pub groups: Arc<GroupCoordinator>,
    pub holds: Arc<RetentionHolds>,
    pub peers: Arc<Peers>,
    pub tiering: Option<Arc<Tiering>>,
    /// Writes dead letters, as the node itself.
    pub client: Client,
    /// Runs the tasks of all queues.
    pub thread: LazyHandle,
}

impl Queues {
    /// No queues yet, and room for `max_sessions`.
    pub fn new(max_sessions: usize) -> Self {
        let table = Arc::new(Table::default());
        Self {
            sessions: Sessions::new(max_sessions, table.clone()),
            table,
            trimmed: Notify::new(),
            parts: OnceLock::new(),
        }
    }

    /// Hands over the parts that are made after the broker.
    pub fn start(&self, parts: QueueParts) {
        let table = Arc::downgrade(&self.table);
        parts.node.troubles.watch(move || dead_letters::trouble(&table.upgrade()?.all()));
        let groups = Arc::downgrade(&parts.groups);
        parts.node.troubles.watch(move || losses::trouble(&*groups.upgrade()?));
        self.parts.get_or_init(|| Arc::new(parts));
    }

    /// The queue of a group in a partition that this broker leads. A new one is still loading.
    pub(crate) fn open(&self, group: &Arc<str>, partition: Arc<Partition>) -> Result<Arc<Queue>, PartitionError> {
        let leader_epoch = partition.check_leadership(LeaderEpoch::NONE)?;
        if let Some(queue) = self.loaded(group, partition.key()).filter(|it| it.is_of(&partition, leader_epoch)) {
            return Ok(queue);
        }
        let parts = self.parts.get().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let thread = parts.thread.start().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let new = Arc::new(Queue::new(parts.clone(), group.clone(), partition, leader_epoch));
        let queue = self.table.insert(&new);
        if Arc::ptr_eq(&queue, &new) {
            thread.spawn(driver::run(new, self.table.clone()));
        }
        Ok(queue)
    }

    /// The queue that takes the place of one that has worked and was closed, as after a reset of its group, if this broker
    /// still leads. Fetches go on there, and spare their clients an error.
    pub(crate) fn successor(&self, queue: &Queue) -> Option<Arc<Queue>> {
        let written = *queue.written.borrow();
        written.last.and(written.closed)?;
        self.open(&queue.group, queue.partition.clone()).ok()
    }

    /// The queue of a group in a partition, if there is one.
    pub(crate) fn loaded(&self, group: &str, partition: PartitionKey) -> Option<Arc<Queue>> {
        self.table.get(group, partition)
    }

    /// Makes the queues of a partition stop counting the records before `log_start`, which a client has deleted.
    pub(crate) fn on_trim(&self, partition: &Partition, log_start: Offset) {
        for queue in self.table.of_partition(partition.key()) {
            if matches!(queue.with_core(|core, _| core.progress().start < log_start), Ok(Some(true))) {
                queue.work.notify_one();
            }
        }
        self.trimmed.notify_one();
    }

    fn close_before(&self, partition: &Partition, is_over: impl Fn(LeaderEpoch) -> bool) {
        let queues = self.table.of_partition(partition.key()).into_iter();
        queues.filter(|queue| is_over(queue.leader_epoch)).for_each(|it| it.close(ErrorCode::NotLeaderOrFollower));
    }
}

impl LeaderWork for Queues {
    fn on_elected(&self, partition: &Partition, leader_epoch: LeaderEpoch) {
        self.close_before(partition, |epoch| epoch < leader_epoch);
    }

    fn on_log_open(&self, _partition: &Partition) {}

    fn on_resigned(&self, partition: &Partition, leader_epoch: LeaderEpoch) {
        self.close_before(partition, |epoch| epoch <= leader_epoch);
    }
}
