//! Brokers that are out of service, and brokers that clients cannot reach.

use std::collections::BTreeSet;

use weir_protocol::ids::BrokerId;

use crate::finding::{Finding, Outcome, Severity, counted, named};
use crate::health::survey::{Contact, Survey};

/// Every registered broker is in service.
pub fn in_service(survey: &Survey) -> Outcome {
    let away = survey.away();
    let Some(first) = away.first() else { return Outcome::Well };
    let is_here = |replicas: &[_]| replicas.iter().any(|broker| away.contains(broker));
    let partitions = survey.partitions(|it| is_here(&it.replicas)).count();
    let until = if away.len() == 1 { "it is" } else { "they are" };
    let effect = match partitions {
        0 => "No partition has a replica there.".to_owned(),
        _ => format!("{} fewer replicas until {until} back.", counted_has(partitions)),
    };
    let object = |broker| match survey.fenced.get(broker) {
        Some(address) => format!("{broker} ({address})"),
        None => broker.to_string(),
    };
    let next = if away.is_disjoint(&survey.added) {
        let (again, gone) = if away.len() == 1 { ("it", "it".to_owned()) } else { ("them", format!("broker {first}")) };
        let read = if away.len() == 1 { "its log if it runs" } else { "the logs of those that run" };
        format!("start {again} again, or read {read}; if {gone} is gone for good, {}", last_steps(survey, *first))
    } else {
        start_again(survey, &away)
    };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} out of service", counted(away.len(), "broker")),
        objects: away.iter().map(object).collect(),
        effect,
        next,
    })
}

/// The way to bring back brokers that are away. An operator does not start those that serverless mode has added.
pub(super) fn start_again(survey: &Survey, away: &BTreeSet<BrokerId>) -> String {
    let (added, own): (BTreeSet<_>, BTreeSet<_>) = away.iter().copied().partition(|id| survey.added.contains(id));
    let own = (!own.is_empty()).then(|| format!("start {} again", named(&own)));
    let added = (!added.is_empty()).then(|| {
        format!(
            "the cluster starts added {} itself if its nodes run with --mode serverless, and `weir cluster autoscale` \
             shows what prevents that",
            named(&added)
        )
    });
    own.into_iter().chain(added).collect::<Vec<_>>().join("; ")
}

/// The commands that make the cluster do without a broker.
fn last_steps(survey: &Survey, broker: BrokerId) -> String {
    let mut steps = Vec::new();
    if survey.partitions(|it| it.replicas.contains(&broker)).next().is_some() {
        steps.push(format!("`weir cluster drain {broker}` moves its replicas to others"));
    }
    // One that is unregistered already is known only from its replicas.
    if survey.fenced.contains_key(&broker) {
        steps.push(format!("`weir cluster unregister {broker}` unregisters it"));
    }
    steps.join(", and ")
}

fn counted_has(partitions: usize) -> String {
    format!("{} {}", counted(partitions, "partition"), if partitions == 1 { "has" } else { "have" })
}

/// Every broker in service answers at the address that it tells clients.
pub fn reachable(survey: &Survey) -> Outcome {
    let unreachable = survey.contacts().filter_map(|(broker, contact)| match contact {
        Contact::Unreachable(reason) => Some((broker, reason)),
        Contact::Reached(_) => None,
    });
    let unreachable: Vec<_> = unreachable.collect();
    let Some((_, reason)) = unreachable.first() else { return Outcome::Well };
    let object = |(broker, _): &(_, _)| match survey.metadata.brokers.get(broker) {
        Some(found) => format!("{broker} ({})", found.address),
        None => broker.to_string(),
    };
    let lost = survey.lost_with_controller();
    if !lost.is_empty() {
        return Outcome::Found(Finding {
            severity: Severity::Problem,
            what: format!("{} unreachable", counted(lost.len(), "broker")),
            objects: unreachable.iter().map(object).collect(),
            effect: "Without an active controller, no other broker takes over the partitions there.".to_owned(),
            next: format!("{}; if a node runs, check the network to it", start_again(survey, &lost)),
        });
    }
    let is_leader = |leader| unreachable.iter().any(|(broker, _)| Some(*broker) == leader);
    let led = survey.partitions(|it| is_leader(it.leader)).count();
    let effect = match led {
        0 => "Clients on this machine get no answer there".to_owned(),
        _ => format!("Clients on this machine can neither read nor write the {} led there", counted(led, "partition")),
    };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} in service, but unreachable from here", counted(unreachable.len(), "broker")),
        objects: unreachable.iter().map(object).collect(),
        effect: format!("{effect}: {reason}."),
        next: "see whether it runs; if it does, its `advertised.listeners` must name an address that clients reach"
            .to_owned(),
    })
}
