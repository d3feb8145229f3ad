//! The keys of a group of the consumer, share or streams protocol (KIP-848, KIP-932, KIP-1071), and the check of their
//! values.
//!
//! A group need not exist to be configured. An unset key follows the broker key of the same name with the prefix
//! `group.`. Other broker keys bound the values: `group.consumer.min.session.timeout.ms` and the like.

use weir_controller::decide::ApiError;
use weir_controller::image::ResourceConfigs;
use weir_protocol::error_code::ErrorCode;

use super::broker_keys::why::ONE_ASSIGNOR;
use super::definition::Kind::{self, Boolean, Int, List, Long, OneOf};
use super::definition::{Definition, Update};
use super::key;
use super::settings::Settings;

const MAX_INT: i64 = i32::MAX as i64;

const fn key(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> Definition {
    Definition::new(name, kind, Some(default), Update::ClusterWide, doc)
}

/// Every group key, by name.
#[rustfmt::skip]
pub static GROUP_KEYS: &[Definition] = &[
    key("consumer.assignment.interval.ms", Int(0, MAX_INT), "1000",
        "Minimum time between two assignments, in milliseconds."),
    key("consumer.heartbeat.interval.ms", Int(1, MAX_INT), "5000",
        "Interval between a member's heartbeats, in milliseconds."),
    key("consumer.session.timeout.ms", Int(1, MAX_INT), "45000",
        "Time without a heartbeat after which a member is removed, in milliseconds."),
    key("errors.deadletterqueue.copy.record.enable", Boolean, "false",
        "Whether a record in the dead-letter topic has the key and value of the original."),
    key("errors.deadletterqueue.topic.name", Kind::String, "",
        "Dead-letter topic for the records that are rejected or reach the delivery limit."),
    key("share.assignment.interval.ms", Int(0, MAX_INT), "1000",
        "Minimum time between two assignments, in milliseconds."),
    key("share.auto.offset.reset", Kind::ShareOffsetReset, "latest",
        "Start in a partition that the group has not read: earliest, latest, or by_duration: with an ISO-8601 duration."),
    key("share.backoff.max.ms", Long(0, i64::MAX), "900000",
        "Maximum backoff between two deliveries of a record, in milliseconds."),
    key("share.backoff.ms", Long(0, i64::MAX), "0",
        "Backoff after the first delivery of a record, in milliseconds. It doubles with each further delivery."),
    key("share.delay.ms", Long(0, i64::MAX), "0",
        "Time from a record's timestamp to its first delivery, in milliseconds, unless it has the not-before header."),
    key("share.delivery.count.limit", Int(2, MAX_INT), "5",
        "Maximum number of times that a record is delivered."),
    key("share.heartbeat.interval.ms", Int(1, MAX_INT), "5000",
        "Interval between a member's heartbeats, in milliseconds."),
    key("share.isolation.level", OneOf(&["read_committed", "read_uncommitted"]), "read_uncommitted",
        "Whether records of open and aborted transactions are delivered."),
    key("share.not.before.header", Kind::String, "",
        "Header with the time before which a record is not delivered: seconds or milliseconds since 1970, or RFC 3339."),
    key("share.not.before.max.ms", Long(0, i64::MAX), "2592000000",
        "Maximum time for which a record is delayed, and for which retention waits for it, in milliseconds."),
    key("share.order.by.key", Boolean, "false",
        "Whether a record is delivered only after the earlier records with its key are finished."),
    key("share.partition.max.record.locks", Int(100, MAX_INT), "2000",
        "Maximum number of locked records in a partition."),
    key("share.record.lock.duration.ms", Int(1000, MAX_INT), "30000",
        "Time for which a delivered record is locked, in milliseconds."),
    key("share.renew.acknowledge.enable", Boolean, "true",
        "Whether a member can extend the lock of a record."),
    key("share.retention.hold.enable", Boolean, "true",
        "Whether retention waits for a queue's unfinished records and dead letters, until the disk is nearly full."),
    key("share.session.timeout.ms", Int(1, MAX_INT), "45000",
        "Time without a heartbeat after which a member is removed, in milliseconds."),
    key("streams.assignment.interval.ms", Int(0, MAX_INT), "1000",
        "Minimum time between two assignments, in milliseconds."),
    key("streams.assignor.name", Kind::String, "sticky",
        "Assignor of the group's tasks.").without_effect(ONE_ASSIGNOR),
    key("streams.heartbeat.interval.ms", Int(1, MAX_INT), "5000",
        "Interval between a member's heartbeats, in milliseconds."),
    key("streams.initial.rebalance.delay.ms", Int(0, MAX_INT), "3000",
        "Time that a new group waits for more members, in milliseconds."),
    key("streams.num.standby.replicas", Int(0, MAX_INT), "0",
        "Number of standby replicas of each task."),
    key("streams.rack.aware.assignment.tags", List, "",
        "Tags of clients over whose values standby replicas are spread."),
    key("streams.session.timeout.ms", Int(1, MAX_INT), "45000",
        "Time without a heartbeat after which a member is removed, in milliseconds."),
];

/// Keys whose minimum and maximum are broker settings, as protocol and rest of the name.
const BOUNDED: [(&str, &str); 12] = [
    ("consumer", "heartbeat.interval.ms"),
    ("consumer", "session.timeout.ms"),
    ("consumer", "assignment.interval.ms"),
    ("share", "heartbeat.interval.ms"),
    ("share", "session.timeout.ms"),
    ("share", "record.lock.duration.ms"),
    ("share", "delivery.count.limit"),
    ("share", "partition.max.record.locks"),
    ("share", "assignment.interval.ms"),
    ("streams", "heartbeat.interval.ms"),
    ("streams", "session.timeout.ms"),
    ("streams", "assignment.interval.ms"),
];

/// The group key of that name.
pub fn group_key(name: &str) -> Option<&'static Definition> {
    GROUP_KEYS.binary_search_by(|key| key.name.cmp(name)).ok().map(|found| &GROUP_KEYS[found])
}

