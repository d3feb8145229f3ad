//! The losses that depend on the settings of the brokers. Pure. Settings that are not known count as the worst case.

use std::collections::BTreeSet;

use weir_admin::setting::{ConfigSource, Setting};
use weir_admin::topics::losses::{Changes, inherited};
use weir_config::broker_keys::broker_key;
use weir_protocol::acl::{Acl, PatternType, Permission, WILDCARD};

use crate::declarative::item::{Cluster, Item, Scope};
use crate::declarative::plan::{Action, Change, is_same_value};

const BACKUP_ALL: &str = "bucket.backup.all.topics";
const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
const POLICY: &str = "log.cleanup.policy";
/// The first that has a value applies.
const RETENTION_TIMES: [&str; 3] = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"];
/// The further limits on how long records, backups and offsets are kept.
const LIMITS: [&str; 7] = [
    "log.retention.bytes",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleaner.max.compaction.lag.ms",
    "bucket.backup.retention.ms",
    "offsets.retention.minutes",
    "undo.retention.ms",
];
const BACKUP: &str = "backup.enable";
/// The values for which backups cover a topic without [`BACKUP`].
const BACKED_UP_BY: [(&str, &str); 2] = [("cleanup.policy", "compact"), ("remote.storage.enable", "true")];

/// The settings of each broker; none if they are not known.
#[derive(Default)]
pub(super) struct Brokers(pub(super) Vec<Vec<Setting>>);

impl Brokers {
    pub(super) fn matter_for(change: &Change, cluster: &Cluster) -> bool {
        match &change.item {
            Item::Setting(Scope::Cluster, _) => true,
            Item::Setting(Scope::Topic(_), key) if cluster.topic_of(&change.item).is_some() => {
                key == BACKUP || BACKED_UP_BY.iter().any(|(name, _)| name == key)
            }
            Item::Acl(_) => change.action == Action::Delete,
            _ => false,
        }
    }

    /// Whether `change` is of a setting of all brokers, and makes one of them keep less.
    pub(super) fn may_keep_less(&self, change: &Change) -> bool {
        let (Item::Setting(Scope::Cluster, _), Some((key, new))) = (&change.item, change.setting()) else {
            return false;
        };
        let is_lossy = |settings: &[Setting]| broker_keeps_less(settings, &key, new.as_deref());
        if self.0.is_empty() { is_lossy(&[]) } else { self.0.iter().any(|it| is_lossy(it)) }
    }

    /// Whether backups cover a topic with these `settings`, and no longer after the `changes`.
    pub(super) fn may_end_backups(&self, settings: &[Setting], changes: &Changes) -> bool {
        let ends = |of_all| is_backed_up(settings, &Changes::new(), of_all) && !is_backed_up(settings, changes, of_all);
        let has_all = |settings: &Vec<Setting>| {
            !find(settings, BACKUP_ALL).and_then(|it| it.value.as_deref()).is_some_and(is_off)
        };
        let of_all = self.0.is_empty() || self.0.iter().any(has_all);
        self.may_have("bucket.url") && (ends(of_all) || self.0.is_empty() && ends(false))
    }

    /// Adds a loss to the deletion of each grant after which no ACL covers its resource.
    pub(super) fn add_of_last_grants(&self, cluster: &Cluster, changes: &mut [Change]) {
        let deleted = BTreeSet::from_iter(changes.iter().filter(|it| it.action == Action::Delete).map(|it| &it.item));
        if deleted.is_empty() || !self.may_have("allow.everyone.if.no.acl.found") {
            return;
        }
        let staying = cluster.items.keys().chain(changes.iter().map(|it| &it.item)).filter(|it| !deleted.contains(it));
        let patterns = BTreeSet::from_iter(staying.filter_map(|item| match item {
            Item::Acl(acl) => Some((acl.resource_type, acl.pattern_type, acl.name.to_string())),
            _ => None,
        }));
        let is_covered = |acl: &Acl| {
            let has = |pattern, name: &str| patterns.contains(&(acl.resource_type, pattern, name.to_owned()));
            let mut prefixes = (1..=acl.name.len()).filter_map(|end| acl.name.get(..end));
            has(acl.pattern_type, &acl.name)
                || has(PatternType::Literal, WILDCARD)
                || prefixes.any(|it| has(PatternType::Prefixed, it))
        };
        for change in changes {
            if matches!(&change.item, Item::Acl(acl) if acl.permission == Permission::Allow && !is_covered(acl)) {
                let loss =
                    "With allow.everyone.if.no.acl.found, a resource without its last ACL is open to every user.";
                change.losses.push(loss.to_owned());
            }
        }
    }

