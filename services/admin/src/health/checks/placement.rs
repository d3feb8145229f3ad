//! Where replicas and leaders are: nothing here stops reads or writes now.

use weir_protocol::ids::BrokerId;

use crate::finding::{Finding, Outcome, Severity, counted};
use crate::health::survey::Survey;
use crate::zone_risk::zone_risk;

/// Replicas of a new topic on a cluster with enough brokers.
const USUAL_REPLICAS: usize = 3;

/// Every topic survives the loss of any one zone.
pub fn zones(survey: &Survey) -> Outcome {
    let required = match &survey.min_insync_replicas {
        Ok(required) => required,
        Err(error) => return Outcome::Unanswered(error.reason().to_owned()),
    };
    let at_risk = survey.metadata.topics.iter().filter_map(|(name, topic)| {
        let risk = zone_risk(&survey.metadata, topic, *required.get(&**name)?)?;
        Some((name.to_string(), risk))
    });
    let at_risk: Vec<_> = at_risk.collect();
    let Some((topic, worst)) = at_risk.iter().max_by(|left, right| left.1.cmp(&right.1)) else { return Outcome::Well };
    Outcome::Found(Finding {
        severity: Severity::Note,
        what: format!("{} would not survive the loss of one zone", counted(at_risk.len(), "topic")),
        objects: at_risk.iter().map(|(name, _)| name.clone()).collect(),
        effect: format!("For {topic}, {worst}."),
        next: match more_replicas(survey, topic) {
            Some(factor) => format!(
                "`weir topic alter {topic} --replication-factor {factor}` adds replicas in more zones; \
                 `weir cluster balance` spreads the existing replicas"
            ),
            None => "`weir cluster balance` spreads replicas over zones".to_owned(),
        },
    })
}

/// The replication factor that puts the topic into more zones than now, up to the usual one.
fn more_replicas(survey: &Survey, topic: &str) -> Option<usize> {
    let (_, partition) = survey.metadata.topics.get(topic)?.partitions.first_key_value()?;
    let zone = |broker: &BrokerId| survey.metadata.brokers.get(broker).map(|found| found.rack.as_deref());
    let mut replicas = partition.replicas.clone();
    for broker in survey.metadata.brokers.keys().filter(|broker| survey.is_in_service(**broker)) {
        if replicas.len() < USUAL_REPLICAS && replicas.iter().all(|it| zone(it) != zone(broker)) {
            replicas.push(*broker);
        }
    }
    let is_more = replicas.len() > partition.replicas.len();
    is_more.then_some(replicas.len())
}

/// Every partition is led by its first replica, if that is in sync.
pub fn preferred_leaders(survey: &Survey) -> Outcome {
    let elsewhere = survey.partitions(|it| {
        let preferred = it.replicas.first();
        it.leader.is_some() && it.leader.as_ref() != preferred && preferred.is_some_and(|it_is| it.isr.contains(it_is))
    });
    let elsewhere: Vec<_> = elsewhere.map(|(partition, _)| partition.to_string()).collect();
    if elsewhere.is_empty() {
        return Outcome::Well;
    }
    Outcome::Found(Finding {
        severity: Severity::Note,
        what: format!("{} not led by the preferred replica", counted(elsewhere.len(), "partition")),
        objects: elsewhere,
        effect: "The load may be uneven.".to_owned(),
        next: "the cluster moves leaders back by itself after a while; `weir partition elect` does it now".to_owned(),
    })
}

/// The moves that are under way.
pub fn moves(survey: &Survey) -> Outcome {
    let moves = match &survey.moves {
        Ok(moves) if moves.is_empty() => return Outcome::Well,
        Ok(moves) => moves,
        Err(error) => return Outcome::Unanswered(error.reason().to_owned()),
    };
    Outcome::Found(Finding {
        severity: Severity::Note,
        what: format!("{} moving to other brokers", counted(moves.len(), "partition")),
        objects: moves.keys().map(ToString::to_string).collect(),
        effect: "Reads and writes continue.".to_owned(),
        next: "`weir partition moves` shows their progress".to_owned(),
    })
}
