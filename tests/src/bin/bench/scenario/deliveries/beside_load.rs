//! The latency of acknowledgements, alone and beside a table that catches up.

use std::io;

use weir_schema::Format;

use super::backlog::Backlog;
use super::table::Table;
use crate::load::PARTITIONS;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::beside::Live;
use crate::subject::Subject;

const INTERVAL_S: u64 = 60;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    let mut backlog = Backlog::new(&subject, Format::Avro, PARTITIONS)?;
    backlog.fill_to(bench.options.throughput_bytes())?;
    let (bootstrap, data_dir) = (subject.bootstrap(), subject.data_dir());
    let live = Live::new(bench, &mut subject, &[])?;
    for _ in 0..bench.options.repeat() {
        sheet.add("table.none.p99", measured, live.p99_alone()?);
        let beside = live.p99_beside(|is_over| {
            let mut table = Table::create(&bootstrap, &data_dir, INTERVAL_S)?;
            table.wait_until(|totals| totals.rows == backlog.records() || is_over())?;
            table.purge()
        });
        sheet.add("table.beside.p99", measured, beside?);
    }
    subject.discard()
}
