//! Settings that were written for a cluster with ZooKeeper.
//!
//! Brokers of such a cluster know each other only through ZooKeeper. Here each would be a cluster by itself, and
//! clients would see other topics at each address. A node sees only its own settings, so it looks in them for signs of
//! other brokers. `server::without_zookeeper` acts on the result.

use std::collections::BTreeMap;

use super::definition::list;
use super::serverless;

/// The key that names ZooKeeper.
const CONNECT: &str = "zookeeper.connect";
/// Keys that name the controllers of a cluster.
const QUORUM_KEYS: [&str; 2] = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
/// Ends of the keys, also those of plugins, whose value is a number of brokers.
const REPLICA_COUNTS: [&str; 4] = ["replication.factor", "min.insync.replicas", ".min.isr", ".topic.replicas"];

/// A node whose settings name ZooKeeper and no controllers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZooKeeperSettings {
    /// The variable or key that names ZooKeeper.
    pub named_by: String,
    /// Whether that is a variable of Kafka's images, or a key that a container reads.
    pub is_in_container: bool,
    /// The settings that only a cluster of several brokers has, as `key=value`.
    pub signs_of_others: Vec<String>,
}

impl ZooKeeperSettings {
    /// `values` are all keys as they were given. `variable` is that of Kafka's images which names ZooKeeper.
    pub(super) fn find(
        values: &BTreeMap<String, String>,
        variable: Option<String>,
        is_in_container: bool,
    ) -> Option<Self> {
        let given = |key: &str| values.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
        let named_by = variable.or_else(|| given(CONNECT).map(|_| CONNECT.to_owned()))?;
        let adds_brokers = given(&serverless::ENABLE).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        if adds_brokers || QUORUM_KEYS.into_iter().any(|key| given(key).is_some()) {
            return None;
        }
        let signs = values.iter().filter(|(key, value)| is_sign_of_others(key, value.trim()));
        let signs_of_others = signs.map(|(key, value)| format!("{key}={}", value.trim())).collect();
        Some(Self { named_by, is_in_container, signs_of_others })
    }
}

fn is_sign_of_others(key: &str, value: &str) -> bool {
    match key {
        "broker.id" | "node.id" => is_later_in_series(value),
        "advertised.host.name" => is_later_host(value),
        "advertised.listeners" | "listeners" => {
            list(value).filter_map(|listener| listener.split_once("://")).any(|(_, address)| is_later_host(address))
        }
        _ => REPLICA_COUNTS.iter().any(|end| key.ends_with(end)) && value.parse().is_ok_and(|count: u32| count > 1),
    }
}

/// Whether a number follows the first of a series that begins at 1, 101 or 1001.
fn is_later_in_series(number: &str) -> bool {
    number.parse().is_ok_and(|number: u32| (2..=9).contains(&(number % 100)))
}

/// Whether an address begins with a name such as `kafka2` or `my-broker-03`.
fn is_later_host(address: &str) -> bool {
    let name = address.split([':', '.']).next().unwrap_or_default().to_ascii_lowercase();
    let stem = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let is_of_broker = ["kafka", "broker"].iter().any(|word| stem.trim_end_matches(['-', '_']).ends_with(word));
    is_of_broker && is_later_in_series(&name[stem.len()..])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signs(settings: &[&str]) -> Option<Vec<String>> {
        let pairs = settings.iter().filter_map(|setting| setting.split_once('='));
        let values = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        ZooKeeperSettings::find(&values, None, true).map(|found| found.signs_of_others)
    }

    #[test]
    fn replicas_and_numbers_in_a_series_are_signs_of_other_brokers() {
        for sign in [
            "offsets.topic.replication.factor=2",
            "default.replication.factor=3",
            "confluent.license.topic.replication.factor=3",
            "confluent.metrics.reporter.topic.replicas=2",
            "transaction.state.log.min.isr=2",
            "min.insync.replicas=2",
            "broker.id=2",
            "broker.id=1003",
            "advertised.listeners=A://localhost:29092,B://kafka-2:9092",
            "listeners=A://Broker03.internal:9092",
            "advertised.host.name=kafka2",
        ] {
            assert_eq!(signs(&["zookeeper.connect=z:2181", sign]), Some(vec![sign.to_owned()]));
        }
    }

    #[test]
    fn the_usual_settings_of_one_broker_are_none() {
        for setting in [
            "offsets.topic.replication.factor=1",
            "broker.id=0",
            "broker.id=-1",
            "broker.id=42",
            "broker.id=1001",
            "num.partitions=3",
            "advertised.listeners=A://kafka1:9092,B://3f2a9b7c4da2:9093,C://10.0.0.2:9094,D://kafka:2",
        ] {
            assert_eq!(signs(&["zookeeper.connect=z1:2181,z2:2181", setting]), Some(Vec::new()), "{setting}");
        }
    }

    #[test]
    fn a_node_that_names_controllers_or_no_zookeeper_needs_none() {
        assert_eq!(signs(&["zookeeper.connect=z:2181", "broker.id=2", "controller.quorum.voters=1@a:9093"]), None);
        assert_eq!(signs(&["zookeeper.connect= ", "broker.id=2"]), None);
    }
}
