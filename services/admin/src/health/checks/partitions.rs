//! Partitions that cannot be read or written, or have fewer copies than they should.

use std::collections::BTreeSet;

use weir_client::PartitionMetadata;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::brokers::start_again;
use crate::finding::{Finding, Outcome, Severity, counted, named};
use crate::health::survey::{Contact, Survey};
use crate::moves::assignment;

/// Every partition has a leader in service.
pub fn leaders(survey: &Survey) -> Outcome {
    if let Some(outdated) = outdated(survey) {
        return outdated;
    }
    let stopped: Vec<_> = survey.partitions(|it| !survey.is_led(it)).collect();
    let Some((first, it)) = stopped.first() else { return Outcome::Well };
    let away = brokers(&stopped, |_, _, broker| !survey.is_in_service(broker));
    let added = brokers(&stopped, |_, _, broker| survey.added.contains(&broker));
    let restart = || start_again(survey, &away);
    let give_up = || {
        let restore = restore_first(survey, &stopped).unwrap_or_default();
        format!(
            "If the replicas are lost for good, {restore}do without their records: {}",
            last_resort(survey, first, it)
        )
    };
    // The data of a broker that serverless mode added are seldom lost, and its operator may not know where they are.
    let next = match (away.is_empty(), added.is_empty()) {
        (true, true) => format!(
            "if a disk of {} is not mounted, stop the broker, mount the disk and start the broker. {}",
            named(&brokers(&stopped, |_, _, _| true)),
            give_up()
        ),
        (true, false) => format!(
            "if the folder or volume of added {} was moved, put it back: see \"Missing data\" in docs/guides/serverless.md",
            named(&added)
        ),
        (false, true) => format!(
            "{}, where their replicas are; `weir topic describe {}` shows which may lead. {}",
            restart(),
            first.topic,
            give_up()
        ),
        (false, false) => restart(),
    };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} without a leader", counted(stopped.len(), "partition")),
        objects: names(&stopped),
        effect: "Clients can neither read nor write.".to_owned(),
        next,
    })
}

/// After the loss of the quorum's majority, leaders and ISRs tell nothing about disks, and no election would help.
fn outdated(survey: &Survey) -> Option<Outcome> {
    let reason = "without an active controller, the leaders and replicas in the metadata are out of date";
    (!survey.lost_with_controller().is_empty()).then(|| Outcome::Unanswered(reason.to_owned()))
}

/// The step before the last resort, in a cluster with backups. Later backups have the partition without its lost records.
fn restore_first(survey: &Survey, stopped: &[(TopicPartition, &PartitionMetadata)]) -> Option<String> {
    survey.backup_age?;
    let is_internal = |topic: &str| survey.metadata.topics.get(topic).is_some_and(|it| it.is_internal);
    let topic = stopped.iter().map(|(partition, _)| &*partition.topic).find(|topic| !is_internal(topic))?;
    Some(format!(
        "first copy each of these topics from the backup, unless it sets backup.enable=false: \
         `weir topic restore {topic} --as {topic}-restored`. Only then let the partitions "
    ))
}

/// The commands that let a partition go on with whichever log is left, or with an empty one. Only a broker in service
/// that has a disk for the partition can be elected.
fn last_resort(survey: &Survey, partition: &TopicPartition, it: &PartitionMetadata) -> String {
    let elect = format!("`weir partition elect --unclean {partition}`");
    let can_lead = |broker: &BrokerId| survey.is_in_service(*broker) && survey.has_log(partition, *broker);
    let others = survey.metadata.brokers.keys().filter(|id| survey.is_in_service(**id) && !it.replicas.contains(id));
    let others: Vec<_> = others.copied().take(it.replicas.len()).collect();
    if it.replicas.iter().any(can_lead) || others.is_empty() {
        elect
    } else {
        format!("`weir partition move {}`, then {elect}", assignment(partition, &others))
    }
}

