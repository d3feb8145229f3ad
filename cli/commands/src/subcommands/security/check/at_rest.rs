//! Checks of encryption at rest: the nodes without a master key, and the data that the others still hold in the clear.

use weir_admin::finding::{Outcome, Severity, named};
use weir_config::encryption::{KEY, KEY_COMMAND, KEY_FILE};
use weir_private::troubles::{Facts, Kind, Trouble};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::found;
use super::survey::{BrokerSettings, Survey};

/// A cluster without any key gets a note, because its disks may be encrypted below the file system. One that is
/// encrypted in part has a problem.
pub(super) fn master_keys(survey: &Survey) -> Outcome {
    if survey.brokers.values().all(|it| !it.0.contains_key("secrets.key.file")) {
        return Outcome::Unanswered("only Weir encrypts its disks".to_owned());
    }
    let has_key = |broker: &BrokerSettings| [KEY_FILE, KEY, KEY_COMMAND].iter().any(|key| !broker.text(key).is_empty());
    let unset = survey.brokers.iter().filter(|(_, it)| !has_key(it)).map(|(id, _)| *id);
    // The value of `encryption.key=none` is hidden like a key.
    let declined = reported(survey, Kind::WithoutMasterKey).filter(|(_, trouble)| trouble.facts.node.is_none());
    let brokers = unset.chain(declined.map(|(id, _)| id)).into_set();
    let controllers = reported(survey, Kind::WithoutMasterKey).filter_map(|(_, trouble)| trouble.facts.node);
    let controllers = controllers.map(|id| format!("controller {id}")).into_set();
    let nodes = (!brokers.is_empty()).then(|| named(&brokers)).into_iter().chain(controllers).collect();
    let severity = if brokers.len() == survey.brokers.len() { Severity::Note } else { Severity::Problem };
    let effect = "Records, users and settings can be read from their disks, and from what they upload to a bucket.";
    let next = "set encryption.key.file and restart the nodes one at a time, or encrypt the volumes (docs/guides/encryption.md)";
    found(severity, "nothing is encrypted at rest", nodes, effect, next)
}

/// Files and objects from before the key.
pub(super) fn plain_data(survey: &Survey) -> Outcome {
    places(survey, Kind::InTheClear, "data are still in the clear")
}

/// Directories and buckets whose ring keys the current master key has not wrapped.
pub(super) fn former_keys(survey: &Survey) -> Outcome {
    places(survey, Kind::UnderFormerKey, "a former master key may still be needed")
}

/// A problem with the places that have troubles of this kind. Each kind of place has its own remedy.
fn places(survey: &Survey, kind: Kind, what: &str) -> Outcome {
    let place = |broker: BrokerId, Facts { place, node, .. }: &Facts| match node {
        Some(controller) => format!("{place} on controller {controller}"),
        None => format!("{place} (broker {broker})"),
    };
    let reported = reported(survey, kind).map(|(broker, it)| (place(broker, &it.facts), it)).into_map();
    let Some(first) = reported.values().next() else { return Outcome::Well };
    let next = reported.values().map(|trouble| trouble.next.as_str()).into_set();
    let (places, next) = (reported.keys().cloned().collect(), Vec::from_iter(next).join("; and "));
    found(Severity::Problem, what, places, &first.effect, &next)
}

/// The troubles of this kind, each with the broker that has reported it. Every broker repeats those of the nodes that are
/// only controllers.
fn reported(survey: &Survey, kind: Kind) -> impl Iterator<Item = (BrokerId, &Trouble)> {
    let all =
        survey.troubles.iter().flat_map(|(id, answer)| answer.iter().flatten().map(move |trouble| (*id, trouble)));
    all.filter(move |(_, trouble)| trouble.facts.kind == kind)
}
