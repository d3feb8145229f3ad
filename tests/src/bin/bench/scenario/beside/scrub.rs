//! Latency beside a scrub that reads the disk again and again, as fast as it can.

use std::io;

use super::{LARGE, Live, fill};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const RATE: &str = "scrub.disk.bytes.per.second";
const READ_BYTES: &str = "weir_scrub_disk_read_bytes_total";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &["scrub.interval.ms=1", &format!("{RATE}=0")])?;
    subject.create_topic(LARGE, 1, &[])?;
    fill(bench, subject.bootstrap())?;
    let live = Live::new(bench, &mut subject, &[])?;
    for _ in 0..bench.options.repeat() {
        sheet.add("scrub.none.p99", measured, live.p99_alone()?);
        let before = subject.metric(READ_BYTES)?;
        subject.wire()?.set_cluster_config(RATE, &i64::MAX.to_string())?;
        sheet.add("scrub.beside.p99", measured, live.p99()?);
        subject.wire()?.set_cluster_config(RATE, "0")?;
        if subject.metric(READ_BYTES)? <= before {
            return Err(io::Error::other("the scrub has read nothing"));
        }
    }
    subject.discard()
}
