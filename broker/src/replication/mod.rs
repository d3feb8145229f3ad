//! Replication between brokers: the shell around [`crate::partition::decide`].
//!
//! Owns the threads that act on the metadata and fetch from leaders. Decides nothing: roles come from the metadata, and
//! the cores decide what follows from a fetch or its answer.
//!
//! ```text
//!  publisher ── Task ──► control thread ── Command ──► fetcher (one per leader and `num.replica.fetchers`) ── Fetch ──► leader
//!                        roles, lag checks ◄── Lane ──  appends, cuts, flushes
//!
//!  partitions ── want another ISR ──► isr ── AlterPartition ──► active controller
//!  partitions ── lie elsewhere ──► directories ── AssignReplicasToDirs ──► active controller
//! ```
//!
//! Corresponds to Kafka's `ReplicaManager`, `ReplicaFetcherManager` and `AlterPartitionManager`.
//!
//! # The path of a record
//!
//! 1. `control.rs` takes the roles that the metadata gives this broker: `partition/decide/role.rs` decides, and
//!    `partition/role.rs` acts.
//! 2. `fetcher.rs` fetches from one leader, with one connection, one fetch session and one request at a time. The
//!    request waits at the leader until an append wakes it. Replicas that are behind have fetchers of their own
//!    (`lane.rs`), and so have those whose records come through the bucket (`relayed.rs`).
//! 3. `apply_response.rs` appends the records, truncates a log that has diverged, and flushes if the topic asks for it.
//!    Only then does the next fetch confirm them.
//! 4. On the leader, that fetch moves the high watermark (`partition/replicate.rs`), which wakes consumers and
//!    producers. The follower learns the new value with the next records, or 5 ms later.
//! 5. The same fetch may propose the follower for the ISR. A check every half `replica.lag.time.max.ms` proposes
//!    removals. `isr.rs` sends all proposals, in one AlterPartition request at a time.
//!
//! Before a planned change of leader, `hand_over.rs` has the leader hold new writes until its followers have the log.
//!
//! Without new records, the leader visits no partition for a fetch: it confirms the session as a whole
//! (`partition/decide/pulse.rs`).
//!
//! # Invariants
//!
//! - A follower applies a response only if its log still ends where it fetched. After a start that may be from a disk
//!   backup, it does not continue a log across records that the leader has compacted.
//! - A follower's fetch confirms that everything below its offset is in the follower's log, and flushed if the topic
//!   asks for it. A replica that a reassignment adds first flushes what it has copied.

mod apply_response;
mod cleaned;
mod control;
mod directories;
mod fetcher;
mod fetchers;
pub mod files;
mod followed;
mod hand_over;
mod isr;
mod lane;
mod log_reports;
mod lost_leaders;
mod metrics;
mod relayed;
mod roles;
mod session;
mod settings;
mod slices;

use std::io;
use std::sync::mpsc;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerEpoch;
use weir_quorum::LocalReplicas;

use crate::partition::presence::Presence;
use crate::partition::{LeaderWorkers, Partition, PartitionTable, TableChange};
use crate::peers::controller_client::ControllerClient;
use crate::peers::{ImageSource, Peers};
use crate::replication::files::FileTask;

pub use cleaned::OtherReplicas;
use hand_over::{HandOvers, MetadataHold};
use lane::Lane;
pub(crate) use lost_leaders::LostLeaders;
pub(crate) use metrics::ReplicaMetrics;
use relayed::RelaySlot;
pub(crate) use relayed::{RelayedRecords, crosses_zones};
pub use session::Session;
pub use settings::ReplicaSettings;

/// Everything that replication depends on.
pub struct ReplicaDependencies {
    pub settings: ReplicaSettings,
    pub partitions: Arc<PartitionTable>,
    pub image: ImageSource,
    pub peers: Arc<Peers>,
    pub controller: Arc<ControllerClient>,
    pub workers: Weak<LeaderWorkers>,
    /// Queue of the files thread, which opens logs.
    pub files: mpsc::Sender<FileTask>,
    /// Runtime of the tasks that send requests to the controller.
    pub runtime: Handle,
}

/// A task for the control thread.
enum Task {
    /// The metadata has changed.
    Metadata(TableChange, Arc<MetadataImage>),
    /// The settings of these partitions' topic have changed.
    Settings(Vec<Arc<Partition>>, Arc<MetadataImage>),
    /// The broker has been registered in a new epoch: the metadata may now contain this registration.
    Registered,
    /// This follower has to fetch in another lane.
    Lane(Arc<Partition>, Lane),
    /// `num.replica.fetchers` may have changed.
    Fetchers(usize),
    /// Dropped once all earlier tasks are done.
    RolesTaken(oneshot::Sender<()>),
    /// The broker is stopping.
    Stop,
}

/// Replication between brokers, running.
pub struct Replicas {
    tasks: mpsc::Sender<Task>,
    partitions: Arc<PartitionTable>,
    metrics: Arc<ReplicaMetrics>,
    lost_leaders: Arc<LostLeaders>,
    metadata_hold: MetadataHold,
    relay: RelaySlot,
    workers: Weak<LeaderWorkers>,
    control: Mutex<Option<JoinHandle<()>>>,
}

