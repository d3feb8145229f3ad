//! Makes sure that a measurement finds memory that the machine already has.
//!
//! A virtual machine returns unused pages to its host two seconds after they were freed, and the next process that
//! touches them waits for the host to find others. That takes 2–3 CPU-seconds per gigabyte, several times the cost that
//! is measured here, and is charged to whichever process comes first. So the memory for a broker or a loop is touched
//! before its measurement, and freed only as fast as it is used. Otherwise a slow load would pay more than a quick one.

use std::fs::{self, File};
use std::hint::black_box;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Memory to touch beyond the size of the data, in percent: socket buffers, indexes, the client's own queues.
const HEADROOM_PERCENT: u64 = 25;
/// Memory that is touched and freed at once, even where almost no data is written.
const AT_LEAST_BYTES: u64 = 64 << 20;
/// The most bytes of a file that fills the page cache, and its longest life. Beyond either, the kernel writes it to the disk.
const MAX_FILE_BYTES: u64 = 2 << 30;
const MAX_FILE_AGE: Duration = Duration::from_secs(25);
/// Size of its writes, like that of a batch.
const WRITE_BYTES: usize = 64 << 10;
/// Interval at which it is shortened.
const RELEASE_INTERVAL: Duration = Duration::from_millis(20);

/// The number of the latest measurement. The file of an earlier one is dropped.
static MEASUREMENT: AtomicU64 = AtomicU64::new(0);

/// Touches as much memory as `bytes` of data will need.
pub(crate) fn make_ready(bytes: u64) {
    let measurement = MEASUREMENT.fetch_add(1, Ordering::Relaxed) + 1;
    let bytes = (bytes + bytes * HEADROOM_PERCENT / 100).max(AT_LEAST_BYTES);
    // The page cache takes larger pieces of memory than a process, and often others.
    if bytes <= MAX_FILE_BYTES
        && let Ok(file) = fill_page_cache(bytes)
    {
        thread::spawn(move || release(&file, bytes - AT_LEAST_BYTES, measurement));
    } else {
        drop(black_box(vec![1_u8; bytes as usize]));
    }
}

fn fill_page_cache(bytes: u64) -> io::Result<File> {
    let (mut file, piece) = (tempfile::tempfile()?, vec![1; WRITE_BYTES]);
    (0..bytes).step_by(WRITE_BYTES).try_for_each(|_| file.write_all(&piece))?;
    Ok(file)
}

/// Cuts the file to `length`, and then by as much memory as others take.
fn release(file: &File, mut length: u64, measurement: u64) -> io::Result<()> {
    let (began, mut others) = (Instant::now(), u64::MAX);
    while length > 0 && began.elapsed() < MAX_FILE_AGE && MEASUREMENT.load(Ordering::Relaxed) == measurement {
        file.set_len(length)?;
        thread::sleep(RELEASE_INTERVAL);
        let before = std::mem::replace(&mut others, used_bytes()?.saturating_sub(length));
        length = length.saturating_sub(others.saturating_sub(before));
    }
    Ok(())
}

/// The machine's page cache, and the memory of its processes.
fn used_bytes() -> io::Result<u64> {
    let table = fs::read_to_string("/proc/meminfo")?;
    let rows = table.lines().filter(|row| row.starts_with("Cached:") || row.starts_with("AnonPages:"));
    Ok(rows.filter_map(|row| row.split_whitespace().nth(1)?.parse::<u64>().ok()).sum::<u64>() << 10)
}
