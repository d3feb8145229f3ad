//! The next stage of each added broker, and its zone.
//!
//! A broker that is wanted again while it is leaving stays, because it still has data. So does one that a partition cannot
//! do without. Otherwise the lowest free id is added.
//! The broker that goes is one that does not run, or else the last one of the fullest zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::BrokerId;

use super::census::Census;
use super::provisioning::Provisioning;
use super::target::Target;
use super::{Fleet, Stage};

/// The most brokers in a fleet. Further instances that a provisioner lists wait until some are removed.
const MAX_MEMBERS: usize = 2_000;

/// The zone of each broker, if it has one.
pub(super) type Zones = BTreeMap<BrokerId, Option<Arc<str>>>;

/// The fleet after the next step towards `target` brokers.
pub(super) fn next_fleet(census: &Census<'_>, target: usize, provisioning: &Provisioning) -> Fleet {
    let mut fleet = census.fleet.clone();
    // These two are steps of their own: the target was set without knowing of them.
    fleet.0.extend(surplus(census, provisioning).map(|id| (id, Stage::Leaving)));
    fleet.0.extend(indispensable(census).map(|id| (id, Stage::Serving)));
    if fleet != census.fleet {
        return fleet;
    }
    for (id, stage) in &census.fleet.0 {
        match stage {
            // A provisioner that does not answer could not start another broker either.
            Stage::Serving if census.is_lost(*id) && provisioning.answers() => fleet.0.insert(*id, Stage::Leaving),
            Stage::Leaving if census.replicas.on(*id) == 0 => fleet.0.insert(*id, Stage::Retired),
            Stage::Retired if provisioning.is_free(census, *id) => fleet.0.remove(id),
            _ => None,
        };
    }
    let wanted = target.saturating_sub(census.fixed().count());
    for _ in fleet.in_stage(Stage::Serving).count()..wanted {
        fleet.0.extend(next_to_serve(census, &fleet).map(|id| (id, Stage::Serving)));
    }
    for _ in wanted..fleet.in_stage(Stage::Serving).count() {
        fleet.0.extend(next_to_leave(census, &fleet).map(|id| (id, Stage::Leaving)));
    }
    fleet
}

/// The decisions in a change of the fleet, each with its reason.
pub(super) fn changes(census: &Census<'_>, after: &Fleet, target: &Target) -> Vec<(String, String)> {
    let explained = |(id, stage): (&BrokerId, &Stage)| {
        let (verb, reason) = match (census.fleet.stage(*id), stage) {
            (None, Stage::Leaving) => ("leaves", "the provisioner has it, and the cluster did not ask for it".into()),
            (Some(Stage::Serving), Stage::Leaving) if census.is_lost(*id) => {
                ("leaves", format!("it has not been in service for {} s", census.policy.lost_after_ms / 1000))
            }
            (Some(Stage::Leaving), Stage::Serving) if indispensable(census) == Some(*id) => {
                ("stays", fewest_safe(census).reason)
            }
            _ => return None,
        };
        Some((format!("broker {id} {verb}"), reason))
    };
    let (present, staff) = (census.staff().count(), zones(census, after).len());
    let resized = (staff != present && staff == target.brokers)
        .then(|| (format!("{present} -> {staff} brokers"), target.reason.clone()));
    resized.into_iter().chain(after.0.iter().filter_map(explained)).collect()
}

/// The brokers that the provisioner has started without being asked, or too late.
fn surplus(census: &Census<'_>, provisioning: &Provisioning) -> impl Iterator<Item = BrokerId> {
    let unknown = provisioning.listed().filter(|id| census.fleet.stage(*id).is_none());
    unknown.take(MAX_MEMBERS.saturating_sub(census.fleet.0.len()))
}

/// A leaving broker without which a partition would have fewer replicas or zones. The partition was assigned by hand
/// after the broker began to leave, or another broker has gone since.
fn indispensable(census: &Census<'_>) -> Option<BrokerId> {
    let leaving = census.fleet.in_stage(Stage::Leaving).filter(|id| census.replicas.on(*id) > 0);
    let mut leaving = leaving.filter_map(|id| census.image.broker(id)).filter(|it| it.is_active()).peekable();
    leaving.peek()?;
    let staff = zones(census, &census.fleet);
    let zones: BTreeSet<_> = staff.values().collect();
    let (lacks_broker, lacks_zone) =
        (staff.len() < census.replicas.widest.0, zones.len() < census.replicas.most_zones.0);
    leaving.find(|it| lacks_broker || (lacks_zone && !zones.contains(&it.rack))).map(|it| it.id)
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

/// The fewest brokers on which the replicas of a leaving broker that is lost can be restored.
pub(super) fn fewest_to_restore(census: &Census<'_>) -> Target {
    let (replicas, widest) = &census.replicas.widest;
    let lost = census.fleet.in_stage(Stage::Leaving).find(|id| census.is_lost(*id) && census.replicas.on(*id) > 0);
    let target =
        |id| Target::new(*replicas, format!("broker {id} is lost, and topic {widest} has {replicas} replicas"));
    lost.map(target).unwrap_or_default()
}

/// The fewest brokers on which every partition keeps its replicas and its zones.
pub(super) fn fewest_safe(census: &Census<'_>) -> Target {
    let ((replicas, widest), (zones, most_spread)) = (&census.replicas.widest, &census.replicas.most_zones);
    let fixed = census.fixed().count();
    let fixed_zones: BTreeSet<_> = census.fixed().map(|broker| &broker.rack).collect();
    let for_zones = fixed + zones.saturating_sub(fixed_zones.len());
    Target::new(fixed, format!("an operator started {fixed}"))
        .at_least(Target::new(*replicas, format!("topic {widest} has {replicas} replicas")))
        .at_least(Target::new(for_zones, format!("topic {most_spread} has replicas in {zones} zones")))
}
