//! The test's side of [`weir_storage::hold_point`]: holds a node's threads at a named point, and lets them go on.
//!
//! Only a `weir` with debug assertions has such points. A thread that is held goes on by itself after 30 s.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use weir_storage::hold_point;
use weir_wait::try_until;

/// The hold points of the nodes that were started with [`HoldPoints::variable`] in their environment.
#[derive(Debug, Clone)]
pub struct HoldPoints {
    folder: PathBuf,
}

impl HoldPoints {
    /// Creates `folder`, which must lie outside the nodes' log directories.
    pub fn new(folder: &Path) -> io::Result<HoldPoints> {
        fs::create_dir_all(folder)?;
        Ok(HoldPoints { folder: folder.to_owned() })
    }

    /// Name and value of the environment variable that makes a node obey these points.
    pub fn variable(&self) -> (String, String) {
        (hold_point::VARIABLE.to_owned(), self.folder.display().to_string())
    }

    /// Holds every thread that reaches the point `name` from now on, until the result is released or dropped.
    ///
    /// Fails with [`io::ErrorKind::AlreadyExists`] while the point is held already.
    pub fn hold(&self, name: &str) -> io::Result<Hold> {
        let (held, reached) = (self.folder.join(name), self.folder.join(format!("{name}.reached")));
        if !held.exists() && reached.exists() {
            fs::remove_file(&reached)?;
        }
        fs::File::create_new(&held)?;
        Ok(Hold { held, reached })
    }
}

/// A point that is held.
#[derive(Debug)]
#[must_use = "the point is released when this is dropped"]
pub struct Hold {
    held: PathBuf,
    reached: PathBuf,
}

impl Hold {
    /// Whether a thread has reached the point.
    pub fn is_reached(&self) -> bool {
        self.reached.exists()
    }

    /// Waits until a thread has reached the point. Fails with [`io::ErrorKind::TimedOut`] after `patience`.
    pub fn wait_until_reached(&self, patience: Duration) -> io::Result<()> {
        try_until(patience, || {
            if self.is_reached() {
                return Ok(());
            }
            let said = format!("no thread reached {} within {patience:?}", self.held.display());
            Err(io::Error::new(io::ErrorKind::TimedOut, said))
        })
    }

    /// Lets the threads at the point go on.
    pub fn release(self) {
        drop(self);
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        // A failure means that the folder is gone, which releases the point as well.
        fs::remove_file(&self.held).ok();
    }
}
