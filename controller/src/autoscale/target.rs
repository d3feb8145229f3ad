//! The number of brokers that a cluster should have, and the reason.
//!
//! Up is quick and down is slow. The cluster grows for a load that has lasted three samples, or that is too high on
//! average over thirty; no single sample changes anything. It shrinks when the load fits with a margin, and
//! `surplus` lets the spare brokers go.

use std::collections::VecDeque;

use super::demand::Demand;
use super::surplus::Surplus;
use super::{Measure, Now, Policy};

/// Samples for which a load must last to count in full.
const LASTING_SAMPLES: usize = 3;
/// Samples over which a load that jumps is averaged.
const MEAN_SAMPLES: usize = 30;
/// Share of a broker below which no measure stands out.
const NOTABLE_LOAD: f64 = 0.1;
/// Factor by which the load could rise on fewer brokers without calling the removed one back.
const HYSTERESIS: f64 = 1.05;

/// The history of the load.
#[derive(Debug)]
pub(super) struct History {
    /// The newest samples, in fully used brokers, oldest first.
    samples: VecDeque<f64>,
    measure: Measure,
    traffic_ms: i64,
    surplus: Surplus,
}

/// The facts besides the load that bound the number of brokers.
#[derive(Clone, Debug)]
pub(super) struct Bounds {
    /// The brokers that the cluster has or waits for.
    pub(super) present: usize,
    /// The fewest that keep every partition as safe as it is. It only holds brokers back, also above the ceiling.
    pub(super) safe: Target,
    /// The fewest that have room for the replicas and their data.
    pub(super) roomy: Target,
    /// The most that can share the load.
    pub(super) useful: usize,
    /// The reason why no broker may be removed now, if there is one.
    pub(super) hold: Option<String>,
}

/// A number of brokers with its reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) brokers: usize,
    pub(super) reason: String,
}

impl Target {
    pub(super) fn new(brokers: usize, reason: impl Into<String>) -> Self {
        Self { brokers, reason: reason.into() }
    }

    /// The one with more brokers; this one if they are as many.
    pub(super) fn at_least(self, other: Self) -> Self {
        if other.brokers > self.brokers { other } else { self }
    }
}

impl History {
    pub(super) fn new(now_ms: i64) -> Self {
        Self {
            samples: VecDeque::new(),
            measure: Measure::default(),
            traffic_ms: now_ms,
            surplus: Surplus::new(now_ms),
        }
    }

    pub(super) fn on_sample(&mut self, now_ms: i64, demand: Demand) {
        if self.samples.len() == MEAN_SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back(demand.brokers);
        // A measure that hardly counts would only confuse the explanation.
        self.measure = if demand.brokers < NOTABLE_LOAD { Measure::default() } else { demand.measure };
        if demand.has_traffic {
            self.traffic_ms = now_ms;
        }
    }

    /// The measure that needed the most brokers in the last sample.
    pub(super) fn measure(&self) -> Measure {
        self.measure
    }

    /// Decides on the number of brokers.
    pub(super) fn target(&mut self, now: Now, policy: &Policy, bounds: &Bounds) -> Target {
        let now_ms = now.monotonic_ms;
        let load = self.load(now_ms, policy);
        let for_load = |load| policy.brokers_for(load).min(bounds.useful);
        self.surplus.note_need(now_ms, for_load(load * HYSTERESIS).max(bounds.roomy.brokers).min(policy.ceiling));
        let floor = self.floor(now, policy);
        let needed = Target::new(for_load(load), self.load_reason(load, policy, bounds));
        let needed = if policy.brokers_for(load) > 1 { needed.at_least(floor) } else { floor.at_least(needed) };
        let mut needed = needed.at_least(bounds.roomy.clone());
        if needed.brokers > policy.ceiling {
            needed = Target::new(policy.ceiling, format!("{}; the ceiling is {}", needed.reason, policy.ceiling));
        }
        if needed.brokers >= bounds.present {
            return needed;
        }
        let (needed, is_asleep) = (needed.at_least(bounds.safe.clone()), self.is_asleep(now_ms, policy));
        let smaller = self.surplus.kept(now_ms, policy, is_asleep, bounds.present, needed);
        match &bounds.hold {
            Some(hold) if smaller.brokers < bounds.present => {
                Target::new(bounds.present, format!("{} would do, but {hold}", smaller.brokers))
            }
            _ => {
                if smaller.brokers < bounds.present && load < self.mean() {
                    // The load that has gone must not count again when its mean has sunk a little.
                    self.samples.iter_mut().for_each(|sample| *sample = sample.min(load));
                }
                Target { brokers: smaller.brokers.min(bounds.present), ..smaller }
            }
        }
    }

    /// The time until the load alone lets one of `present` brokers go, if it needs all others.
    pub(super) fn shrinks_in_ms(&self, now_ms: i64, policy: &Policy, present: usize) -> i64 {
        self.surplus.one_goes_in_ms(now_ms, policy, self.is_asleep(now_ms, policy), present)
    }

    /// The load, in fully used brokers, below which one broker of `present` is not needed.
    pub(super) fn shrinks_below(policy: &Policy, present: usize) -> f64 {
        present.saturating_sub(1) as f64 * policy.usable() / HYSTERESIS
    }

    /// The load that counts, in fully used brokers.
    fn load(&self, now_ms: i64, policy: &Policy) -> f64 {
        if self.samples.len() < LASTING_SAMPLES {
            return 0.0;
        }
        let newest = self.samples.iter().rev().take(LASTING_SAMPLES).copied();
        let lasting = newest.clone().fold(f64::INFINITY, f64::min);
        if self.is_asleep(now_ms, policy) || newest.fold(0.0, f64::max) * 2.0 < self.mean() {
            // The mean tells of a load that has gone.
            return lasting;
        }
        lasting.max(self.mean())
    }

    /// The mean of the samples. The few highest count as no more than the next, for they may be wrong.
    fn mean(&self) -> f64 {
        let mut sorted: Vec<f64> = self.samples.iter().copied().collect();
        sorted.sort_by(|a, b| b.total_cmp(a));
        let highest = sorted.get(LASTING_SAMPLES).copied().unwrap_or(0.0);
        sorted.iter().map(|sample| sample.min(highest)).sum::<f64>() / MEAN_SAMPLES as f64
    }

    fn load_reason(&self, load: f64, policy: &Policy, bounds: &Bounds) -> String {
        let (measure, capacity) = (self.measure, self.measure.capacity(&policy.capacity) as f64);
        let (amount, each) = (measure.figure(load * capacity), measure.figure(capacity * policy.usable()));
        let needed = policy.brokers_for(load);
        let reason = format!("the load ({measure}: {amount}) needs {needed} at {each} each");
        if needed > bounds.useful {
            format!("{reason}, but its partitions have only {} replicas: add partitions", bounds.useful)
        } else {
            reason
        }
    }

    fn floor(&self, now: Now, policy: &Policy) -> Target {
        let state = if self.is_asleep(now.monotonic_ms, policy) { "there is no traffic" } else { "the load fits" };
        let scheduled = policy.schedule.floor_at(now.wall_ms);
        Target::new(policy.floor, format!("{state}, and the floor is {}", policy.floor))
            .at_least(Target::new(scheduled, format!("the schedule asks for {scheduled}")))
    }

    fn is_asleep(&self, now_ms: i64, policy: &Policy) -> bool {
        now_ms - self.traffic_ms >= policy.sleep_after_ms
    }
}
