//! The requests that create internal topics, made from the settings, and the brokers that other topics wait for.

use weir_controller::decide::NewTopic;
use weir_controller::image::MetadataImage;
use weir_coordinator::{CONSUMER_OFFSETS, InternalTopic, TRANSACTION_STATE};
use weir_protocol::own_topics::{DELIVERIES_TOPIC, USAGE_TOPIC};

use super::topic_keys::MIN_SEGMENT_BYTES;
use super::{Key, Roles, Settings, Text, key, serverless};

/// `retention.ms` of a new usage topic: 93 days.
const USAGE_RETENTION_MS: &str = "8035200000";

/// A coordinator's topic, and the broker keys that it is created by.
pub struct TopicKeys {
    /// The topic.
    pub topic: &'static InternalTopic,
    partitions: Key<i32>,
    /// The factor once that many brokers are in service.
    pub replication_factor: Key<i16>,
    segment_bytes: Key<i64>,
    /// Unless this key is set, the topic has the `min.insync.replicas` of all topics, which lets a cluster of two brokers
    /// go on without one.
    min_insync_replicas: Option<Key<Text>>,
}

/// The keys of every topic that has a coordinator.
pub const TOPIC_KEYS: [TopicKeys; 2] = [OFFSETS_KEYS, TRANSACTIONS_KEYS];

/// The keys of `__consumer_offsets`.
pub const OFFSETS_KEYS: TopicKeys = TopicKeys {
    topic: CONSUMER_OFFSETS,
    partitions: key!("offsets.topic.num.partitions"),
    replication_factor: key!("offsets.topic.replication.factor"),
    segment_bytes: key!("offsets.topic.segment.bytes"),
    min_insync_replicas: None,
};

const TRANSACTIONS_KEYS: TopicKeys = TopicKeys {
    topic: TRANSACTION_STATE,
    partitions: key!("transaction.state.log.num.partitions"),
    replication_factor: key!("transaction.state.log.replication.factor"),
    segment_bytes: key!("transaction.state.log.segment.bytes"),
    min_insync_replicas: Some(key!("transaction.state.log.min.isr")),
};

/// The request to create a coordinator's topic in a cluster of `brokers`, which limit its replication factor. `None` if no
/// coordinator has a topic of this name.
pub fn coordinator_topic(name: &str, settings: &Settings, brokers: usize) -> Option<NewTopic> {
    let keys = TOPIC_KEYS.into_iter().find(|keys| keys.topic.name == name)?;
    let brokers = i16::try_from(brokers.max(1)).unwrap_or(i16::MAX);
    let min_insync = keys.min_insync_replicas.and_then(|key| Some(("min.insync.replicas", settings.set(&key)?)));
    // Kafka's bounds of the broker key allow sizes that no topic can have.
    let segment_bytes = settings.get(keys.segment_bytes).max(MIN_SEGMENT_BYTES).to_string();
    let configs = keys.topic.configs.iter().copied().chain(min_insync).chain([("segment.bytes", &*segment_bytes)]);
    Some(NewTopic {
        name: name.into(),
        num_partitions: settings.get(keys.partitions),
        replication_factor: settings.get(keys.replication_factor).min(brokers),
        assignments: Vec::new(),
        configs: configs.map(|(name, value)| (name.into(), Some(value.into()))).collect(),
    })
}

/// The brokers that a topic with the default replicas waits for: the voters, if this one is a broker too, or the floor of
/// serverless mode. The internal topics do not wait, because they get more replicas later.
pub fn announced_brokers(settings: &Settings) -> usize {
    if settings.set("default.replication.factor").is_some() {
        return 0;
    }
    let roles = Roles::of(settings);
    let voters = if roles.broker && roles.controller { serverless::controllers(settings) } else { 0 };
    let floor = if settings.flag(serverless::ENABLE) { settings.get(key!("serverless.brokers.min")) } else { 0 };
    voters.max(floor).min(serverless::USUAL_REPLICAS)
}

/// The replicas with which the topics of usage, of schemas and of deliveries begin.
pub fn first_replicas(settings: &Settings, image: &MetadataImage) -> i16 {
    let brokers = image.brokers().filter(|broker| broker.is_active()).count().max(1);
    settings.get(OFFSETS_KEYS.replication_factor).min(brokers.try_into().unwrap_or(i16::MAX))
}

