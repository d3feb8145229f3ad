//! Keeps disk reads off network threads: a slice of a file is sent only once it is in the page cache.
//!
//! `sendfile` has no way to refuse a wait for the disk, so each window of a slice is probed first: one byte at each end
//! (`preadv2` with `RWF_NOWAIT`), and every page of a large window (`mincore`), because the kernel evicts pages and
//! completes reads in any order. A cold window is read by one of the runtime's few blocking threads, after which the hot
//! path goes on. Each file system has its own share of these threads, so one that does not answer holds up no reads on
//! others.

use std::cell::RefCell;
use std::collections::HashMap;
use std::io::{self, IoSliceMut};
use std::ops::Range;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use rustix::io::Errno;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use weir_os::budget::disk;
use weir_storage::data_file::DataFile;

use super::response::FileSlice;

/// The bytes covered by one probe, or by one read from disk if they are cold. Consumers fetch this much from a
/// partition by default.
const WINDOW_BYTES: u32 = 1024 * 1024;
/// A window up to this size is probed only at its ends. Readers at the end of a log send many of these, just written,
/// and the map for `mincore` takes a lock of the whole process.
const SMALL_WINDOW_BYTES: u64 = 128 * 1024;
/// The most cold reads that a network thread runs on one file system at a time. A read that hangs keeps its place until
/// it ends, whether or not its connection still exists.
const READS_PER_FILE_SYSTEM: usize = 2;
/// The most blocking threads of a network thread, enough for more file systems than log directories lie on. They are
/// started on demand, and end when they have been idle for a while.
pub(super) const BLOCKING_THREADS: usize = 64;

thread_local! {
    /// The semaphores for reads on each file system, by its device number.
    static PLACES: RefCell<HashMap<u64, Arc<Semaphore>>> = RefCell::default();
}

/// A range of a file.
#[derive(Debug)]
struct Window {
    /// The file's address, so that a connection keeps no file open.
    file: usize,
    range: Range<u64>,
}

impl Window {
    fn at_front_of(slice: &FileSlice) -> Self {
        let end = slice.position + u64::from(slice.length.min(WINDOW_BYTES));
        Self { file: Arc::as_ptr(&slice.file) as usize, range: slice.position..end }
    }

    /// Number of bytes at the front of `slice` that it holds, if there are any.
    fn bytes_of(&self, slice: &FileSlice) -> Option<u32> {
        let has_front = self.file == Arc::as_ptr(&slice.file) as usize && self.range.contains(&slice.position);
        has_front.then(|| slice.length.min((self.range.end - slice.position) as u32))
    }
}

/// The part of a connection's first file slice that is known to be in the page cache.
#[derive(Debug, Default)]
pub(super) struct Warmth {
    hot: Option<Window>,
    /// A read that is running or waits for its turn. It is a task, because the connection may find the bytes cached
    /// meanwhile and never ask again: a future that nobody polls would keep its place.
    reading: Option<(Window, JoinSet<io::Result<()>>)>,
}

impl Warmth {
    /// Number of bytes at the front of `slice` that can be sent without waiting for a disk. If there are none, they are
    /// read on a blocking thread first.
    pub(super) fn poll_hot(&mut self, context: &mut Context<'_>, slice: &FileSlice) -> Poll<io::Result<u32>> {
        loop {
            if let Some(bytes) = self.hot.as_ref().and_then(|hot| hot.bytes_of(slice)) {
                return Poll::Ready(Ok(bytes));
            }
            let window = Window::at_front_of(slice);
            if !self.is_reading(slice) && is_hot(&slice.file, window.range.clone())? {
                self.hot = Some(window);
            } else {
                ready!(self.poll_warm(context, slice))?;
            }
        }
    }

    /// Reads the front of `slice`, which is known to be cold, on a blocking thread.
    pub(super) fn poll_warm(&mut self, context: &mut Context<'_>, slice: &FileSlice) -> Poll<io::Result<()>> {
        if !self.is_reading(slice) {
            self.reading = None;
        }
        let (_, task) = self.reading.get_or_insert_with(|| {
            let (window, file, mut task) = (Window::at_front_of(slice), Arc::clone(&slice.file), JoinSet::new());
            let Range { start, end } = window.range;
            task.spawn(async move { read_elsewhere(file.device()?, move || warm(&file, start, end)).await? });
            (window, task)
        });
        let read = ready!(task.poll_join_next(context));
        self.hot = self.reading.take().map(|(window, _)| window);
        Poll::Ready(read.map_or(Ok(()), |read| read?))
    }

