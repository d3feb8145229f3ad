//! Latency of acknowledgements beside a running cleaner and without one, in turn.

use std::io;
use std::time::Instant;

use weir_protocol::compression::Codec;

use super::dirty_log::{DirtyLog, Shape};
use super::{LOOK_OFTEN, NO_UNDO};
use crate::load::VALUE_BYTES;
use crate::pace::WARM_UP_SECONDS;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::beside::Live;
use crate::subject::Subject;

/// The logs that keep the cleaner at work: zstd makes them small on the disk and long to clean.
const SHAPE: Shape = Shape { codec: Codec::Zstd, value_bytes: VALUE_BYTES, keys: 150_000 };
/// Logs are written for this multiple of the time that they have to last.
const AMPLE: f64 = 1.5;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[LOOK_OFTEN, NO_UNDO])?;
    let live = Live::new(bench, &mut subject, &[])?;
    let needed = (live.seconds + WARM_UP_SECONDS) as f64 * AMPLE / seconds_of_a_pass(&subject)?;
    for round in 0..bench.options.repeat() {
        let write = |index: u32| DirtyLog::write(&subject, &format!("dirty-{round}-{index}"), SHAPE);
        let logs = (0..needed.ceil() as u32).map(write).collect::<io::Result<Vec<DirtyLog>>>()?;
        sheet.add("beside.none.p99", measured, live.p99_alone()?);
        logs.iter().try_for_each(|log| log.release(&subject))?;
        sheet.add("beside.cleaner.p99", measured, live.p99()?);
        let clean = logs.iter().map(|log| log.is_clean(&subject)).collect::<io::Result<Vec<bool>>>()?;
        if clean.iter().all(|clean| *clean) {
            return Err(io::Error::other("the cleaner was done before the measurement"));
        }
        logs.iter().try_for_each(|log| log.wait_until_clean(&subject))?;
    }
    subject.discard()
}

fn seconds_of_a_pass(subject: &Subject) -> io::Result<f64> {
    let log = DirtyLog::write(subject, "trial", SHAPE)?;
    let started = Instant::now();
    log.release(subject)?;
    log.wait_until_clean(subject)?;
    Ok(started.elapsed().as_secs_f64())
}
