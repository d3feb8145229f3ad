//! The CPU of a node whose table catches up, in turns with the bare loop `services/table/examples/bare_parquet`.

use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use weir_schema::Format;
use weir_tests::process::output_of;

use super::backlog::Backlog;
use super::table::Table;
use crate::memory;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

/// The default. The first merge comes after one interval, and so after the measurement.
const INTERVAL_S: u64 = 60;

/// The cost and the result of converting the backlog.
struct Conversion {
    cpu_seconds: f64,
    file_bytes: u64,
}

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    for (format, name) in [(Format::Avro, "avro"), (Format::Json, "json")] {
        let mut subject = Subject::start(measured, bench.work_dir, &[])?;
        // With one partition, node and loop get the records in the same order.
        let mut backlog = Backlog::new(&subject, format, 1)?;
        backlog.fill_to(bench.options.throughput_bytes() / 2)?;
        let (bytes, records) = (backlog.bytes as f64, backlog.records() as f64);
        sheet.add(&format!("table.{name}.size"), measured, bytes / records);
        let mut add = |measured, Conversion { cpu_seconds, file_bytes }| {
            sheet.add(&format!("table.{name}.cpu"), measured, cpu_seconds * 1e9 / bytes);
            sheet.add(&format!("table.{name}.rate"), measured, bytes / 1e6 / cpu_seconds);
            sheet.add(&format!("table.{name}.stored"), measured, file_bytes as f64 / records);
        };
        for _ in 0..bench.options.repeat() {
            add(Measured::Loop, by_loop(bench.work_dir, name, &backlog)?);
            add(measured, by_node(&mut subject, &backlog)?);
        }
        subject.discard()?;
    }
    Ok(())
}

fn by_node(subject: &mut Subject, backlog: &Backlog) -> io::Result<Conversion> {
    memory::make_ready(backlog.bytes);
    let before = subject.cpu_seconds()?;
    let mut table = Table::create(&subject.bootstrap(), &subject.data_dir(), INTERVAL_S)?;
    let file_bytes = table.wait_until(|totals| totals.rows == backlog.records())?.bytes;
    let cpu_seconds = subject.cpu_seconds()? - before;
    table.purge().map(|()| Conversion { cpu_seconds, file_bytes })
}

fn by_loop(work_dir: &Path, format: &str, backlog: &Backlog) -> io::Result<Conversion> {
    let program = env::current_exe()?.with_file_name("examples/bare_parquet");
    if !program.exists() {
        return Err(io::Error::other(format!("{} is missing: tests/bench/run builds it", program.display())));
    }
    let dir = tempfile::tempdir_in(work_dir)?;
    let framed = backlog.values.iter().map(|value| [&(value.len() as u32).to_be_bytes(), &value[..]].concat());
    let values = dir.path().join("values");
    fs::write(&values, Vec::from_iter(framed).concat())?;
    memory::make_ready(backlog.bytes);
    let output =
        output_of(Command::new(program).arg(format).arg(values).arg(backlog.records().to_string()).arg(dir.path()))?;
    let [cpu_ns, file_bytes]: [u64; 2] = serde_json::from_str(&output)?;
    Ok(Conversion { cpu_seconds: cpu_ns as f64 / 1e9, file_bytes })
}
