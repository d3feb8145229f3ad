//! The settings of a copied topic. Pure.

use std::sync::Arc;

use weir_client::host::{REGISTRY_FORMAT_KEY, SCHEMAS_TOPIC};
use weir_config::effective::{Layers, NOTHING_SET};
use weir_config::topic_keys::{TOPIC_KEYS, topic_key};
use weir_controller::image::ResourceConfigs;

use crate::link::source::Described;

/// Keys that name the source's brokers, or depend on its zones.
const NEVER: [&str; 3] =
    ["replication.path", "leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

/// The beginnings of the keys about this cluster's disks and replicas. Their values are copied where the topic has none
/// here, and are then the operator's.
const OWN: [&str; 6] = ["min.insync.", "unclean.", "flush.", "preallocate", "remote.", "local.retention."];

/// Keys that decide which records are kept and accepted. They are set here also if the source's brokers set them.
const INHERITED: [&str; 11] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

/// Before Kafka 3.6, the first key stood for the other two.
const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_LIMITS: [&str; 2] = ["message.timestamp.after.max.ms", "message.timestamp.before.max.ms"];

/// The facts about this cluster that decide which settings fit.
#[derive(Clone, Copy)]
pub(super) struct Here<'a> {
    pub(super) layers: Layers<'a>,
    /// The values that are set on the topic.
    pub(super) set: &'a ResourceConfigs,
    pub(super) replicas: usize,
    pub(super) has_bucket: bool,
    /// Whether the source knows Weir's own keys too.
    pub(super) is_source_weir: bool,
}

/// The changes that make a topic like its source, and the settings that cannot come along.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    /// A key without a value is removed.
    pub(super) configs: Vec<(Arc<str>, Option<Arc<str>>)>,
    /// Each `key=value`, with the reason.
    pub(super) left: Vec<(String, String)>,
}

pub(super) fn changes(topic: &str, partitions: usize, source: &Described, here: Here<'_>) -> Changes {
    let (mut wanted, mut left) = (ResourceConfigs::new(), Vec::new());
    let (mut inherited, difference) = (source.inherited.clone(), source.value(TIMESTAMP_DIFFERENCE));
    for (name, value) in
        TIMESTAMP_LIMITS.into_iter().filter(|name| source.value(name).is_none()).zip(difference.into_iter().cycle())
    {
        inherited.insert(name.to_owned(), value.clone());
    }
    let inherited = inherited.iter().filter(|(name, value)| {
        let usual = || topic_key(name).and_then(|key| here.layers.topic_text(&NOTHING_SET, key));
        INHERITED.contains(&name.as_str()) && usual().is_some_and(|usual| usual != value.as_str())
    });
    for (name, value) in source.set.iter().chain(inherited).filter(|(name, _)| !NEVER.contains(&name.as_str())) {
        match obstacle(name, value, here) {
            // A cluster may tier its topics by itself.
            _ if is_of_tiering(name) && value == "false" => {}
            None => drop(wanted.insert(name.as_str().into(), value.as_str().into())),
            Some(reason) => left.push((format!("{name}={value}"), reason)),
        }
    }
    if topic == SCHEMAS_TOPIC && partitions == 1 {
        // The registry takes the topic for its own, and so takes changes from the promotion on.
        wanted.entry(REGISTRY_FORMAT_KEY.into()).or_insert_with(|| "1".into());
        wanted.entry("flush.messages".into()).or_insert_with(|| "1".into());
    }
    let is_followed = |name: &str| !is_own(name) && !NEVER.contains(&name);
    let set =
        wanted.iter().filter(|(name, value)| here.set.get(*name).is_none_or(|now| now != *value && is_followed(name)));
    let set = set.map(|(name, value)| (name.clone(), Some(value.clone())));
    // A key that the source cannot have was set here. A link never ends the backups of a topic.
    let is_of_source = |name: &str| here.is_source_weir || TOPIC_KEYS.iter().any(|key| key.definition.name == name);
    let stays = |name: &str, value: &str| {
        !is_followed(name) || !is_of_source(name) || name == "backup.enable" && value.eq_ignore_ascii_case("true")
    };
    let gone = here.set.iter().filter(|(name, value)| !stays(name, value) && !wanted.contains_key(*name));
    Changes { configs: set.chain(gone.map(|(name, _)| (name.clone(), None))).collect(), left }
}

