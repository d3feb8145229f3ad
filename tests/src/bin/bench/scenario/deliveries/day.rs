//! A table of a topic with 100 partitions, in which a second stands for the default interval of a minute. Then another
//! table catches up with the same records, and merges meanwhile.

use std::io;

use weir_schema::Format;
use weir_tests::usage;

use super::MIB;
use super::backlog::Backlog;
use super::table::Table;
use crate::pace::Pace;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const PARTITIONS: u32 = 100;
const INTERVAL_S: u64 = 1;
const STEPS_PER_INTERVAL: u64 = 10;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    let mut backlog = Backlog::new(&subject, Format::Avro, PARTITIONS)?;
    let mut table = Table::create(&subject.bootstrap(), &subject.data_dir(), INTERVAL_S)?;
    let (intervals, before) = (bench.options.table_intervals(), subject.cpu_seconds()?);
    let (steps, mut pace) = (intervals * STEPS_PER_INTERVAL, Pace::new(STEPS_PER_INTERVAL));
    let (mut commits, mut rows) = (0, 0);
    for step in 1..=steps {
        pace.wait();
        backlog.fill_to(bench.options.throughput_bytes() * step / steps)?;
        let now = table.look()?.rows;
        (commits, rows) = (commits + u32::from(now > rows), now);
    }
    let files = table.wait_until(|totals| totals.rows == backlog.records())?.files;
    sheet.add("table.day.commits", measured, commits.into());
    sheet.add("table.day.files", measured, files as f64);
    sheet.add("table.day.files.max", measured, table.max_files as f64);
    sheet.add("table.day.rate", measured, backlog.bytes as f64 / 1e6 / (subject.cpu_seconds()? - before));
    sheet.add("table.day.memory", measured, usage::peak_resident_bytes(subject.pid())? / MIB);
    table.purge()?;

    // A new process has a peak of its own.
    let mut subject = subject.stop()?.1.start()?;
    let mut table = Table::create(&subject.bootstrap(), &subject.data_dir(), INTERVAL_S)?;
    table.wait_until(|totals| totals.rows == backlog.records())?;
    sheet.add("table.behind.memory", measured, usage::peak_resident_bytes(subject.pid())? / MIB);
    sheet.add("table.behind.rate", measured, backlog.bytes as f64 / 1e6 / subject.cpu_seconds()?);
    subject.discard()
}
