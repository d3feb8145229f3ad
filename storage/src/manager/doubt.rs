//! `.weir-in-doubt`: the logs of this node may be older than those that it once had, as after a restore from a backup.
//!
//! The owner decides when the doubt begins and ends. The file makes it outlast a restart, after which the directories would
//! look as good as any. It is in every directory, and holds its format version.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::LogManager;
use super::directory::Directory;
use crate::checkpoint::write_atomically;

const DOUBT_FILE: &str = ".weir-in-doubt";

/// Whether the previous process ended in doubt.
pub(super) fn is_noted(directories: &[Arc<Directory>]) -> bool {
    directories.iter().any(|directory| directory.path.join(DOUBT_FILE).exists())
}

impl LogManager {
    /// Whether the logs that this start found may be older than those that this node once had.
    pub fn is_in_doubt(&self) -> bool {
        self.is_in_doubt.load(Ordering::Acquire)
    }

    /// Puts the logs in doubt, also for later starts.
    pub fn doubt_logs(&self) {
        if self.is_in_doubt.swap(true, Ordering::AcqRel) {
            return;
        }
        for directory in self.shared.directories.iter().filter(|directory| directory.context.is_available()) {
            if let Err(error) = write_atomically(&directory.path.join(DOUBT_FILE), b"1\n") {
                tracing::warn!(dir = %directory.path.display(), %error, "cannot write {DOUBT_FILE}: do not restart this node before its replicas are in sync");
            }
        }
    }

    /// Ends the doubt. A file that stays only makes the next start more careful.
    pub fn trust_logs(&self) {
        if self.is_in_doubt.swap(false, Ordering::AcqRel) {
            for directory in self.shared.directories.iter().filter(|directory| directory.context.is_available()) {
                let _ = fs::remove_file(directory.path.join(DOUBT_FILE));
            }
        }
    }
}
