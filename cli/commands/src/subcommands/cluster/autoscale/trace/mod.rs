//! A recorded load: one CSV file (`table`), or two range queries of Prometheus (`prometheus`).
//!
//! The command line says which of them a file is. Input with two readings is a `TraceError`, which names the cause
//! and the expected layout.

mod error;
mod prometheus;
mod summary;
mod table;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use clap::Args;
use weir_controller::autoscale::{MAX_TRACE_SECONDS, TracePoint};

use self::error::{FileError, TraceError};
use self::prometheus::Series;
pub(super) use self::summary::Summary;
use crate::error::CommandError;
use crate::input::text;
use crate::output;

/// The largest file: a line for each second of the longest trace.
const MAX_BYTES: u64 = MAX_TRACE_SECONDS * 64;
/// The first time that is rejected, in the year 5138. Milliseconds since 1970 are above it.
const TIME_LIMIT_S: u64 = 100_000_000_000;

/// The files of a trace.
#[derive(Debug, Args)]
pub(super) struct TraceFiles {
    /// A file with the heading time,in,out and lines such as 3600,12MB,24MB: seconds or a date with its zone, then the
    /// bytes produced and consumed a second. A load lasts until the next time.
    #[arg(required_unless_present_any = ["produced", "consumed"], conflicts_with_all = ["produced", "consumed"])]
    csv: Option<PathBuf>,
    /// Instead of CSV: the result of a range query of Prometheus, with one series of the bytes produced a second.
    #[arg(long = "in", value_name = "FILE", requires = "consumed")]
    produced: Option<PathBuf>,
    /// The same for consumed bytes, at the same times.
    #[arg(long = "out", value_name = "FILE", requires = "produced")]
    consumed: Option<PathBuf>,
}

/// A load, and its summary.
#[derive(Debug)]
pub(super) struct Trace {
    /// Two points or more, in the order of their times.
    pub(super) points: Vec<TracePoint>,
    pub(super) summary: Summary,
}

impl TraceFiles {
    pub(super) fn read(&self) -> Result<Trace, CommandError> {
        let points = match (&self.csv, &self.produced, &self.consumed) {
            (Some(path), ..) => read_file(path, table::parse)?,
            (None, Some(produced), Some(consumed)) => {
                prometheus::join(&read_series(produced)?, &read_series(consumed)?)?
            }
            _ => unreachable!("clap requires a CSV file, or both --in and --out"),
        };
        Ok(Trace::new(points)?)
    }
}

impl Trace {
    fn new(points: Vec<TracePoint>) -> Result<Self, TraceError> {
        let [first, .., last] = points[..] else { return Err(TraceError::Short) };
        if let Some(pair) = points.windows(2).find(|pair| pair[0].time_s >= pair[1].time_s) {
            return Err(TraceError::Order { before_s: pair[0].time_s, time_s: pair[1].time_s });
        }
        if last.time_s - first.time_s > MAX_TRACE_SECONDS {
            return Err(TraceError::Long { first_s: first.time_s, last_s: last.time_s });
        }
        Ok(Self { summary: Summary::new(&points), points })
    }
}

fn read_series(path: &Path) -> Result<Series, CommandError> {
    let series = read_file(path, prometheus::parse)?;
    for warning in &series.warnings {
        output::remark(&format!("warning: {}: Prometheus warned: {warning}", path.display()));
    }
    Ok(series)
}

fn read_file<T>(path: &Path, parse: fn(&str) -> Result<T, TraceError>) -> Result<T, CommandError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes));
    read.map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    let in_file = |error: TraceError| FileError { path: path.to_owned(), error };
    if bytes.len() as u64 > MAX_BYTES {
        return Err(in_file(TraceError::Large).into());
    }
    let text = text::utf8(&bytes).map_err(|error| in_file(error.into()))?;
    Ok(parse(text).map_err(in_file)?)
}
