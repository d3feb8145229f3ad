//! The latency of acknowledgements, alone and beside a table that catches up.

use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, thread};

use weir_schema::Format;

use super::backlog::Backlog;
use super::table::Table;
use crate::load::PARTITIONS;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::cleaner::beside_load::p99;
use crate::subject::Subject;

/// The longest measurement of latency. Each round has two.
const MAX_SECONDS: u64 = 3;
const INTERVAL_S: u64 = 60;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    let mut backlog = Backlog::new(&subject, Format::Avro, PARTITIONS)?;
    backlog.fill_to(bench.options.throughput_bytes())?;
    rustix::fs::sync();
    let (bootstrap, data_dir) = (subject.bootstrap(), subject.data_dir());
    let seconds = bench.options.seconds().min(MAX_SECONDS);
    for round in 0..bench.options.repeat() {
        sheet.add("table.none.p99", measured, p99(&mut subject, format!("alone-{round}"), seconds)?);
        let is_over = AtomicBool::new(false);
        // A table that reaches the end too soon is begun again.
        let catch_up = || {
            while !is_over.load(Ordering::Relaxed) {
                let mut table = Table::create(&bootstrap, &data_dir, INTERVAL_S)?;
                table.wait_until(|totals| totals.rows == backlog.records() || is_over.load(Ordering::Relaxed))?;
                table.purge()?;
            }
            io::Result::Ok(())
        };
        let beside = thread::scope(|scope| {
            let tables = scope.spawn(catch_up);
            let figure = p99(&mut subject, format!("beside-{round}"), seconds);
            is_over.store(true, Ordering::Relaxed);
            tables.join().expect("the catch-up does not panic").and(figure)
        });
        sheet.add("table.beside.p99", measured, beside?);
    }
    subject.discard()
}
