//! The nodes that added processes cannot outlive.
//!
//! With one node, a process stops when its standard input closes, which is a pipe from that node. With several, that would
//! let one stop take out many brokers at once. So each node holds a shared lock on one file, and the processes stop once
//! that lock is free.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A node's hold on the added processes of a cluster with several nodes.
pub(super) struct Tether {
    path: PathBuf,
    file: File,
}

impl Tether {
    /// Takes hold of the processes whose folders are in `home`.
    pub(super) fn new(home: &Path) -> io::Result<Self> {
        fs::create_dir_all(home)?;
        let path = home.join("nodes");
        let file = File::options().create(true).append(true).open(&path)?;
        file.lock_shared()?;
        Ok(Self { path, file })
    }

    /// Lets go. Returns whether this was the last node, so that the processes stop now.
    pub(super) fn release(&self) -> bool {
        let is_last = self.file.unlock().is_ok() && self.file.try_lock().is_ok();
        self.file.unlock().is_ok() && is_last
    }
}

/// Tells a new process when to stop.
pub(super) fn tie(command: &mut Command, tether: Option<&Tether>) {
    match tether {
        Some(tether) => command.arg("--until-unlocked").arg(&tether.path),
        None => command.arg("--until-input-ends"),
    };
}
