//! The settings of an added broker: those of this node, without what is this node's alone.
//!
//! So an added broker has the same listeners, logins, rights and defaults as the nodes that an operator started.

use std::sync::Arc;

use weir_config::restore::FIRST_START_KEYS;
use weir_config::serverless::address;
use weir_config::{BrokerConfig, Key, key};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::provisioner::Order;

const PORT_BASE: Key<i64> = key!("serverless.port.base");
/// Ports that each added broker has from `serverless.port.base` on: the first for metrics, the next for listeners.
const PORTS_PER_BROKER: usize = 10;
/// The web listener has the last of them, unless a listener needs it.
const WEB_PLACE: usize = PORTS_PER_BROKER - 1;

/// Keys that an added broker does not inherit.
const OWN_KEYS: [&str; 12] = [
    "advertised.listeners",
    "broker.id",
    "broker.rack",
    "cordoned.log.dirs",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    // An added broker joins a cluster that is restored already. It does inherit `restore.read.only`.
    "restore",
    "restore.at",
    "restore.brokers",
    "restore.take.over",
    "sasl.scram.first.credentials",
];

/// The order for a broker in a zone.
pub(super) fn order(
    config: &BrokerConfig,
    broker: BrokerId,
    zone: Option<Arc<str>>,
    has_replicas: bool,
) -> Result<Order, String> {
    let own = &config.settings;
    let is_derived = |key: &str| key == "min.insync.replicas" && own.derives_min_insync_replicas();
    let inherited =
        own.keys().filter(|key| !OWN_KEYS.contains(key) && !FIRST_START_KEYS.contains(key) && !is_derived(key));
    let mut settings = inherited.filter_map(|key| Some((key.to_owned(), own.passed_on(key)?.to_owned()))).into_map();
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    set("node.id", broker.to_string());
    set("process.roles", "broker".to_owned());
    if let Some(zone) = &zone {
        set("broker.rack", zone.to_string());
    }
    if let Some(file) = own.set("audit.log.file").filter(|file| !file.is_empty()) {
        set("audit.log.file", format!("{file}-{broker}"));
    }

    let http_host = config.http_listener.as_deref().and_then(|address| Some(address.rsplit_once(':')?.0));
    let http_port = port(config, broker, 0)?;
    let http = http_host.filter(|_| http_port != 0).map(|host| format!("{host}:{http_port}"));
    set("http.listener", http.unwrap_or_default());
    set("web.listener", web_listener(config, broker).unwrap_or_default());
    let (mut bound, mut advertised) = (Vec::new(), Vec::new());
    for (listener, place) in config.listeners.iter().zip(1..) {
        let port = port(config, broker, place)?;
        let entry = |host: &str| format!("{}://{}", listener.name, address(host, port));
        bound.push(entry(&listener.host));
        advertised.extend(listener.advertised.as_ref().map(|(host, _)| entry(host)));
    }
    if bound.is_empty() {
        // A node that is only a controller has no listener for clients that could be a model.
        return Ok(Order {
            broker,
            zone,
            has_replicas,
            settings: settings.into_iter().filter(|(key, _)| key != "listeners").into_map(),
        });
    }
    set("listeners", bound.join(","));
    if !advertised.is_empty() {
        set("advertised.listeners", advertised.join(","));
    }
    Ok(Order { broker, zone, has_replicas, settings })
}

/// `None` unless its port is known beforehand: no metadata tell it to clients.
fn web_listener(config: &BrokerConfig, broker: BrokerId) -> Option<String> {
    let (host, _) = config.settings.text(key!("web.listener")).rsplit_once(':')?;
    let port = port(config, broker, WEB_PLACE).ok()?;
    (port != 0 && config.listeners.len() < WEB_PLACE).then(|| format!("{host}:{port}"))
}

/// One of a broker's ports; 0 for any free one.
fn port(config: &BrokerConfig, broker: BrokerId, place: usize) -> Result<u16, String> {
    let base = config.settings.number(PORT_BASE);
    if base == 0 {
        return Ok(0);
    }
    let slot = i64::from(broker.get()) - config.settings.number(key!("serverless.broker.id.base"));
    let port = u16::try_from(base + slot * PORTS_PER_BROKER as i64 + place as i64).ok();
    port.filter(|_| place < PORTS_PER_BROKER).ok_or_else(|| format!("{PORT_BASE}={base} leaves it too few ports"))
}

#[cfg(test)]
mod tests {
    use weir_config::Settings;

    use super::*;

    fn config(pairs: impl Iterator<Item = String>) -> BrokerConfig {
        BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs.collect::<Vec<_>>()).unwrap().0).unwrap()
    }

    /// The configuration of broker 5001 in zone b, beside a node with these settings.
    fn added(pairs: &[&str]) -> BrokerConfig {
        let first = config(["serverless.enable=true"].iter().chain(pairs).map(|pair| (*pair).to_owned()));
        let order = order(&first, BrokerId(5001), Some("b".into()), false).unwrap();
        config(order.settings.iter().map(|(key, value)| format!("{key}={value}")))
    }

    #[test]
    fn an_added_broker_has_the_settings_of_this_node_and_an_identity_of_its_own() {
        let added = added(&["broker.rack=a", "log.dirs=/one", "num.partitions=7", "audit.log.file=audit"]);
        assert_eq!((added.node_id, added.rack.as_deref()), (BrokerId(5001), Some("b")));
        assert!(added.roles.is_broker_only() && added.http_listener.is_none() && added.web.is_none());
        assert_eq!(added.listeners.iter().map(|it| it.port).collect::<Vec<_>>(), [0]);
        let keys = ["log.dirs", "num.partitions", "audit.log.file", "controller.quorum.voters"];
        let expected = [None, Some("7"), Some("audit-5001"), Some("1@127.0.0.1:9093")];
        assert_eq!(keys.map(|key| added.settings.set(key)), expected);
    }

    #[test]
    fn with_a_port_base_each_added_broker_has_ports_that_are_known_beforehand() {
        let added = added(&[
            "serverless.port.base=20000",
            "listeners=PLAINTEXT://[::1]:9092,SSL://:9094",
            "advertised.listeners=SSL://one.example:443",
        ]);
        assert_eq!(added.http_listener.as_deref(), Some("127.0.0.1:20010"));
        assert_eq!(added.settings.text(key!("listeners")), "PLAINTEXT://[::1]:20011,SSL://:20012");
        assert_eq!(added.settings.text(key!("advertised.listeners")), "SSL://one.example:20012");
    }

    #[test]
    fn the_web_listener_gets_the_last_port_if_that_is_free() {
        let web = |pairs: &[&str]| {
            added(&[&["serverless.port.base=20000"], pairs].concat()).settings.text(key!("web.listener")).to_owned()
        };
        assert_eq!(web(&[]), "127.0.0.1:20019");
        assert_eq!(web(&["web.listener=:9080"]), ":20019");
        assert_eq!(web(&["web.listener="]), "");
        assert_eq!(web(&["serverless.port.base=65520"]), "");
        let nine = |entry: fn(u16) -> String| (1..=9).map(entry).collect::<Vec<_>>().join(",");
        let listeners = format!("listeners={}", nine(|it| format!("L{it}://127.0.0.1:{it}000")));
        let protocols = format!("listener.security.protocol.map={}", nine(|it| format!("L{it}:PLAINTEXT")));
        assert_eq!(web(&[&listeners, &protocols, "inter.broker.listener.name=L1"]), "");
    }
}
