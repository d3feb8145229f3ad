//! Makes sure that a measurement finds memory that the machine already has.
//!
//! A virtual machine returns unused pages to its host some seconds after they were freed, and the next process that
//! touches them waits for the host to find others. That takes 2–3 CPU-seconds per gigabyte, several times the cost that
//! is measured here, and is charged to whichever process comes first. So the memory for a broker or a loop is touched
//! just before its measurement.

use std::hint::black_box;
use std::io::{self, Write};

/// Memory to touch beyond the size of the data, in percent: socket buffers, indexes, the client's own queues.
const HEADROOM_PERCENT: u64 = 25;
/// Memory to touch even where almost no data is written.
const AT_LEAST_BYTES: u64 = 64 << 20;
/// The most bytes of a file that fills the page cache. The kernel would write a larger one to the disk.
const MAX_FILE_BYTES: u64 = 2 << 30;
/// Size of its writes, like that of a batch.
const WRITE_BYTES: usize = 64 << 10;

/// Touches as much memory as `bytes` of data will need, and frees it again.
pub(crate) fn make_ready(bytes: u64) {
    let bytes = (bytes + bytes * HEADROOM_PERCENT / 100).max(AT_LEAST_BYTES);
    // The page cache takes larger pieces of memory than a process, and often others.
    if bytes > MAX_FILE_BYTES || fill_page_cache(bytes).is_err() {
        drop(black_box(vec![1_u8; bytes as usize]));
    }
}

fn fill_page_cache(bytes: u64) -> io::Result<()> {
    let (mut file, piece) = (tempfile::tempfile()?, vec![1; WRITE_BYTES]);
    (0..bytes).step_by(WRITE_BYTES).try_for_each(|_| file.write_all(&piece))
}
