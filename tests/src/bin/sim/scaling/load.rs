//! The bytes that clients write, over time and over partitions.

use std::f64::consts::TAU;

use rand::RngExt;
use rand::rngs::SmallRng;

/// Capacity of a broker for writes.
pub(super) const CAPACITY_BYTES_PER_S: u64 = 1_000_000;
/// The highest load, in fully used brokers.
const PEAK: f64 = 6.0;
/// Length of a compressed day.
const DAY_MS: f64 = 100_000.0;

#[derive(Clone, Copy, Debug)]
pub(super) enum Shape {
    Day,
    Steps,
    /// Another load each second, on other partitions.
    Jumping,
    Steady,
}

#[derive(Debug)]
pub(super) struct Load {
    pub(super) shape: Shape,
    /// The load of all replicas, in fully used brokers.
    pub(super) brokers: f64,
    /// Decides which partitions are hot.
    turn: usize,
    step_ms: i64,
}

impl Load {
    pub(super) fn new(rng: &mut SmallRng) -> Self {
        let shape = [Shape::Day, Shape::Steps, Shape::Steps, Shape::Jumping][rng.random_range(0..4)];
        Self { shape, brokers: 0.0, turn: 0, step_ms: 0 }
    }

    /// Moves on by a second.
    pub(super) fn advance(&mut self, now_ms: i64, rng: &mut SmallRng) {
        match self.shape {
            Shape::Day => self.brokers = PEAK * (1.0 - (now_ms as f64 / DAY_MS * TAU).cos()) / 2.0,
            Shape::Steps if now_ms >= self.step_ms => {
                let highest = if self.brokers > PEAK / 3.0 { PEAK / 3.0 } else { PEAK };
                self.brokers = rng.random_range(highest / 2.0 - 1.5..highest).max(0.0);
                self.step_ms = now_ms + rng.random_range(10_000..40_000);
            }
            Shape::Jumping => (self.brokers, self.turn) = (PEAK * rng.random::<f64>().powi(2), self.turn + 1),
            Shape::Steps | Shape::Steady => {}
        }
    }

    /// From now on the load stays at some level, or at none.
    pub(super) fn settle(&mut self, rng: &mut SmallRng) {
        (self.shape, self.brokers) = (Shape::Steady, rng.random_range(-1.5..PEAK).max(0.0));
    }

    /// The bytes a second for each partition, given the number of replicas of each. Every fifth is hot.
    pub(super) fn rates(&self, replicas: impl Iterator<Item = usize>) -> Vec<u64> {
        let weight = |place: usize| if (place + self.turn).is_multiple_of(5) { 4 } else { 1 };
        let weighted: Vec<_> = replicas.enumerate().map(|(place, replicas)| (weight(place), replicas as u64)).collect();
        let total: u64 = weighted.iter().map(|(weight, replicas)| weight * replicas).sum();
        let bytes_per_s = (self.brokers * CAPACITY_BYTES_PER_S as f64) as u64;
        weighted.iter().map(|(weight, _)| bytes_per_s * weight / total).collect()
    }
}
