//! Makes the broker's intervals for groups of the consumer protocol agree with each other and with their bounds.
//!
//! Kafka refuses to start if they do not. A file with such values must still start its node after an
//! upgrade, so the values are corrected with a warning:
//!
//! 1. An interval that is not set moves into its bounds.
//! 2. A heartbeat interval that is not below the session timeout becomes a third of it.
//! 3. Bounds widen until they include their interval.

use super::settings::Settings;
use super::{Key, key};

/// The keys of the heartbeat interval: its value, its lower bound and its upper bound.
pub const HEARTBEAT: [Key<i64>; 3] = [
    key!("group.consumer.heartbeat.interval.ms"),
    key!("group.consumer.min.heartbeat.interval.ms"),
    key!("group.consumer.max.heartbeat.interval.ms"),
];
/// The keys of the session timeout: its value, its lower bound and its upper bound.
pub const SESSION: [Key<i64>; 3] = [
    key!("group.consumer.session.timeout.ms"),
    key!("group.consumer.min.session.timeout.ms"),
    key!("group.consumer.max.session.timeout.ms"),
];
/// The keys of the assignment interval: its value, its lower bound and its upper bound.
pub const ASSIGNMENT: [Key<i64>; 3] = [
    key!("group.consumer.assignment.interval.ms"),
    key!("group.consumer.min.assignment.interval.ms"),
    key!("group.consumer.max.assignment.interval.ms"),
];

/// The keys that need another value, each with that value.
pub(super) fn corrections(settings: &Settings) -> Vec<(String, i64)> {
    let keys = [HEARTBEAT, SESSION, ASSIGNMENT];
    let [heartbeat_ms, session_ms, assignment_ms] = keys.map(|[key, min, max]| match settings.set(&key) {
        Some(_) => settings.number(key),
        None => settings.number(key).max(settings.number(min)).min(settings.number(max)),
    });
    let (heartbeat_ms, session_ms) = heartbeat_within_session(heartbeat_ms, session_ms);
    let corrected =
        keys.into_iter().zip([heartbeat_ms, session_ms, assignment_ms]).flat_map(|([key, min, max], ms)| {
            let (min_ms, max_ms) = (settings.number(min).min(ms), settings.number(max).max(ms));
            [(key, ms), (min, min_ms), (max, max_ms)]
        });
    corrected.filter(|(key, ms)| settings.number(*key) != *ms).map(|(key, ms)| (key.to_string(), ms)).collect()
}

/// A heartbeat interval and a session timeout of which the first is the shorter, and at least 1.
pub fn heartbeat_within_session(heartbeat_ms: i64, session_ms: i64) -> (i64, i64) {
    if heartbeat_ms < session_ms { (heartbeat_ms, session_ms) } else { ((session_ms / 3).max(1), session_ms.max(2)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(given: &str, expected: &str) {
        let (settings, warnings) = Settings::load(None, std::iter::empty(), &[given.to_owned()]).unwrap();
        let warnings: String = warnings.iter().map(ToString::to_string).collect();
        assert_eq!(warnings.split_once(": ").unwrap_or_default().1.replace("group.consumer.", ""), expected);
        assert_eq!(corrections(&settings), []);
    }

    #[test]
    fn intervals_that_contradict_each_other_are_corrected_with_a_warning() {
        check("group.consumer.session.timeout.ms=50000", "");
        check("group.consumer.session.timeout.ms=30000", "min.session.timeout.ms=30000");
        check("group.consumer.min.session.timeout.ms=50000", "session.timeout.ms=50000");
        check("group.consumer.max.session.timeout.ms=9000", "session.timeout.ms=9000, min.session.timeout.ms=9000");
        check(
            "group.consumer.session.timeout.ms=4000",
            "heartbeat.interval.ms=1333, min.heartbeat.interval.ms=1333, min.session.timeout.ms=4000",
        );
        assert_eq!(heartbeat_within_session(1, 1), (1, 2));
    }
}
