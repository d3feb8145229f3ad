//! Recovers a broker's logs at its start, by what the metadata say about them.

use std::io;
use std::sync::{Arc, mpsc};

use ahash::AHashMap;
use parking_lot::Mutex;
use weir_broker::broker::Broker;
use weir_broker::partition::decide::is_outdated;
use weir_broker::replication::files::{self, FileTask};
use weir_config::in_metadata::topic_config;
use weir_config::key;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_storage::log::Log;
use weir_storage::manager::Assignment;

use crate::observe::lost_logs;

/// Starts the thread that recovers the logs on disk, and then runs the file tasks that follow from metadata changes.
/// It ends by itself after its last task, once the controller has stopped.
pub(super) fn spawn_files_thread(broker: Arc<Broker>, tasks: mpsc::Receiver<FileTask>) -> io::Result<()> {
    let thread = std::thread::Builder::new().name("weir-files".into());
    let work = move || {
        load(&broker);
        // A thread that held the broker or a coordinator would never end: both hold the controller, which holds the sender
        // of the tasks.
        let workers = Arc::downgrade(&broker.leader_workers);
        drop(broker);
        files::work(&tasks, &workers);
    };
    thread.spawn(work).map(drop)
}

/// Lets the next start trust the logs, if every replica is in sync.
pub(super) fn end_doubt(broker: &Broker) {
    let image = broker.image();
    let is_in_sync = || {
        let mut partitions = image.topics().flat_map(|topic| topic.partitions()).map(|(_, partition)| partition);
        partitions.all(|it| it.isr.contains(&broker.id()) || !it.replicas.contains(&broker.id()))
    };
    if broker.logs.is_in_doubt() && broker.lifecycle.unreadiness(broker.controller(), &image).is_none() && is_in_sync()
    {
        broker.logs.trust_logs();
    }
}

fn load(broker: &Broker) {
    let image = broker.image();
    // The partitions of a topic share its settings.
    let configs = Mutex::new(AHashMap::new());
    let assign = |partition: &TopicPartition, topic_id: Option<TopicId>| {
        let known = image.topic_by_name(&partition.topic);
        let known = known.filter(|topic| topic_id.is_none_or(|id| id == topic.id));
        let registration = known.and_then(|topic| topic.partition(partition.partition));
        match (known, registration) {
            (Some(topic), Some(registration)) if registration.replicas.contains(&broker.id()) => {
                let of_topic = || Arc::new(topic_config(broker.id(), broker.settings(), &image, &partition.topic).log);
                let config = Arc::clone(configs.lock().entry(topic.id).or_insert_with(of_topic));
                if is_outdated(broker.id(), registration) {
                    if config.cleanup.compact {
                        return Assignment::Stray;
                    }
                    // The topic may have been compacted in the meantime.
                    broker.logs.doubt_logs();
                }
                Assignment::Ours { topic_id: topic.id, config }
            }
            _ => match topic_id {
                Some(id) if known.is_none() && image.keeps_topic(id) => Assignment::Hidden(id),
                _ => Assignment::Stray,
            },
        }
    };
    let directory_of =
        |name: &TopicPartition| image.partition_by_name(&name.topic, name.partition)?.directory_of(broker.id());
    lost_logs::report(broker, &image);
    // A partition with one replica is served once the records that a killed process left are flushed. Asked for here, many
    // logs share a flush.
    let flushes_unreplicated = broker.settings().flag(key!("log.flush.unreplicated.enable"));
    let flush_if_sole = |log: &Arc<Log>| {
        let name = log.topic_partition();
        let is_sole = || image.partition_by_name(&name.topic, name.partition).is_some_and(|it| it.replicas.len() == 1);
        if flushes_unreplicated && log.unflushed_bytes() > 0 && is_sole() {
            broker.logs.commit_flush(log, log.log_end_offset(), |_| {});
        }
    };
    let summary = broker.logs.load_registered(&assign, &directory_of, &flush_if_sole);
    broker.set_loaded();
    broker.logs.acknowledge_last_stop();
    broker.moves.resume(broker.partitions.all().into_iter());
    if summary.stray > 0 || summary.failed > 0 {
        tracing::warn!(online = summary.online, stray = summary.stray, failed = summary.failed, "logs recovered");
    } else if summary.online > 0 {
        tracing::info!(online = summary.online, "logs recovered");
    }
}