fn is_own(name: &str) -> bool {
    OWN.iter().any(|start| name.starts_with(start))
}

fn is_of_tiering(name: &str) -> bool {
    name.starts_with("remote.") || name.starts_with("local.retention.")
}

/// The reason why this cluster cannot take a setting.
fn obstacle(name: &str, value: &str, here: Here<'_>) -> Option<String> {
    let Some(key) = topic_key(name) else { return Some("Weir has no such setting".to_owned()) };
    if let Err(error) = key.definition.check(value) {
        return Some(format!("Weir rejects the value ({})", error.reason.trim_end_matches('.')));
    }
    if is_of_tiering(name) && !here.has_bucket {
        return Some("this cluster has no bucket, so all of the topic's records are stored on its disks".to_owned());
    }
    let is_too_many = name == "min.insync.replicas" && value.parse().is_ok_and(|count: usize| count > here.replicas);
    is_too_many.then(|| format!("the topic has only {} replicas here", here.replicas))
}

#[cfg(test)]
mod tests {
    use weir_config::Settings;

    use super::*;

    /// The changes as `key=value` or `-key`, and the settings that are left.
    fn check(set: &[(&str, &str)], inherited: &[(&str, &str)], here: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
        check_from(false, set, inherited, here)
    }

    fn check_from(
        is_source_weir: bool,
        set: &[(&str, &str)],
        inherited: &[(&str, &str)],
        here: &[(&str, &str)],
    ) -> (Vec<String>, Vec<String>) {
        let owned = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let source = Described { set: owned(set), inherited: owned(inherited), provenance: None };
        let (settings, set) =
            (Settings::default(), here.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect());
        let here =
            Here { layers: Layers::of_settings(&settings), set: &set, replicas: 1, has_bucket: false, is_source_weir };
        let Changes { configs, left } = changes("t", 1, &source, here);
        let text =
            |(key, value): (_, Option<_>)| value.map_or_else(|| format!("-{key}"), |value| format!("{key}={value}"));
        (configs.into_iter().map(text).collect(), left.into_iter().map(|(setting, _)| setting).collect())
    }

    #[test]
    fn a_default_of_the_sources_brokers_is_set_if_it_keeps_other_records() {
        let inherited = [("retention.ms", "-1"), ("cleanup.policy", "delete"), ("segment.ms", "5")];
        assert_eq!(check(&[], &inherited, &[]).0, ["retention.ms=-1"]);
    }

    #[test]
    fn a_topic_of_an_old_kafka_keeps_its_limit_of_timestamps() {
        let unlimited = i64::MAX.to_string();
        let changes = check(&[], &[(TIMESTAMP_DIFFERENCE, &unlimited)], &[]).0;
        assert_eq!(changes, [format!("message.timestamp.after.max.ms={unlimited}")]);
    }

    #[test]
    fn settings_follow_the_source_except_those_about_this_cluster() {
        let here = [("segment.ms", "5"), ("retention.ms", "7"), ("flush.ms", "1"), ("schema.validation.value", "id")];
        assert_eq!(check(&[("retention.ms", "8"), ("flush.ms", "2")], &[], &here).0, ["retention.ms=8", "-segment.ms"]);
    }

    #[test]
    fn a_key_of_weir_goes_when_weir_has_dropped_it_but_backups_stay() {
        let here = [("backup.enable", "true"), ("schema.validation.value", "id")];
        assert_eq!(check_from(true, &[], &[], &here).0, ["-schema.validation.value"]);
    }

    #[test]
    fn a_setting_that_does_not_fit_is_named_and_keeps_no_other_back() {
        let set = [
            ("leader.replication.throttled.replicas", "0:1"),
            ("message.format.version", "2.8"),
            ("min.insync.replicas", "2"),
            ("remote.storage.enable", "true"),
            ("segment.bytes", "100"),
            ("segment.ms", "100"),
        ];
        let (changes, left) = check(&set, &[], &[]);
        assert_eq!(changes, ["segment.ms=100"]);
        assert_eq!(left, set[1..5].iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>());
    }
}
