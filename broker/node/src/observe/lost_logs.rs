//! Reports replicas whose log is gone or unusable, and logs that the metadata have forgotten, as troubles. The metadata may not
//! show the former: the last replica in sync still leads.

use std::path::PathBuf;
use std::sync::Arc;

use weir_broker::broker::Broker;
use weir_controller::image::MetadataImage;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

/// The most partitions that a trouble names.
const MAX_NAMED: usize = 4;

/// Raises a trouble for the logs that are gone and have no other replica, and has every later question look for broken ones.
/// Runs before the logs are loaded, which would make new ones.
pub(crate) fn report(broker: &Broker, image: &MetadataImage) {
    let troubles = &broker.administration.troubles;
    let is_only_here = |name: &TopicPartition| {
        image.partition_by_name(&name.topic, name.partition).is_some_and(|it| *it.replicas == [broker.id()])
    };
    let gone = broker.logs.vanished_logs().iter().filter(|name| is_only_here(name)).cloned().into_set();
    if !gone.is_empty() {
        let what = format!("the folder of {} was gone at the start", named(gone.iter()));
        troubles.raise("vanished-logs", missing(what, "No other replica has the records that were in it."));
    }
    if broker.lifecycle.may_be_restored {
        // Checkpoints do not name the partitions that came after them, so the metadata are asked.
        let mut unknown = without_folder(broker, image);
        unknown.retain(|name| is_only_here(name) && !gone.contains(name));
        if !unknown.is_empty() {
            let what = format!("{} had no folder after a power cut or a restore of a disk", named(unknown.iter()));
            let effect = "A new partition may not have had a folder yet. If it had records, no other replica has them.";
            troubles.raise("missing-logs", missing(what, effect));
        }
    }
    let logs = Arc::downgrade(&broker.logs);
    let partitions = Arc::downgrade(&broker.partitions);
    troubles.watch(move || {
        let trouble = broken(&logs.upgrade()?.broken_logs())?;
        partitions.upgrade()?.all().into_iter().for_each(|partition| partition.leave_if_folder_is_gone());
        Some(trouble)
    });
    let logs = Arc::downgrade(&broker.logs);
    let node = Arc::downgrade(&broker.administration);
    troubles.watch(move || {
        node.upgrade()?.image().deletion_hold(now_ms()).filter(|hold| hold.cause.leaves_disks_ahead())?;
        forgotten(&logs.upgrade()?.stray_folders().ok()?)
    });
}

/// Stray logs after a step back in time. At other times they are left from moves and deletions.
fn forgotten(strays: &[PathBuf]) -> Option<Trouble> {
    (!strays.is_empty()).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("the metadata has been rolled back, and lacks the logs in {}", named(strays.iter().map(|it| it.display()))),
        effect: "No client can read their records, and they may be the only copy. The cluster does not delete them.".to_owned(),
        next: "copy these folders to a safe place; `weir log dump --records` reads them. This report ends when they are gone, or with the \
               hold on deletions"
            .to_owned(),
    })
}

/// Partitions that the metadata place in a working directory of this broker, and that have no folder in any.
fn without_folder(broker: &Broker, image: &MetadataImage) -> Vec<TopicPartition> {
    let online = broker.logs.online_directories();
    let dirs = broker.logs.usage();
    let mut found = Vec::new();
    for topic in image.topics() {
        let here =
            topic.partitions().filter(|(_, it)| it.directory_of(broker.id()).is_some_and(|id| online.contains(&id)));
        let names = here.map(|(index, _)| TopicPartition::new(topic.name.clone(), index));
        found.extend(names.filter(|name| !dirs.iter().any(|dir| dir.path.join(name.to_string()).exists())));
    }
    found.sort_unstable();
    found
}

fn missing(what: String, effect: &str) -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what,
        effect: format!("{effect} The partition has started with an empty folder, and may use offsets again."),
        next: "if a backup of any log directory has the folder, stop the broker and put it in place of the new one, \
               whose records are then lost; otherwise a restart ends this report"
            .to_owned(),
    }
}

fn broken(logs: &[(TopicPartition, String)]) -> Option<Trouble> {
    let (first, reason) = logs.first()?;
    Some(Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("no usable log of {}", named(logs.iter().map(|(name, _)| name))),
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

fn named(mut all: impl Iterator<Item = impl ToString>) -> String {
    let names = all.by_ref().take(MAX_NAMED).map(|it| it.to_string()).collect::<Vec<_>>().join(", ");
    match all.count() {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
