//! The memory of an idle connection: resident memory before and after opening many, each of which asks for ApiVersions
//! once.

use std::io;
use std::thread;
use std::time::Duration;

use weir_tests::handles;
use weir_tests::wire::Wire;

use super::Bench;
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

/// How long the broker rests before its memory is read.
const SETTLE: Duration = Duration::from_secs(2);
/// Open files that this process needs besides connections.
const OTHER_HANDLES: u64 = 100;

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let connections = bench.options.connections();
    let needed = u64::from(connections) + OTHER_HANDLES;
    if handles::raise_limit()? < needed {
        return Err(io::Error::other(format!("{connections} connections need {needed} file handles (ulimit -Hn)")));
    }
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    open(&subject.bootstrap(), 10)?;
    thread::sleep(SETTLE);
    let before = subject.resident_bytes()?;
    let opened = open(&subject.bootstrap(), connections)?;
    thread::sleep(SETTLE);
    let grown = subject.resident_bytes()? - before;
    // The connections had to stay open until the memory was read.
    drop(opened);
    sheet.add("connection.memory", measured, grown / f64::from(connections) / 1024.0);
    sheet.note(format!("Memory of an idle connection is that of {connections}."));
    subject.discard()
}

pub(super) fn open(bootstrap: &str, count: u32) -> io::Result<Vec<Wire>> {
    let connect = |_| {
        let mut wire = Wire::connect(bootstrap)?;
        wire.api_versions()?;
        Ok(wire)
    };
    (0..count).map(connect).collect()
}
