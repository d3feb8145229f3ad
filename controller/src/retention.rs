//! The settings that decide what is deleted, and their order from keeping less to keeping more.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The settings of a topic or of brokers, by their keys.
type Configs = BTreeMap<Arc<str>, Arc<str>>;

/// The keys of [`Retention`] on a topic: age, size and policy.
const TOPIC_KEYS: [&str; 3] = ["retention.ms", "retention.bytes", "cleanup.policy"];
/// The same keys on brokers.
const BROKER_KEYS: [&str; 3] = ["log.retention.ms", "log.retention.bytes", "log.cleanup.policy"];
const UNDO_KEY: &str = "undo.retention.ms";
const BACKUPS_KEY: &str = "bucket.backup.retention.ms";

/// The retention of a topic, or the default of all topics. [`Retention::NO_LIMIT`] stands for Kafka's -1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// `retention.ms`.
    pub ms: i64,
    /// `retention.bytes`.
    pub bytes: i64,
    /// Whether `cleanup.policy` has `delete`.
    pub deletes: bool,
    /// Whether it has `compact`.
    pub compacts: bool,
    /// `undo.retention.ms`.
    pub undo_ms: i64,
    /// `bucket.backup.retention.ms`.
    pub backups_ms: i64,
}

impl Retention {
    /// The age or size that is never reached.
    pub const NO_LIMIT: i64 = i64::MAX;

    /// Whether a setting of this name is a part of the retention of a topic or of brokers.
    pub fn has_key(key: &str) -> bool {
        TOPIC_KEYS.contains(&key) || BROKER_KEYS.contains(&key) || [UNDO_KEY, BACKUPS_KEY].contains(&key)
    }

    /// A limit from a value of Kafka's.
    pub fn limit(value: i64) -> i64 {
        if value < 0 { Self::NO_LIMIT } else { value }
    }

    /// The age and the size at which records are deleted, given the policy.
    pub fn limits(self) -> (i64, i64) {
        if self.deletes { (self.ms, self.bytes) } else { (Self::NO_LIMIT, Self::NO_LIMIT) }
    }

    /// The retention of a topic that has these defaults and its own `set`.
    pub fn on_topic(self, set: Option<&Configs>) -> Self {
        set.map_or(self, |set| self.with(set, TOPIC_KEYS))
    }

    /// These defaults under the dynamic settings of one broker, or of all.
    pub fn on_brokers(self, set: Option<&Configs>) -> Self {
        let Some(set) = set else { return self };
        Self {
            undo_ms: limit_in(set, UNDO_KEY).unwrap_or(self.undo_ms),
            backups_ms: limit_in(set, BACKUPS_KEY).unwrap_or(self.backups_ms),
            ..self.with(set, BROKER_KEYS)
        }
    }

    fn with(self, set: &Configs, [ms, bytes, policy]: [&str; 3]) -> Self {
        let has = |word| set.get(policy).map(|policy| policy.split(',').any(|given| given.trim() == word));
        Self {
            ms: limit_in(set, ms).unwrap_or(self.ms),
            bytes: limit_in(set, bytes).unwrap_or(self.bytes),
            deletes: has("delete").unwrap_or(self.deletes),
            compacts: has("compact").unwrap_or(self.compacts),
            ..self
        }
    }

    /// The retention that keeps all that either of the two keeps.
    pub fn join(self, other: Self) -> Self {
        Self {
            ms: self.ms.max(other.ms),
            bytes: self.bytes.max(other.bytes),
            deletes: self.deletes && other.deletes,
            compacts: self.compacts && other.compacts,
            undo_ms: self.undo_ms.max(other.undo_ms),
            backups_ms: self.backups_ms.max(other.backups_ms),
        }
    }

    /// Whether a topic loses records with this retention that it kept with `former`.
    pub fn keeps_less_than(self, former: Self) -> bool {
        let (ms, bytes) = self.limits();
        let (former_ms, former_bytes) = former.limits();
        ms < former_ms || bytes < former_bytes || (self.compacts && !former.compacts)
    }

    /// The settings of brokers, each with its value here, in which the defaults `later` keep less. A limit counts whatever the
    /// policy is, because a topic may have a policy of its own.
    pub fn shortened_in(self, later: Self) -> Vec<(&'static str, String)> {
        let [ms, bytes, policy] = BROKER_KEYS;
        let limits = [
            (ms, self.ms, later.ms),
            (bytes, self.bytes, later.bytes),
            (UNDO_KEY, self.undo_ms, later.undo_ms),
            (BACKUPS_KEY, self.backups_ms, later.backups_ms),
        ];
        let text = |key: &str, limit: i64| {
            if limit == Self::NO_LIMIT && BROKER_KEYS.contains(&key) { "-1".to_owned() } else { limit.to_string() }
        };
        let shorter = limits.into_iter().filter(|(_, own, later)| later < own);
        let mut settings: Vec<_> = shorter.map(|(key, own, _)| (key, text(key, own))).collect();
        if (later.deletes && !self.deletes) || (later.compacts && !self.compacts) {
            let words = [self.compacts.then_some("compact"), self.deletes.then_some("delete")];
            settings.push((policy, Vec::from_iter(words.into_iter().flatten()).join(",")));
        }
        settings
    }
}

fn limit_in(set: &Configs, key: &str) -> Option<i64> {
    set.get(key)?.trim().parse().ok().map(Retention::limit)
}
