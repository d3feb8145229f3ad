//! Assigns partitions to fetchers, and fetchers to threads.
//!
//! A fetcher is a task with one connection and one fetch session. There is one for each combination of leader, log
//! directory, thread (up to `num.replica.fetchers`) and lane, and a second one for topics with `flush.messages=1`. Each
//! directory has `num.replica.fetchers` threads for each lane, with a runtime of their own, started with their first
//! fetcher. So a disk that does not answer holds up only the replicas on it, and replicas that catch up do not delay
//! those that are in sync.

use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use ahash::AHashMap;
use std::collections::hash_map::Entry;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use uuid::Uuid;
use weir_client::one_thread_runtime;
use weir_controller::image::PartitionRegistration;
use weir_os::budget::{self, Kind};
use weir_protocol::ids::BrokerId;

use super::fetcher::{Command, Fetcher};
use super::{Lane, LostLeaders, RelaySlot, ReplicaMetrics, ReplicaSettings, Task, crosses_zones};
use crate::partition::decide::FollowerState;
use crate::partition::{LocalBroker, Partition, PartitionKey};
use crate::peers::{ImageSource, Peers};

/// Stack size of a fetcher thread.
const STACK_BYTES: usize = 1024 * 1024;

/// The directory that a thread writes to (`None` while this broker has not chosen one), the thread's index, and its
/// lane.
type ThreadId = (Option<Uuid>, usize, Lane);

/// The partitions that share a fetcher.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct FetcherId {
    leader: BrokerId,
    thread: ThreadId,
    /// Whether their topics have every record flushed. The next fetch waits for that, which must not delay other topics.
    flushes: bool,
}

/// State that all fetchers share.
#[derive(Clone)]
pub(super) struct Shared {
    pub(super) settings: ReplicaSettings,
    pub(super) local: Arc<LocalBroker>,
    pub(super) image: ImageSource,
    pub(super) peers: Arc<Peers>,
    pub(super) tasks: std::sync::mpsc::Sender<Task>,
    pub(super) metrics: Arc<ReplicaMetrics>,
    pub(super) lost_leaders: Arc<LostLeaders>,
    pub(super) relay: RelaySlot,
}

/// All fetchers and their threads.
pub(super) struct Fetchers {
    shared: Shared,
    threads: AHashMap<ThreadId, FetchThread>,
    fetchers: AHashMap<FetcherId, mpsc::UnboundedSender<Command>>,
    assigned: AHashMap<PartitionKey, (FetcherId, Weak<Partition>)>,
    hasher: ahash::RandomState,
}

struct FetchThread {
    handle: Handle,
    stop: watch::Sender<bool>,
    thread: JoinHandle<()>,
}

impl Fetchers {
    pub(super) fn new(shared: Shared) -> Self {
        Self {
            threads: AHashMap::new(),
            shared,
            fetchers: AHashMap::new(),
            assigned: AHashMap::new(),
            hasher: ahash::RandomState::new(),
        }
    }

    /// Follows the leader in `registration`, and stops following any other.
    pub(super) fn follow(&mut self, partition: &Arc<Partition>, registration: &PartitionRegistration) {
        let lane = Lane::of(registration.isr.contains(&self.shared.local.id()));
        self.assign(partition, registration, lane);
    }

    /// Moves a partition to another lane, if it is still followed.
    pub(super) fn change_lane(&mut self, partition: &Arc<Partition>, lane: Lane) {
        if self.assigned.contains_key(&partition.key()) {
            self.assign(partition, &partition.registration(), lane);
        }
    }

    /// Moves a partition to or from the relay's lane, if `replication.path` has changed, and to another fetcher if
    /// `flush.messages` has.
    pub(super) fn on_settings(&mut self, partition: &Arc<Partition>) {
        if let Some(&(FetcherId { leader, thread: (_, _, lane), flushes }, _)) = self.assigned.get(&partition.key())
            && (self.by_path(lane, partition, leader) != lane || flushes != flushes_every_record(partition))
        {
            self.change_lane(partition, lane);
        }
    }

    fn by_path(&self, lane: Lane, partition: &Partition, leader: BrokerId) -> Lane {
        lane.by_path(partition.is_relayed() && crosses_zones(&(self.shared.image)(), self.shared.local.id(), leader))
    }

