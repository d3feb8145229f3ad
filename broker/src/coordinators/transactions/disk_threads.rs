//! One thread for each log directory, on which the finisher does whatever may wait for that disk.
//!
//! An append to a disk that does not answer never returns. It holds up the thread of that disk, and the markers of other
//! disks and of other brokers go on. A broker with one directory has no such threads: all its shards lie on that disk, so
//! the change of thread would gain nothing.

use tokio::runtime::Handle;
use uuid::Uuid;
use weir_protocol::ids::PartitionIndex;
use weir_storage::manager::LogManager;

use super::Transactions;
use crate::partition::Placement;
use crate::process::lazy_thread::LazyThread;

/// The threads, each with the id of its directory. Each starts at its first use, and all end when this is dropped.
pub struct DiskThreads(Vec<(Uuid, LazyThread)>);

impl DiskThreads {
    pub fn new(logs: &LogManager) -> Self {
        let dirs = logs.dirs();
        let threads = dirs.iter().filter(|_| dirs.len() > 1);
        Self(threads.map(|dir| (dir.id, LazyThread::new("weir-mark-disk"))).collect())
    }

    /// The thread of the directory that has this partition; `None` if the caller's own thread will do.
    pub(super) fn of(&self, node: &Transactions, topic: &str, index: PartitionIndex) -> Option<Handle> {
        let first = self.0.first()?;
        let directory = match node.partitions.find(&node.image(), topic, index) {
            Placement::Local(partition) => partition.opened_log().and_then(|log| node.logs.directory_id(&log)),
            _ => None,
        };
        // A log that is not open yet has no directory.
        let (_, thread) = self.0.iter().find(|(id, _)| Some(*id) == directory).unwrap_or(first);
        thread.handle().start()
    }
}
