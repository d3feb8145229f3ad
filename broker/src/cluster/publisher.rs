//! The broker's reaction to changes of the metadata.
//!
//! Only the table of partitions is updated on the controller's thread, so that an answered change is visible here.
//! Roles follow on the replicas' thread, files and coordinators on a thread of their own, each in the order of the changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::Instant;

use weir_config::in_metadata::{layers, topic_config};
use weir_config::{Settings, key};
use weir_controller::image::{ConfigResource, MetadataDelta, MetadataImage, PartitionRegistration, TopicChange};
use weir_controller::record::{ConfigResourceType, Loss};
use weir_coordinator::DeletedTopic;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::StrBytes;
use weir_quorum::MetadataPublisher;

use crate::cluster::departures::Departures;
use crate::cluster::reconfigure::Reconfigurer;
use crate::partition::PartitionTable;
use crate::partition::log_dir_moves::{LogDirMoves, copy_bytes_per_second};
use crate::replication::Replicas;
use crate::replication::files::FileTask;

/// Applies metadata changes to the broker.
pub struct Publisher {
    pub id: BrokerId,
    pub settings: Settings,
    pub partitions: Arc<PartitionTable>,
    pub reconfigurer: Arc<Reconfigurer>,
    pub files: Sender<FileTask>,
    pub replicas: Arc<Replicas>,
    pub moves: Arc<LogDirMoves>,
    pub departures: Arc<Departures>,
}

impl MetadataPublisher for Publisher {
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.departures.on_delta(delta, image, Instant::now());
        if delta.balancer_changed {
            self.reconfigurer.apply_throttles(image);
        }
        let config_of = |topic: &str| topic_config(self.id, &self.settings, image, topic);
        let change = self.partitions.apply(delta, image, config_of);
        self.apply_configs(delta, image);
        // A coordinator also hears of a topic that is back, and of one whose deletion has become final. But not by its name,
        // which another topic may have by now.
        let undoable = delta.undoable.iter().filter_map(|change| match change.loss {
            Loss::Topic { topic_id, .. } | Loss::Returned { topic_id, .. } => Some((topic_id, "")),
            _ => None,
        });
        let names = BTreeMap::from_iter(undoable.chain(delta.deleted_topics().map(|topic| (topic.id, &*topic.name))));
        let deleted = Vec::from_iter(
            names.into_iter().map(|(id, name)| DeletedTopic { name: StrBytes::from_string(name.to_owned()), id }),
        );
        let removed = change.removed.iter().cloned().map(FileTask::Delete);
        let forget = (!deleted.is_empty()).then_some(FileTask::ForgetTopics(deleted));
        let created = change.created.iter().cloned().map(FileTask::Open);
        for task in removed.chain(forget).chain(created) {
            // The receiver ends only when the broker stops; the next start does the remaining tasks.
            let _ = self.files.send(task);
        }
        self.replicas.on_metadata(change, image);
    }
}

impl Publisher {
    fn apply_configs(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        let is_for_brokers = |resource: &ConfigResource| resource.resource_type == ConfigResourceType::Broker;
        let topics: Vec<_> = if delta.configs.iter().any(is_for_brokers) {
            // Any topic's settings may fall back to a broker setting.
            self.apply_to_broker(image);
            image.topics().map(|topic| topic.name.clone()).collect()
        } else {
            let topics = delta.configs.iter().filter(|resource| resource.resource_type == ConfigResourceType::Topic);
            let linked = delta.linked_topics.iter().filter_map(|id| Some(image.topic(*id)?.name.clone()));
            topics.map(|resource| resource.name.clone()).chain(resized_topics(delta, image)).chain(linked).collect()
        };
        for name in topics {
            if let Some(id) = image.topic_id(&name) {
                let config = topic_config(self.id, &self.settings, image, &name);
                if self.partitions.topic_state(id).is_some_and(|it| it.config.load().is_relayed != config.is_relayed) {
                    self.partitions.reroute(id);
                }
                let changed = self.partitions.set_config(id, config);
                self.replicas.on_settings(changed, image);
            }
        }
    }

    fn apply_to_broker(&self, image: &Arc<MetadataImage>) {
        self.reconfigurer.apply_limits(image);
        if let Ok(count) = layers(self.id, &self.settings, image).text(key!("num.replica.fetchers")).parse() {
            self.replicas.set_fetchers(count);
        }
        self.moves.set_bytes_per_second(copy_bytes_per_second(layers(self.id, &self.settings, image)));
        if self.reconfigurer.must_look_up_hosts(image) {
            let (reconfigurer, image) = (self.reconfigurer.clone(), image.clone());
            let _ = self.files.send(FileTask::Run(Box::new(move || reconfigurer.look_up_hosts(&image))));
        }
    }
}

/// Topics whose replication factor has changed. An unset `min.insync.replicas` depends on it.
fn resized_topics<'a>(delta: &'a MetadataDelta, image: &'a MetadataImage) -> impl Iterator<Item = Arc<str>> + 'a {
    let changed = delta.topics.iter().filter(|(_, topic)| topic.change == TopicChange::Changed);
    let resized = changed.filter(|(id, topic)| {
        let factor = |partition: &Arc<PartitionRegistration>| partition.replication_factor();
        let mut partitions = topic.partitions.iter();
        partitions.any(|(index, it)| it.before.as_ref().map(factor) != image.partition(**id, *index).map(factor))
    });
    resized.map(|(_, topic)| topic.name.clone())
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_controller::record::{MetadataRecord, PartitionChangeRecord, PartitionRecord, TopicRecord};
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    #[test]
    fn a_topic_is_configured_anew_once_a_reassignment_has_changed_how_many_replicas_it_has() {
        let topic_id = Uuid::from_u128(500);
        let mut image = MetadataImage::default();
        let mut resized = |record: MetadataRecord| {
            let mut delta = MetadataDelta::default();
            delta.apply(&mut image, &record).expect("a record that fits");
            resized_topics(&delta, &image).map(|name| name.to_string()).collect::<Vec<_>>()
        };
        let none: [&str; 0] = [];
        assert_eq!(resized(TopicRecord { name: "topic".into(), topic_id }.into()), none);
        let partition = PartitionRecord::new(topic_id, PartitionIndex(0), vec![BrokerId(1)]);
        assert_eq!(resized(partition.into()), ["topic"], "a partition more");
        let change = || PartitionChangeRecord::new(topic_id, PartitionIndex(0));
        let both = Some(vec![BrokerId(1), BrokerId(2)]);
        let raising =
            PartitionChangeRecord { replicas: both.clone(), adding_replicas: Some(vec![BrokerId(2)]), ..change() };
        assert_eq!(resized(raising.into()), none, "the second replica is still being made");
        assert_eq!(resized(PartitionChangeRecord { isr: both, ..change() }.into()), none);
        let raised = PartitionChangeRecord { adding_replicas: Some(Vec::new()), ..change() };
        assert_eq!(resized(raised.into()), ["topic"]);
    }
}
