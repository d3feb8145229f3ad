//! The bare loops that belong to a load. There are none for TLS.

use std::io;

use super::super::cluster::{FETCH_BYTES, floor_of};
use super::{Bench, Run};
use crate::load::shapes::{Name, Setup};
use crate::loops::{self, Loop};
use crate::memory;
use crate::report::{Measured, Sheet};

/// Bytes that the send-file loop sends: fewer would take too few ticks of CPU time.
const SENT_BYTES: u64 = 4_000_000_000;

/// Adds the loops' figures for a load whose batches had `stored_bytes`.
pub(super) fn add(bench: &Bench<'_>, run: &Run, stored_bytes: u64, sheet: &mut Sheet) -> io::Result<()> {
    let (traffic, total_bytes) = (&run.traffic, run.traffic.all_bytes());
    let per_gb = |this| {
        memory::make_ready(total_bytes);
        loops::run(this, bench.work_dir).map(|run| run.cpu_seconds * 1e9 / run.bytes as f64)
    };
    // A broker's figures count the bytes of values, but it moves those of batches.
    let stored_share = stored_bytes as f64 / total_bytes as f64;
    let receive = || Ok::<_, io::Error>(per_gb(Loop::Receive { frame_bytes: 64 << 10, total_bytes })? * stored_share);
    let sent_bytes = if bench.options.quick { total_bytes } else { SENT_BYTES };
    let send =
        || per_gb(Loop::SendFile { piece_bytes: FETCH_BYTES, total_bytes: sent_bytes }).map(|it| it * stored_share);
    let mut add = |figure, sample| sheet.add(&run.key(figure), Measured::Loop, sample);
    match (run.setup, run.shape.name, traffic.per_second) {
        (Setup::Plain, Name::Large, _) => add("cpu", receive()?),
        // In the tests' build, the library decompresses too slowly to be a minimum.
        (Setup::Plain, Name::Lz4, _) if crate::is_release()? => add("cpu", per_gb(Loop::Decompress { total_bytes })?),
        (Setup::Plain, Name::OneByOne, Some(records_per_second)) => {
            let (record_bytes, seconds) = (traffic.values.size(), traffic.records.div_ceil(records_per_second));
            let run = loops::run(Loop::Poll { record_bytes, records_per_second, seconds }, bench.work_dir)?;
            add("cpu", run.cpu_seconds * 100.0 / run.seconds);
        }
        (Setup::Replicated, Name::Large, _) => add("cpu", floor_of(receive()?, send()?)),
        _ => {}
    }
    if run.setup == Setup::Plain && run.shape.consumed.is_some() {
        add("consume.cpu", send()?);
    }
    Ok(())
}
