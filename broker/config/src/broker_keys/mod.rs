//! The configuration keys of a broker: those that Apache Kafka 4.4 lists, and Weir's own.
//!
//! A key without any effect is marked so in its row, with the reason. The keys of other versions and of plugins are
//! known too, so that an existing file can be used as it is: each is reported once at start and otherwise ignored.

mod balancer;
mod bucket;
mod cluster;
mod delivery;
mod group;
mod kubernetes;
mod limits;
mod link;
mod log;
mod network;
mod provisioners;
mod row;
mod sasl;
mod scrub;
mod security;
mod serverless;
mod share;
mod tiered;
mod tls;
mod transaction;
mod undo;
mod web;
pub(super) mod why;
mod zones;

use std::sync::LazyLock;

use weir_controller::autoscale::{FLEET, SHORT_OF_DISK, STARTING_ZONES};
use weir_controller::decide::{HELD_FEATURES, REMOVED_VOTERS};

use super::definition::Definition;
use super::definition::Kind::{Boolean, List, Long, String};
use super::definition::Update::{ClusterWide, ReadOnly};

/// The tables of the listed keys.
static FAMILIES: [&[Definition]; 22] = [
    balancer::KEYS,
    bucket::KEYS,
    cluster::KEYS,
    delivery::KEYS,
    group::KEYS,
    kubernetes::KEYS,
    limits::KEYS,
    link::KEYS,
    log::KEYS,
    network::KEYS,
    provisioners::KEYS,
    sasl::KEYS,
    scrub::KEYS,
    security::KEYS,
    serverless::KEYS,
    share::KEYS,
    tiered::KEYS,
    tls::KEYS,
    transaction::KEYS,
    undo::KEYS,
    web::KEYS,
    zones::KEYS,
];

/// Every broker key that is listed, by name.
pub static BROKER_KEYS: LazyLock<Vec<&'static Definition>> = LazyLock::new(|| {
    let mut keys: Vec<_> = FAMILIES.into_iter().flatten().collect();
    keys.sort_unstable_by_key(|key| key.name);
    keys
});

/// Keys that are listed only if they are set: those of throttles (KIP-73), of the authoriser, and the controller's notes.
#[rustfmt::skip]
pub(super) static UNLISTED_KEYS: [Definition; 10] = [
    row::key("allow.everyone.if.no.acl.found", Boolean, Some("false"), ReadOnly,
        "Whether a resource that no ACL covers is open to every client."),
    row::key("super.users", String, None, ReadOnly,
        "Principals that may do everything, separated by semicolons: User:admin;User:node."),
    row::key(HELD_FEATURES, List, None, ClusterWide,
        "Features that an operator turned off or lowered. The cluster does not finalize them by itself."),
    row::key(REMOVED_VOTERS, List, None, ClusterWide,
        "Controllers that an operator removed as voters. Configuration files that name them as voters do not add them again."),
    row::key(FLEET, List, None, ReadOnly,
        "Brokers that the cluster has added by itself, each with its stage."),
    row::key(SHORT_OF_DISK, List, None, ReadOnly,
        "Brokers whose disks run full, and which keep only serverless.retention.min.ms of the topics that set it."),
    row::key(STARTING_ZONES, List, None, ReadOnly,
        "Added brokers that have not registered yet, each with the zone in which it is started."),
    row::key("follower.replication.throttled.rate", Long(0, row::MAX_LONG), None, ClusterWide,
        "Maximum rate at which followers fetch throttled replicas, in bytes per second."),
    row::key("leader.replication.throttled.rate", Long(0, row::MAX_LONG), None, ClusterWide,
        "Maximum rate at which leaders send throttled replicas, in bytes per second."),
    row::key("replica.alter.log.dirs.io.max.bytes.per.second", Long(0, row::MAX_LONG), None, ClusterWide,
        "Maximum rate at which replicas are moved into each directory from others of the broker, in bytes per second."),
];