/// The request to create the usage topic. It gets more replicas as the offsets topic does.
pub fn usage_topic(settings: &Settings, image: &MetadataImage) -> NewTopic {
    // No default of the cluster may refuse a batch, or remove it early.
    let configs = [
        ("cleanup.policy", "delete"),
        ("retention.ms", USAGE_RETENTION_MS),
        ("retention.bytes", "-1"),
        ("max.message.bytes", "1048588"),
        ("message.timestamp.type", "CreateTime"),
        ("message.timestamp.before.max.ms", "9223372036854775807"),
    ];
    with_one_partition(USAGE_TOPIC, first_replicas(settings, image), &configs)
}

/// The request to create the state of deliveries. It gets more replicas as the offsets topic does.
pub fn deliveries_topic(settings: &Settings, image: &MetadataImage) -> NewTopic {
    // Every node reads the whole topic at its start, so segments are small. Files are published and deleted on the
    // strength of a record, so a power cut must not take one back.
    let configs = [
        ("cleanup.policy", "compact"),
        ("compression.type", "producer"),
        ("delete.retention.ms", "86400000"),
        ("flush.messages", "1"),
        ("max.message.bytes", "8388608"),
        ("min.compaction.lag.ms", "0"),
        ("segment.bytes", "8388608"),
        ("unclean.leader.election.enable", "false"),
    ];
    with_one_partition(DELIVERIES_TOPIC, first_replicas(settings, image), &configs)
}

fn with_one_partition(name: &str, replication_factor: i16, configs: &[(&str, &str)]) -> NewTopic {
    NewTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor,
        assignments: Vec::new(),
        configs: configs.iter().map(|&(name, value)| (name.into(), Some(value.into()))).collect(),
    }
}

#[cfg(test)]
mod tests {
    use weir_coordinator::INTERNAL_TOPICS;

    use super::*;

    #[test]
    fn voters_that_are_brokers_and_the_serverless_floor_are_announced() {
        let announced = |pairs: &[&str]| {
            let overrides: Vec<_> = pairs.iter().map(ToString::to_string).collect();
            announced_brokers(&Settings::load(None, std::iter::empty(), &overrides).expect("valid settings").0)
        };
        let five = "controller.quorum.voters=1@a:2,2@b:2,3@c:2,4@d:2,5@e:2";
        assert_eq!(announced(&[]), 0);
        assert_eq!(announced(&[five]), 3);
        assert_eq!(announced(&["controller.quorum.bootstrap.servers=a:2,b:2,c:2"]), 3);
        assert_eq!(announced(&["serverless.enable=true", "serverless.brokers.min=4"]), 3);
        assert_eq!(announced(&[five, "process.roles=controller"]), 0);
        assert_eq!(announced(&[five, "default.replication.factor=2"]), 0);
    }

    #[test]
    fn every_coordinators_topic_has_its_keys() {
        assert!(INTERNAL_TOPICS.iter().map(|topic| topic.name).eq(TOPIC_KEYS.map(|keys| keys.topic.name)));
    }

    #[test]
    fn the_offsets_topic_is_created_from_the_settings_with_no_more_replicas_than_brokers() {
        let overrides = ["offsets.topic.num.partitions=7".to_owned(), "offsets.topic.segment.bytes=2048".to_owned()];
        let (settings, _) = Settings::load(None, std::iter::empty(), &overrides).expect("valid settings");
        let creation =
            |brokers| coordinator_topic("__consumer_offsets", &settings, brokers).expect("it has a coordinator");
        let created = creation(1);
        assert_eq!((&*created.name, created.num_partitions, created.replication_factor), ("__consumer_offsets", 7, 1));
        let configs = created.configs.iter().map(|(name, value)| (&**name, value.as_deref().unwrap_or_default()));
        let expected = [("cleanup.policy", "compact"), ("compression.type", "producer"), ("segment.bytes", "1048576")];
        assert!(configs.eq(expected), "{:?}", created.configs);
        assert_eq!(creation(5).replication_factor, 3);
    }
}
