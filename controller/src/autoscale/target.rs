//! The number of brokers that a cluster should have, and the reason.
//!
//! The cluster grows for a load that has lasted three samples, or that is too high on average over thirty; no single
//! sample changes anything. It shrinks when `surplus` lets the spare brokers go.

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
    /// The operator's nodes that have not registered yet. No broker is added to the floor in their place.
    pub(super) awaited: usize,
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
        let for_load = policy.brokers_for(load).min(bounds.useful);
        self.surplus.note_need(now_ms, for_load.max(bounds.roomy.brokers).min(policy.ceiling));
        if for_load.min(policy.ceiling) > bounds.present {
            self.surplus.note_growth(now_ms, policy);
        }
        let floor = self.floor(now, policy, bounds);
        let needed = Target::new(for_load, self.load_reason(load, policy, bounds));
        let needed = if policy.brokers_for(load) > 1 { needed.at_least(floor) } else { floor.at_least(needed) };
        let mut needed = needed.at_least(bounds.roomy.clone());
        if needed.brokers > policy.ceiling {
            needed = Target::new(policy.ceiling, format!("{}; the ceiling is {}", needed.reason, policy.ceiling));
        }
        if needed.brokers >= bounds.present {
            return needed;
        }
        let is_asleep = self.is_asleep(now_ms, policy);
        let kept = self.surplus.kept(now_ms, policy, is_asleep, bounds.present);
        let smaller = needed.at_least(bounds.safe.clone()).at_least(kept);
        if smaller.brokers >= bounds.present {
            return Target { brokers: bounds.present, ..smaller };
        }
        if let Some(hold) = &bounds.hold {
            return Target::new(bounds.present, format!("{} would do, but {hold}", smaller.brokers));
        }
        if is_asleep {
            self.surplus.note_sleep(now_ms);
        }
        if load < self.mean() {
            // The load that has gone must not count again when its mean has sunk a little.
            self.samples.iter_mut().for_each(|sample| *sample = sample.min(load));
        }
        smaller
    }

    /// The time until the load alone lets one of `present` brokers go, if it needs all others.
    pub(super) fn shrinks_in_ms(&self, now_ms: i64, policy: &Policy, present: usize) -> i64 {
        self.surplus.goes_in_ms(now_ms, policy, self.is_asleep(now_ms, policy), present)
    }

    /// The time without traffic after which the cluster sleeps.
    pub(super) fn sleep_after_ms(&self, policy: &Policy) -> i64 {
        self.surplus.sleep_after_ms(policy)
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

    fn floor(&self, now: Now, policy: &Policy, bounds: &Bounds) -> Target {
        let state =
            if self.is_asleep(now.monotonic_ms, policy) { "there is no traffic, and " } else { "the load fits, and " };
        let state = if policy.floor > bounds.present { "" } else { state };
        let scheduled = policy.schedule.floor_at(now.wall_ms);
        let floor = Target::new(policy.floor, format!("{state}the floor is {}", policy.floor))
            .at_least(Target::new(scheduled, format!("the schedule requires {scheduled}")));
        if floor.brokers <= bounds.present || bounds.awaited == 0 {
            return floor;
        }
        let reason = format!("{}; {} of the operator's nodes are still to come", floor.reason, bounds.awaited);
        Target::new(floor.brokers.saturating_sub(bounds.awaited).max(bounds.present), reason)
    }

    fn is_asleep(&self, now_ms: i64, policy: &Policy) -> bool {
        now_ms - self.traffic_ms >= self.sleep_after_ms(policy)
    }
}
