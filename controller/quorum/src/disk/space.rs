//! Waits for the end of a shortage under the metadata log (a full disk, too many open files, no memory), then repeats
//! the write.
//!
//! Owns the wait. A write that met a shortage leaves nothing behind (the storage log takes back a partly written entry;
//! an unfinished vote or snapshot is removed), so it may be repeated. A failed fsync is different and never comes here:
//! it ends the controller, on a full disk too. Apache Kafka's process ends as soon as that disk is full.
//!
//! While an entry or a vote waits, openraft waits too. This node confirms nothing, grants no vote and sends no
//! heartbeat, as if its machine stood still, so the others elect another active controller and go on. Nothing piles up
//! meanwhile: peers are refused (`peers::service`), and submissions are answered that no active controller is known
//! (`active`). A snapshot that waits delays nothing, because the previous one and the log are still there.
//!
//! Invariant: a wait ends when the write succeeds, fails for another reason, or the node stops.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;
use weir_storage::manager::usable_bytes;
use weir_storage::shortage::Shortage;

/// Interval between checks of the free space.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Space that must be free beyond the waiting write, so that the node does not resume for a single entry.
const MARGIN_BYTES: u64 = 1024 * 1024;

/// The free space on the disk of one directory, and the writes that wait for it.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    directory: PathBuf,
    /// Number of waiting writes.
    waiting: watch::Sender<usize>,
    /// The resource that was short when a write last began to wait.
    shortage: Mutex<Shortage>,
    closed: AtomicBool,
}

impl DiskSpace {
    pub(crate) fn new(directory: &Path) -> Arc<Self> {
        Arc::new(Self {
            directory: directory.to_path_buf(),
            waiting: watch::Sender::new(0),
            shortage: Mutex::new(Shortage::Room),
            closed: AtomicBool::new(false),
        })
    }

    /// Whether a write is waiting.
    pub(crate) fn is_short(&self) -> bool {
        *self.waiting.borrow() > 0
    }

    /// Message for an operator while a write is waiting.
    pub(crate) fn shortage_message(&self) -> Option<String> {
        let directory = self.directory.display();
        let free = || self.free_bytes().map_or_else(String::new, |free| format!(" ({free} bytes are free)"));
        let complain = || match *self.shortage.lock() {
            Shortage::Room => format!("the disk of {directory} is full{}", free()),
            other => format!("{} for {directory}", name(other)),
        };
        self.is_short().then(complain)
    }

    /// Returns once a write is waiting.
    pub(crate) async fn until_short(&self) {
        // The sender lives as long as `self`, so this cannot fail.
        let _ = self.waiting.subscribe().wait_for(|waiting| *waiting > 0).await;
    }

    /// Returns once no write is waiting.
    #[cfg(test)]
    pub(crate) async fn until_enough(&self) {
        let _ = self.waiting.subscribe().wait_for(|waiting| *waiting == 0).await;
    }

    /// Ends every wait, present and future, with an error, because the node stops.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
    }

    /// Repeats `write`, which needs about `bytes` bytes, until it meets no shortage.
    pub(crate) async fn until_written<T>(
        &self,
        what: &'static str,
        bytes: u64,
        mut write: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut wait = None;
        loop {
            match write() {
                Err(error) if is_shortage(&error) => {
                    wait.get_or_insert_with(|| self.begin(what, bytes, &error)).until_worth_trying().await?;
                }
                outcome => return ended(wait, outcome),
            }
        }
    }

    /// Like [`Self::until_written`], for a thread that may block.
    pub(crate) fn until_written_here<T>(
        &self,
        what: &'static str,
        bytes: u64,
        mut write: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut wait = None;
        loop {
            match write() {
                Err(error) if is_shortage(&error) => {
                    let wait = wait.get_or_insert_with(|| self.begin(what, bytes, &error));
                    loop {
                        std::thread::sleep(CHECK_INTERVAL);
                        if wait.is_worth_trying()? {
                            break;
                        }
                    }
                }
                outcome => return ended(wait, outcome),
            }
        }
    }

    /// Waits while the disk is almost full, before work that must not stop halfway.
    pub(crate) async fn until_not_full(&self, what: &'static str) -> io::Result<()> {
        let look = || match self.free_bytes() {
            Some(free) if free < MARGIN_BYTES => Err(io::ErrorKind::StorageFull.into()),
            _ => Ok(()),
        };
        self.until_written(what, 0, look).await
    }

    /// Begins a wait: `what` could not be written because of the shortage in `error`.
    pub(crate) fn begin(&self, what: &'static str, bytes: u64, error: &io::Error) -> Wait<'_> {
        let shortage = Shortage::of(error).unwrap_or(Shortage::Room);
        let (directory, mut wanted) = (self.directory.display(), 0);
        if shortage == Shortage::Room {
            wanted = bytes.saturating_add(MARGIN_BYTES);
            tracing::error!(
                %directory, bytes, free_bytes = self.free_bytes(), %error,
                "the disk of the metadata log is full: there is no room for {what}; nothing that was acknowledged is \
                 lost; free {wanted} bytes there, and this node continues by itself"
            );
        } else {
            tracing::error!(
                %directory, %error,
                "{} for the metadata log: {what} has to wait; nothing that was acknowledged is lost, and this node \
                 continues by itself once that is over", name(shortage)
            );
        }
        *self.shortage.lock() = shortage;
        self.waiting.send_modify(|waiting| *waiting += 1);
        Wait { disk_space: self, what, wanted, since: Instant::now() }
    }

    fn free_bytes(&self) -> Option<u64> {
        usable_bytes(&self.directory).ok()
    }
}