    fn is_reading(&self, slice: &FileSlice) -> bool {
        self.reading.as_ref().is_some_and(|(window, _)| window.bytes_of(slice).is_some())
    }
}

/// Runs `read` on a blocking thread, once the file system with this device number has a free place.
pub(crate) async fn read_elsewhere<T: Send + 'static>(
    device: u64,
    read: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let place = places(device).acquire_owned().await.map_err(io::Error::other)?;
    let read = move || {
        let _held = (place, disk::Request::for_device(device));
        read()
    };
    Ok(tokio::task::spawn_blocking(read).await?)
}

fn places(device: u64) -> Arc<Semaphore> {
    let new = || Arc::new(Semaphore::new(READS_PER_FILE_SYSTEM));
    PLACES.with_borrow_mut(|places| Arc::clone(places.entry(device).or_insert_with(new)))
}

/// Brings a range into the page cache by reading it.
fn warm(file: &DataFile, mut position: u64, until: u64) -> io::Result<()> {
    let mut buffer = vec![0; 64 * 1024];
    while position < until {
        let most = (until - position).min(buffer.len() as u64) as usize;
        match file.load_at(&mut buffer[..most], position) {
            // The file was truncated meanwhile; the sender detects that.
            Ok(0) => break,
            Ok(read) => position += read as u64,
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Reads a whole slice into memory: at once if it is in the page cache, and otherwise on a blocking thread.
pub(crate) async fn read_slice(slice: FileSlice) -> io::Result<Bytes> {
    let mut bytes = vec![0; slice.length as usize];
    if read_hot(&slice, &mut bytes) == Ok(bytes.len()) {
        return Ok(bytes.into());
    }
    let device = slice.file.device()?;
    read_elsewhere(device, move || slice.file.read_exact_at(&mut bytes, slice.position).map(|()| bytes.into())).await?
}

/// Reads the front of a slice if it is in the page cache (`EAGAIN` if not).
pub(super) fn read_hot(slice: &FileSlice, buffer: &mut [u8]) -> Result<usize, Errno> {
    let most = buffer.len().min(slice.length as usize);
    let buffers = &mut [IoSliceMut::new(&mut buffer[..most])];
    match slice.file.read_cached_at(buffers, slice.position) {
        Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => slice.file.read_at(buffers, slice.position),
        read => read,
    }
}

/// Whether a window is in the page cache. It counts as hot where the system does not tell (tmpfs, ZFS, some overlays).
fn is_hot(file: &DataFile, window: Range<u64>) -> io::Result<bool> {
    for position in [window.start, window.end - 1] {
        match file.read_cached_at(&mut [IoSliceMut::new(&mut [0])], position) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(Errno::AGAIN) => return Ok(false),
            Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => return Ok(true),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(window.end - window.start <= SMALL_WINDOW_BYTES || file.is_cached(window).unwrap_or(true))
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::future::poll_fn;

    use super::*;

    #[test]
    fn a_cold_slice_is_read_elsewhere_and_then_hot() {
        let mut file = tempfile::tempfile().unwrap();
        io::Write::write_all(&mut file, &vec![7; 3 << 20]).unwrap();
        file.sync_all().unwrap();
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();
        let slice = FileSlice { file: Arc::new(file.into()), position: 100, length: 2 << 20 };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let hot = runtime.block_on(async {
            let mut warmth = Warmth::default();
            poll_fn(|context| warmth.poll_hot(context, &slice)).await.unwrap()
        });
        assert_eq!(hot, WINDOW_BYTES);
    }

    /// A file of two windows. A quarter of the first is sparse, so it is not cached. `None` where there are no probes.
    fn file_with_a_cold_middle() -> Option<Arc<DataFile>> {
        let file = DataFile::from(tempfile::tempfile().unwrap());
        let quarter = WINDOW_BYTES as usize / 4;
        file.write_all_at(&vec![7; quarter], 0).unwrap();
        file.write_all_at(&vec![7; 6 * quarter], 2 * quarter as u64).unwrap();
        let has_probes = file.read_cached_at(&mut [IoSliceMut::new(&mut [0])], 0).is_ok();
        has_probes.then(|| Arc::new(file))
    }

    #[tokio::test]
    async fn a_window_with_hot_ends_and_a_cold_middle_is_read_elsewhere() {
        let Some(file) = file_with_a_cold_middle() else { return };
        let slice = |position| FileSlice { file: Arc::clone(&file), position, length: WINDOW_BYTES };
        let no_reads = places(file.device().unwrap()).acquire_many_owned(READS_PER_FILE_SYSTEM as u32).await.unwrap();
        let mut warmth = Warmth::default();
        let mut context = Context::from_waker(std::task::Waker::noop());
        // What is known about these bytes says nothing about those before them.
        let later = FileSlice { length: 1, ..slice(u64::from(WINDOW_BYTES) - 1) };
        assert!(warmth.poll_hot(&mut context, &later).is_ready());
        assert!(warmth.poll_hot(&mut context, &slice(1)).is_pending());
        drop(no_reads);
        assert_eq!(poll_fn(|context| warmth.poll_hot(context, &slice(1))).await.unwrap(), WINDOW_BYTES);
    }

    #[tokio::test]
    async fn a_read_that_its_connection_no_longer_asks_for_gives_up_its_place() {
        let slice = FileSlice { file: Arc::new(tempfile::tempfile().unwrap().into()), position: 0, length: 1 };
        let all_places = || places(slice.file.device().unwrap()).acquire_many_owned(READS_PER_FILE_SYSTEM as u32);
        let other_reads = all_places().await.unwrap();
        let mut warmth = Warmth::default();
        assert!(warmth.poll_warm(&mut Context::from_waker(std::task::Waker::noop()), &slice).is_pending());
        tokio::task::yield_now().await;
        drop(other_reads);
        let free = tokio::time::timeout(weir_wait::PATIENCE, all_places()).await;
        assert!(free.is_ok());
    }

    #[tokio::test]
    async fn a_file_system_that_does_not_answer_holds_up_no_other() {
        let stuck = Arc::new(DataFile::from(tempfile::tempfile().unwrap()));
        let sound = File::from(rustix::fs::memfd_create("sound", rustix::fs::MemfdFlags::CLOEXEC).unwrap());
        // All places for reads on that file system are taken for good.
        let hanging = places(stuck.device().unwrap()).acquire_many_owned(READS_PER_FILE_SYSTEM as u32).await.unwrap();
        let slice = |file| FileSlice { file, position: 0, length: 1 };
        let (waiting, mut free) = (slice(Arc::clone(&stuck)), Warmth::default());
        let mut held_up = Warmth::default();
        let mut context = Context::from_waker(std::task::Waker::noop());
        assert!(held_up.poll_warm(&mut context, &waiting).is_pending());
        let sound = slice(Arc::new(sound.into()));
        poll_fn(|context| free.poll_warm(context, &sound)).await.unwrap();
        assert!(held_up.poll_warm(&mut context, &waiting).is_pending());
        drop(hanging);
        poll_fn(|context| held_up.poll_warm(context, &waiting)).await.unwrap();
    }

    #[test]
    fn a_window_is_probed_once_however_it_is_sent() {
        let file = tempfile::tempfile().unwrap();
        file.set_len(4 << 20).unwrap();
        let file = Arc::new(DataFile::from(file));
        warm(&file, 0, 4 << 20).unwrap();
        let mut warmth = Warmth::default();
        let mut context = Context::from_waker(std::task::Waker::noop());
        let mut hot = |position, length| {
            let slice = FileSlice { file: Arc::clone(&file), position, length };
            match warmth.poll_hot(&mut context, &slice) {
                Poll::Ready(hot) => hot.unwrap(),
                Poll::Pending => panic!("written bytes are hot"),
            }
        };
        assert_eq!(hot(0, 2 << 20), WINDOW_BYTES);
        assert_eq!(hot(1000, (2 << 20) - 1000), WINDOW_BYTES - 1000, "the window that was probed");
        assert_eq!(hot(u64::from(WINDOW_BYTES), 5), 5);
        assert_eq!(hot(u64::from(WINDOW_BYTES) + 5, 3 << 20), WINDOW_BYTES);
    }
}
