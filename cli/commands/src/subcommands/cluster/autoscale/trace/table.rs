//! The one CSV layout of a trace.
//!
//! ```text
//! time,in,out
//! 2026-03-02T08:00:00Z,12MB,24MB
//! 1772442000,12500000,0
//! ```
//!
//! Numbers are whole, because `1.250` and `1,250` each have two readings.

use csv::{Position, ReaderBuilder, StringRecord, Trim};
use weir_admin::text::{quantity, timestamp};
use weir_controller::autoscale::TracePoint;

use super::TIME_LIMIT_S;
use super::error::{TraceError, excerpt};

const HEADING: [&str; 3] = ["time", "in", "out"];

/// Returns a point for each line below the heading.
pub(super) fn parse(text: &str) -> Result<Vec<TracePoint>, TraceError> {
    let mut reader = ReaderBuilder::new().flexible(true).trim(Trim::All).from_reader(text.as_bytes());
    if reader.headers()?.iter().ne(HEADING) {
        return Err(TraceError::Heading(excerpt(text.trim_start().lines().next().unwrap_or_default())));
    }
    let mut points = Vec::new();
    let mut record = StringRecord::new();
    while reader.read_record(&mut record)? {
        let line = || line_of(&record, text);
        if record.len() != HEADING.len() {
            return Err(TraceError::Width { line: line(), cells: record.len() });
        }
        let rate = |cell: &str| bytes_per_s(cell).ok_or_else(|| TraceError::Rate { line: line(), cell: excerpt(cell) });
        points.push(TracePoint {
            time_s: time_s(&record[0]).ok_or_else(|| TraceError::Time { line: line(), cell: excerpt(&record[0]) })?,
            in_bytes_per_s: rate(&record[1])?,
            out_bytes_per_s: rate(&record[2])?,
        });
    }
    Ok(points)
}

/// The line in which a record begins. The reader's position is before the line breaks that precede the record.
fn line_of(record: &StringRecord, text: &str) -> usize {
    let position = record.position().map_or(0, Position::byte) as usize;
    let start = text.len() - text[position..].trim_start_matches(['\r', '\n']).len();
    1 + text[..start].matches('\n').count()
}

fn time_s(cell: &str) -> Option<u64> {
    if let Ok(time_s) = cell.parse::<u64>() {
        return (time_s < TIME_LIMIT_S).then_some(time_s);
    }
    // A date without a zone may be local time, which would shift the load against `serverless.schedule`.
    let after_day = cell.get("2026-03-02".len()..)?;
    if !after_day.contains(['Z', 'z', '+', '-']) {
        return None;
    }
    u64::try_from(timestamp::parse(cell)? / 1000).ok()
}

fn bytes_per_s(cell: &str) -> Option<u64> {
    // `12Mb` may mean bits.
    if cell.ends_with('b') { None } else { quantity::size_bytes(cell).ok() }
}
