//! The records that a change of a topic's settings would delete, and the state that goes with a topic of Weir's own. Pure.

use std::collections::BTreeMap;

use weir_client::host::SCHEMAS_TOPIC;
use weir_controller::retention::Retention;
use weir_protocol::own_topics::{APPLY_TOPIC, DELIVERIES_TOPIC, QUERIES_TOPIC, USAGE_TOPIC};

use crate::setting::{ConfigSource, Setting};
use crate::text::quantity::unit_ms;

const BY_AGE: &str = "Records older than the retention time will be deleted.";
const BY_SIZE: &str = "The oldest records beyond the retention size will be deleted.";
const BY_FULL_DISK: &str = "Records will be deleted sooner if a disk runs full.";
const BY_KEY: &str =
    "Compaction will delete all but the last record of each key. Writes without a key will be rejected.";
const SOONER: &str = "Compaction will delete replaced records or tombstones sooner.";
const IN_BUCKET: &str = "The records that are only in the bucket will be deleted.";
const BY_ELECTION: &str = "An election of a replica that is out of sync will lose acknowledged records.";

/// The default of `retention.ms`. Brokers list no synonym for it, because it belongs to `log.retention.hours`.
const DEFAULT_RETENTION_MS: &str = "604800000";

/// New values by key. With `None` the topic inherits its value again.
pub type Changes = BTreeMap<String, Option<String>>;

/// The state that one of Weir's services keeps in this topic.
pub fn state_in(topic: &str) -> Option<&'static str> {
    match topic {
        SCHEMAS_TOPIC => Some("all schemas of the registry, without which their records cannot be decoded"),
        DELIVERIES_TOPIC => Some("the definitions and positions of all deliveries"),
        QUERIES_TOPIC => Some("the console's saved queries and dashboards"),
        APPLY_TOPIC => Some("the list of what `weir apply` has created, without which --prune deletes none of it"),
        USAGE_TOPIC => Some("the usage from which `weir cluster usage` makes bills"),
        _ => None,
    }
}

/// The value that applies unless the topic sets one, in the unit of the topic's key. `None` if brokers do not tell it.
pub fn inherited(setting: &Setting) -> Option<String> {
    if setting.source != ConfigSource::Topic {
        return setting.value.clone();
    }
    let Some(next) = setting.synonyms.iter().find(|it| it.source != ConfigSource::Topic) else {
        return (setting.name == "retention.ms").then(|| DEFAULT_RETENTION_MS.to_owned());
    };
    let value = next.value.as_ref()?;
    let in_ms = unit_ms(&next.name).zip(value.parse().ok()).map(|(unit_ms, count)| unit_ms.saturating_mul(count));
    Some(in_ms.map_or_else(|| value.clone(), |ms| ms.to_string()))
}

/// A sentence for each way in which `changes` lose records that `settings` keep.
pub fn losses(settings: &[Setting], changes: &Changes) -> Vec<&'static str> {
    let (old, new) = (Values { settings, changes: &Changes::new() }, Values { settings, changes });
    let gains = |key, word| !old.has(key, word) && new.has(key, word);
    let falls = |key| new.limit(key) < old.limit(key);
    let retains_less = |key| new.retention(key) < old.retention(key);
    let stays_compacted = [&old, &new].iter().all(|it| it.has("cleanup.policy", "compact"));
    let ways = [
        (retains_less("retention.ms"), BY_AGE),
        (retains_less("retention.bytes"), BY_SIZE),
        (retains_less("serverless.retention.min.ms"), BY_FULL_DISK),
        (gains("cleanup.policy", "compact"), BY_KEY),
        (stays_compacted && (falls("min.compaction.lag.ms") || falls("delete.retention.ms")), SOONER),
        (old.has("remote.storage.enable", "true") && !new.has("remote.storage.enable", "true"), IN_BUCKET),
        (gains("unclean.leader.election.enable", "true"), BY_ELECTION),
    ];
    ways.into_iter().filter_map(|(applies, sentence)| applies.then_some(sentence)).collect()
}

