//! The internal topics: their names, how they are created, and the requests that find their coordinators.
//!
//! Clients read internal topics; only the coordinators write to them or delete from them. This is the one place that
//! defines them. It needs no running coordinator, for a node that is only a controller has none.

use weir_controller::decide::NewTopic;
use weir_protocol::usage::USAGE_TOPIC;

use crate::config::Settings;

/// Every topic that has a coordinator in this broker.
pub(crate) const INTERNAL_TOPICS: &[&InternalTopic] = &[CONSUMER_OFFSETS, TRANSACTION_STATE];

/// Internal topics of Apache Kafka whose coordinators this broker does not have.
const WITHOUT_COORDINATOR: &[&str] = &["__share_group_state"];

/// Groups and committed offsets.
pub(crate) const CONSUMER_OFFSETS: &InternalTopic = &InternalTopic {
    name: "__consumer_offsets",
    key_type: 0,
    partitions: "offsets.topic.num.partitions",
    replication_factor: "offsets.topic.replication.factor",
    configs: &[("cleanup.policy", "compact"), ("compression.type", "producer")],
    configs_from_broker: &[("segment.bytes", "offsets.topic.segment.bytes")],
    min_insync_replicas: None,
};

/// Transactional ids and their transactions.
pub(crate) const TRANSACTION_STATE: &InternalTopic = &InternalTopic {
    name: "__transaction_state",
    key_type: 1,
    partitions: "transaction.state.log.num.partitions",
    replication_factor: "transaction.state.log.replication.factor",
    configs: &[
        ("cleanup.policy", "compact"),
        ("compression.type", "uncompressed"),
        ("unclean.leader.election.enable", "false"),
    ],
    configs_from_broker: &[("segment.bytes", "transaction.state.log.segment.bytes")],
    min_insync_replicas: Some("transaction.state.log.min.isr"),
};

/// The definition of an internal topic.
#[derive(Debug)]
pub struct InternalTopic {
    /// The topic's name.
    pub(crate) name: &'static str,
    /// The type of its keys in FindCoordinator requests.
    pub(crate) key_type: i8,
    /// The broker setting for the number of partitions.
    pub(crate) partitions: &'static str,
    /// The broker setting for the replication factor.
    pub(crate) replication_factor: &'static str,
    /// Topic settings, and their values.
    pub(crate) configs: &'static [(&'static str, &'static str)],
    /// Topic settings, and the broker settings that have their values.
    pub(crate) configs_from_broker: &'static [(&'static str, &'static str)],
    /// The broker setting for `min.insync.replicas`. Unless it is set, the topic has the default of all topics, which
    /// lets a cluster of two brokers go on without one.
    pub(crate) min_insync_replicas: Option<&'static str>,
}

/// The internal topic with this name, if it has a coordinator in this broker.
pub(crate) fn internal_topic(name: &str) -> Option<&'static InternalTopic> {
    INTERNAL_TOPICS.iter().copied().find(|topic| topic.name == name)
}

/// Whether clients may neither write to this topic nor delete from it.
pub(crate) fn is_internal(name: &str) -> bool {
    internal_topic(name).is_some() || WITHOUT_COORDINATOR.contains(&name) || name == USAGE_TOPIC
}

impl InternalTopic {
    /// Replication factor of the topic, once that many brokers are in service.
    pub(crate) fn replication_factor(&self, settings: &Settings) -> i16 {
        settings.number(self.replication_factor) as i16
    }

    /// The request to create the topic in a cluster of `brokers`, which limit its replication factor.
    pub(crate) fn creation(&self, settings: &Settings, brokers: usize) -> NewTopic {
        let brokers = i16::try_from(brokers.max(1)).unwrap_or(i16::MAX);
        let configs = self.configs.iter().copied();
        let from_broker = self.configs_from_broker.iter().map(|(config, setting)| (*config, settings.text(setting)));
        let min_insync = self.min_insync_replicas.and_then(|key| Some(("min.insync.replicas", settings.set(key)?)));
        let configs = configs.chain(min_insync);
        NewTopic {
            name: self.name.into(),
            num_partitions: settings.number(self.partitions) as i32,
            replication_factor: self.replication_factor(settings).min(brokers),
            assignments: Vec::new(),
            configs: configs.chain(from_broker).map(|(name, value)| (name.into(), Some(value.into()))).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offsets_topic_is_created_from_the_settings_with_no_more_replicas_than_brokers() {
        let overrides = ["offsets.topic.num.partitions=7".to_owned(), "offsets.topic.segment.bytes=2048".to_owned()];
        let (settings, _) = Settings::load(None, std::iter::empty(), &overrides).expect("valid settings");
        let topic = internal_topic("__consumer_offsets").expect("it has a coordinator");
        let created = topic.creation(&settings, 1);
        assert_eq!((&*created.name, created.num_partitions, created.replication_factor), ("__consumer_offsets", 7, 1));
        let configs = created.configs.iter().map(|(name, value)| (&**name, value.as_deref().unwrap_or_default()));
        let expected = [("cleanup.policy", "compact"), ("compression.type", "producer"), ("segment.bytes", "2048")];
        assert!(configs.eq(expected), "{:?}", created.configs);
        assert_eq!(topic.creation(&settings, 5).replication_factor, 3);
    }

    #[test]
    fn topics_of_coordinators_that_are_not_here_are_internal_too() {
        assert!(is_internal("__share_group_state") && internal_topic("__share_group_state").is_none());
        assert!(!is_internal("__counters"));
    }
}
