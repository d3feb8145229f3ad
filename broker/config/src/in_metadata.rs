//! The settings that apply on a broker and to its topics, with those that the cluster's metadata hold.

use weir_controller::autoscale::short_of_disk;
use weir_controller::image::{ConfigResource, MetadataImage, ResourceConfigs};
use weir_controller::record::LinkStage;
use weir_controller::retention::Retention;
use weir_coordinator::is_internal;
use weir_private::share::LETTER_HEADERS_BYTES;
use weir_protocol::ids::BrokerId;
use weir_storage::config::LogConfig;

use super::effective::{Layers, NOTHING_SET};
use super::{CopiedBy, Settings, TopicConfig};

/// The effective settings of a topic on this broker. Its logs have the retention by which records are removed.
pub fn topic_config(id: BrokerId, settings: &Settings, image: &MetadataImage, topic: &str) -> TopicConfig {
    let visible = visible_retention(id, settings, image, topic);
    with_retention(id, settings, image, topic, image.stored_retention(Some(topic), visible))
}

/// The settings of a topic's logs, with the retention by which records expire for clients.
pub fn visible_log_config(id: BrokerId, settings: &Settings, image: &MetadataImage, topic: &str) -> LogConfig {
    with_retention(id, settings, image, topic, visible_retention(id, settings, image, topic)).log
}

/// The default retention by the settings with which a node was started.
pub fn static_retention(settings: &Settings) -> Retention {
    TopicConfig::default_retention(Layers::of_settings(settings))
}

/// The defaults by which data are removed: they keep all that a change can still bring back.
pub fn stored_default_retention(id: BrokerId, settings: &Settings, image: &MetadataImage) -> Retention {
    image.stored_retention(None, default_retention(id, settings, image))
}

/// No broker deletes what another would keep. This one may not have told the others its settings yet.
fn default_retention(id: BrokerId, settings: &Settings, image: &MetadataImage) -> Retention {
    let own = TopicConfig::default_retention(layers(id, settings, image));
    image.default_retention().map_or(own, |others| own.join(others))
}

fn visible_retention(id: BrokerId, settings: &Settings, image: &MetadataImage, topic: &str) -> Retention {
    default_retention(id, settings, image).on_topic(image.topic_configs(topic).map(|set| &**set))
}

fn with_retention(
    id: BrokerId,
    settings: &Settings,
    image: &MetadataImage,
    topic: &str,
    retention: Retention,
) -> TopicConfig {
    let set = image.topic_configs(topic).map_or(&NOTHING_SET, |set| set);
    let layers = layers(id, settings, image);
    let mut config = TopicConfig::new(layers, set);
    if config.log.cleanup.delete {
        let (ms, bytes) = retention.limits();
        [config.log.retention_ms, config.log.retention_bytes] =
            [ms, bytes].map(|limit| if limit == Retention::NO_LIMIT { -1 } else { limit });
    }
    config.log.defers_compaction = config.log.cleanup.compact && !retention.compacts;
    config.log.internal = is_internal(topic);
    config.is_relayed = image.is_relayed(topic);
    // A dead letter is larger than its record, whose topic may have the same default limit.
    if takes_dead_letters(set) && !set.contains_key("max.message.bytes") {
        config.log.max_message_bytes = config.log.max_message_bytes.saturating_add(LETTER_HEADERS_BYTES);
    }
    if let Some(topic_id) = image.topic_id(topic) {
        config.log.first_own_epoch = image.first_own_epoch(topic_id);
    }
    if let Some(origin) = image.topic_link(topic) {
        config.dropped.clone_from(&origin.dropped);
        let is_sealed = origin.stage == LinkStage::Sealing;
        let is_repartition = is_repartition(topic) && config.log.retention_ms < 0;
        if !origin.is_promoted() {
            config.link =
                Some(CopiedBy { name: origin.link.clone(), is_sealed, is_repartition, drill: origin.drill.clone() });
            // Its start follows the source's. With other segments, its own retention could run ahead of that.
            (config.log.retention_ms, config.log.retention_bytes) = (-1, -1);
        }
    }
    config.min_insync_replicas = adapted_min_insync_replicas(config.min_insync_replicas, (layers, set), image, topic);
    if let Some(shortest_ms) = shortened_retention_ms(id, layers, set, &config.log) {
        // -1 is no limit.
        let usual_ms = Some(config.log.retention_ms).filter(|usual_ms| *usual_ms >= 0);
        config.log.retention_ms = usual_ms.map_or(shortest_ms, |usual_ms| usual_ms.min(shortest_ms));
    }
    config
}

