//! Compacted logs that the cleaner cannot clean. Only Weir's brokers tell them.

use std::collections::BTreeSet;

use weir_protocol::log_cleaning::NextPass;

use crate::commands::health::survey::Survey;
use crate::output::finding::{Finding, Outcome, Severity, counted};

/// Nothing blocks the compaction of any log.
pub(super) fn compaction(survey: &Survey) -> Outcome {
    let replicas = survey.log_dirs().flat_map(|(broker, dir)| dir.replicas.iter().map(move |it| (broker, it)));
    let blocked = replicas.filter_map(|(broker, replica)| match &replica.cleaning.as_ref()?.next_pass {
        NextPass::Blocked { reason } => Some((&replica.partition, broker, reason)),
        _ => None,
    });
    let blocked: Vec<_> = blocked.collect();
    let Some((partition, broker, reason)) = blocked.first() else { return Outcome::Well };
    let partitions: BTreeSet<_> = blocked.iter().map(|(partition, ..)| partition.to_string()).collect();
    Outcome::Found(Finding {
        severity: Severity::Note,
        what: format!("{} not compacted", counted(partitions.len(), "partition")),
        objects: partitions.into_iter().collect(),
        effect: format!("Reads and writes go on, and the logs grow. For {partition} on broker {broker}: {reason}."),
        next: format!("`weir topic describe {}` names what is in the way of each log", partition.topic),
    })
}

#[cfg(test)]
mod tests {
    use weir_client::ReplicaLog;
    use weir_protocol::ids::{BrokerId, Offset, PartitionEpoch, TopicId, TopicPartition};
    use weir_protocol::log_cleaning::LogCleaning;

    use super::*;
    use crate::commands::health::survey::Contact;
    use crate::commands::health::survey::samples::directory;
    use crate::output::finding::found;

    fn replica(partition: i32, next_pass: NextPass) -> ReplicaLog {
        let cleaning = LogCleaning {
            topic_id: TopicId::nil(),
            partition_epoch: PartitionEpoch(0),
            cleaned_to: Offset(0),
            clean_bytes: 0,
            dirty_bytes: 0,
            last_pass: None,
            next_pass,
            unreadable_segments: Vec::new(),
        };
        let partition = TopicPartition::new("state", partition);
        ReplicaLog { partition, size_bytes: 0, offset_lag: 0, is_future: false, cleaning: Some(cleaning) }
    }

    #[test]
    fn a_log_that_waits_for_an_absent_replica_is_a_note() {
        let mut survey = Survey::well();
        assert_eq!(compaction(&survey), Outcome::Well);
        let blocked = || NextPass::Blocked { reason: "broker 3 does not answer".to_owned() };
        for broker in [1, 2] {
            let mut dir = directory("/data", Some((1 << 40, 1 << 39)));
            dir.replicas = vec![replica(0, NextPass::Due), replica(1, blocked())];
            survey.contacts.insert(BrokerId(broker), Contact::Reached(Ok(vec![dir])));
        }
        let finding = found(compaction(&survey));
        assert_eq!(finding.headline(), "1 partition not compacted: state-1");
        assert_eq!(finding.severity, Severity::Note);
        assert!(finding.effect.ends_with("For state-1 on broker 1: broker 3 does not answer."), "{finding:?}");
    }
}