impl Replicas {
    /// Starts replication. Nothing is fetched until the metadata assigns a role.
    pub fn start(dependencies: ReplicaDependencies) -> io::Result<Self> {
        let (tasks, queue) = mpsc::channel();
        let partitions = dependencies.partitions.clone();
        let metrics = Arc::new(ReplicaMetrics::default());
        if let Some(wanted) = partitions.local().take_isr_requests() {
            let controller = dependencies.controller.clone();
            dependencies.runtime.spawn(isr::propose(wanted, controller, metrics.clone()));
        }
        if let Some(placed) = partitions.local().take_directory_reports() {
            let (local, controller) = (partitions.local().clone(), dependencies.controller.clone());
            dependencies.runtime.spawn(directories::assign(placed, local, controller));
        }
        let lost_leaders = Arc::new(LostLeaders::default());
        let workers = dependencies.workers.clone();
        let relay = RelaySlot::default();
        let control =
            control::Control::new(dependencies, tasks.clone(), metrics.clone(), lost_leaders.clone(), relay.clone());
        let thread = std::thread::Builder::new().name("weir-replicas".into()).spawn(move || control.run(&queue))?;
        let control = Mutex::new(Some(thread));
        Ok(Self {
            tasks,
            partitions,
            metrics,
            lost_leaders,
            metadata_hold: MetadataHold::default(),
            relay,
            workers,
            control,
        })
    }

    /// Passes on a change of the metadata. Does not wait.
    pub(crate) fn on_metadata(&self, change: TableChange, image: &Arc<MetadataImage>) {
        if !change.is_empty() {
            self.send(Task::Metadata(change, image.clone()));
        }
    }

    /// Passes on a change of a topic's settings. Does not wait.
    pub(crate) fn on_settings(&self, partitions: Vec<Arc<Partition>>, image: &Arc<MetadataImage>) {
        if !partitions.is_empty() {
            self.send(Task::Settings(partitions, image.clone()));
        }
    }

    /// Wakes the requests that wait on partitions in a failed or unresponsive directory, so that clients look
    /// elsewhere.
    pub(crate) fn on_directory_lost(&self) {
        self.partitions.all().iter().filter(|partition| partition.is_unavailable()).for_each(|lost| lost.wake_all());
    }

    /// Sets the state by which leaders here know whether the controller hears this broker. Called once, before this
    /// broker leads anything.
    pub(crate) fn set_presence(&self, presence: Arc<Presence>) {
        self.partitions.local().set_presence(presence);
    }

    /// Lets followers take records through the bucket from now on.
    pub fn set_relay(&self, relay: Arc<dyn RelayedRecords>) {
        self.relay.get_or_init(|| Arc::downgrade(&relay));
    }

    /// Makes the work that follows leaderships check whether it may still act.
    pub(crate) fn on_presence_changed(&self) {
        if let Some(workers) = self.workers.upgrade() {
            workers.tell(|work| work.on_presence_changed());
        }
    }

    /// Wakes the requests that wait on partitions that this broker leads but is cut off from. Returns the number of
    /// those partitions.
    pub(crate) fn wake_cut_off(&self) -> usize {
        let partitions = self.partitions.all();
        partitions.iter().filter(|partition| partition.is_found_cut_off()).inspect(|lost| lost.wake_all()).count()
    }

    /// Applies a possible change of `num.replica.fetchers`. Does not wait.
    pub(crate) fn set_fetchers(&self, count: usize) {
        self.send(Task::Fetchers(count.max(1)));
    }

    /// Returns once all roles in the metadata received so far have been taken.
    pub(crate) async fn until_roles_taken(&self) {
        let (done, settled) = oneshot::channel();
        self.send(Task::RolesTaken(done));
        // The sender is dropped when the task is done or the broker stops.
        let _ = settled.await;
    }

    /// Sets the epoch in which the broker is registered. Does not wait.
    pub(crate) fn on_registered(&self, epoch: BrokerEpoch) {
        self.partitions.set_broker_epoch(epoch);
        self.send(Task::Registered);
    }

    /// The counters of replication.
    pub fn metrics(&self) -> &Arc<ReplicaMetrics> {
        &self.metrics
    }

    /// Leaders that cannot be reached.
    pub(crate) fn lost_leaders(&self) -> &LostLeaders {
        &self.lost_leaders
    }

    /// The delay of Metadata during a hand-over.
    pub(crate) fn metadata_hold(&self) -> &MetadataHold {
        &self.metadata_hold
    }

    /// The handle by which the active controller takes these replicas through hand-overs.
    pub fn for_hand_overs(&self) -> Box<dyn LocalReplicas> {
        Box::new(HandOvers { partitions: Arc::downgrade(&self.partitions), metadata: self.metadata_hold.clone() })
    }

    /// Stops fetching. When this returns, no follower's log is written any more.
    pub fn stop(&self) {
        self.send(Task::Stop);
        if let Some(thread) = self.control.lock().take()
            && thread.join().is_err()
        {
            tracing::error!("the replicas' thread panicked");
        }
    }

    fn send(&self, task: Task) {
        // The receiver ends only with the broker, when no task matters any more.
        let _ = self.tasks.send(task);
    }
}

impl Drop for Replicas {
    fn drop(&mut self) {
        // Fetchers hold senders of this channel too, so dropping this one does not end the thread.
        self.send(Task::Stop);
    }
}
