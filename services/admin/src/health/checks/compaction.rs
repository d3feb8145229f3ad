//! Compacted logs that the cleaner cannot clean. Only Weir's brokers tell them.

use weir_private::log_cleaning::NextPass;
use weir_protocol::ordered::Ordered;

use crate::finding::{Finding, Outcome, Severity, counted};
use crate::health::survey::Survey;

/// Nothing blocks the compaction of any log.
pub fn compaction(survey: &Survey) -> Outcome {
    let replicas = survey.log_dirs().flat_map(|(broker, dir)| dir.replicas.iter().map(move |it| (broker, it)));
    let blocked = replicas.filter_map(|(broker, replica)| match &replica.cleaning.as_ref()?.next_pass {
        NextPass::Blocked { reason } => Some((&replica.partition, broker, reason)),
        _ => None,
    });
    let blocked: Vec<_> = blocked.collect();
    let Some((partition, broker, reason)) = blocked.first() else { return Outcome::Well };
    let partitions = blocked.iter().map(|(partition, ..)| partition.to_string()).into_set();
    Outcome::Found(Finding {
        severity: Severity::Note,
        what: format!("{} not compacted", counted(partitions.len(), "partition")),
        objects: partitions.into_iter().collect(),
        effect: format!("Reads and writes continue, and the logs grow. For {partition} on broker {broker}: {reason}."),
        next: format!("`weir topic describe {}` names what blocks each log", partition.topic),
    })
}