/// Whether an error is a shortage, so that the same write can succeed later.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    Shortage::of(error).is_some()
}

/// Description of a shortage for the log and for an operator.
fn name(shortage: Shortage) -> &'static str {
    match shortage {
        Shortage::Room => "there is no room on the disk",
        Shortage::Handles => "this process or its host has too many open files",
        Shortage::Memory => "the host has no memory left",
    }
}

fn ended<T>(wait: Option<Wait<'_>>, outcome: io::Result<T>) -> io::Result<T> {
    if let (Some(wait), Ok(_)) = (wait, &outcome) {
        wait.end();
    }
    outcome
}

/// A waiting write.
#[derive(Debug)]
pub(crate) struct Wait<'a> {
    disk_space: &'a DiskSpace,
    what: &'static str,
    /// Bytes that must be free before the write is tried again. Under a quota they may always be free; then the write
    /// is tried at every check.
    wanted: u64,
    since: Instant,
}

impl Wait<'_> {
    /// Returns when the write may be tried again. Fails once the node stops.
    pub(crate) async fn until_worth_trying(&self) -> io::Result<()> {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if self.is_worth_trying()? {
                return Ok(());
            }
        }
    }

    fn is_worth_trying(&self) -> io::Result<bool> {
        if self.disk_space.closed.load(Ordering::Relaxed) {
            let stopped = format!("{} cannot be written, and the node stops", self.disk_space.directory.display());
            return Err(io::Error::new(io::ErrorKind::StorageFull, stopped));
        }
        Ok(self.disk_space.free_bytes().is_none_or(|free| free >= self.wanted))
    }

    /// Ends the wait after the write has succeeded.
    pub(crate) fn end(self) {
        tracing::info!(
            directory = %self.disk_space.directory.display(), free_bytes = self.disk_space.free_bytes(), waited = ?self.since.elapsed(),
            "the metadata log can be written again: {} is done", self.what
        );
    }
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        self.disk_space.waiting.send_modify(|waiting| *waiting -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full_times(times: usize) -> impl FnMut() -> io::Result<usize> {
        let mut tried = 0;
        move || {
            tried += 1;
            if tried > times { Ok(tried) } else { Err(io::ErrorKind::StorageFull.into()) }
        }
    }

    fn run<T>(test: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(test)
    }

    #[test]
    fn what_finds_no_room_is_written_once_there_is_some_and_it_is_told_meanwhile() {
        let directory = tempfile::tempdir().unwrap();
        let disk_space = DiskSpace::new(directory.path());
        run(async {
            let written = disk_space.until_written("it", 10, full_times(3));
            let told = async {
                disk_space.until_short().await;
                assert!(disk_space.shortage_message().unwrap().contains(&directory.path().display().to_string()));
                disk_space.until_enough().await;
            };
            assert_eq!(tokio::join!(written, told).0.unwrap(), 4);
        });
        assert_eq!(disk_space.until_written_here("it", 10, full_times(1)).unwrap(), 2);
        assert!(!disk_space.is_short() && disk_space.shortage_message().is_none());
    }

    #[test]
    fn a_process_with_too_many_open_files_waits_until_it_may_open_one() {
        const EMFILE: i32 = 24;
        let directory = tempfile::tempdir().unwrap();
        let disk_space = DiskSpace::new(directory.path());
        run(async {
            let mut refusals = 2;
            let written = disk_space.until_written("it", u64::MAX, || match refusals {
                0 => Ok(()),
                _ => {
                    refusals -= 1;
                    Err(io::Error::from_raw_os_error(EMFILE))
                }
            });
            let told = async {
                disk_space.until_short().await;
                assert!(disk_space.shortage_message().unwrap().contains("too many open files"));
            };
            tokio::join!(written, told).0.unwrap();
        });
    }

    #[test]
    fn another_failure_is_no_matter_of_room_and_ends_the_wait() {
        let directory = tempfile::tempdir().unwrap();
        let disk_space = DiskSpace::new(directory.path());
        let mut errors = vec![io::ErrorKind::InvalidData, io::ErrorKind::QuotaExceeded];
        let failed = run(disk_space.until_written("it", 10, || io::Result::<()>::Err(errors.pop().unwrap().into())));
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::InvalidData);
        assert!(!disk_space.is_short());
    }

    #[test]
    fn a_node_that_stops_waits_for_no_room() {
        let directory = tempfile::tempdir().unwrap();
        let disk_space = DiskSpace::new(directory.path());
        disk_space.close();
        assert!(run(disk_space.until_written("it", 10, full_times(usize::MAX))).is_err());
        assert!(disk_space.until_written_here("it", 10, full_times(usize::MAX)).is_err());
        assert!(!disk_space.is_short());
    }
}
