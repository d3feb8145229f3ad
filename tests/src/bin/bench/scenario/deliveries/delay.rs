//! The longest time from the acknowledgement of a record to its row, in a steady stream.

use std::io;
use std::time::{Duration, Instant};

use super::backlog::produce_one;
use super::table::Table;
use super::{PATIENCE, TOPIC};
use crate::pace::Pace;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::web::orders;
use crate::subject::Subject;

const INTERVALS_S: [u64; 2] = [1, 5];
/// The table is looked at as often.
const RECORDS_PER_SECOND: u64 = 100;
const VALUE_BYTES: usize = 512;
/// The longest stream for each interval.
const MAX_SECONDS: u64 = 10;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let records = bench.options.seconds().min(MAX_SECONDS) * RECORDS_PER_SECOND;
    let values = orders::json_of_size(VALUE_BYTES, records as usize);
    for interval_s in INTERVALS_S {
        let subject = Subject::start(measured, bench.work_dir, &[])?;
        let longest = longest_delay(&subject, interval_s, &values)?;
        sheet.add(&format!("table.delay.{interval_s}s"), measured, longest.as_secs_f64());
        subject.discard()?;
    }
    Ok(())
}

fn longest_delay(subject: &Subject, interval_s: u64, values: &[String]) -> io::Result<Duration> {
    // With one partition, the number of rows tells which records they are.
    subject.create_topic(TOPIC, 1, &[])?;
    let mut table = Table::create(&subject.bootstrap(), &subject.data_dir(), interval_s)?;
    let (mut wire, mut pace) = (subject.wire()?, Pace::new(RECORDS_PER_SECOND));
    let (mut acknowledged, mut rows, mut longest) = (Vec::new(), 0, Duration::ZERO);
    while rows < values.len() {
        pace.wait();
        if let Some(value) = values.get(acknowledged.len()) {
            produce_one(&mut wire, 0, value)?;
            acknowledged.push(Instant::now());
        }
        let oldest_missing = acknowledged[rows];
        rows = table.look()?.rows as usize;
        longest = longest.max(oldest_missing.elapsed());
        if longest > PATIENCE {
            return Err(io::Error::other(format!("the table stays at {rows} rows")));
        }
    }
    Ok(longest)
}
