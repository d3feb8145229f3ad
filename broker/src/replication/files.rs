//! The files thread: work on disk that follows from changes of the metadata, in their order.

use std::sync::mpsc::Receiver;
use std::sync::{Arc, Weak};

use weir_coordinator::DeletedTopic;
use weir_storage::identity::format_uuid;

use crate::partition::{LeaderWorkers, Partition};

/// Work on disk that follows from a change of the metadata.
pub enum FileTask {
    /// Open or create a partition's log.
    Open(Arc<Partition>),
    /// Delete a partition's log.
    Delete(Arc<Partition>),
    /// Tell the workers of deleted topics.
    ForgetTopics(Vec<DeletedTopic>),
    /// Other work that may block, such as looking up host names.
    Run(Box<dyn FnOnce() + Send>),
}

/// Runs file tasks until the broker stops.
pub fn work(tasks: &Receiver<FileTask>, workers: &Weak<LeaderWorkers>) {
    for task in tasks {
        // Without workers the broker has stopped, and the next start does the remaining tasks.
        let Some(workers) = workers.upgrade() else { return };
        match task {
            FileTask::Open(partition) => {
                // The controller may place the replica anew at any moment, so this is asked before and after.
                let awaited = partition.awaited_directory();
                if let Err(error) = partition.open() {
                    if partition.is_gone() || partition.are_logs_closed() || error.is_awaiting_bucket() {
                        // The replica was removed, or a later start opens it: of the broker, or from the bucket.
                        continue;
                    }
                    let name = partition.topic_partition();
                    if let Some(directory) = awaited.or_else(|| partition.awaited_directory()) {
                        let directory = format_uuid(&directory);
                        tracing::warn!(partition = %name, %directory, "the replica's log directory is not here: the replica waits until that is back, or until it is placed again");
                    } else {
                        tracing::error!(partition = %name, code = ?error.code, reason = error.message, "a partition cannot be opened");
                    }
                }
                workers.tell(|work| work.on_log_open(&partition));
            }
            FileTask::Delete(partition) => delete(&workers, &partition),
            FileTask::Run(task) => task(),
            FileTask::ForgetTopics(topics) => workers.tell(|work| work.on_topics_deleted(&topics)),
        }
    }
}

fn delete(workers: &LeaderWorkers, partition: &Partition) {
    workers.tell(|work| work.on_resigned(partition, partition.registration().leader_epoch));
    if let Err(error) = partition.delete() {
        tracing::error!(%error, "a deleted partition stays on disk until the next start");
    }
}
