//! Limits of connections, from the settings that may change while connections run (`max.connections` and the like).

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use weir_protocol::ordered::Ordered;

use super::definition::{ConfigError, list};
use super::effective::Layers;
use super::{Key, Text, key};

/// The key that limits the open connections.
const MAX_KEY: Key<Text> = key!("max.connections");

/// The key that limits the new connections of a second.
const RATE_KEY: Key<Text> = key!("max.connection.creation.rate");

/// The limits that a listener can have of its own.
pub const LISTENER_LIMIT_KEYS: [&str; 2] = [MAX_KEY.name(), RATE_KEY.name()];

/// The key that limits the connections of one address.
pub const MAX_PER_IP_KEY: Key<Text> = key!("max.connections.per.ip");

/// The key that sets other limits for single hosts.
pub const OVERRIDES_KEY: Key<Text> = key!("max.connections.per.ip.overrides");

/// Limits on connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// `max.connections`.
    pub max: usize,
    /// `max.connections.per.ip`.
    pub max_per_ip: usize,
    /// `max.connections.per.ip.overrides`.
    pub overrides: HashMap<IpAddr, usize>,
    /// `max.connection.creation.rate`, per second.
    pub creation_rate: u32,
    /// The time whose connections may arrive at once, at each rate.
    pub creation_burst: Duration,
    /// The listeners that have limits of their own, by their names in any case.
    pub listeners: Vec<(String, ListenerLimits)>,
}

/// The limits with the prefix of one listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenerLimits {
    /// `max.connections`.
    pub max: usize,
    /// `max.connection.creation.rate`, per second.
    pub creation_rate: u32,
}

impl ListenerLimits {
    const NONE: Self = Self { max: i32::MAX as usize, creation_rate: i32::MAX as u32 };
}

impl Default for ConnectionLimits {
    fn default() -> Self {
        let ListenerLimits { max, creation_rate } = ListenerLimits::NONE;
        let creation_burst = Duration::from_secs(10);
        Self { max, max_per_ip: max, overrides: HashMap::new(), creation_rate, creation_burst, listeners: Vec::new() }
    }
}

impl ConnectionLimits {
    /// The limits that `listener` has of its own.
    pub fn of_listener(&self, listener: &str) -> ListenerLimits {
        let own = self.listeners.iter().find(|(name, _)| name.eq_ignore_ascii_case(listener));
        own.map_or(ListenerLimits::NONE, |(_, limits)| *limits)
    }
}

/// The limits that the layers set. `look_up` returns every address of a host that [`OVERRIDES_KEY`] names.
pub fn connection_limits(
    layers: Layers<'_>,
    look_up: impl Fn(&str) -> Vec<IpAddr>,
) -> Result<ConnectionLimits, ConfigError> {
    let number = |key| layers.text(key).parse().unwrap_or(i32::MAX as u32);
    let max_per_ip = number(MAX_PER_IP_KEY) as usize;
    let overrides = overrides(&layers.text(OVERRIDES_KEY))?;
    if max_per_ip == 0 && overrides.is_empty() {
        let reason = format!("No client could connect: it can be zero only if {OVERRIDES_KEY} names some");
        return Err(ConfigError { key: MAX_PER_IP_KEY.to_string(), value: "0".to_owned(), reason });
    }
    let addresses = |host| match host {
        Host::Address(address) => vec![address],
        Host::Name(name) => look_up(&name),
    };
    let overrides = overrides
        .into_iter()
        .flat_map(|(host, count)| addresses(host).into_iter().map(move |address| (address.to_canonical(), count)));
    Ok(ConnectionLimits {
        max: number(MAX_KEY) as usize,
        max_per_ip,
        overrides: overrides.collect(),
        creation_rate: number(RATE_KEY),
        ..listener_limits(layers)
    })
}

/// Only the limits with the prefix of a listener.
pub fn listener_limits(layers: Layers<'_>) -> ConnectionLimits {
    let names = layers.keys().filter_map(|key| key.strip_prefix("listener.name.")?.split_once('.'));
    let names = names.filter(|(_, key)| LISTENER_LIMIT_KEYS.contains(key)).map(|(name, _)| name).into_set();
    let of_listener = |name: &str| {
        let own = |key| layers.text_with_prefix_of(name, key).and_then(|it| it.parse().ok()).unwrap_or(i32::MAX as u32);
        (name.to_owned(), ListenerLimits { max: own(&MAX_KEY) as usize, creation_rate: own(&RATE_KEY) })
    };
    // Kafka measures a rate over all samples but one at least.
    let number = |key| layers.settings.number(key) as u64;
    let burst_seconds = (number(key!("quota.window.num")) - 1).max(1) * number(key!("quota.window.size.seconds"));
    ConnectionLimits {
        creation_burst: Duration::from_secs(burst_seconds),
        listeners: names.into_iter().map(of_listener).collect(),
        ..ConnectionLimits::default()
    }
}

/// A host for which [`OVERRIDES_KEY`] sets a limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Host {
    /// An address.
    Address(IpAddr),
    /// A name; the limit counts for each of its addresses.
    Name(String),
}

