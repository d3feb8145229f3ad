//! A recorded load in a file, as monitoring tools and spreadsheets export it.
//!
//! ```text
//! time,in,out
//! 2026-03-02 08:00,12.5e6,25MB
//! ```
//!
//! The heading and the third column may be missing. Semicolons or tabs may stand for the commas; a comma in a number is
//! then a decimal comma.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use weir_controller::autoscale::{MAX_TRACE_SECONDS, TracePoint};

use crate::error::{CommandError, Failure};
use crate::text::{quantity, timestamp};

/// The largest file: a line for each second of the longest trace.
const MAX_BYTES: u64 = MAX_TRACE_SECONDS * 64;
/// Numbers from which a time is taken for milliseconds since 1970.
const LEAST_MS: u64 = 100_000_000_000;

/// A file that is no trace.
#[derive(Debug, thiserror::Error)]
#[error("{}: {fault}", .path.display())]
struct NoTrace {
    path: PathBuf,
    fault: Fault,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Fault {
    #[error("line {0} is not a time and one or two rates")]
    Line(usize),
    #[error("the time in line {0} is not after that of the line before")]
    Order(usize),
    #[error("a trace needs two lines at least")]
    Short,
    #[error("a trace can last 31 days at most")]
    Long,
    #[error("the file is not in UTF-8")]
    Encoding,
}

impl Failure for NoTrace {
    fn hint(&self) -> Option<String> {
        Some(
            "write lines such as 3600,12MB,24MB: seconds or a date, then bytes produced and consumed a second"
                .to_owned(),
        )
    }
}

/// Reads the points of a trace, in the order of their times.
pub(super) fn read(path: &Path) -> Result<Vec<TracePoint>, CommandError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes));
    let length = read.map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    let points = if length as u64 == MAX_BYTES { Err(Fault::Long) } else { parse(&bytes) };
    points.map_err(|fault| NoTrace { path: path.to_owned(), fault }.into())
}

fn parse(bytes: &[u8]) -> Result<Vec<TracePoint>, Fault> {
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err(Fault::Encoding);
    }
    // Invalid UTF-8 is harmless: only the heading can have letters outside ASCII.
    let text = String::from_utf8_lossy(bytes).replace("\r\n", "\n");
    let separator = [';', '\t'].into_iter().find(|it| text.contains(*it)).unwrap_or(',');
    let mut points: Vec<TracePoint> = Vec::new();
    for (line, number) in text.trim_start_matches('\u{feff}').split(['\n', '\r']).zip(1..) {
        let fields = line.split(separator).map(|field| field.trim().trim_matches('"').trim());
        let mut fields: Vec<&str> = fields.collect();
        while fields.pop_if(|field| field.is_empty()).is_some() {}
        let is_heading =
            |first: &&str| points.is_empty() && !first.starts_with(|it: char| it.is_ascii_digit() || it == '-');
        if fields.first().is_none_or(is_heading) {
            continue;
        }
        let point = point(&fields).ok_or(Fault::Line(number))?;
        if points.last().is_some_and(|last| last.time_s >= point.time_s) {
            return Err(Fault::Order(number));
        }
        points.push(point);
    }
    match points[..] {
        [first, .., last] if last.time_s - first.time_s > MAX_TRACE_SECONDS => Err(Fault::Long),
        [_, _, ..] => Ok(points),
        _ => Err(Fault::Short),
    }
}

fn point(fields: &[&str]) -> Option<TracePoint> {
    let (time, produced, consumed) = match *fields {
        [time, produced] => (time, produced, "0"),
        [time, produced, consumed] => (time, produced, consumed),
        _ => return None,
    };
    let time_s = match number(time) {
        Some(time) => {
            if time < LEAST_MS {
                time
            } else {
                time / 1000
            }
        }
        None => u64::try_from(timestamp::parse(time)?).ok()? / 1000,
    };
    let rate = |text| number(text).or_else(|| quantity::size_bytes(text).ok());
    Some(TracePoint { time_s, in_bytes_per_s: rate(produced)?, out_bytes_per_s: rate(consumed)? })
}

fn number(text: &str) -> Option<u64> {
    text.replace(',', ".").parse::<f64>().ok().filter(|it| it.is_finite() && *it >= 0.0).map(|it| it.round() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points(text: &str) -> Result<Vec<[u64; 3]>, Fault> {
        Ok(parse(text.as_bytes())?.iter().map(|it| [it.time_s, it.in_bytes_per_s, it.out_bytes_per_s]).collect())
    }

    #[test]
    fn a_trace_is_read_as_tools_and_spreadsheets_write_it() {
        let expected = Ok(vec![[1_772_438_400, 12_500_000, 25_000_000], [1_772_438_460, 7, 0]]);
        for text in [
            "1772438400,12500000,25000000\n1772438460,7",
            "\u{feff}\"Time\",\"in\",\"out\"\r\n\"2026-03-02 08:00:00\",\"12.5e6\",25MB\r\n\r\n2026-03-02T08:01Z, 7,,\r\n",
            "sep=;\rZeit;rein;raus\r1772438400000;1,25E+07;25000000\r1772438460000;6,9;0",
        ] {
            assert_eq!(points(text), expected, "{text}");
        }
    }

    #[test]
    fn a_line_at_fault_is_named() {
        assert_eq!(points("t,in\n0,1\n\n60,-1"), Err(Fault::Line(4)));
        assert_eq!(points("0,1\nlater,1"), Err(Fault::Line(2)));
        assert_eq!(points("0,NaN\n1,1"), Err(Fault::Line(1)));
        assert_eq!(points("60,1\n60,2"), Err(Fault::Order(2)));
        assert_eq!([points(""), points("0,1")], [Err(Fault::Short), Err(Fault::Short)]);
        assert_eq!(points("0,1\n99999999,1"), Err(Fault::Long));
    }
}
