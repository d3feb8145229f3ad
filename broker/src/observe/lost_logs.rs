//! Reports replicas whose log is gone or unusable as troubles. The metadata may not show them: the last replica in sync
//! still leads.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::ids::TopicPartition;
use weir_protocol::troubles::{Severity, Trouble};

use crate::broker::Broker;

/// The most partitions that a trouble names.
const MAX_NAMED: usize = 4;

/// Raises a trouble for the logs that are gone and have no other replica, and has every later question look for broken ones.
/// Runs before the logs are loaded, which would make new ones.
pub(crate) fn report(broker: &Broker, image: &MetadataImage) {
    let troubles = &broker.administration.troubles;
    let lost = gone(broker, image);
    if !lost.is_empty() {
        let trouble = Trouble {
            severity: Severity::Problem,
            what: format!("the folder of {} was gone at the start", named(&lost)),
            effect: "No other replica has its records. The partition has started again, empty, at offset 0.".to_owned(),
            next:
                "if a backup of any log directory has the folder, stop the broker and put it in place of the new one, \
                   whose records are then lost; otherwise a restart ends this report"
                    .to_owned(),
        };
        troubles.raise("vanished-logs", trouble);
    }
    let logs = Arc::downgrade(&broker.logs);
    let partitions = Arc::downgrade(&broker.partitions);
    troubles.watch(move || {
        let trouble = broken(&logs.upgrade()?.broken_logs())?;
        partitions.upgrade()?.all().into_iter().for_each(|partition| partition.leave_if_folder_is_gone());
        Some(trouble)
    });
}

/// Partitions whose only replica is here, and has lost its folder.
fn gone(broker: &Broker, image: &MetadataImage) -> Vec<TopicPartition> {
    let mut gone = BTreeSet::from_iter(broker.logs.vanished_logs().iter().cloned());
    if broker.lifecycle.may_be_restored {
        // Restored checkpoints do not name the partitions that came later, so the metadata are asked.
        let (online, dirs) = (broker.logs.online_directories(), broker.logs.usage());
        for topic in image.topics() {
            let here = topic
                .partitions()
                .filter(|(_, it)| it.directory_of(broker.id()).is_some_and(|id| online.contains(&id)));
            let names = here.map(|(index, _)| TopicPartition::new(topic.name.clone(), index));
            gone.extend(names.filter(|name| !dirs.iter().any(|dir| dir.path.join(name.to_string()).exists())));
        }
    }
    let is_only_here = |name: &TopicPartition| {
        image.partition_by_name(&name.topic, name.partition).is_some_and(|it| *it.replicas == [broker.id()])
    };
    gone.into_iter().filter(is_only_here).collect()
}

fn broken(logs: &[(TopicPartition, String)]) -> Option<Trouble> {
    let (first, reason) = logs.first()?;
    Some(Trouble {
        severity: Severity::Problem,
        what: format!("no usable log of {}", named(&logs.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>())),
        effect: format!(
            "{first}: {reason}. This broker rejects writes to it, and records that it still serves do not outlast a restart."
        ),
        next: format!(
            "if `weir topic describe {}` shows another replica in sync, stop the broker, move what is left of the partition out \
             of its log directories and start it: it copies the partition again. Otherwise first save the records that can \
             still be read, then fix the cause and restart the broker",
            first.topic
        ),
    })
}

fn named(partitions: &[TopicPartition]) -> String {
    let names = partitions.iter().take(MAX_NAMED).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match partitions.len().saturating_sub(MAX_NAMED) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
