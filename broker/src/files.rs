//! The files thread: work on disk that follows from changes of the metadata, in their order.

use std::sync::mpsc::Receiver;
use std::sync::{Arc, Weak};

use weir_controller::image::MetadataImage;
use weir_storage::identity::format_uuid;

use crate::coordinator::{Coordinators, DeletedTopic};
use crate::partition::Partition;
use crate::reconfigure::Reconfigurer;

/// Work on disk that follows from a change of the metadata.
pub(crate) enum FileTask {
    /// Open or create a partition's log.
    Open(Arc<Partition>),
    /// Delete a partition's log.
    Delete(Arc<Partition>),
    /// Tell the coordinators of deleted topics.
    ForgetTopics(Vec<DeletedTopic>),
    /// Look up the host names in the per-host connection limits.
    LookUpHosts(Arc<Reconfigurer>, Arc<MetadataImage>),
}

/// Runs file tasks until the broker stops.
pub(crate) fn work(tasks: &Receiver<FileTask>, coordinators: &Weak<Coordinators>) {
    for task in tasks {
        // Without coordinators the broker has stopped, and the next start does the remaining tasks.
        let Some(coordinators) = coordinators.upgrade() else { return };
        let coordinators = &*coordinators;
        match task {
            FileTask::Open(partition) => {
                // The controller may place the replica anew at any moment, so this is asked before and after.
                let awaited = partition.awaited_directory();
                if let Err(error) = partition.open() {
                    if partition.is_gone() {
                        // The replica was removed before its log was opened.
                        continue;
                    }
                    let name = partition.topic_partition();
                    if let Some(directory) = awaited.or_else(|| partition.awaited_directory()) {
                        let directory = format_uuid(&directory);
                        tracing::warn!(partition = %name, %directory, "the replica's log directory is not here: the replica waits until that is back, or until it is placed anew");
                    } else {
                        tracing::error!(partition = %name, code = ?error.code, reason = error.message, "a partition cannot be opened");
                    }
                }
                coordinators.load(&partition);
            }
            FileTask::Delete(partition) => delete(coordinators, &partition),
            FileTask::LookUpHosts(reconfigurer, image) => reconfigurer.look_up_hosts(&image),
            FileTask::ForgetTopics(topics) => coordinators.on_topics_deleted(&topics),
        }
    }
}

fn delete(coordinators: &Coordinators, partition: &Partition) {
    coordinators.unload(partition);
    if let Err(error) = partition.delete() {
        tracing::error!(%error, "a deleted partition stays on disk until the next start");
    }
}
