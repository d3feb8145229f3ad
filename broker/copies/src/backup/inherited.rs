//! The defaults of topics that were in effect at a backup, and their return at a restore.
//!
//! A retention may have stood only in the former nodes' files. So a head holds the driver's values, and a restore makes each
//! one that the new node lacks a setting of all brokers. A value that the new node sets itself wins, unless it keeps less.

use weir_config::Settings;
use weir_config::broker_keys::broker_key;
use weir_config::definition::Update;
use weir_config::effective::{ConfigSource, Effective, Layers, NOTHING_SET};
use weir_config::in_metadata::layers;
use weir_config::topic_keys::TOPIC_KEYS;
use weir_controller::image::{ConfigResource, MetadataImage};
use weir_controller::record::ConfigRecord;
use weir_protocol::ids::BrokerId;

/// Keys of brokers that belong to no topic key, and decide what is kept.
const OWN_KEYS: [&str; 2] = ["bucket.backup.retention.ms", "offsets.retention.minutes"];

/// The restored cluster may have fewer brokers, and takes this from its own files.
const LEFT_BEHIND: &str = "min.insync.replicas";

/// Keys whose larger values keep more. -1 is no limit.
const LIMITS: [&str; 7] = [
    "bucket.backup.retention.ms",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.max.compaction.lag.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.retention.bytes",
    "log.retention.ms",
    "offsets.retention.minutes",
];

/// Any other value than the former one may delete records.
const POLICY: &str = "log.cleanup.policy";

/// The values that a head holds, by the names of the brokers' keys.
pub(super) fn in_effect(layers: Layers<'_>) -> Vec<(String, String)> {
    defaults(layers).filter_map(|(name, effective)| Some((name.to_owned(), effective.value?))).collect()
}

fn defaults(layers: Layers<'_>) -> impl Iterator<Item = (&'static str, Effective)> {
    let of_topics =
        TOPIC_KEYS.iter().filter_map(move |key| Some((key.synonyms.first()?.0, layers.topic_value(&NOTHING_SET, key))));
    let own = OWN_KEYS.into_iter().filter_map(move |name| Some((name, layers.broker_value(broker_key(name)?))));
    of_topics.chain(own).filter(|(name, _)| *name != LEFT_BEHIND)
}

/// Adds the `former` values that a node with `settings` lacks to the image of a backup, and logs them.
pub(super) fn bring_back(image: &mut MetadataImage, former: &[(String, String)], settings: &Settings) {
    // The settings of single brokers may belong to ids that the restored cluster lacks.
    let differing = defaults(layers(BrokerId::NONE, settings, image)).filter_map(|(name, own)| {
        let (_, value) = former.iter().find(|(key, _)| key == name)?;
        let own_value = own.value?;
        let is_own_choice = own.source == ConfigSource::StaticBroker && !keeps_less(name, &own_value, value);
        (own_value != *value && !is_own_choice).then_some((name, value, own_value))
    });
    for (name, value, own_value) in differing.collect::<Vec<_>>() {
        if broker_key(name).is_none_or(|key| key.update != Update::ClusterWide) {
            tracing::warn!(
                "the former cluster had {name}={value}, and this node has {own_value}: set it in every node's file"
            );
            continue;
        }
        tracing::warn!(
            "{name}={value} of the former cluster is now a setting of all brokers, instead of this node's {own_value}; \
             `weir config unset brokers {name}` removes it"
        );
        let ConfigResource { resource_type, name: resource_name } = ConfigResource::default_broker();
        let record =
            ConfigRecord { resource_type, resource_name, name: name.into(), value: Some(value.as_str().into()) };
        image.apply(&record.into()).expect("any setting of all brokers can be replayed");
    }
}

/// The topic keys whose default by `layers` keeps less than the `former` one, each with its former value.
pub(super) fn shortened_for_topics(former: &[(String, String)], layers: Layers<'_>) -> Vec<(&'static str, String)> {
    let shortened = TOPIC_KEYS.iter().filter_map(|key| {
        let (name, value) = former.iter().find(|(name, _)| key.synonyms.first().is_some_and(|it| it.0 == name))?;
        let own = layers.topic_value(&NOTHING_SET, key).value?;
        (own != *value && keeps_less(name, &own, value)).then(|| (key.definition.name, value.clone()))
    });
    shortened.collect()
}

fn keeps_less(name: &str, own: &str, former: &str) -> bool {
    let limit = |text: &str| text.parse::<u64>().unwrap_or(u64::MAX);
    name == POLICY || (LIMITS.contains(&name) && limit(own) < limit(former))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The settings of all brokers after a restore.
    fn restored(former: &[&str], new: &[&str]) -> Vec<String> {
        let load = |pairs: &[&str]| {
            let pairs: Vec<_> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
            Settings::load(None, std::iter::empty(), &pairs).unwrap().0
        };
        let mut image = MetadataImage::default();
        bring_back(&mut image, &in_effect(Layers::of_settings(&load(former))), &load(new));
        let set = image.configs(&ConfigResource::default_broker()).into_iter().flat_map(|set| set.iter());
        set.map(|(name, value)| format!("{name}={value}")).collect()
    }

    #[test]
    fn a_default_that_the_new_file_lacks_comes_back() {
        assert_eq!(restored(&["log.retention.hours=-1"], &[]), ["log.retention.ms=-1"]);
        assert_eq!(restored(&["message.max.bytes=5000000"], &[]), ["message.max.bytes=5000000"]);
        assert_eq!(restored(&["bucket.backup.all.topics=false"], &[]), [""; 0]);
        assert_eq!(restored(&["log.retention.hours=2"], &["log.retention.minutes=120"]), [""; 0]);
    }

    #[test]
    fn a_value_of_the_new_file_wins_unless_it_keeps_less() {
        assert_eq!(restored(&["log.retention.ms=5"], &["log.retention.ms=-1", "log.segment.bytes=2000000"]), [""; 0]);
        assert_eq!(restored(&[], &["log.retention.hours=1"]), ["log.retention.ms=604800000"]);
        assert_eq!(restored(&[], &["log.cleanup.policy=compact"]), ["log.cleanup.policy=delete"]);
    }
}
