//! Reports replicas whose log is gone or unusable as troubles. The metadata does not show them: such a replica may still lead.

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::troubles::{Severity, Trouble};
use weir_storage::manager::LogManager;

use crate::troubles::Troubles;

/// The most partitions that a trouble names.
const MAX_NAMED: usize = 4;

/// Raises a trouble for the logs that have vanished since the last stop and have no other replica, and has every later
/// question look for broken ones.
pub(crate) fn report(troubles: &Troubles, logs: &Arc<LogManager>, image: &MetadataImage, me: BrokerId) {
    let is_only_here = |name: &&TopicPartition| {
        image.partition_by_name(&name.topic, name.partition).is_some_and(|partition| *partition.replicas == [me])
    };
    let lost: Vec<_> = logs.vanished_logs().iter().filter(is_only_here).collect();
    if !lost.is_empty() {
        let trouble = Trouble {
            severity: Severity::Problem,
            what: format!("the folder of {} was gone at the start", named(&lost)),
            effect: "No other replica has its records. The partition has started again, empty, at offset 0.".to_owned(),
            next: "stop the broker and put the folder back in place of the new one; if it was removed on purpose, a \
                   restart ends this report"
                .to_owned(),
        };
        troubles.raise("vanished-logs", trouble);
    }
    let logs = Arc::downgrade(logs);
    troubles.watch(move || broken(&logs.upgrade()?.broken_logs()));
}

fn broken(logs: &[(TopicPartition, String)]) -> Option<Trouble> {
    let (first, reason) = logs.first()?;
    Some(Trouble {
        severity: Severity::Problem,
        what: format!("no usable log of {}", named(&logs.iter().map(|(name, _)| name).collect::<Vec<_>>())),
        effect: format!("This broker cannot store or serve its records. {first}: {reason}."),
        next: format!(
            "if `weir topic describe {}` shows another replica in sync, stop the broker, move the partition's folders out of \
             its log directories and start it: it copies the partition again. Otherwise mend the cause and restart the broker",
            first.topic
        ),
    })
}

fn named(partitions: &[&TopicPartition]) -> String {
    let names = partitions.iter().take(MAX_NAMED).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match partitions.len().saturating_sub(MAX_NAMED) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
