//! The disks: background work uses them in slices, and pauses after a slice while a request waits for the same disk.
//!
//! A disk is a file system here. It has no lock and no queue, only a count of requests, and each pause has an end. So a
//! disk that hangs stops no thread but those that use it.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// The bytes that a file gathers in the page cache before background work has them written.
pub const WRITE_BACK_BYTES: u64 = 1 << 20;
/// The most bytes of a file in the disk's queue. A single slice would starve behind the long flushes of producers.
const MAX_QUEUED_BYTES: u64 = 16 * WRITE_BACK_BYTES;
/// The most disks. On further ones, background work does not pause.
const MAX_DISKS: usize = 256;
/// Interval at which a paused thread checks for requests. So no request has to wake it.
const CHECK_INTERVAL: Duration = Duration::from_micros(500);

static DISKS: [Disk; MAX_DISKS] = [const { Disk::unused() }; MAX_DISKS];

#[derive(Debug)]
struct Disk {
    device: OnceLock<u64>,
    requests: AtomicUsize,
}

impl Disk {
    const fn unused() -> Self {
        Self { device: OnceLock::new(), requests: AtomicUsize::new(0) }
    }

    /// `None` also after an error, which the caller's own use of the file reports.
    fn of(file: &File) -> Option<&'static Self> {
        Self::numbered(file.metadata().ok()?.dev())
    }

    fn numbered(device: u64) -> Option<&'static Self> {
        DISKS.iter().find(|disk| *disk.device.get_or_init(|| device) == device)
    }

    fn is_awaited(&self) -> bool {
        self.requests.load(Ordering::Relaxed) > 0
    }

    /// Sleeps while requests wait, until `end` at most.
    fn pause(&self, end: Instant) {
        while self.is_awaited()
            && let Some(left) = end.checked_duration_since(Instant::now())
        {
            std::thread::sleep(left.min(CHECK_INTERVAL));
        }
    }
}

/// A request that waits for a disk, until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Request(Option<&'static Disk>);

impl Request {
    /// Notes a request for the disk of `file`.
    pub fn new(file: &File) -> Self {
        Self::at(Disk::of(file))
    }

    /// Notes a request for the disk with this device number.
    pub fn for_device(device: u64) -> Self {
        Self::at(Disk::numbered(device))
    }

    fn at(disk: Option<&'static Disk>) -> Self {
        if let Some(disk) = disk {
            disk.requests.fetch_add(1, Ordering::Relaxed);
        }
        Self(disk)
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        if let Some(disk) = self.0 {
            disk.requests.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Whether a request waits for the disk of `file`.
pub fn is_awaited(file: &File) -> bool {
    Disk::of(file).is_some_and(Disk::is_awaited)
}

/// Runs `access`, which waits for the disk of `file`. A background thread then gives way to the requests for that disk.
///
/// The caller must hold no lock that a request needs.
pub fn slice<T>(file: &File, access: impl FnOnce() -> T) -> T {
    let Some(kind) = super::kind() else { return access() };
    let began = Instant::now();
    let outcome = access();
    if let Some(disk) = Disk::of(file) {
        disk.pause(Instant::now() + kind.disk_pause_after(began.elapsed()));
    }
    outcome
}

/// The end up to which a file is due for a [`write_back`], if the bytes `appended` have completed a slice.
pub fn write_back_end(appended: Range<u64>) -> Option<u64> {
    Some(appended.end - appended.end % WRITE_BACK_BYTES).filter(|end| *end > appended.start)
}

/// Has the disk write a file up to `end`, and waits while too much of it is queued. Makes nothing durable.
///
/// The caller must treat an error as a failed fsync, because the next fsync of this handle does not repeat it.
pub fn write_back(file: &File, end: u64) -> io::Result<()> {
    super::give_way();
    // A pause frees the disk only if the queue is empty.
    let awaited_end =
        if super::is_background() && is_awaited(file) { end } else { end.saturating_sub(MAX_QUEUED_BYTES) };
    slice(file, || crate::continue_write_back(file, end, awaited_end))
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;

    use super::super::{Kind, join};
    use super::*;

    const FOREVER: Duration = Duration::from_secs(1 << 20);

    #[test]
    fn a_pause_ends_with_the_last_request_and_concerns_no_other_disk() {
        let [file, same_disk] = ["/dev/null", "/dev/zero"].map(|path| File::open(path).unwrap());
        let other_disk = File::from(OwnedFd::from(io::pipe().unwrap().0));
        let pause = |file: &File| Disk::of(file).unwrap().pause(Instant::now() + FOREVER);
        let [first, second] = [Request::new(&file), Request::new(&file)];
        let paused = std::thread::spawn(move || pause(&same_disk));
        pause(&other_disk);
        drop(first);
        assert!(is_awaited(&file) && !paused.is_finished());
        drop(second);
        paused.join().unwrap();
    }

    #[test]
    fn work_pauses_for_a_request_that_never_ends_and_then_goes_on() {
        let work = std::thread::spawn(|| {
            join(Kind::Scrub);
            let file = tempfile::tempfile().unwrap();
            let _request = Request::new(&file);
            let ended = slice(&file, || {
                std::thread::sleep(CHECK_INTERVAL);
                Instant::now()
            });
            assert!(ended.elapsed() >= Kind::Scrub.disk_pause_after(CHECK_INTERVAL));
        });
        work.join().unwrap();
    }

    #[test]
    #[cfg(all(target_os = "linux", not(feature = "portable")))]
    fn a_write_back_reports_the_error_of_the_kernel() {
        write_back(&tempfile::tempfile().unwrap(), 2 * MAX_QUEUED_BYTES).unwrap();
        write_back(&File::from(OwnedFd::from(io::pipe().unwrap().0)), WRITE_BACK_BYTES).unwrap_err();
    }

    #[test]
    fn each_whole_slice_is_written_back_once() {
        const SLICE: u64 = WRITE_BACK_BYTES;
        let appends = [0..SLICE - 1, SLICE - 1..SLICE, SLICE..SLICE + 1, SLICE + 1..3 * SLICE + 1];
        assert_eq!(appends.map(write_back_end), [None, Some(SLICE), None, Some(3 * SLICE)]);
    }
}