    fn assign(&mut self, partition: &Arc<Partition>, registration: &PartitionRegistration, lane: Lane) {
        let key = partition.key();
        let lane = self.by_path(lane, partition, registration.leader);
        let index = self.hasher.hash_one(key) as usize % self.shared.settings.fetchers;
        let thread = (partition.log_directory(), index, lane);
        let fetcher = FetcherId { leader: registration.leader, thread, flushes: flushes_every_record(partition) };
        if self.assigned.get(&key).is_some_and(|(before, _)| *before != fetcher) {
            self.unfollow(&key);
        }
        let state = FollowerState::with_max_backoff(registration, self.shared.settings.max_backoff_ms);
        let command = Command::Follow(partition.clone(), state);
        match self.sender(fetcher) {
            Ok(sender) => {
                // The fetcher ends only with its thread.
                let _ = sender.send(command);
                self.assigned.insert(key, (fetcher, Arc::downgrade(partition)));
            }
            Err(error) => {
                tracing::error!(%error, partition = %partition.topic_partition(), "no thread to fetch on: the replica falls behind");
            }
        }
    }

    /// Stops fetching the partition.
    pub(super) fn unfollow(&mut self, key: &PartitionKey) {
        let Some((fetcher, _)) = self.assigned.remove(key) else { return };
        if let Some(sender) = self.fetchers.get(&fetcher) {
            // The fetcher ends only with its thread.
            let _ = sender.send(Command::Unfollow(*key));
        }
    }

    /// Applies a change of `num.replica.fetchers`: partitions move to the fetchers that the new count gives them.
    /// Threads without partitions stay idle.
    pub(super) fn set_count(&mut self, count: usize) {
        if count == self.shared.settings.fetchers {
            return;
        }
        self.shared.settings.fetchers = count;
        let followed: Vec<_> = self.assigned.values().filter_map(|(_, partition)| partition.upgrade()).collect();
        for partition in followed {
            self.unfollow(&partition.key());
            self.follow(&partition, &partition.registration());
        }
    }

    /// Stops all fetchers and waits for their running writes, unless a disk does not answer.
    pub(super) fn stop(self) {
        drop(self.fetchers);
        for thread in self.threads.into_values() {
            // The thread may have ended by itself.
            let _ = thread.stop.send(true);
            if self.shared.local.has_stalled_disk() {
                continue;
            }
            if thread.thread.join().is_err() {
                tracing::error!("a fetchers' thread panicked");
            }
        }
    }

    fn sender(&mut self, id: FetcherId) -> std::io::Result<&mpsc::UnboundedSender<Command>> {
        let FetcherId { leader, thread: thread @ (_, _, lane), .. } = id;
        if !self.fetchers.contains_key(&id) {
            let count = self.threads.len();
            let thread = match self.threads.entry(thread) {
                Entry::Occupied(thread) => thread.into_mut(),
                Entry::Vacant(none) => none.insert(FetchThread::spawn(count, lane)?),
            };
            // Holds one command for each role change of a partition; the fetcher takes them between two fetches.
            let (sender, commands) = mpsc::unbounded_channel();
            thread.handle.spawn(Fetcher::new(leader, lane, self.shared.clone(), commands).run());
            self.fetchers.insert(id, sender);
        }
        Ok(&self.fetchers[&id])
    }
}

fn flushes_every_record(partition: &Partition) -> bool {
    partition.topic().config.load().log.flush_messages == 1
}

impl FetchThread {
    fn spawn(index: usize, lane: Lane) -> std::io::Result<Self> {
        let runtime = one_thread_runtime()?;
        let handle = runtime.handle().clone();
        let (stop, mut stopped) = watch::channel(false);
        let work = move || {
            if lane == Lane::CatchingUp {
                budget::join(Kind::CatchUp);
            }
            // An error means that the sender of the stop signal is gone.
            let _ = runtime.block_on(stopped.wait_for(|stopped| *stopped));
        };
        let name = match lane {
            Lane::InSync => "fetch",
            Lane::Relayed => "relayed",
            Lane::CatchingUp => "catchup",
        };
        let thread = std::thread::Builder::new().name(format!("weir-{name}-{index}")).stack_size(STACK_BYTES);
        Ok(Self { handle, stop, thread: thread.spawn(work)? })
    }
}
