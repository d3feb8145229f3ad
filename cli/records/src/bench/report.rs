//! The result of a run, and the progress until then.

use std::io::{self, IsTerminal};
use std::time::Duration;

use serde::Serialize;

use super::tally::{Counts, Percentiles, Tally};
use crate::error::CommandError;
use crate::output::{self, Format, numbers};

/// Interval between lines of progress.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// The output of `-o json`.
#[derive(Debug, Serialize)]
pub(super) struct Report<'a> {
    pub(super) topic: &'a str,
    pub(super) partitions: usize,
    pub(super) records: u64,
    /// Bytes of values.
    pub(super) bytes: u64,
    pub(super) seconds: f64,
    pub(super) records_per_s: f64,
    pub(super) bytes_per_s: f64,
    /// Null where records are read that were written before.
    pub(super) latency_ms: Option<Percentiles>,
    /// Records that were due and not sent by the end, because the rate was too high.
    pub(super) late_records: u64,
}

impl<'a> Report<'a> {
    pub(super) fn new(topic: &'a str, partitions: usize, counts: &Counts, late_records: u64) -> Self {
        Self {
            topic,
            partitions,
            records: counts.records,
            bytes: counts.bytes,
            seconds: counts.seconds(),
            records_per_s: counts.per_second(counts.records as f64),
            bytes_per_s: counts.per_second(counts.bytes as f64),
            latency_ms: counts.percentiles(),
            late_records,
        }
    }

    pub(super) fn print(&self, format: Format) -> Result<(), CommandError> {
        if self.late_records > 0 {
            output::remark(&format!("the rate was too high: {} records were due and not sent", self.late_records));
        }
        match format {
            Format::Json => output::print_json(self),
            Format::Table => output::print(&self.table()),
        }
    }

    fn table(&self) -> String {
        let columns = ["RECORDS", "SECONDS", "RECORDS/S", "MB/S", "P50 MS", "P95 MS", "P99 MS", "P99.9 MS", "MAX MS"];
        let latency = |of: fn(&Percentiles) -> f64| self.latency_ms.as_ref().map(|it| ms(of(it)));
        let row = [
            self.records.to_string(),
            format!("{:.1}", self.seconds),
            format!("{:.0}", self.records_per_s),
            format!("{:.1}", self.bytes_per_s / 1e6),
            output::or_dash(latency(|it| it.p50)),
            output::or_dash(latency(|it| it.p95)),
            output::or_dash(latency(|it| it.p99)),
            output::or_dash(latency(|it| it.p99_9)),
            output::or_dash(latency(|it| it.max)),
        ];
        output::table(columns.map(numbers), [row])
    }
}

/// Formats a latency with three significant digits, which is the precision of the histogram.
fn ms(latency: f64) -> String {
    match latency {
        ..10.0 => format!("{latency:.2}"),
        10.0..100.0 => format!("{latency:.1}"),
        _ => format!("{latency:.0}"),
    }
}

/// Prints a line a second on a terminal, for as long as it is polled.
pub(super) async fn tell_progress(tally: &Tally) -> ! {
    if !io::stderr().is_terminal() {
        std::future::pending::<()>().await;
    }
    loop {
        tokio::time::sleep(PROGRESS_EVERY).await;
        output::remark(&progress(&tally.take_recent()));
    }
}

fn progress(recent: &Counts) -> String {
    let (records, megabytes) = (recent.per_second(recent.records as f64), recent.per_second(recent.bytes as f64 / 1e6));
    let latency = recent.percentiles().map(|it| format!(", p50 {} ms, p99 {} ms", ms(it.p50), ms(it.p99)));
    format!("{records:.0} records/s, {megabytes:.1} MB/s{}", latency.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_is_a_row_with_the_latencies_that_there_are() {
        let latency = Percentiles { p50: 0.5, p95: 1.25, p99: 12.34, p99_9: 99.96, max: 1234.5 };
        let mut report = Report {
            topic: "t",
            partitions: 6,
            records: 1000,
            bytes: 1_000_000,
            seconds: 2.0,
            records_per_s: 500.0,
            bytes_per_s: 500_000.0,
            latency_ms: Some(latency),
            late_records: 0,
        };
        let expected = "RECORDS  SECONDS  RECORDS/S  MB/S  P50 MS  P95 MS  P99 MS  P99.9 MS  MAX MS\n   \
                        1000      2.0        500   0.5    0.50    1.25    12.3     100.0    1234";
        assert_eq!(report.table(), expected);
        report.latency_ms = None;
        assert!(report.table().ends_with("0.5       -       -       -         -       -"), "{}", report.table());
    }
}
