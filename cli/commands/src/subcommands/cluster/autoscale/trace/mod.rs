//! A recorded load in files, as monitoring tools and spreadsheets export it.
//!
//! | step | modules |
//! |---|---|
//! | a file becomes tables of text | `delimited`, `prometheus`, `cloudwatch`; `table` |
//! | each column is produced bytes, consumed bytes, or left out | `direction`, `heading` |
//! | cells become times and rates | `times`, `date`; `series`, `number`, `unit` |
//! | the series become one load | `merge`, `summary` |
//!
//! What has two readings is settled by the rest of the file or by an option, or else it is a `Fault`. Each assumption,
//! and everything that is left out, is a note in the [`Summary`].
//!
//! | ambiguous input | settled by | option |
//! |---|---|---|
//! | `950,000`, `1.250` | another number that has only one reading | `--decimal` |
//! | `03/04/2026` | a day above 12, or the order that gives the shorter trace; dots mean day first | `--dates` |
//! | `46083` as a time | a fraction or the heading `date`, which make it a spreadsheet's day | `--time-unit` |
//! | `broker-1`, `broker-2`; a total beside its parts | the names of several files | `--in`, `--out` |
//! | `in (mb/s)` | a unit in each cell | `--unit` |
//! | a counter or a rate | a counter is named `_total` or `_count`, and rises except at resets | `--values` |
//! | CloudWatch's Average or Sum | the name of the statistic; for a rate, a period of one minute | `--values` |

mod cloudwatch;
mod date;
mod delimited;
mod direction;
mod fault;
mod heading;
mod merge;
mod number;
mod prometheus;
mod series;
mod summary;
mod table;
#[cfg(test)]
mod tests;
mod times;
mod unit;

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use clap::Args;
use weir_controller::autoscale::{MAX_TRACE_SECONDS, TracePoint};

use self::date::DateOrder;
use self::fault::{Fault, FaultInFile};
use self::number::DecimalMark;
use self::series::{Series, Values};
use self::summary::Notes;
pub(super) use self::summary::Summary;
use self::table::Table;
use self::times::TimeUnit;
use self::unit::Unit;
use crate::error::CommandError;

/// The largest file: a line for each second of the longest trace.
const MAX_BYTES: u64 = MAX_TRACE_SECONDS * 64;

/// The files of a trace, and the options that say what the files do not.
#[derive(Debug, Args)]
pub(super) struct Source {
    /// Files with times and the bytes produced and consumed a second: CSV, or the output of Prometheus or CloudWatch. A
    /// load lasts until the next time.
    #[arg(required = true, value_name = "TRACE")]
    traces: Vec<PathBuf>,
    /// The heading or the file of produced bytes, where * stands for any text; may be given many times.
    #[arg(long = "in", value_name = "PATTERN")]
    produced: Vec<String>,
    /// The same for consumed bytes.
    #[arg(long = "out", value_name = "PATTERN")]
    consumed: Vec<String>,
    /// The unit of values that have none in their cell, such as MB/s or Mbit/s.
    #[arg(long, value_parser = Unit::argument)]
    unit: Option<Unit>,
    /// What the values of the trace are.
    #[arg(long, value_enum, value_name = "KIND")]
    values: Option<Values>,
    /// The decimal mark, for numbers such as 950,000.
    #[arg(long, value_enum, value_name = "MARK")]
    decimal: Option<DecimalMark>,
    /// The order in dates such as 03/04/2026.
    #[arg(long, value_enum, value_name = "ORDER")]
    dates: Option<DateOrder>,
    /// The unit of times that are numbers.
    #[arg(long, value_enum, value_name = "UNIT")]
    time_unit: Option<TimeUnit>,
}

/// A load, and how it was read.
#[derive(Debug)]
pub(super) struct Trace {
    /// Two points or more, in the order of their times.
    pub(super) points: Vec<TracePoint>,
    pub(super) summary: Summary,
}

impl Source {
    /// Reads the files, and adds up their series.
    pub(super) fn read(&self) -> Result<Trace, CommandError> {
        let mut notes = Notes::default();
        let mut series = Vec::new();
        for path in &self.traces {
            let mut bytes = Vec::new();
            let read = File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes));
            read.map_err(|source| CommandError::File { path: path.clone(), source })?;
            let of_file = self.series(path, &bytes, &mut notes);
            series.extend(of_file.map_err(|fault| FaultInFile { path: path.clone(), fault })?);
        }
        Ok(self.trace(series, notes)?)
    }

    fn series(&self, path: &Path, bytes: &[u8], notes: &mut Notes) -> Result<Vec<Series>, Fault> {
        let tables = tables(&decode(bytes)?, notes)?;
        let mut directions = direction::of_columns(self, path, &tables, notes)?.into_iter();
        let mut series = Vec::new();
        for table in &tables {
            let used = table.columns.iter().zip(&mut directions).filter_map(|(column, it)| Some((column, it?)));
            series.extend(series::read(self, path, table, &used.collect::<Vec<_>>(), notes)?);
        }
        Ok(series)
    }

    fn trace(&self, mut series: Vec<Series>, mut notes: Notes) -> Result<Trace, Fault> {
        direction::check_patterns(self, &series)?;
        let points = merge::points(&mut series, &mut notes)?;
        Ok(Trace { summary: Summary::new(&points, &series, notes), points })
    }
}

/// The text of a file in UTF-8 or UTF-16, with `\n` after each line.
fn decode(bytes: &[u8]) -> Result<String, Fault> {
    if bytes.len() as u64 >= MAX_BYTES {
        return Err(Fault::Large(format!("{} MB", MAX_BYTES / 1_000_000)));
    }
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>()).into()
    };
    let text = match bytes {
        [0xff, 0xfe, ..] | [_, 0, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, _, ..] => utf16(u16::from_be_bytes),
        // Another code page is harmless: no letter outside ASCII has a meaning here.
        _ => String::from_utf8_lossy(bytes),
    };
    if text.contains('\0') {
        return Err(Fault::Binary);
    }
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n") + "\n")
}

fn tables(text: &str, notes: &mut Notes) -> Result<Vec<Table>, Fault> {
    let first_line = text.trim_start().lines().next().unwrap_or_default().trim_end();
    // A heading such as `[s]` begins as an array does.
    let is_array = first_line
        .strip_prefix('[')
        .is_some_and(|rest| matches!(rest.trim_start().chars().next(), None | Some('{' | ']')));
    if first_line.ends_with("=>") {
        prometheus::promtool_text(text)
    } else if is_array {
        prometheus::promtool_json(text)
    } else if !first_line.starts_with('{') {
        Ok(vec![delimited::read(text, notes)?])
    } else if text.contains("\"MetricDataResults\"") {
        cloudwatch::metric_data(text, notes)
    } else if text.contains("\"Datapoints\"") {
        cloudwatch::metric_statistics(text, notes)
    } else {
        prometheus::response(text, notes)
    }
}
