//! Loads of several shapes, replayed through the decisions with the default settings and a bucket, beside an oracle.
//!
//! The traces are made up. Each has noise of a tenth from one ten seconds to the next, and consumers read twice what
//! producers write.

use std::f64::consts::TAU;
use std::io;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use weir_config::{Settings, serverless};
use weir_controller::autoscale::{TracePoint, replay};
use weir_node::serverless::replayed::Shape;

use super::Bench;
use crate::report::{Measured, Sheet};

const NOISE: f64 = 0.1;
const CLUSTER: Shape = Shape { partitions: 48, replication_factor: 3, delay_s: 10, retention_s: None };
const DAYS: u64 = 2;

/// The MB a second that producers write at a time in hours.
type Curve = fn(f64) -> f64;

const SHAPES: [(&str, Curve); 8] = [
    ("a shop with a peak in the evening", |hour| 95.0 - 80.0 * (TAU * (hour - 7.0) / 24.0).cos()),
    ("office hours", |hour| if (8.0..18.0).contains(&(hour % 24.0)) { 120.0 } else { 10.0 }),
    ("a market that opens and closes with a rush", |hour| match hour % 24.0 - 9.5 {
        open @ 0.0..6.5 => 60.0 + 110.0 * ((-2.0 * open).exp() + (2.0 * (open - 6.5)).exp()),
        _ => 2.0,
    }),
    ("devices with a storm of 10 minutes a day", |hour| if every(hour, 1_440.0, 10.0) { 170.0 } else { 35.0 }),
    ("a launch that fades", |hour| if hour < 6.0 { 20.0 } else { 20.0 + 150.0 * (-(hour - 6.0) / 8.0).exp() }),
    ("a batch of 2 hours each night", |hour| if every(hour, 1_440.0, 120.0) { 160.0 } else { 0.0 }),
    ("a batch of 10 minutes each hour", |hour| if every(hour, 60.0, 10.0) { 120.0 } else { 8.0 }),
    ("a batch of 2 minutes in every 5", |hour| if every(hour, 5.0, 2.0) { 120.0 } else { 0.0 }),
];

/// Whether `hour` lies in the last so many `minutes` of a period.
fn every(hour: f64, period_minutes: f64, minutes: f64) -> bool {
    hour * 60.0 % period_minutes >= period_minutes - minutes
}

pub(in crate::scenario) fn measure(_bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let settings = Settings::default();
    let policy = serverless::policy_at_start(&settings).map_err(io::Error::other)?;
    let (mut hours, mut throttled) = (Vec::new(), Vec::new());
    for (name, curve) in SHAPES {
        let replay = replay(&trace(curve), &policy, CLUSTER.with(&settings));
        let (ratio, percent) = (replay.broker_hours / replay.oracle_broker_hours, replay.throttled_percent);
        let resizes = replay.decisions.len() as u64 / DAYS;
        eprintln!("{name}: {ratio:.2} times the oracle, {percent:.2} % throttled, {resizes} resizes a day");
        hours.push(ratio);
        throttled.push(percent);
    }
    for (mut figures, [median, worst]) in
        [(hours, ["shapes.hours", "shapes.hours.worst"]), (throttled, ["shapes.throttled", "shapes.throttled.worst"])]
    {
        figures.sort_by(f64::total_cmp);
        let last = figures.len() - 1;
        sheet.add(median, measured, f64::midpoint(figures[last / 2], figures[last.div_ceil(2)]));
        sheet.add(worst, measured, figures[last]);
    }
    Ok(())
}

fn trace(curve: Curve) -> Vec<TracePoint> {
    let mut random = StdRng::seed_from_u64(1);
    let point = |time_s: u64| {
        let rate = 1e6 * curve((time_s as f64 + 5.0) / 3_600.0) * (1.0 + random.random_range(-NOISE..NOISE));
        TracePoint { time_s, in_bytes_per_s: rate as u64, out_bytes_per_s: 2 * rate as u64 }
    };
    (0..=DAYS * 86_400).step_by(10).map(point).collect()
}
