//! Why a trace is refused, and the remedy.

use std::path::PathBuf;

use crate::error::Failure;

/// A fault, with the file that has it.
#[derive(Debug, thiserror::Error)]
#[error("{}: {fault}", .path.display())]
pub(super) struct FaultInFile {
    pub(super) path: PathBuf,
    pub(super) fault: Fault,
}

/// Why a trace is refused. A `cell` is a place and its text, as `Table::cell` writes them.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error("the file is not text")]
    Binary,
    #[error("the file has more than {0}")]
    Large(String),
    #[error("this is not a range of samples from Prometheus or CloudWatch: {0}")]
    Export(String),
    #[error("line {0} has more cells than the table has columns")]
    Wide(u64),
    #[error("no column has the times")]
    NoTimes,
    #[error("{cell} is not a time")]
    Time { cell: String },
    #[error("{cell} may have the day or the month first")]
    DateOrder { cell: String },
    #[error("{cell} may be seconds or a spreadsheet's number of a day")]
    TimeUnit { cell: String },
    #[error("{cell} is earlier than the time before it, and has no date")]
    Midnight { cell: String },
    #[error("{cell} is the same second as in {earlier}")]
    Repeated { cell: String, earlier: String },
    #[error("{cell} is not a rate of bytes")]
    Rate { cell: String },
    #[error("{cell} may have a decimal mark or a thousands separator")]
    DecimalMark { cell: String },
    #[error("the unit in the heading \"{0}\" is not clear")]
    Unit(String),
    #[error("cannot tell which columns have the produced and the consumed bytes: {0}")]
    Directions(String),
    #[error("\"{0}\" and \"{1}\" may count the same bytes")]
    Overlap(String, String),
    #[error("{option} {pattern} matches no column with values")]
    Unmatched { option: &'static str, pattern: String },
    #[error("\"{0}\" may be a counter or a rate")]
    Counter(String),
    #[error("\"{0}\" may be a rate or a sum over each period")]
    Statistic(String),
    #[error("a trace needs values at two times at least")]
    Short,
    #[error("the trace lasts from {first} to {last}, and 31 days are the most")]
    Long { first: String, last: String },
}

impl Failure for Fault {
    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Binary => "unpack it, or save the sheet as CSV",
            Self::Large(_) => "export a shorter range, a longer step, or the sum of the series",
            Self::Export(_) => {
                "save the output of /api/v1/query_range, `promtool query range`, or `aws cloudwatch get-metric-data` or \
                 `get-metric-statistics`; or write CSV"
            }
            Self::Wide(_) => "give each column a heading, and put quotes around a number with commas",
            Self::NoTimes => "give the column of times the heading `time`",
            Self::Time { .. } => {
                "write seconds, or a date such as 2026-03-02 08:00:00+01:00; delete lines that are not samples"
            }
            Self::DateOrder { .. } => "say --dates day-first or --dates month-first",
            Self::TimeUnit { .. } => "say --time-unit seconds or --time-unit days",
            Self::Midnight { .. } => "write dates, or count the hours on, as in 25:00",
            Self::Repeated { .. } => {
                "export one line for each time and a column for each series, with seconds, and in UTC if the clocks changed"
            }
            Self::Rate { .. } => "write a rate such as 12500000, 12.5 MB/s or 100 Mbit/s, or leave the cell empty",
            Self::DecimalMark { .. } => "say --decimal point if 1,000 is a thousand, or --decimal comma if 1.000 is",
            Self::Unit(_) => "say --unit MB/s, --unit Mbit/s or the like; or --unit MB --values sums",
            Self::Directions(_) | Self::Overlap(..) | Self::Unmatched { .. } => {
                "name the columns with --in HEADING and --out HEADING; * stands for any text, and all that match are added up"
            }
            Self::Counter(_) => "say --values counters or --values rates",
            Self::Statistic(_) => {
                "say --values rates for the Average of a rate, or --values sums for the Sum of bytes; the Sum of a rate, such \
                 as BytesInPerSec, must be exported again as Average"
            }
            Self::Short => {
                "write lines such as 3600,12MB,24MB: seconds or a date, then bytes produced and consumed a second"
            }
            Self::Long { .. } => "export a shorter range; --time-unit or --dates corrects times that were misread",
        };
        Some(hint.to_owned())
    }
}

impl Failure for FaultInFile {
    fn hint(&self) -> Option<String> {
        self.fault.hint()
    }
}

impl From<serde_json::Error> for Fault {
    fn from(error: serde_json::Error) -> Self {
        Self::Export(error.to_string())
    }
}
