//! Keeps disk reads off network threads: a slice of a file is sent only once it is in the page cache.
//!
//! A probe (`preadv2` with `RWF_NOWAIT`, one byte at each end of a window) costs less than a microsecond and answers
//! for the hot case. A window that follows a hot one needs no probe at its beginning. A cold window is read by one of
//! the runtime's few blocking threads, after which the hot path goes on. Each file system has its own share of these
//! threads, so one that does not answer holds up no reads on others.

use std::cell::RefCell;
use std::collections::HashMap;
use std::future::Future;
use std::io::{self, IoSliceMut};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use rustix::io::Errno;
use tokio::sync::Semaphore;
use weir_storage::data_file::DataFile;

use super::response::FileSlice;

/// The bytes covered by one probe, or by one read from disk if they are cold. Consumers fetch this much from a
/// partition by default.
const WINDOW_BYTES: u32 = 1024 * 1024;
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

/// Set when the file system does not support probes (tmpfs, some overlays): its files count as hot.
static PROBES_UNSUPPORTED: AtomicBool = AtomicBool::new(false);

/// A read that is running or waits for its turn.
type Reading = Pin<Box<dyn Future<Output = io::Result<()>>>>;

/// The part of a connection's first file slice that is known to be in the page cache.
#[derive(Default)]
pub(super) struct Warmth {
    hot: Option<(usize, u64)>,
    reading: Option<Reading>,
    cold_until: u64,
}

impl Warmth {
    /// Number of bytes at the front of `slice` that can be sent without waiting for a disk. If there are none, they are
    /// read on a blocking thread first.
    pub(super) fn poll_hot(&mut self, context: &mut Context<'_>, slice: &FileSlice) -> Poll<io::Result<u32>> {
        let file = Arc::as_ptr(&slice.file) as usize;
        if self.reading.is_some() {
            ready!(self.poll_warm(context, slice))?;
        }
        if let Some((known, until)) = self.hot
            && known == file
            && until > slice.position
            && until - slice.position <= u64::from(WINDOW_BYTES)
        {
            return Poll::Ready(Ok(slice.length.min((until - slice.position) as u32)));
        }
        let follows = self.hot == Some((file, slice.position));
        let window = slice.length.min(WINDOW_BYTES);
        let end = slice.position + u64::from(window);
        let begins_hot = follows || window == 1 || is_hot(&slice.file, slice.position)?;
        if begins_hot && is_hot(&slice.file, end - 1)? {
            self.hot = Some((file, end));
            return Poll::Ready(Ok(window));
        }
        ready!(self.poll_warm(context, slice))?;
        self.poll_hot(context, slice)
    }

    /// Reads the front of `slice`, which is known to be cold, on a blocking thread.
    pub(super) fn poll_warm(&mut self, context: &mut Context<'_>, slice: &FileSlice) -> Poll<io::Result<()>> {
        let reading = self.reading.get_or_insert_with(|| {
            let (file, position) = (Arc::clone(&slice.file), slice.position);
            self.cold_until = position + u64::from(slice.length.min(WINDOW_BYTES));
            let until = self.cold_until;
            Box::pin(read_elsewhere(file, position, until))
        });
        let read = ready!(reading.as_mut().poll(context));
        self.reading = None;
        read?;
        self.hot = Some((Arc::as_ptr(&slice.file) as usize, self.cold_until));
        Poll::Ready(Ok(()))
    }
}

impl std::fmt::Debug for Warmth {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Warmth").field("hot", &self.hot).field("is_reading", &self.reading.is_some()).finish()
    }
}

/// Reads a range into the page cache on a blocking thread, once the file's file system has a free place.
async fn read_elsewhere(file: Arc<DataFile>, position: u64, until: u64) -> io::Result<()> {
    let place = places(&file)?.acquire_owned().await.map_err(io::Error::other)?;
    let read = move || {
        let _request = file.disk_request();
        let read = warm(&file, position, until);
        drop(place);
        read
    };
    tokio::task::spawn_blocking(read).await.map_err(io::Error::other)?
}

fn places(file: &DataFile) -> io::Result<Arc<Semaphore>> {
    let device = file.device()?;
    let new = || Arc::new(Semaphore::new(READS_PER_FILE_SYSTEM));
    Ok(PLACES.with_borrow_mut(|places| Arc::clone(places.entry(device).or_insert_with(new))))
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
    let place = places(&slice.file)?.acquire_owned().await.map_err(io::Error::other)?;
    let read = move || {
        let _place = place;
        let _request = slice.file.disk_request();
        slice.file.read_exact_at(&mut bytes, slice.position).map(|()| bytes.into())
    };
    tokio::task::spawn_blocking(read).await.map_err(io::Error::other)?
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

/// Whether the byte at `position` is in the page cache, or needs no disk.
fn is_hot(file: &DataFile, position: u64) -> io::Result<bool> {
    if PROBES_UNSUPPORTED.load(Ordering::Relaxed) {
        return Ok(true);
    }
    let mut byte = [0];
    match file.read_cached_at(&mut [IoSliceMut::new(&mut byte)], position) {
        Ok(_) => Ok(true),
        Err(Errno::AGAIN) => Ok(false),
        Err(Errno::INTR) => Ok(true),
        Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => {
            PROBES_UNSUPPORTED.store(true, Ordering::Relaxed);
            Ok(true)
        }
        Err(error) => Err(error.into()),
    }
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

    #[tokio::test]
    async fn a_file_system_that_does_not_answer_holds_up_no_other() {
        let stuck = Arc::new(DataFile::from(tempfile::tempfile().unwrap()));
        let sound = File::from(rustix::fs::memfd_create("sound", rustix::fs::MemfdFlags::CLOEXEC).unwrap());
        // All places for reads on that file system are taken for good.
        let hanging = places(&stuck).unwrap().acquire_many_owned(READS_PER_FILE_SYSTEM as u32).await.unwrap();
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