/// Whether `changes` lose records in a way that no undo takes back.
pub fn is_final(settings: &[Setting], changes: &Changes) -> bool {
    let mut others = changes.clone();
    others.retain(|key, _| !Retention::has_key(key));
    !losses(settings, &others).is_empty()
}

/// The settings after the changes.
struct Values<'a> {
    settings: &'a [Setting],
    changes: &'a Changes,
}

impl Values<'_> {
    fn get(&self, key: &str) -> Option<String> {
        let setting = self.settings.iter().find(|it| it.name == key);
        match self.changes.get(key) {
            Some(value) => value.clone().or_else(|| inherited(setting?)),
            None => setting?.value.clone(),
        }
    }

    fn has(&self, key: &str, word: &str) -> bool {
        self.get(key).is_some_and(|list| list.split(',').any(|it| it.trim().eq_ignore_ascii_case(word)))
    }

    /// A negative value is no limit. Neither is a text, which the cluster will refuse.
    fn limit(&self, key: &str) -> i64 {
        self.get(key).and_then(|it| it.trim().parse().ok()).filter(|it| *it >= 0).unwrap_or(i64::MAX)
    }

    fn retention(&self, key: &str) -> i64 {
        if self.has("cleanup.policy", "delete") { self.limit(key) } else { i64::MAX }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setting::Synonym;

    /// Both texts have words `KEY=VALUE`. A key alone inherits one hour.
    #[track_caller]
    fn check(settings: &str, changes: &str, expected: &[&str]) {
        let pair = |word: &str| match word.split_once('=') {
            Some((key, value)) => (key.to_owned(), Some(value.to_owned())),
            None => (word.to_owned(), None),
        };
        let hour =
            Synonym { name: "log.retention.hours".into(), value: Some("1".into()), source: ConfigSource::Default };
        let setting = |(name, value)| {
            let synonyms = vec![hour.clone()];
            Setting { name, value, source: ConfigSource::Topic, read_only: false, sensitive: false, synonyms }
        };
        let settings: Vec<_> = settings.split(' ').chain(["cleanup.policy=delete"]).map(pair).map(setting).collect();
        assert_eq!(losses(&settings, &changes.split(' ').map(pair).collect()), expected);
    }

    #[test]
    fn only_a_tighter_retention_loses_records() {
        check("retention.ms=9", "retention.ms=8 retention.bytes=1", &[BY_AGE, BY_SIZE]);
        check("retention.ms=-1", "retention.ms=-0", &[BY_AGE]);
        check("retention.ms=9", "serverless.retention.min.ms=1", &[BY_FULL_DISK]);
        for harmless in ["retention.ms=9", "retention.ms=10", "retention.ms=-1", "local.retention.ms=1"] {
            check("retention.ms=9", harmless, &[]);
        }
    }

    #[test]
    fn an_inherited_value_counts_in_its_own_unit() {
        check("retention.ms=3600001", "retention.ms", &[BY_AGE]);
        check("retention.ms=3600000", "retention.ms", &[]);
    }

    #[test]
    fn a_limit_counts_under_its_policy() {
        let compacted = "cleanup.policy=compact retention.ms=9 delete.retention.ms=9";
        check(compacted, "retention.ms=1", &[]);
        check(compacted, "cleanup.policy=compact,delete", &[BY_AGE]);
        check(compacted, "delete.retention.ms=1", &[SOONER]);
        check("retention.ms=9", "cleanup.policy=compact", &[BY_KEY]);
    }

    #[test]
    fn two_switches_lose_records() {
        let changes = "remote.storage.enable=false unclean.leader.election.enable=TRUE";
        check("remote.storage.enable=true", changes, &[IN_BUCKET, BY_ELECTION]);
    }
}
