//! Keeps a directory's [`crate::stop_checkpoint`]: gives each log its entry, and removes void entries from the file.
//!
//! Every writer holds the directory's `checkpointing` lock.

use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use weir_protocol::ids::TopicPartition;

use crate::shortage::Shortage;
use crate::stop_checkpoint::{self, STOP_CHECKPOINT_FILE, StopEntry};

/// The entries of one directory.
#[derive(Debug, Default)]
pub(super) struct StopEntries {
    entries: Mutex<HashMap<TopicPartition, Arc<StopEntry>>>,
    /// Whether the file may have other entries than these.
    is_outdated: AtomicBool,
}

impl StopEntries {
    /// Reads the file at a start, and voids the entries of partitions without a folder.
    pub(super) fn read(&self, dir: &Path, has_folder: impl Fn(&TopicPartition) -> bool) {
        let entries = stop_checkpoint::read(dir).unwrap_or_else(|error| {
            tracing::warn!(path = %dir.join(STOP_CHECKPOINT_FILE).display(), %error, "reading producers and leader epochs from the batches instead");
            self.is_outdated.store(true, Ordering::Release);
            Vec::new()
        });
        entries.iter().filter(|entry| !has_folder(&entry.partition)).for_each(|entry| entry.void());
        *self.entries.lock() = entries.into_iter().map(|entry| (entry.partition.clone(), entry)).collect();
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<Arc<StopEntry>> {
        self.entries.lock().get(partition).cloned()
    }

    /// Removes void entries from the file. A disk without room for a new file loses all entries instead, because the
    /// other checkpoints wait for this one.
    pub(super) fn remove_void(&self, dir: &Path) -> io::Result<()> {
        let mut entries = self.entries.lock();
        let before = entries.len();
        entries.retain(|_, entry| !entry.is_void());
        if entries.len() == before && !self.is_outdated.load(Ordering::Acquire) {
            return Ok(());
        }
        let kept: Vec<_> = entries.values().cloned().collect();
        drop(entries);
        let written = match stop_checkpoint::write(dir, &kept) {
            Err(error) if Shortage::of(&error) == Some(Shortage::Room) => stop_checkpoint::write(dir, &[]),
            written => written,
        };
        self.is_outdated.store(written.is_err(), Ordering::Release);
        written
    }

    /// Writes the entries of a clean stop, after its recovery points.
    pub(super) fn replace(&self, dir: &Path, entries: &[Arc<StopEntry>]) -> io::Result<()> {
        if entries.is_empty() && self.entries.lock().is_empty() {
            return Ok(());
        }
        stop_checkpoint::write(dir, entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{Operation, Trouble, during};
    use crate::stop_checkpoint::tests::entry;

    #[test]
    fn no_shortage_leaves_a_void_entry_in_the_file() {
        let no_room = Trouble { operation: Operation::Write, os_error: 28, after: 0 };
        let no_handles = Trouble { operation: Operation::Open, os_error: 24, after: 0 };
        for (trouble, kept) in [(no_room, 0), (no_handles, 1)] {
            let root = tempfile::tempdir().unwrap();
            let dir = root.path();
            stop_checkpoint::write(dir, &[entry(0), entry(1)]).unwrap();
            let entries = StopEntries::default();
            entries.read(dir, |partition| partition.partition.0 == 0);
            during(&[trouble], || entries.remove_void(dir)).or_else(|_| entries.remove_void(dir)).unwrap();
            assert_eq!(stop_checkpoint::read(dir).unwrap().len(), kept);
            assert_eq!(std::fs::read_dir(dir).unwrap().count(), kept, "no temporary file stays");
        }
    }
}
