//! The next stage of each added broker, and its zone.
//!
//! A broker that is wanted again while it is leaving stays, because it still has data. Otherwise the lowest free id is
//! added. The broker that goes is one that does not run, or else the last one of the fullest zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::BrokerId;

use super::census::Census;
use super::provisioning::Listing;
use super::target::Target;
use super::{Fleet, Stage};

/// The most brokers in a fleet. Further instances that a provisioner lists wait until some are removed.
const MAX_MEMBERS: usize = 2_000;

/// The zone of each broker, if it has one.
pub(super) type Zones = BTreeMap<BrokerId, Option<Arc<str>>>;

/// The fleet after the next step towards `target` brokers.
pub(super) fn next_fleet(census: &Census<'_>, target: usize, listing: Option<&Listing>) -> Fleet {
    let mut fleet = census.fleet.clone();
    for (id, stage) in &census.fleet.0 {
        match stage {
            // A provisioner that does not answer could not start another broker either.
            Stage::Serving if census.is_lost(*id) && listing.is_some() => fleet.0.insert(*id, Stage::Leaving),
            Stage::Leaving if census.replicas.on(*id) == 0 => fleet.0.insert(*id, Stage::Retired),
            Stage::Retired if is_gone(census, *id, listing) && census.image.broker(*id).is_none() => fleet.0.remove(id),
            _ => None,
        };
    }
    // The provisioner has started these without being asked, or too late.
    let listed = listing.into_iter().flat_map(|listing| listing.instances.keys().copied());
    let surplus = listed.filter(|id| census.fleet.stage(*id).is_none());
    let surplus: Vec<_> = surplus.take(MAX_MEMBERS.saturating_sub(fleet.0.len())).collect();
    fleet.0.extend(surplus.iter().map(|id| (*id, Stage::Leaving)));
    let wanted = target.saturating_sub(census.fixed().filter(|it| !surplus.contains(&it.id)).count());
    for _ in fleet.in_stage(Stage::Serving).count()..wanted {
        fleet.0.extend(next_to_serve(census, &fleet).map(|id| (id, Stage::Serving)));
    }
    for _ in wanted..fleet.in_stage(Stage::Serving).count() {
        fleet.0.extend(next_to_leave(census, &fleet).map(|id| (id, Stage::Leaving)));
    }
    fleet
}

/// Whether a retired broker has been removed: the provisioner says so, and the broker is out of service.
pub(super) fn is_gone(census: &Census<'_>, broker: BrokerId, listing: Option<&Listing>) -> bool {
    listing.is_some_and(|listing| listing.lacks(broker)) && census.image.broker(broker).is_none_or(|it| it.fenced)
}

fn next_to_serve(census: &Census<'_>, fleet: &Fleet) -> Option<BrokerId> {
    let staying = fleet.in_stage(Stage::Leaving).find(|id| census.image.is_active(*id));
    let is_free = |id: &BrokerId| {
        let is_member = fleet.stage(*id).or(census.fleet.stage(*id)).is_some();
        !is_member && census.image.broker(*id).is_none() && census.replicas.on(*id) == 0
    };
    staying.or_else(|| (census.policy.first_id.get()..=i32::MAX).map(BrokerId).find(is_free))
}

fn next_to_leave(census: &Census<'_>, fleet: &Fleet) -> Option<BrokerId> {
    let zones = zones(census, fleet);
    let neighbours = |id: &BrokerId| zones.values().filter(|zone| Some(*zone) == zones.get(id)).count();
    fleet.in_stage(Stage::Serving).max_by_key(|id| (!census.image.is_active(*id), neighbours(id), *id))
}

/// The zone of each fixed and each serving broker. A broker that is not registered yet goes to the zone with the fewest.
pub(super) fn zones(census: &Census<'_>, fleet: &Fleet) -> Zones {
    let fixed = census.fixed().filter(|it| fleet.stage(it.id).is_none());
    let mut zones: Zones = fixed.map(|broker| (broker.id, broker.rack.clone())).collect();
    let mut choice: BTreeSet<Arc<str>> = census.policy.zones.iter().cloned().collect();
    if choice.is_empty() {
        choice.extend(zones.values().flatten().cloned());
    }
    let registered = fleet.in_stage(Stage::Serving).filter_map(|id| census.image.broker(id));
    zones.extend(registered.map(|broker| (broker.id, broker.rack.clone())));
    for id in fleet.in_stage(Stage::Serving).filter(|id| census.image.broker(*id).is_none()) {
        let brokers_in = |zone: &&Arc<str>| zones.values().flatten().filter(|it| it == zone).count();
        let emptiest = choice.iter().min_by_key(brokers_in).cloned();
        zones.insert(id, emptiest);
    }
    zones
}

/// The fewest brokers on which every partition keeps its replicas and its zones.
pub(super) fn fewest_safe(census: &Census<'_>) -> Target {
    let ((replicas, widest), (zones, most_spread)) = (&census.replicas.widest, &census.replicas.most_zones);
    let fixed = census.fixed().count();
    let fixed_zones: BTreeSet<_> = census.fixed().filter_map(|broker| broker.rack.as_ref()).collect();
    let for_zones = fixed + zones.saturating_sub(fixed_zones.len());
    Target::new(fixed, format!("an operator started {fixed}"))
        .at_least(Target::new(*replicas, format!("topic {widest} has {replicas} replicas")))
        .at_least(Target::new(for_zones, format!("topic {most_spread} has replicas in {zones} zones")))
}