/// Every partition has as many replicas in sync as writes with acks=all need.
pub fn min_insync_replicas(survey: &Survey) -> Outcome {
    if let Some(outdated) = outdated(survey) {
        return outdated;
    }
    let required = match &survey.min_insync_replicas {
        Ok(required) if required.is_empty() => return Outcome::Well,
        Ok(required) => required,
        Err(error) => return Outcome::Unanswered(error.reason().to_owned()),
    };
    let is_short = |(partition, it): &(TopicPartition, &PartitionMetadata)| {
        // Replicas that a move adds do not count yet. The move may have begun after the metadata were read.
        let replicas = it.replicas.len().saturating_sub(survey.adding(partition).len());
        let required = required.get(&*partition.topic).map_or(0, |required| required.of(replicas));
        survey.is_led(it) && it.isr.len() < required
    };
    let short: Vec<_> = survey.partitions(|_| true).filter(is_short).collect();
    let Some((first, _)) = short.first() else { return Outcome::Well };
    let missing = brokers(&short, |_, it, broker| !it.isr.contains(&broker));
    let away = missing.iter().copied().filter(|broker| !survey.is_in_service(*broker)).into_set();
    let of_topic = short.iter().filter(|(partition, _)| partition.topic == first.topic);
    let in_sync = of_topic.map(|(_, it)| it.isr.len()).min().unwrap_or(0).max(1);
    let alter = format!("`weir topic alter {} --set min.insync.replicas={in_sync}`", first.topic);
    let meanwhile = format!("if writes cannot wait, {alter} accepts them with fewer copies until it is set back");
    let next = if away.is_empty() {
        format!("wait for {} to catch up; {meanwhile}", named(&missing))
    } else {
        format!("{}; {meanwhile}", start_again(survey, &away))
    };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} with too few replicas in sync", counted(short.len(), "partition")),
        objects: names(&short),
        effect: "Writes with acks=all are rejected; reads continue.".to_owned(),
        next,
    })
}

/// Every replica on a broker in service is in sync, except where a move is making it.
pub fn replicas_in_sync(survey: &Survey) -> Outcome {
    if let Some(outdated) = outdated(survey) {
        return outdated;
    }
    // Other checks tell of brokers that are out of service or unreachable, and of failed disks.
    let failed = survey.log_dirs().filter(|(_, dir)| !dir.is_online).map(|(broker, _)| broker).into_set();
    let is_behind = |partition: &TopicPartition, it: &PartitionMetadata, broker: BrokerId| {
        let is_unreachable = matches!(survey.contacts.get(&broker), Some(Contact::Unreachable(_)));
        let is_explained = !survey.is_in_service(broker) || is_unreachable || failed.contains(&broker);
        !it.isr.contains(&broker) && !is_explained && !survey.adding(partition).contains(&broker)
    };
    let has_one = |(partition, it): &(TopicPartition, &PartitionMetadata)| {
        survey.is_led(it) && it.replicas.iter().any(|broker| is_behind(partition, it, *broker))
    };
    let behind: Vec<_> =
        survey.partitions(|it| it.replicas.iter().any(|broker| !it.isr.contains(broker))).filter(has_one).collect();
    let Some((first, it)) = behind.first() else { return Outcome::Well };
    let brokers = named(&brokers(&behind, is_behind));
    let has_lost = |broker: &BrokerId| is_behind(first, it, *broker) && !survey.has_log(first, *broker);
    let kept: Vec<_> = it.replicas.iter().copied().filter(|broker| !has_lost(broker)).collect();
    let next = if kept.len() == it.replicas.len() {
        format!(
            "wait: after a restart it catches up by itself; if that takes minutes, the log of {brokers} says why, and \
                     `weir topic describe {}` shows the replicas",
            first.topic
        )
    } else {
        format!(
            "if a disk of {brokers} is not mounted, stop the broker, mount the disk and start the broker. If it was \
             replaced, remove the replica and add it again: `weir partition move {}`, and once `weir partition moves` \
             shows no move, `weir partition move {}`",
            assignment(first, &kept),
            assignment(first, &it.replicas)
        )
    };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} with a replica out of sync on {brokers}", counted(behind.len(), "partition")),
        objects: names(&behind),
        effect: "Reads and writes continue, with fewer copies of new records.".to_owned(),
        next,
    })
}

fn names(partitions: &[(TopicPartition, &PartitionMetadata)]) -> Vec<String> {
    partitions.iter().map(|(partition, _)| partition.to_string()).collect()
}

/// The brokers with a replica of which `is_meant` is true.
fn brokers(
    partitions: &[(TopicPartition, &PartitionMetadata)],
    is_meant: impl Fn(&TopicPartition, &PartitionMetadata, BrokerId) -> bool,
) -> BTreeSet<BrokerId> {
    let of = |(partition, it): &(TopicPartition, &PartitionMetadata)| {
        it.replicas.iter().copied().filter(|broker| is_meant(partition, it, *broker)).collect::<Vec<_>>()
    };
    partitions.iter().flat_map(of).into_set()
}
