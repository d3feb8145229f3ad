//! A mirror under random updates, against a table that appends the same records; and DuckDB's scan of that mirror.

use std::io;
use std::time::Instant;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use weir_schema::Format;
use weir_tests::process::output_of;
use weir_tests::{usage, weir};

use super::backlog::Backlog;
use super::table::Table;
use super::{MIB, TOPIC};
use crate::load::PARTITIONS;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const SEED: u64 = 1;
/// A second stands for the default interval of a minute.
const INTERVAL_S: u64 = 1;
/// The updates come in this many rounds, each after the table has the one before. There are as many updates as keys.
const ROUNDS: u64 = 100;
const QUERY: &str = "select status, customer.city, count(*), max(time), max(id), sum(len(items)) from";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let keys = bench.options.mirror_keys();
    for (name, is_mirror) in [("append", false), ("mirror", true)] {
        let mut subject = Subject::start(measured, bench.work_dir, &[])?;
        let mut add = |figure: &str, value| sheet.add(&format!("table.{name}.{figure}"), measured, value);
        let mut backlog = Backlog::new(&subject, Format::Avro, PARTITIONS)?;
        let empty = subject.cpu_seconds()?;
        backlog.write_keys(0..keys)?;
        let filled = subject.cpu_seconds()?;
        let micros_each = |cpu_seconds: f64| cpu_seconds * 1e6 / keys as f64;

        let create = if is_mirror { Table::create_mirror } else { Table::create };
        let mut table = create(&subject.bootstrap(), &subject.data_dir(), INTERVAL_S)?;
        table.wait_until(|totals| totals.records == keys)?;
        let loaded = subject.cpu_seconds()?;
        add("load", micros_each(loaded - filled));

        let mut random = StdRng::seed_from_u64(SEED);
        for _ in 0..ROUNDS {
            backlog.write_keys((0..keys / ROUNDS).map(|_| random.random_range(0..keys)))?;
            table.wait_until(|totals| totals.records == backlog.records())?;
        }
        // The node has also accepted the updates, at the cost of the first records.
        add("update", micros_each(subject.cpu_seconds()? - loaded - (filled - empty)));
        add("memory", usage::peak_resident_bytes(subject.pid())? / MIB);
        if is_mirror {
            scan(bench, &subject, &mut table, keys, &mut add)?;
        }
        subject.discard()?;
    }
    Ok(())
}

/// Times one query of the mirror with its delete files, of the mirror without them, and of a new file with its rows.
fn scan(
    bench: &Bench<'_>,
    subject: &Subject,
    table: &mut Table,
    keys: u64,
    add: &mut dyn FnMut(&str, f64),
) -> io::Result<()> {
    let sql = |query: &str| output_of(weir::command(&subject.bootstrap(), "sql -o csv").arg(query));
    let mut time = |figure: &str, source: &str| {
        let mut rows = String::new();
        for _ in 0..bench.options.repeat() {
            let began = Instant::now();
            rows = sql(&format!("{QUERY} {source} group by all order by all"))?;
            add(figure, began.elapsed().as_secs_f64());
        }
        io::Result::Ok(rows)
    };
    table.pause()?;
    let busy = time("scan.busy", TOPIC)?;
    table.resume()?;
    table.wait_until(|totals| totals.rows == keys)?;
    let quiet = time("scan.quiet", TOPIC)?;

    let file = format!("'{}'", subject.data_dir().with_file_name("fresh.parquet").display());
    sql(&format!("copy (from {TOPIC}) to {file} (compression zstd)"))?;
    let fresh = time("scan.fresh", &file)?;
    if busy == fresh && quiet == fresh { Ok(()) } else { Err(io::Error::other("the three scans give different rows")) }
}
