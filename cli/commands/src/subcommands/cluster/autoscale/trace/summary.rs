//! Sums up a trace, so that a misreading shows: the span, the columns, the peaks, and the assumptions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::Serialize;
use weir_admin::finding::{counted, some};
use weir_admin::text::{quantity, timestamp};
use weir_controller::autoscale::{Measure, TracePoint};
use weir_protocol::ordered::Ordered;

use super::direction::Direction;
use super::series::Series;

/// The earliest time that counts as a date, in 2001. Smaller times count from any start.
const LEAST_DATE_S: u64 = 1_000_000_000;

/// How a trace was read.
#[derive(Debug, Serialize)]
pub(in super::super) struct Summary {
    first_time_s: u64,
    last_time_s: u64,
    points: usize,
    #[serde(rename = "in")]
    produced: Side,
    #[serde(rename = "out")]
    consumed: Side,
    /// The assumptions and omissions.
    notes: Vec<String>,
}

/// The load of one direction.
#[derive(Debug, Serialize)]
struct Side {
    /// The columns that were added up.
    columns: Vec<String>,
    units: Vec<String>,
    peak_bytes_per_s: u64,
    peak_time_s: u64,
}

/// Assumptions and omissions, each with the columns or lines that it concerns.
#[derive(Debug, Default)]
pub(super) struct Notes(BTreeMap<String, BTreeSet<String>>);

impl Notes {
    pub(super) fn add(&mut self, note: &str) {
        self.0.entry(note.to_owned()).or_default();
    }

    pub(super) fn about(&mut self, note: &str, subject: String) {
        self.0.entry(note.to_owned()).or_default().insert(subject);
    }
}

impl Summary {
    pub(super) fn new(points: &[TracePoint], series: &[Series], notes: Notes) -> Self {
        let side = |direction, rate: fn(&TracePoint) -> u64| {
            let series = series.iter().filter(|it| it.direction == direction);
            let units = series.clone().flat_map(|it| it.units.iter().cloned()).into_set();
            let peak = points.iter().rev().max_by_key(|point| rate(point));
            Side {
                columns: series.map(|it| it.name.clone()).collect(),
                units: units.into_iter().collect(),
                peak_bytes_per_s: peak.map_or(0, rate),
                peak_time_s: peak.map_or(0, |point| point.time_s),
            }
        };
        let note = |(note, subjects): (String, BTreeSet<String>)| {
            if subjects.is_empty() { note } else { format!("{note}: {}", some(&Vec::from_iter(subjects))) }
        };
        Self {
            first_time_s: points.first().map_or(0, |point| point.time_s),
            last_time_s: points.last().map_or(0, |point| point.time_s),
            points: points.len(),
            produced: side(Direction::In, |point| point.in_bytes_per_s),
            consumed: side(Direction::Out, |point| point.out_bytes_per_s),
            notes: notes.0.into_iter().map(note).collect(),
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = quantity::rough_duration(Duration::from_secs(self.last_time_s - self.first_time_s));
        let (first, last) = (time(self.first_time_s), time(self.last_time_s));
        writeln!(f, "trace  {span}, from {first} to {last}, in {}", counted(self.points, "point"))?;
        write!(f, "in     {}\nout    {}", self.produced, self.consumed)?;
        self.notes.iter().try_for_each(|note| write!(f, "\nnote   {note}"))
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted: Vec<String> = self.columns.iter().map(|name| format!("\"{name}\"")).collect();
        let columns = match &quoted[..] {
            [] => return write!(f, "no column, taken as 0"),
            [only] => only.clone(),
            _ => format!("the sum of {}", some(&quoted)),
        };
        let peak = Measure::Writes.figure(self.peak_bytes_per_s as f64);
        write!(f, "peak {peak} at {}, from {columns}, read in {}", time(self.peak_time_s), some(&self.units))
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