/// Keys of a listener's stores. While brokers run, they can be set only for single listeners.
pub const STORE_KEYS: [&str; 13] = [
    "ssl.certificate.location",
    "ssl.crl.location",
    "ssl.key.location",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// The broker key of that name.
pub fn broker_key(name: &str) -> Option<&'static Definition> {
    let listed = BROKER_KEYS.binary_search_by(|key| key.name.cmp(name)).ok().map(|found| BROKER_KEYS[found]);
    listed.or_else(|| unlisted_key(name))
}

/// [`broker_key`] for compile time, when there is no sorted list.
pub(super) const fn row_of(name: &str) -> Option<&'static Definition> {
    let mut family = 0;
    while family < FAMILIES.len() {
        if let Some(row) = row_in(FAMILIES[family], name) {
            return Some(row);
        }
        family += 1;
    }
    row_in(&UNLISTED_KEYS, name)
}

const fn row_in(mut rows: &'static [Definition], name: &str) -> Option<&'static Definition> {
    while let [row, rest @ ..] = rows {
        if is_same(row.name.as_bytes(), name.as_bytes()) {
            return Some(row);
        }
        rows = rest;
    }
    None
}

const fn is_same(left: &[u8], right: &[u8]) -> bool {
    if left.len() != right.len() {
        return false;
    }
    let mut same = 0;
    while same < left.len() && left[same] == right[same] {
        same += 1;
    }
    same == left.len()
}

/// The key of that name, if it is one that is listed only if it is set.
pub fn unlisted_key(name: &str) -> Option<&'static Definition> {
    UNLISTED_KEYS.iter().find(|key| key.name == name)
}

/// Prefixes of keys that belong to other versions of Kafka, to its internals or to plugins. No known key starts with
/// one of them, so a misspelt known key still gets its suggestion.
const INAPPLICABLE_PREFIXES: &[&str] = &[
    "auto.include.jmx",
    "broker.id.generation",
    "confluent.",
    "control.plane.",
    "controller.performance.",
    "eligible.leader",
    "group.consumer.regex.",
    "group.share.dlq.",
    "group.share.enable",
    "group.share.max.groups",
    "inter.broker.protocol",
    "internal.",
    "leader.imbalance.per",
    "log.deletion.",
    "log.initial.task",
    "log.message.downconversion",
    "log.message.format",
    "log4j",
    "password.encoder.",
    "plugin.",
    "producer.id.expiration.check",
    "quota.consumer.default",
    "quota.producer.default",
    "remote.log.index.file.cache.ttl",
    "remote.log.manager.task.retry.",
    "reserved.broker.max.id",
    "rlmm.config.",
    "rsm.config.",
    "server.max.startup",
    "unclean.leader.election.interval",
    "unstable.",
    "zookeeper.",
];

/// Whether `name` is such a key, which has no effect here.
pub fn is_inapplicable(name: &str) -> bool {
    INAPPLICABLE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::Effect;

    #[test]
    fn a_name_stands_in_one_row() {
        assert!(BROKER_KEYS.windows(2).all(|pair| pair[0].name < pair[1].name));
        assert!(UNLISTED_KEYS.iter().all(|key| BROKER_KEYS.iter().all(|listed| listed.name != key.name)));
    }

    #[test]
    fn every_default_passes_its_own_check() {
        for key in BROKER_KEYS.iter() {
            assert!(key.default.is_none_or(|default| key.check(default).is_ok()), "{}", key.name);
        }
    }

    #[test]
    fn every_key_is_explained_in_sentences() {
        for key in BROKER_KEYS.iter().copied().chain(&UNLISTED_KEYS) {
            assert!(key.doc.ends_with('.'), "{}", key.name);
            if let Effect::None(why) = key.effect {
                assert!(!why.is_empty() && !why.ends_with('.'), "{}", key.name);
            }
        }
    }

    #[test]
    fn a_key_of_kafkas_that_does_not_apply_is_known_and_a_slip_of_the_pen_is_not() {
        assert!(is_inapplicable("zookeeper.connect"));
        assert!(!is_inapplicable("log.retenton.ms"));
        assert!(BROKER_KEYS.iter().copied().chain(&UNLISTED_KEYS).all(|key| !is_inapplicable(key.name)));
    }
}