/// Parses a value of [`OVERRIDES_KEY`]. Looks up no name, because the controller checks settings with it.
pub fn overrides(value: &str) -> Result<Vec<(Host, usize)>, ConfigError> {
    let parse = |pair: &str| {
        let (host, count) = pair.rsplit_once(':')?;
        let host = host.trim();
        let is_name = |host: &str| {
            !host.is_empty()
                && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_'))
        };
        let host = match host.trim_matches(['[', ']']).parse() {
            Ok(address) => Host::Address(address),
            Err(_) => Host::Name(Some(host).filter(|host| is_name(host))?.to_owned()),
        };
        Some((host, count.trim().parse().ok()?))
    };
    let wrong = |pair: &str| ConfigError {
        key: OVERRIDES_KEY.to_string(),
        value: value.to_owned(),
        reason: format!("\"{pair}\" is not of the form host:count"),
    };
    list(value).map(|pair| parse(pair).ok_or_else(|| wrong(pair))).collect()
}

#[cfg(test)]
mod tests {
    use weir_controller::image::ResourceConfigs;

    use super::super::Settings;
    use super::*;

    #[test]
    fn the_limits_are_those_of_the_uppermost_layer() {
        let none = ResourceConfigs::new();
        let cluster = [("max.connections".into(), "7".into())].into_iter().collect();
        let file = ["max.connections=5".to_owned(), "max.connections.per.ip.overrides=10.0.0.1:3,[::1]:4".to_owned()];
        let (settings, _) = Settings::load(None, std::iter::empty(), &file).unwrap();
        let layers = Layers { broker: &none, cluster: &cluster, settings: &settings };
        let found = connection_limits(layers, |_| Vec::new()).unwrap();
        assert_eq!((found.max, found.max_per_ip, found.creation_rate), (7, i32::MAX as usize, i32::MAX as u32));
        assert_eq!(found.overrides[&IpAddr::from([10, 0, 0, 1])], 3);
        assert_eq!(found.overrides.len(), 2);
    }

    #[test]
    fn a_listener_has_only_the_limits_with_its_prefix() {
        let none = ResourceConfigs::new();
        let broker = [("listener.name.a.max.connections".into(), "7".into())].into_iter().collect();
        let file = ["listener.name.a.max.connections=5", "listener.name.b.max.connection.creation.rate=3"];
        let file = [file[0], file[1], "max.connections=9", "quota.window.size.seconds=2"].map(str::to_owned);
        let (settings, warnings) = Settings::load(None, std::iter::empty(), &file).unwrap();
        assert_eq!(warnings, []);
        let layers = Layers { broker: &broker, cluster: &none, settings: &settings };
        let found = connection_limits(layers, |_| Vec::new()).unwrap();
        let own = |name: &str, max, creation_rate| (name.to_owned(), ListenerLimits { max, creation_rate });
        assert_eq!(found.listeners, [own("a", 7, i32::MAX as u32), own("b", i32::MAX as usize, 3)]);
        assert_eq!((found.max, found.creation_burst), (9, Duration::from_secs(20)));
    }

    #[test]
    fn a_host_stands_for_all_its_addresses() {
        // The example is Kafka's own.
        let file = ["max.connections.per.ip.overrides=hostName:100,127.0.0.1:200".to_owned()];
        let (settings, _) = Settings::load(None, std::iter::empty(), &file).unwrap();
        let addresses = ["10.0.0.1", "::ffff:10.0.0.2", "fd00::1"].map(|address| address.parse::<IpAddr>().unwrap());
        let look_up = |name: &str| if name == "hostName" { addresses.to_vec() } else { Vec::new() };
        let found = connection_limits(Layers::of_settings(&settings), look_up).unwrap().overrides;
        let mut found: Vec<_> = found.into_iter().map(|(address, count)| (address.to_string(), count)).collect();
        found.sort();
        let expected = [("10.0.0.1", 100), ("10.0.0.2", 100), ("127.0.0.1", 200), ("fd00::1", 100)];
        assert_eq!(found, expected.map(|(address, count)| (address.to_owned(), count)));
    }

    #[test]
    fn every_address_but_those_named_may_be_shut_out_and_not_every_one() {
        let limits = |settings: &[&str]| {
            let settings: Vec<_> = settings.iter().map(|pair| (*pair).to_owned()).collect();
            let (settings, _) = Settings::load(None, std::iter::empty(), &settings).unwrap();
            connection_limits(Layers::of_settings(&settings), |_| Vec::new())
        };
        let none = "max.connections.per.ip=0";
        assert_eq!(limits(&[none, "max.connections.per.ip.overrides=broker:9"]).unwrap().max_per_ip, 0);
        assert!(limits(&[none]).unwrap_err().reason.contains("No client could connect"));
    }

    #[test]
    fn an_override_is_a_host_and_a_count() {
        for wrong in ["10.0.0.1", "10.0.0.1:", ":3", "a host:3", "10.0.0.1:-1"] {
            assert!(overrides(wrong).unwrap_err().reason.contains("host:count"), "{wrong}");
        }
    }
}