/// The broker key that supplies the value of a group key which is not set, if there is a key of that name.
pub(super) fn broker_synonym(name: &str) -> String {
    match name {
        "streams.assignor.name" => "group.streams.assignors".to_owned(),
        _ => format!("group.{name}"),
    }
}

/// Validates all settings of a group against the broker's own keys. A flaw among the broker's keys alone is not the group's.
pub fn validate(configs: &ResourceConfigs, settings: &Settings) -> Result<(), ApiError> {
    for (name, value) in configs {
        let key = group_key(name).ok_or_else(|| invalid(format!("Unknown group config name: {name}")))?;
        key.check(value).map_err(|error| invalid(error.to_string()))?;
    }
    // The table of group keys gives these names.
    let of_broker =
        |name: String| settings.value(&name).and_then(|value| value.parse::<i64>().ok()).unwrap_or_default();
    let worth = |name: &str| match configs.get(name) {
        Some(value) => value.trim().parse().unwrap_or_default(),
        None => of_broker(format!("group.{name}")),
    };
    let is_set = |name: &str| configs.contains_key(name);
    for (protocol, rest) in BOUNDED {
        let name = format!("{protocol}.{rest}");
        if !is_set(&name) {
            continue;
        }
        let [min, max] = ["min", "max"].map(|bound| of_broker(format!("group.{protocol}.{bound}.{rest}")));
        if !(min..=max).contains(&worth(&name)) {
            return Err(invalid(format!("{name} must be in the range {min} to {max} inclusive.")));
        }
    }
    // As in Kafka, the prefix is checked when a letter is written: each broker may have its own.
    let dead_letters = "errors.deadletterqueue.topic.name";
    if configs.get(dead_letters).is_some_and(|topic| topic.trim().starts_with("__")) {
        return Err(invalid(format!("{dead_letters}: DLQ topic name must not start with '__'")));
    }
    let standby = "streams.num.standby.replicas";
    let most_standby = settings.number(key!("group.streams.max.standby.replicas"));
    if is_set(standby) && worth(standby) > most_standby {
        return Err(invalid(format!("{standby} must be less than or equal to {most_standby}")));
    }
    for protocol in ["consumer", "share", "streams"] {
        let (session, heartbeat) =
            (format!("{protocol}.session.timeout.ms"), format!("{protocol}.heartbeat.interval.ms"));
        if (is_set(&session) || is_set(&heartbeat)) && worth(&session) <= worth(&heartbeat) {
            return Err(invalid(format!("{session} must be greater than {heartbeat}")));
        }
    }
    Ok(())
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message)
}

#[cfg(test)]
mod tests {
    use super::super::broker_keys::broker_key;
    use super::*;

    #[track_caller]
    fn check(pairs: &[(&str, &str)], expected: Result<(), &str>) {
        let configs = pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        let found = validate(&configs, &Settings::default());
        let found = found.as_ref().map(|_| ()).map_err(|e| e.message.as_deref().unwrap_or_default());
        assert_eq!(found, expected);
    }

    #[test]
    fn keys_are_sorted_by_name_and_their_defaults_are_the_brokers() {
        assert!(GROUP_KEYS.is_sorted_by_key(|key| key.name));
        for key in GROUP_KEYS {
            assert!(key.check(key.default.unwrap()).is_ok(), "{}", key.name);
            if let Some(brokers) = broker_key(&broker_synonym(key.name)) {
                assert_eq!(brokers.default, key.default, "{}", key.name);
            }
        }
        check(&[], Ok(()));
    }

    #[test]
    fn a_group_stays_within_the_brokers_bounds() {
        check(&[("consumer.session.timeout.ms", "50000")], Ok(()));
        let low = "consumer.session.timeout.ms must be in the range 45000 to 60000 inclusive.";
        check(&[("consumer.session.timeout.ms", "44999")], Err(low));
        let high = "streams.num.standby.replicas must be less than or equal to 2";
        check(&[("streams.num.standby.replicas", "3")], Err(high));
    }

    #[test]
    fn a_flaw_among_the_brokers_keys_stops_no_change_of_other_keys() {
        let given =
            ["group.share.session.timeout.ms=4000", "group.consumer.session.timeout.ms=4000"].map(str::to_owned);
        let (settings, _) = Settings::load(None, std::iter::empty(), &given).unwrap();
        let configs = [("consumer.assignment.interval.ms".into(), "0".into())].into_iter().collect();
        assert!(validate(&configs, &settings).is_ok());
    }

    #[test]
    fn what_no_group_has_is_refused() {
        check(&[("retention.ms", "1")], Err("Unknown group config name: retention.ms"));
        let wrong = "Invalid value soon for configuration share.record.lock.duration.ms: Not a number of type INT";
        check(&[("share.record.lock.duration.ms", "soon")], Err(wrong));
        check(&[("share.auto.offset.reset", "by_duration:PT1H")], Ok(()));
        let internal = "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'";
        check(&[("errors.deadletterqueue.topic.name", "__consumer_offsets")], Err(internal));
    }
}
