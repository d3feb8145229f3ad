//! The requests that create internal topics, made from the settings.

use weir_controller::decide::NewTopic;
use weir_controller::image::MetadataImage;
use weir_coordinator::{CONSUMER_OFFSETS, InternalTopic};
use weir_protocol::usage::USAGE_TOPIC;

use super::Settings;

/// `retention.ms` of a new usage topic: 93 days.
const USAGE_RETENTION_MS: &str = "8035200000";

/// Replication factor of the topic, once that many brokers are in service.
pub(crate) fn replication_factor(topic: &InternalTopic, settings: &Settings) -> i16 {
    settings.number(topic.replication_factor) as i16
}

/// The request to create the topic in a cluster of `brokers`, which limit its replication factor.
pub(crate) fn creation(topic: &InternalTopic, settings: &Settings, brokers: usize) -> NewTopic {
    let brokers = i16::try_from(brokers.max(1)).unwrap_or(i16::MAX);
    let configs = topic.configs.iter().copied();
    let from_broker = topic.configs_from_broker.iter().map(|(config, setting)| (*config, settings.text(setting)));
    let min_insync = topic.min_insync_replicas.and_then(|key| Some(("min.insync.replicas", settings.set(key)?)));
    let configs = configs.chain(min_insync);
    NewTopic {
        name: topic.name.into(),
        num_partitions: settings.number(topic.partitions) as i32,
        replication_factor: replication_factor(topic, settings).min(brokers),
        assignments: Vec::new(),
        configs: configs.chain(from_broker).map(|(name, value)| (name.into(), Some(value.into()))).collect(),
    }
}

/// The request to create the usage topic. It gets more replicas as the offsets topic does.
pub(crate) fn usage_topic(settings: &Settings, image: &MetadataImage) -> NewTopic {
    let brokers = image.brokers().filter(|broker| broker.is_active()).count().max(1);
    // No default of the cluster may refuse a batch, or remove it early.
    let configs = [
        ("cleanup.policy", "delete"),
        ("retention.ms", USAGE_RETENTION_MS),
        ("retention.bytes", "-1"),
        ("max.message.bytes", "1048588"),
        ("message.timestamp.type", "CreateTime"),
        ("message.timestamp.before.max.ms", "9223372036854775807"),
    ];
    NewTopic {
        name: USAGE_TOPIC.into(),
        num_partitions: 1,
        replication_factor: replication_factor(CONSUMER_OFFSETS, settings).min(brokers.try_into().unwrap_or(i16::MAX)),
        assignments: Vec::new(),
        configs: configs.map(|(name, value)| (name.into(), Some(value.into()))).into(),
    }
}

#[cfg(test)]
mod tests {
    use weir_coordinator::internal_topic;

    use super::*;

    #[test]
    fn the_offsets_topic_is_created_from_the_settings_with_no_more_replicas_than_brokers() {
        let overrides = ["offsets.topic.num.partitions=7".to_owned(), "offsets.topic.segment.bytes=2048".to_owned()];
        let (settings, _) = Settings::load(None, std::iter::empty(), &overrides).expect("valid settings");
        let topic = internal_topic("__consumer_offsets").expect("it has a coordinator");
        let created = creation(topic, &settings, 1);
        assert_eq!((&*created.name, created.num_partitions, created.replication_factor), ("__consumer_offsets", 7, 1));
        let configs = created.configs.iter().map(|(name, value)| (&**name, value.as_deref().unwrap_or_default()));
        let expected = [("cleanup.policy", "compact"), ("compression.type", "producer"), ("segment.bytes", "2048")];
        assert!(configs.eq(expected), "{:?}", created.configs);
        assert_eq!(creation(topic, &settings, 5).replication_factor, 3);
    }
}
