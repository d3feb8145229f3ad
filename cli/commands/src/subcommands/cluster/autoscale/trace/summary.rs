//! Sums up a trace, so that the user can check it: the span and the peaks.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use weir_admin::finding::counted;
use weir_admin::text::{quantity, timestamp};
use weir_controller::autoscale::{Measure, TracePoint};

/// The earliest time that counts as a date, in 2001. Smaller times count from any start.
const LEAST_DATE_S: u64 = 1_000_000_000;

/// The span and the peaks of a trace.
#[derive(Debug, Serialize)]
pub(in super::super) struct Summary {
    first_time_s: u64,
    last_time_s: u64,
    points: usize,
    #[serde(rename = "in")]
    produced: Peak,
    #[serde(rename = "out")]
    consumed: Peak,
}

/// The highest load of one direction, at its first time.
#[derive(Debug, Serialize)]
struct Peak {
    peak_bytes_per_s: u64,
    peak_time_s: u64,
}

impl Summary {
    pub(super) fn new(points: &[TracePoint]) -> Self {
        let peak = |rate: fn(&TracePoint) -> u64| {
            let point = points.iter().rev().max_by_key(|point| rate(point));
            Peak { peak_bytes_per_s: point.map_or(0, rate), peak_time_s: point.map_or(0, |point| point.time_s) }
        };
        Self {
            first_time_s: points.first().map_or(0, |point| point.time_s),
            last_time_s: points.last().map_or(0, |point| point.time_s),
            points: points.len(),
            produced: peak(|point| point.in_bytes_per_s),
            consumed: peak(|point| point.out_bytes_per_s),
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = quantity::rough_duration(Duration::from_secs(self.last_time_s - self.first_time_s));
        let first = time(self.first_time_s);
        let last = time(self.last_time_s);
        writeln!(f, "trace  {span}, from {first} to {last}, in {}", counted(self.points, "point"))?;
        write!(f, "in     {}\nout    {}", self.produced, self.consumed)
    }
}

impl fmt::Display for Peak {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "peak {} at {}", Measure::Writes.figure(self.peak_bytes_per_s as f64), time(self.peak_time_s))
    }
}

/// `2026-03-02T08:00:00Z`, or `08:00:00` for a time that counts from any start.
pub(super) fn time(time_s: u64) -> String {
    if time_s >= LEAST_DATE_S {
        timestamp::format(time_s as i64 * 1000).replace(".000", "")
    } else {
        format!("{:02}:{:02}:{:02}", time_s / 3600, time_s / 60 % 60, time_s % 60)
    }
}
