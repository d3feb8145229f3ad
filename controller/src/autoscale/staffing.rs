//! The next stage of each added broker, and its zone.
//!
//! A broker that is wanted again while it is leaving stays, because it still has data. So does one that a partition cannot
//! do without. Otherwise the lowest free id is added, if the ceiling has room beside the brokers that depart.
//! The broker that goes is one that does not run, or else the last one of the fullest zone; in a stack, the last of all.
//!
//! In a stack ([`Policy::is_stacked`](super::Policy::is_stacked)) a broker is retired only once all above it are, and none
//! is added above a retired one. Otherwise the retired one could neither be removed nor serve again.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::census::Census;
use super::kept_disks::KeptDisks;
use super::provisioning::Provisioning;
use super::spreading::Spreading;
use super::target::Target;
use super::words::span;
use super::{Fleet, Stage, StartingZones};

/// The most brokers in a fleet. Further instances that a provisioner lists wait until some are removed.
const MAX_MEMBERS: usize = 2_000;

/// The zone of each broker, if it has one.
pub(super) type Zones = BTreeMap<BrokerId, Option<Arc<str>>>;

/// The fleet after the next step towards `target` brokers.
pub(super) fn next_fleet(
    census: &Census<'_>,
    target: usize,
    provisioning: &Provisioning,
    spreading: &Spreading,
    kept: &KeptDisks,
) -> Fleet {
    let mut fleet = census.fleet.clone();
    // These two are steps of their own: the target was set without knowing of them.
    fleet.0.extend(surplus(census, provisioning).map(|id| (id, Stage::Leaving)));
    fleet.0.extend(indispensable(census).map(|id| (id, Stage::Serving)));
    if fleet != census.fleet {
        return fleet;
    }
    for (id, stage) in census.fleet.0.iter().rev() {
        match stage {
            // A provisioner that does not answer could not start another broker either.
            Stage::Serving if needs_successor(census, *id) && provisioning.answers() => {
                fleet.0.insert(*id, Stage::Leaving)
            }
            Stage::Leaving
                if census.replicas.on(*id) == 0 && kept.may_release(*id) && !is_covered(census, &fleet, *id) =>
            {
                fleet.0.insert(*id, Stage::Retired)
            }
            Stage::Retired if provisioning.is_free(census, *id) => fleet.0.remove(id),
            _ => None,
        };
    }
    let wanted = target.saturating_sub(census.fixed().count());
    for _ in fleet.in_stage(Stage::Serving).count()..wanted {
        let next = next_to_stay(census, &fleet).or_else(|| next_to_add(census, &fleet, spreading));
        fleet.0.extend(next.map(|id| (id, Stage::Serving)));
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
            (None, Stage::Leaving) => ("leaves", "the provisioner has it, and the cluster did not request it".into()),
            (Some(Stage::Serving), Stage::Leaving) if census.is_lost(*id) => {
                ("leaves", format!("it has not been in service for {}", span(census.policy.lost_after_ms)))
            }
            (Some(Stage::Serving), Stage::Leaving) if census.is_cordoned(*id) => {
                ("leaves", "an operator has drained it".into())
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

/// Warnings about brokers that keep the cluster from its `target`, for the operator.
pub(super) fn problems(census: &Census<'_>, target: usize, spreading: &Spreading) -> Vec<String> {
    let (fleet, ceiling) = (&census.fleet, census.policy.ceiling);
    let top = fleet.in_stage(Stage::Serving).next_back().filter(|_| census.policy.is_stacked);
    let waiting = fleet.in_stage(Stage::Leaving).filter(|id| Some(*id) < top && census.replicas.on(*id) == 0);
    let waiting = waiting.map(|id| format!("broker {id} is empty, and stays until those above it are removed"));
    let is_held_back = census.staff().count() < target && !has_room(census, fleet, spreading);
    let lost = fleet.in_stage(Stage::Leaving).find(|id| is_held_back && census.is_lost(*id));
    let lost = lost.map(|id| {
        format!(
            "broker {id} is lost and still counts against the ceiling of {ceiling}, so no other takes its place: bring \
             it back, or raise serverless.brokers.max"
        )
    });
    waiting.chain(lost).collect()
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
    let leaving = leaving.filter_map(|id| census.image.broker(id));
    let mut leaving = leaving.filter(|it| it.is_active() && !it.is_cordoned()).peekable();
    leaving.peek()?;
    let staff = zones(census, &census.fleet);
    let zones = staff.values().into_set();
    let (lacks_broker, lacks_zone) =
        (staff.len() < census.replicas.widest.0, zones.len() < census.replicas.most_zones.0);
    leaving.find(|it| lacks_broker || (lacks_zone && !zones.contains(&it.rack))).map(|it| it.id)
}

/// Whether another broker should take the place of this one. In a stack, a successor has the same template as a broker
/// that never came up, and would not come up either. Such a broker goes only to uncover a retired one.
fn needs_successor(census: &Census<'_>, broker: BrokerId) -> bool {
    let came_up = census.image.broker(broker).is_some() || census.replicas.on(broker) > 0;
    let covers_retired = || census.fleet.in_stage(Stage::Retired).any(|id| id < broker);
    census.is_cordoned(broker) || (census.is_lost(broker) && (!census.policy.is_stacked || came_up || covers_retired()))
}

/// Whether a broker of a stack lies below one that is not retired.
fn is_covered(census: &Census<'_>, fleet: &Fleet, broker: BrokerId) -> bool {
    census.policy.is_stacked && fleet.0.iter().any(|(id, stage)| *id > broker && *stage != Stage::Retired)
}

/// The leaving broker that serves again. In a stack, one that is still on its way is as good as a new one.
fn next_to_stay(census: &Census<'_>, fleet: &Fleet) -> Option<BrokerId> {
    let leaving = || fleet.in_stage(Stage::Leaving);
    let in_service = leaving().find(|id| census.image.is_active(*id) && !census.is_cordoned(*id));
    in_service.or_else(|| leaving().find(|id| census.policy.is_stacked && !needs_successor(census, *id)))
}

/// The id of a new broker; `None` while departing ones must go first.
fn next_to_add(census: &Census<'_>, fleet: &Fleet, spreading: &Spreading) -> Option<BrokerId> {
    let is_about_to_go = |id: &BrokerId| fleet.is_departing(*id) && census.replicas.on(*id) == 0;
    // An id that this step has freed is used in the next one, and must not be passed over.
    let has_freed = census.fleet.0.keys().any(|id| fleet.stage(*id).is_none());
    let is_shrinking = has_freed || fleet.0.keys().next_back().is_some_and(is_about_to_go);
    if (census.policy.is_stacked && is_shrinking) || !has_room(census, fleet, spreading) {
        return None;
    }
    let is_free = |id: &BrokerId| {
        let is_member = fleet.stage(*id).or(census.fleet.stage(*id)).is_some();
        !is_member && census.image.broker(*id).is_none() && census.replicas.on(*id) == 0
    };
    (census.policy.first_id.get()..=i32::MAX).map(BrokerId).find(is_free)
}

/// Whether the ceiling allows one more instance. A lost broker whose replicas fit on no other does not count, because it
/// cannot go before it has a successor. In a stack it does: its instance is still there, and may run again at any time.
fn has_room(census: &Census<'_>, fleet: &Fleet, spreading: &Spreading) -> bool {
    let awaits_successor = |id: &BrokerId| census.is_lost(*id) && spreading.cannot_empty(*id);
    let counted = fleet.0.keys().filter(|id| census.policy.is_stacked || !awaits_successor(id));
    census.fixed().count() + counted.count() < census.policy.ceiling
}

fn next_to_leave(census: &Census<'_>, fleet: &Fleet) -> Option<BrokerId> {
    let zones = zones(census, fleet);
    let neighbours = |id: &BrokerId| zones.values().filter(|zone| Some(*zone) == zones.get(id)).count();
    let crowding = |id: &BrokerId| if census.policy.is_stacked { 0 } else { neighbours(id) };
    fleet.in_stage(Stage::Serving).max_by_key(|id| (!census.image.is_active(*id), crowding(id), *id))
}

/// The zone of each fixed and each serving broker. A broker that is not registered yet goes to the zone with the fewest.
/// Once the metadata have noted that zone, the broker stays there, unless it is no choice any more.
pub(super) fn zones(census: &Census<'_>, fleet: &Fleet) -> Zones {
    let fixed = census.fixed().filter(|it| fleet.stage(it.id).is_none());
    let mut zones = fixed.map(|broker| (broker.id, broker.rack.clone())).into_map();
    let mut choice = census.policy.zones.iter().cloned().into_set();
    if choice.is_empty() {
        choice.extend(zones.values().flatten().cloned());
    }
    let registered = fleet.in_stage(Stage::Serving).filter_map(|id| census.image.broker(id));
    zones.extend(registered.map(|broker| (broker.id, broker.rack.clone())));
    let started_in = |id: &BrokerId| census.starting_zones.0.get(id).cloned().filter(|zone| choice.contains(zone));
    let unregistered = || fleet.in_stage(Stage::Serving).filter(|id| census.image.broker(*id).is_none());
    zones.extend(unregistered().filter_map(|id| Some((id, Some(started_in(&id)?)))));
    for id in unregistered().filter(|id| started_in(id).is_none()) {
        let brokers_in = |zone: &&Arc<str>| zones.values().flatten().filter(|it| it == zone).count();
        let emptiest = choice.iter().min_by_key(brokers_in).cloned();
        zones.insert(id, emptiest);
    }
    zones
}

/// The zones to note for the unregistered brokers of `fleet`. A leaving broker keeps its zone, because it may serve again.
pub(super) fn starting_zones(census: &Census<'_>, fleet: &Fleet) -> StartingZones {
    let planned = zones(census, fleet);
    let zone = |id: &BrokerId| planned.get(id).cloned().unwrap_or_else(|| census.starting_zones.0.get(id).cloned());
    let unregistered = fleet.0.keys().filter(|id| census.image.broker(**id).is_none());
    StartingZones(unregistered.filter_map(|id| Some((*id, zone(id)?))).into_map())
}

/// The fewest brokers on which the replicas of a drained broker, or of a lost one that leaves, can be restored.
pub(super) fn fewest_to_restore(census: &Census<'_>) -> Target {
    let (replicas, widest) = &census.replicas.widest;
    let lost = census.fleet.in_stage(Stage::Leaving).filter(|id| census.is_lost(*id));
    let drained = census.image.brokers().filter(|it| it.is_cordoned()).map(|it| it.id);
    let target = |id| {
        let state = if census.is_lost(id) { "lost" } else { "drained" };
        Target::new(*replicas, format!("broker {id} is {state}, and topic {widest} has {replicas} replicas"))
    };
    lost.chain(drained).find(|id| census.replicas.on(*id) > 0).map(target).unwrap_or_default()
}

/// The fewest brokers on which every partition keeps its replicas and its zones.
pub(super) fn fewest_safe(census: &Census<'_>) -> Target {
    let ((replicas, widest), (zones, most_spread)) = (&census.replicas.widest, &census.replicas.most_zones);
    let fixed = census.fixed().count();
    let fixed_zones = census.fixed().map(|broker| &broker.rack).into_set();
    let mut for_zones = fixed + zones.saturating_sub(fixed_zones.len());
    if census.policy.is_stacked {
        // A broker that brings a zone keeps all those below it.
        let (mut reached, mut kept) = (fixed_zones, fixed);
        for (id, count) in census.fleet.in_stage(Stage::Serving).zip(fixed + 1..) {
            if reached.len() < *zones && census.image.broker(id).is_some_and(|it| reached.insert(&it.rack)) {
                kept = count;
            }
        }
        for_zones = for_zones.max(kept);
    }
    Target::new(fixed, format!("fewer would do, but the {fixed} that an operator started are never removed"))
        .at_least(Target::new(*replicas, format!("topic {widest} has {replicas} replicas")))
        .at_least(Target::new(for_zones, format!("topic {most_spread} has replicas in {zones} zones")))
}
