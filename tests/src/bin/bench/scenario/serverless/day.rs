//! A day of load, replayed through the decisions with the default settings, beside an oracle.
//!
//! The trace is made up: a night at a tenth of the peak, a morning and a higher evening, a batch job at three o'clock,
//! and noise of a tenth from one ten seconds to the next.

use std::f64::consts::TAU;
use std::io;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use weir_broker::config::{Settings, serverless};
use weir_controller::autoscale::{ReplayedCluster, TracePoint, replay};

use super::Bench;
use crate::report::{Measured, Sheet};

/// The limit of a cluster.
const PEAK_BYTES_PER_S: f64 = 200e6;
const NOISE: f64 = 0.1;
const CLUSTER: ReplayedCluster = ReplayedCluster { partitions: 48, replication_factor: 3, delay_s: 10 };

pub(in crate::scenario) fn measure(_bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let policy = serverless::policy_at_start(&Settings::default()).map_err(io::Error::other)?;
    let day = replay(&trace(), &policy, CLUSTER);
    sheet.add("day.hours", measured, day.broker_hours / day.oracle_broker_hours);
    sheet.add("day.changes", measured, day.decisions.len() as f64);
    sheet.add("day.moves", measured, day.moves as f64 / day.broker_hours);
    sheet.add("day.throttled", measured, day.throttled_seconds as f64);
    Ok(())
}

fn trace() -> Vec<TracePoint> {
    let mut random = StdRng::seed_from_u64(1);
    let point = |time_s: u64| {
        let day = time_s as f64 / 86_400.0;
        let shape = 0.52 - 0.33 * (TAU * (day - 0.15)).cos() - 0.15 * (2.0 * TAU * (day - 0.11)).cos();
        let batch = if (3 * 3_600..3 * 3_600 + 1_200).contains(&time_s) { 0.4 } else { 0.0 };
        let rate = PEAK_BYTES_PER_S * (shape.max(0.1) + batch) * (1.0 + random.random_range(-NOISE..NOISE));
        TracePoint { time_s, in_bytes_per_s: rate as u64, out_bytes_per_s: 2 * rate as u64 }
    };
    (0..=86_400).step_by(10).map(point).collect()
}
