//! What must hold once the faults have ended and the load is steady.

use std::collections::BTreeSet;

use weir_controller::autoscale::{SHORT_OF_DISK, Stage};
use weir_controller::image::ConfigResource;
use weir_protocol::ids::BrokerId;

use super::load::CAPACITY_BYTES_PER_S;
use super::rules::{check, replicas_on};
use super::world::World;

/// The margin with which the load must fit before a broker goes, and a little for rounding.
const MARGIN: f64 = 1.051;
/// Multiple of the mean load that a broker may have, besides the hottest partition.
const UNEVEN: f64 = 1.5;

impl World {
    pub(super) fn is_healed(&self) -> Result<(), String> {
        self.has_no_leftovers()?;
        self.has_its_size()?;
        self.is_level()
    }

    fn has_no_leftovers(&self) -> Result<(), String> {
        let (image, fleet) = (&self.metadata.image, &self.metadata.fleet);
        let wanted: BTreeSet<_> = self.brokers.operators().chain(fleet.in_stage(Stage::Serving)).collect();
        check(fleet.departing().next().is_none(), || format!("brokers still depart: {fleet}"))?;
        let machines: BTreeSet<_> = self.brokers.machines.keys().copied().collect();
        let registered: BTreeSet<_> = image.brokers().map(|broker| broker.id).collect();
        let is_exact = machines == wanted && registered == wanted && wanted.iter().all(|id| image.is_active(*id));
        check(is_exact, || format!("{wanted:?} should serve; {machines:?} exist, and {registered:?} are registered"))?;
        let configs = image.configs(&ConfigResource::default_broker());
        check(configs.is_none_or(|it| it.get(SHORT_OF_DISK).is_none()), || "a shortage of disk is still noted".into())?;
        for partition in self.metadata.partitions.iter() {
            let state = &partition.state;
            let is_whole = state.has_leader() && !state.is_reassigning() && state.isr.len() == state.replicas.len();
            check(is_whole, || format!("{} is not whole: {state:?}", partition.name))?;
        }
        let problems = &self.driver.autoscaler.status().problems;
        let expected = usize::from(self.policy.floor > self.policy.ceiling);
        check(problems.len() == expected, || format!("the problems are {problems:?}"))
    }

    fn has_its_size(&self) -> Result<(), String> {
        let (policy, image, partitions) = (&self.policy, &self.metadata.image, &self.metadata.partitions);
        let zones =
            |ids: &[BrokerId]| ids.iter().map(|id| image.broker(*id).map(|it| &it.rack)).collect::<BTreeSet<_>>().len();
        let operators: Vec<_> = self.brokers.operators().collect();
        let replicas: usize = partitions.iter().map(|it| it.state.replicas.len()).sum();
        let needed = |load: f64| ((load / (1.0 - policy.headroom)).ceil() as usize).min(replicas);
        let bounded = |brokers: usize| brokers.max(policy.floor).min(policy.ceiling);
        let safe = partitions.iter().map(|it| {
            let further_zones = zones(&it.state.replicas).saturating_sub(zones(&operators));
            it.state.replicas.len().max(operators.len() + further_zones)
        });
        let safe = safe.max().unwrap_or(0);
        let sizes = bounded(needed(self.load.brokers * 0.999))..=bounded(needed(self.load.brokers * MARGIN)).max(safe);
        check(sizes.contains(&image.broker_count()), || format!("{} brokers, not {sizes:?}", image.broker_count()))
    }

    /// Only brokers of one zone are compared: zones may force the others apart.
    fn is_level(&self) -> Result<(), String> {
        let (metadata, rates) = (&self.metadata, self.rates());
        let writes = |id: BrokerId| {
            let held = metadata.partitions.iter().zip(&rates).filter(|(it, _)| it.state.replicas.contains(&id));
            held.map(|(_, rate)| *rate as f64).sum::<f64>()
        };
        let hottest = rates.iter().max().map_or(0.0, |rate| *rate as f64);
        for broker in metadata.image.brokers() {
            let peers: Vec<_> = metadata.image.brokers().filter(|it| it.rack == broker.rack).map(|it| it.id).collect();
            let (id, most) = (broker.id, peers.iter().map(|id| replicas_on(metadata, *id)).max().unwrap_or(0));
            check(replicas_on(metadata, id) > 0 || most < 3, || {
                format!("broker {id} is empty, and another has {most}")
            })?;
            let mean = peers.iter().map(|id| writes(*id)).sum::<f64>() / peers.len() as f64;
            let tolerated = (mean * UNEVEN + hottest).max(CAPACITY_BYTES_PER_S as f64);
            check(writes(id) <= tolerated, || {
                format!("broker {id} writes {} a second; the mean is {mean}", writes(id))
            })?;
        }
        Ok(())
    }
}