    /// Whether `key` is switched on at a broker, or has a value that the broker hides.
    fn may_have(&self, key: &str) -> bool {
        let is_on =
            |it: &Setting| it.value.as_deref().map_or(it.source != ConfigSource::Default, |value| !is_off(value));
        self.0.is_empty() || self.0.iter().filter_map(|settings| find(settings, key)).any(is_on)
    }
}

/// Whether a broker with these `settings` keeps less once `key` of all brokers is set to `new`, or is unset.
pub(crate) fn broker_keeps_less(settings: &[Setting], key: &str, new: Option<&str>) -> bool {
    let old = value_from(settings, key, ConfigSource::Cluster);
    let new = new.map(str::to_owned).or_else(|| value_from(settings, key, ConfigSource::File));
    keeps_less(key, old.as_deref(), new.as_deref())
}

pub(super) fn is_off(value: &str) -> bool {
    value.is_empty() || value.eq_ignore_ascii_case("false")
}

fn find<'a>(settings: &'a [Setting], key: &str) -> Option<&'a Setting> {
    settings.iter().find(|it| it.name == key)
}

/// The value that a broker has for `key` from the layer `first`, or from a lower one.
fn value_from(settings: &[Setting], key: &str, first: ConfigSource) -> Option<String> {
    let own =
        |key: &str| find(settings, key)?.synonyms.iter().find(|it| it.name == key && it.source >= first)?.value.clone();
    if key != RETENTION_TIMES[0] {
        // A broker lists the keys that Kafka lacks only if they are set.
        let default = broker_key(key).and_then(|it| it.default).filter(|_| !settings.is_empty());
        return own(key).or(default.map(str::to_owned));
    }
    let in_ms = |(key, unit_ms): (&str, i64)| Some(unit_ms.saturating_mul(own(key)?.parse().ok()?).to_string());
    RETENTION_TIMES.into_iter().zip([1, 60_000, 3_600_000]).find_map(in_ms)
}

/// `None` is a value that is not known.
fn keeps_less(key: &str, old: Option<&str>, new: Option<&str>) -> bool {
    let limit = |text: Option<&str>| text?.parse::<i64>().ok().map(|limit| if limit < 0 { i64::MAX } else { limit });
    match key {
        _ if old.zip(new).is_some_and(|(old, new)| is_same_value(old, new)) => false,
        BACKUP_ALL => new.is_none_or(is_off),
        UNCLEAN_ELECTION => !new.is_some_and(is_off),
        POLICY => true,
        _ if RETENTION_TIMES.contains(&key) || LIMITS.contains(&key) => {
            limit(new).unwrap_or(0) < limit(old).unwrap_or(i64::MAX)
        }
        _ => false,
    }
}

fn is_backed_up(settings: &[Setting], changes: &Changes, of_all_topics: bool) -> bool {
    let own = |key: &str| match changes.get(key) {
        Some(value) => value.clone(),
        None => find(settings, key).filter(|it| it.source == ConfigSource::Topic)?.value.clone(),
    };
    let has = |(key, word): (&str, &str)| {
        own(key).or_else(|| inherited(find(settings, key)?)).is_some_and(|it| it.to_lowercase().contains(word))
    };
    own(BACKUP).map_or_else(|| of_all_topics || BACKED_UP_BY.into_iter().any(has), |value| !is_off(&value))
}
