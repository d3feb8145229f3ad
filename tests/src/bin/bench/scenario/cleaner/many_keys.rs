//! Compaction of a log with more keys than fit into the cleaner's memory: the memory that it takes, and how much of the
//! log it reads.

use std::io;
use std::time::Instant;

use weir_protocol::compression::Codec;
use weir_tests::usage;

use super::dirty_log::{DirtyLog, Shape};
use super::{LOOK_OFTEN, NO_UNDO};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

/// Small, so that a hundred million keys and their replacements take 5 GB.
const VALUE_BYTES: usize = 16;
/// Metrics: bytes of logs that the cleaner has read, and bytes of all logs.
const READ_BYTES: &str = "weir_log_cleaner_read_bytes_total";
const LOG_BYTES: &str = "weir_log_size_bytes";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let subject = Subject::start(measured, bench.work_dir, &[LOOK_OFTEN, NO_UNDO])?;
    let shape = Shape { codec: Codec::None, value_bytes: VALUE_BYTES, keys: bench.options.keys() };
    let log = DirtyLog::write(&subject, "many-keys", shape)?;
    // Read before the restart, because a starting broker answers before it has opened its logs.
    let log_bytes = subject.metric(LOG_BYTES)?;
    // A stop flushes the log, and may take only seconds.
    rustix::fs::sync();
    // Started again, the broker holds no memory of the writes, and its peak is that of the cleaner.
    let mut subject = subject.stop()?.1.start()?;
    let resident_bytes = subject.resident_bytes()?;
    let started = Instant::now();
    log.release(&subject)?;
    log.wait_until_clean(&subject)?;
    let seconds = started.elapsed().as_secs_f64();
    let peak_bytes = usage::peak_resident_bytes(subject.pid())?;
    sheet.add("keys.memory", measured, (peak_bytes - resident_bytes) / f64::from(1 << 20));
    sheet.add("keys.read", measured, subject.metric(READ_BYTES)? / log_bytes);
    sheet.add("keys.seconds", measured, seconds);
    sheet.note(format!("Compaction with many keys is that of {} keys in {:.1} GB.", shape.keys, log_bytes / 1e9));
    subject.discard()
}