/// Whether a topic with these settings of its own allows brokers to write dead letters to it.
pub fn takes_dead_letters(set: &ResourceConfigs) -> bool {
    set.get("errors.deadletterqueue.group.enable").is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Whether Kafka Streams would give this name to a repartition topic.
pub fn is_repartition(topic: &str) -> bool {
    topic.ends_with("-repartition")
}

/// The retention that a topic accepts on a broker whose disk runs full, if it accepts one and broker `id` is such a one.
pub fn shortened_retention_ms(id: BrokerId, layers: Layers<'_>, set: &ResourceConfigs, log: &LogConfig) -> Option<i64> {
    let shortest_ms: i64 = set.get("serverless.retention.min.ms")?.trim().parse().ok()?;
    // A shorter retention of a tiered topic would empty the bucket, and not the disk.
    let gives_way = shortest_ms >= 0 && log.local_retention.is_none() && short_of_disk(layers.cluster).contains(&id);
    gives_way.then_some(shortest_ms)
}

/// `min.insync.replicas` of a topic, as it applies on every broker, or on `id` if that has its own value.
pub fn min_insync_replicas(id: BrokerId, settings: &Settings, image: &MetadataImage, topic: &str) -> usize {
    let set = image.topic_configs(topic).map_or(&NOTHING_SET, |set| set);
    let layers = layers(id, settings, image);
    adapted_min_insync_replicas(TopicConfig::min_insync_replicas(layers, set), (layers, set), image, topic)
}

/// Lowers a default `min.insync.replicas` for a topic with few replicas, so that the topic takes writes with one
/// replica missing. A value that was set explicitly is kept.
fn adapted_min_insync_replicas(
    min_insync_replicas: usize,
    (layers, set): (Layers<'_>, &ResourceConfigs),
    image: &MetadataImage,
    topic: &str,
) -> usize {
    let is_asked_for = [set, layers.broker, layers.cluster].iter().any(|set| set.contains_key(MIN_INSYNC_REPLICAS));
    if !layers.settings.derives_min_insync_replicas() || is_asked_for {
        return min_insync_replicas;
    }
    let replicas = image.topic_by_name(topic).map_or(0, |topic| topic.replication_factor());
    min_insync_replicas.min(replicas.saturating_sub(1)).max(1)
}

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// The layers of settings under a broker's topics and groups.
pub fn layers<'a>(id: BrokerId, settings: &'a Settings, image: &'a MetadataImage) -> Layers<'a> {
    let set = |resource| image.configs(&resource).map_or(&NOTHING_SET, |set| &**set);
    Layers { broker: set(ConfigResource::broker(id)), cluster: set(ConfigResource::default_broker()), settings }
}

#[cfg(test)]
mod tests {
    use weir_controller::autoscale::SHORT_OF_DISK;
    use weir_controller::record::ConfigRecord;

    use super::*;

    #[test]
    fn a_broker_that_is_short_of_disk_keeps_less_only_of_topics_that_allow_it() {
        let retention_ms = |broker, configs: &[(&str, &str)]| {
            let mut image = MetadataImage::default();
            let of_topic = configs.iter().map(|(key, value)| (ConfigResource::topic("t"), *key, *value));
            for (resource, key, value) in of_topic.chain([(ConfigResource::default_broker(), SHORT_OF_DISK, "2,5000")])
            {
                let ConfigResource { resource_type, name: resource_name } = resource;
                let record = ConfigRecord { resource_type, resource_name, name: key.into(), value: Some(value.into()) };
                image.apply(&record.into()).unwrap();
            }
            topic_config(BrokerId(broker), &Settings::default(), &image, "t").log.retention_ms
        };
        let allowing = |usual| [("retention.ms", usual), ("serverless.retention.min.ms", "50")];
        assert_eq!([1, 2].map(|broker| retention_ms(broker, &allowing("900"))), [900, 50]);
        assert_eq!([retention_ms(5000, &allowing("-1")), retention_ms(5000, &allowing("10"))], [50, 10]);
        assert_eq!(retention_ms(2, &[("retention.ms", "900")]), 900);
        assert_eq!(retention_ms(2, &[&allowing("900")[..], &[("remote.storage.enable", "true")]].concat()), 900);
        assert_eq!(retention_ms(2, &[("retention.ms", "900"), ("serverless.retention.min.ms", "-1")]), 900);
    }
}
