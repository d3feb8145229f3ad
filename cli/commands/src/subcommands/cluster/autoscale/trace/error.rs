//! Why a trace is rejected, and the remedy.

use std::path::PathBuf;

use super::MAX_BYTES;
use super::summary::time;
use crate::error::Failure;
use crate::input::text::NotUtf8;

const LAYOUT: &str = "write CSV with the heading time,in,out and lines such as 3600,12MB,24MB";

/// An error, with the file that has it.
#[derive(Debug, thiserror::Error)]
#[error("{}: {error}", .path.display())]
pub(super) struct FileError {
    pub(super) path: PathBuf,
    pub(super) error: TraceError,
}

/// Why a trace is rejected.
#[derive(Debug, thiserror::Error)]
pub(super) enum TraceError {
    #[error("the file has more than {} MB", MAX_BYTES / 1_000_000)]
    Large,
    #[error(transparent)]
    NotUtf8(#[from] NotUtf8),
    #[error(transparent)]
    Csv(#[from] csv::Error),
    #[error("the heading is {0:?}, not \"time,in,out\"")]
    Heading(String),
    #[error("line {line}: the number of cells is {cells}, not 3")]
    Width { line: usize, cells: usize },
    #[error("line {line}: {cell:?} is neither whole seconds nor a date with its zone")]
    Time { line: usize, cell: String },
    #[error("line {line}: {cell:?} is not a whole number of bytes")]
    Rate { line: usize, cell: String },
    #[error("this is not the result of a range query of Prometheus: {0}")]
    Json(#[from] serde_json::Error),
    #[error("line {0} is neither a series nor a sample of Prometheus")]
    PromtoolLine(usize),
    #[error("the query of Prometheus failed: {0}")]
    Query(String),
    #[error("the result has {0} series, not one")]
    SeriesCount(usize),
    #[error("sample {number}, with the value {value:?}, is not a time in seconds and a rate of bytes")]
    Sample { number: usize, value: String },
    #[error(
        "the series seems to be a counter, not a rate: its name ends in _total, or it keeps rising (a rate that does can be given as CSV)"
    )]
    Counter,
    #[error("the series of --in and --out have different times, from sample {number} on")]
    DifferentTimes { number: usize },
    #[error("the time {} does not come after {}, the time before it", time(*.time_s), time(*.before_s))]
    Order { before_s: u64, time_s: u64 },
    #[error("a trace needs values at two times at least")]
    Short,
    #[error("the trace lasts from {} to {}, and 31 days are the most", time(*.first_s), time(*.last_s))]
    Long { first_s: u64, last_s: u64 },
}

impl Failure for TraceError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Large => "export a shorter range, or a longer step".to_owned(),
            Self::NotUtf8(_) | Self::Csv(_) | Self::Heading(_) => {
                format!("{LAYOUT}; or give two range queries of Prometheus with --in and --out")
            }
            Self::Width { .. } => format!("{LAYOUT}; a number has no comma"),
            Self::Time { .. } => format!("{LAYOUT}; a time is seconds, not milliseconds, or like 2026-03-02T08:00:00Z"),
            Self::Rate { .. } => format!("{LAYOUT}; a rate is like 12500000, 12500kB or 12MiB, and has no fraction"),
            Self::Json(_) | Self::PromtoolLine(_) | Self::Query(_) => {
                "save the output of /api/v1/query_range or `promtool query range`; give CSV without --in and --out"
                    .to_owned()
            }
            Self::SeriesCount(_) | Self::Sample { .. } | Self::Counter | Self::DifferentTimes { .. } => {
                "query `sum(rate(METRIC[1m])) or vector(0)` for each direction, with the same start, end and step"
                    .to_owned()
            }
            Self::Order { .. } => "sort the trace by time, with one sample a second at most".to_owned(),
            Self::Short => format!("{LAYOUT}, or query a longer range; the last time ends the trace"),
            Self::Long { .. } => "export a shorter range; a time that is a number counts seconds".to_owned(),
        })
    }
}

impl Failure for FileError {
    fn hint(&self) -> Option<String> {
        self.error.hint()
    }
}

/// The start of a text, short enough for an error.
pub(super) fn excerpt(text: &str) -> String {
    const MAX_LETTERS: usize = 60;
    text.chars().take(MAX_LETTERS).collect()
}
