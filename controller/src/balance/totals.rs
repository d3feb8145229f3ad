//! The load of each broker while a plan is made, and the gain of moving load from one broker to another.

use std::collections::BTreeMap;

use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::resource::{Load, RESOURCES, Resource};

/// Tolerated difference of a broker from the mean, as a part of the mean.
pub(super) const TOLERANCE: f64 = 0.1;

/// The loads of the brokers that take replicas, and their means.
#[derive(Clone, Debug)]
pub(super) struct Totals {
    loads: BTreeMap<BrokerId, Load>,
    means: Load,
    pub(super) tolerance: f64,
}

impl Totals {
    /// Starts with no load on `brokers`, over which `total` is to be spread.
    pub(super) fn new(brokers: impl Iterator<Item = BrokerId>, total: &Load, tolerance: f64) -> Self {
        let loads = brokers.map(|broker| (broker, Load::default())).into_map();
        let count = loads.len().max(1) as f64;
        Self { loads, means: total.map(|amount| amount / count), tolerance }
    }

    /// Whether replicas may be put on this broker.
    pub(super) fn takes(&self, broker: BrokerId) -> bool {
        self.loads.contains_key(&broker)
    }

    pub(super) fn brokers(&self) -> impl Iterator<Item = BrokerId> {
        self.loads.keys().copied()
    }

    pub(super) fn amount(&self, broker: BrokerId, resource: Resource) -> f64 {
        self.loads.get(&broker).map_or(0.0, |load| load[resource as usize])
    }

    pub(super) fn mean(&self, resource: Resource) -> f64 {
        self.means[resource as usize]
    }

    /// Adds a load to a broker, or removes it with a `sign` of -1. Brokers that take no replicas are ignored.
    pub(super) fn add(&mut self, broker: BrokerId, load: &Load, sign: f64) {
        if let Some(total) = self.loads.get_mut(&broker) {
            total.iter_mut().zip(load).for_each(|(total, amount)| *total += sign * amount);
        }
    }

    /// Distance of an amount from the tolerated range, as a part of the mean: positive above the range, negative below
    /// it.
    pub(super) fn excess(&self, resource: Resource, amount: f64) -> f64 {
        let mean = self.mean(resource);
        if mean <= 0.0 {
            return 0.0;
        }
        let tolerated = (self.tolerance * mean).max(resource.slack());
        let distance = amount - mean;
        (distance.abs() - tolerated).max(0.0).copysign(distance) / mean
    }

    /// Decrease of the two brokers' strain if `load` moves from one to the other; negative if the strain grows.
    pub(super) fn gain(&self, from: BrokerId, to: BrokerId, load: &Load) -> f64 {
        self.strain(from, load, 0.0) + self.strain(to, load, 0.0)
            - self.strain(from, load, -1.0)
            - self.strain(to, load, 1.0)
    }

    /// Sum of the weighted squares of a broker's excesses, with `sign` times `load` added to it.
    pub(super) fn strain(&self, broker: BrokerId, load: &Load, sign: f64) -> f64 {
        let Some(total) = self.loads.get(&broker) else { return 0.0 };
        let of = |resource: Resource| {
            let index = resource as usize;
            resource.weight() * self.excess(resource, total[index] + sign * load[index]).powi(2)
        };
        Resource::ALL.into_iter().map(of).sum()
    }

    /// The strain of all brokers.
    pub(super) fn whole_strain(&self) -> f64 {
        self.brokers().map(|broker| self.strain(broker, &Load::default(), 0.0)).sum()
    }

    /// Every broker and resource outside the tolerated range, the worst first.
    pub(super) fn hot_spots(&self) -> Vec<HotSpot> {
        let mut spots = Vec::with_capacity(self.loads.len() * RESOURCES);
        for (broker, load) in &self.loads {
            for resource in Resource::ALL {
                let excess = self.excess(resource, load[resource as usize]);
                if excess != 0.0 {
                    spots.push(HotSpot { broker: *broker, resource, excess, topic: None });
                }
            }
        }
        spots.sort_by(|a, b| {
            let strain = |spot: &HotSpot| spot.resource.weight() * spot.excess.powi(2);
            strain(b).total_cmp(&strain(a)).then(a.broker.cmp(&b.broker)).then(a.resource.cmp(&b.resource))
        });
        spots
    }
}

/// A broker that has too much or too little of a resource.
#[derive(Clone, Copy, Debug)]
pub(super) struct HotSpot {
    pub(super) broker: BrokerId,
    pub(super) resource: Resource,
    /// Positive for too much, negative for too little; see [`Totals::excess`].
    pub(super) excess: f64,
    /// Index of the busy topic whose load is uneven; `None` if it is the whole load.
    pub(super) topic: Option<usize>,
}
