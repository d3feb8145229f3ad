//! Moves replicas between the log directories of this broker (KIP-113): AlterReplicaLogDirs.
//!
//! Each target directory has one thread while there are replicas to move to it. The thread copies one replica after the
//! other from the existing log, no faster than `replica.alter.log.dirs.io.max.bytes.per.second`, and replaces the log
//! by the complete copy. The controller is then told the new directory (KIP-858). A move survives restarts, after which
//! its copy starts again; moving the replica back cancels it. Corresponds to Kafka's `ReplicaAlterLogDirsManager`,
//! which fetches from its own broker; here the log is read directly.

mod mover;
mod rate;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use ahash::AHashMap;
use parking_lot::{Condvar, Mutex};
use uuid::Uuid;
use weir_config::effective::Layers;
use weir_protocol::error_code::ErrorCode;
use weir_storage::manager::{LogManager, MoveError, Moving};

use crate::partition::{Partition, PartitionError};

/// The setting that limits the copy rate; without it there is no limit.
const COPY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Time that a request waits for the last step of an earlier move of the replica. After that the client has to repeat it.
const TURN_PATIENCE: Duration = Duration::from_secs(10);

/// The copy rate in the current settings, in bytes a second.
pub fn copy_bytes_per_second(layers: Layers<'_>) -> u64 {
    let dynamic = [layers.broker, layers.cluster].into_iter().find_map(|set| set.get(COPY_RATE)).map(|value| &**value);
    dynamic.or(layers.settings.set(COPY_RATE)).and_then(|text| text.parse().ok()).unwrap_or(u64::MAX)
}

/// Moves between log directories.
pub struct LogDirMoves {
    shared: Arc<Shared>,
    movers: Mutex<AHashMap<Uuid, Mover>>,
}

struct Shared {
    logs: Arc<LogManager>,
    /// `replica.alter.log.dirs.io.max.bytes.per.second`.
    bytes_per_second: AtomicU64,
    stops: AtomicBool,
    /// Notified when the moves are stopped.
    stopped: Condvar,
    lock: Mutex<()>,
}

/// The thread that copies into one directory, and its remaining replicas.
struct Mover {
    queue: Arc<Mutex<Queue>>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct Queue {
    /// The replicas that wait, without the one that is being copied.
    partitions: VecDeque<Arc<Partition>>,
    /// Set when the thread has found the queue empty and ends.
    ended: bool,
}

impl LogDirMoves {
    pub fn new(logs: Arc<LogManager>, bytes_per_second: u64) -> Self {
        let shared = Shared {
            logs,
            bytes_per_second: AtomicU64::new(bytes_per_second),
            stops: AtomicBool::new(false),
            stopped: Condvar::new(),
            lock: Mutex::default(),
        };
        Self { shared: Arc::new(shared), movers: Mutex::default() }
    }

    /// Applies a change of `replica.alter.log.dirs.io.max.bytes.per.second`.
    pub(crate) fn set_bytes_per_second(&self, bytes_per_second: u64) {
        self.shared.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
    }

    /// Starts to move a replica to a directory. If the replica already lies there, a move elsewhere is cancelled.
    pub fn begin(&self, partition: &Arc<Partition>, to: Uuid) -> Result<(), PartitionError> {
        // A move needs an existing log.
        partition.log()?;
        let name = partition.topic_partition();
        let begun = partition.change_move(TURN_PATIENCE, || self.shared.logs.begin_move(&name, to));
        let busy = || PartitionError::new(ErrorCode::ReplicaNotAvailable, "the replica is being replaced or deleted");
        match begun.ok_or_else(busy)? {
            Ok(Moving::Stays) => Ok(()),
            Ok(Moving::To(_)) => {
                tracing::info!(partition = %name, %to, "a replica moves to another log directory");
                self.enqueue(partition, to);
                Ok(())
            }
            Err(error) => Err(refusal(&error)),
        }
    }

    /// Resumes the moves that a stop or a crash interrupted.
    pub fn resume(&self, partitions: impl Iterator<Item = Arc<Partition>>) {
        let moving: AHashMap<_, _> = self.shared.logs.moves().into_iter().collect();
        if moving.is_empty() {
            return;
        }
        for partition in partitions {
            if let Some(to) = moving.get(&partition.topic_partition()) {
                self.enqueue(&partition, *to);
            }
        }
    }

    fn enqueue(&self, partition: &Arc<Partition>, to: Uuid) {
        let mut movers = self.movers.lock();
        if let Some(mover) = movers.get(&to) {
            let mut queue = mover.queue.lock();
            if !queue.ended {
                if !queue.partitions.iter().any(|waiting| Arc::ptr_eq(waiting, partition)) {
                    queue.partitions.push_back(Arc::clone(partition));
                }
                return;
            }
        }
        let queue = Arc::new(Mutex::new(Queue { partitions: [Arc::clone(partition)].into(), ended: false }));
        let (shared, to_copy) = (Arc::clone(&self.shared), Arc::clone(&queue));
        let thread =
            std::thread::Builder::new().name("weir-move".into()).spawn(move || mover::run(&shared, to, &to_copy));
        match thread {
            Ok(thread) => drop(movers.insert(to, Mover { queue, thread })),
            Err(error) => {
                tracing::error!(%error, partition = %partition.topic_partition(), "no thread to move a replica on: it moves after the next start");
            }
        }
    }

    /// Stops copying; interrupted moves start again after the next start. Does not wait for a disk that does not
    /// answer.
    pub fn stop(&self) {
        {
            let _locked = self.shared.lock.lock();
            self.shared.stops.store(true, Ordering::Release);
            self.shared.stopped.notify_all();
        }
        for (_, mover) in self.movers.lock().drain() {
            if !self.shared.logs.has_stalled() && mover.thread.join().is_err() {
                tracing::error!("a thread that moves replicas panicked");
            }
        }
    }
}

impl Shared {
    fn stops(&self) -> bool {
        self.stops.load(Ordering::Acquire)
    }

    /// Sleeps for `time`, or until the stop.
    fn pause(&self, time: Duration) {
        let mut locked = self.lock.lock();
        if !self.stops() {
            self.stopped.wait_for(&mut locked, time);
        }
    }
}

fn refusal(error: &MoveError) -> PartitionError {
    let code = match error {
        MoveError::Loading(_) | MoveError::Absent(_) => ErrorCode::ReplicaNotAvailable,
        MoveError::DirectoryNotOnline(_) | MoveError::Io { .. } | MoveError::Storage(_) => ErrorCode::KafkaStorageError,
    };
    PartitionError::new(code, error)
}
