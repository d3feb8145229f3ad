//! The settings of serverless mode: the defaults that it changes, and the policy by which a cluster scales.

use std::sync::Arc;

use weir_controller::autoscale::{Capacity, Policy};
use weir_protocol::ids::BrokerId;

use super::BrokerConfig;
use super::definition::{ConfigError, list};
use super::effective::Layers;
use super::listener::{ListenerConfig, Listeners, listeners};
use super::{Key, Text, key};
use super::{Roles, Settings};
use crate::host_name;

/// The key that turns the mode on.
pub const ENABLE: Key<bool> = key!("serverless.enable");

const FLOOR: Key<Text> = key!("serverless.brokers.min");
const CEILING: Key<Text> = key!("serverless.brokers.max");
const SCHEDULE: Key<Text> = key!("serverless.schedule");
/// The name of the controller listener that a single node gets.
const CONTROLLER: &str = "CONTROLLER";
/// Replicas that a cluster with enough brokers gives its topics.
pub(super) const USUAL_REPLICAS: usize = 3;

/// The policy by these settings; an error if they contradict each other.
pub(crate) fn checked_policy(layers: Layers<'_>) -> Result<Policy, ConfigError> {
    let wrong = |key: Key<Text>, reason: String| ConfigError { key: key.to_string(), value: layers.text(key), reason };
    let schedule = layers.text(SCHEDULE).parse().map_err(|error| wrong(SCHEDULE, format!("{error}")))?;
    let policy = Policy { schedule, ..policy(layers, false) };
    if policy.floor > policy.ceiling {
        return Err(wrong(FLOOR, format!("The floor is above the ceiling of {}: raise {CEILING}", policy.ceiling)));
    }
    Ok(policy)
}

/// The policy by these settings, for a provisioner that `adds_disks` or not. Their values were checked when they were set.
pub fn policy(layers: Layers<'_>, adds_disks: bool) -> Policy {
    let number = |key| layers.text(key).parse::<i64>().unwrap_or(0);
    let amount = |key| number(key).max(1).unsigned_abs();
    let capacity = Capacity {
        written_bytes_per_s: amount(key!("serverless.broker.bytes.in")),
        consumed_bytes_per_s: amount(key!("serverless.broker.bytes.out")),
        requests_per_s: amount(key!("serverless.broker.requests")),
        cpu_percent: amount(key!("serverless.broker.cpu.percent")),
        replicas: amount(key!("serverless.broker.replicas")),
    };
    // A partition has one leader, so a broker's capacity limits it in any case.
    let limit = |key, capacity: u64| u64::try_from(number(key)).map_or(capacity, |limit| limit.min(capacity));
    Policy {
        floor: amount(FLOOR) as usize,
        ceiling: amount(CEILING) as usize,
        schedule: layers.text(SCHEDULE).parse().unwrap_or_default(),
        headroom: number(key!("serverless.headroom.percent")) as f64 / 100.0,
        scale_in_after_ms: number(key!("serverless.scale.in.after.ms")),
        sleep_after_ms: number(key!("serverless.sleep.after.ms")),
        lost_after_ms: number(key!("serverless.broker.lost.ms")),
        first_id: BrokerId(number(key!("serverless.broker.id.base")) as i32),
        nodes: Vec::new(),
        zones: list(&layers.text(key!("serverless.zones"))).map(Arc::from).collect(),
        partition_in_bytes_per_s: limit(key!("serverless.limit.partition.bytes.in"), capacity.written_bytes_per_s),
        partition_out_bytes_per_s: limit(key!("serverless.limit.partition.bytes.out"), capacity.consumed_bytes_per_s),
        max_partitions: usize::try_from(number(key!("serverless.limit.partitions"))).unwrap_or(usize::MAX),
        capacity,
        adds_disks,
        is_stacked: layers.text(key!("serverless.provisioner")) == "kubernetes",
    }
}

/// Whether a key that can change at run time is one of the policy, which ignores the value of a single broker.
pub fn is_of_policy(key: &str) -> bool {
    key.strip_prefix("serverless.").is_some_and(|rest| !rest.starts_with("limit.") && !rest.starts_with("move."))
}

/// The policy of a node that is started with these settings.
pub fn policy_at_start(settings: &Settings) -> Result<Policy, ConfigError> {
    checked_policy(Layers::of_settings(settings))
}

/// The values that serverless mode gives to keys, beside those that are set.
pub(super) fn derived(settings: &Settings) -> Vec<(String, String)> {
    if !settings.flag(ENABLE) {
        return Vec::new();
    }
    let controllers = controllers(settings);
    let mut values = if controllers == 0 { own_quorum(settings).unwrap_or_default() } else { Vec::new() };
    if controllers == 0 && settings.text(key!("serverless.provisioner")) == "process" {
        // These limits make clients spread their load over machines, and here is only one.
        let keys = ["in", "out"].map(|it| format!("serverless.limit.partition.bytes.{it}"));
        values.extend(keys.into_iter().filter(|key| settings.set(key).is_none()).map(|key| (key, "-1".to_owned())));
    }
    // More replicas than the floor has brokers would keep the cluster from shrinking to it.
    let replicas = controllers.max(settings.get(key!("serverless.brokers.min")));
    if replicas < USUAL_REPLICAS {
        let keys = ["default", "offsets.topic", "transaction.state.log"].map(|it| format!("{it}.replication.factor"));
        values
            .extend(keys.into_iter().filter(|key| settings.set(key).is_none()).map(|key| (key, replicas.to_string())));
    }
    values
}

/// Whether this node is in serverless mode, and the only controller of its cluster.
pub fn is_only_node(config: &super::BrokerConfig) -> bool {
    config.settings.flag(ENABLE) && config.roles.controller && controllers(&config.settings) == 1
}

/// The number of controllers that the settings name.
pub(super) fn controllers(settings: &Settings) -> usize {
    let named = |key| list(settings.text(key)).count();
    named(key!("controller.quorum.voters")).max(named(key!("controller.quorum.bootstrap.servers")))
}

/// Checks that a node can run in serverless mode.
pub(super) fn check(settings: &Settings, roles: Roles) -> Result<(), ConfigError> {
    policy_at_start(settings)?;
    let starts_processes = roles.controller && settings.text(key!("serverless.provisioner")) == "process";
    let reason = match controllers(settings) {
        0 => "Added brokers must find this node: give its listener a port, or set controller.quorum.voters",
        // The next active controller would start them with empty disks.
        2.. if starts_processes && settings.set("serverless.process.dir").is_none() => {
            "Each controller must find the data of added processes: on one machine set the same serverless.process.dir on \
             all of them, and else choose another --provisioner"
        }
        _ => return Ok(()),
    };
    Err(ConfigError { key: ENABLE.to_string(), value: "true".into(), reason: reason.into() })
}

/// Makes a single node a quorum that added brokers can join. Its controller listener is secured like the listener
/// between brokers, on the next port. `None` if the listeners are wrong, which the start reports.
fn own_quorum(settings: &Settings) -> Option<Vec<(String, String)>> {
    let Listeners { broker, controller, inter_broker } = listeners(settings, Roles::of(settings)).ok()?;
    let voters = |listener: &ListenerConfig| {
        let voter = format!("{}@{}", settings.number(key!("node.id")), address(&dialled_host(listener), listener.port));
        ("controller.quorum.voters".to_owned(), voter)
    };
    if let Some(listener) = controller.first() {
        return Some(vec![voters(listener)]);
    }
    let model = broker.iter().find(|listener| listener.name == inter_broker).filter(|listener| listener.port != 0)?;
    let port = (model.port..=u16::MAX).find(|port| broker.iter().all(|listener| listener.port != *port))?;
    let mut listener = ListenerConfig { port, ..model.clone() };
    // A certificate names hosts; without one, processes of this machine need no more than the loopback.
    if settings.text(key!("serverless.provisioner")) == "process" && !model.protocol.uses_tls() {
        (listener.host, listener.advertised) = ("127.0.0.1".to_owned(), None);
    }
    let with = |key: Key<Text>, entry: String| (key.to_string(), format!("{},{entry}", settings.text(key)));
    let mut values = vec![
        voters(&listener),
        ("controller.listener.names".to_owned(), CONTROLLER.to_owned()),
        with(key!("listeners"), format!("{CONTROLLER}://{}", address(&listener.host, port))),
        with(key!("listener.security.protocol.map"), format!("{CONTROLLER}:{}", model.protocol.name())),
    ];
    if model.protocol.uses_sasl() {
        let mechanism = settings.text(key!("sasl.mechanism.inter.broker.protocol"));
        values.push(("sasl.mechanism.controller.protocol".to_owned(), mechanism.to_owned()));
    }
    let prefix = format!("listener.name.{}.", model.name.to_ascii_lowercase());
    let own = |key: &str| {
        Some((format!("listener.name.controller.{}", key.strip_prefix(&prefix)?), settings.set(key)?.to_owned()))
    };
    values.extend(settings.keys().filter_map(own));
    Some(values)
}

/// The host at which other nodes reach a listener.
fn dialled_host(listener: &ListenerConfig) -> String {
    match &listener.advertised {
        Some((host, _)) if !host.is_empty() => host.clone(),
        _ if listener.is_wildcard() => host_name().unwrap_or_else(|| "localhost".to_owned()),
        _ => listener.host.clone(),
    }
}

/// Writes host and port as the keys of listeners take them.
pub fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Whether this node would add processes that only its container's network reaches, if it is in a container.
pub fn lacks_published_ports(config: &BrokerConfig) -> bool {
    let settings = &config.settings;
    let adds_processes = settings.flag(ENABLE) && settings.text(key!("serverless.provisioner")) == "process";
    let has_host = config.listeners.iter().any(|listener| !listener.needs_host());
    // The image turns this key on.
    let is_in_image = settings.flag(key!("advertised.address.per.client"));
    config.roles.controller
        && adds_processes
        && is_in_image
        && (settings.number(key!("serverless.port.base")) == 0 || !has_host)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BrokerConfig;

    fn config(pairs: &[&str]) -> Result<BrokerConfig, ConfigError> {
        let pairs: Vec<_> = ["serverless.enable=true"].iter().chain(pairs).map(|pair| (*pair).to_owned()).collect();
        BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs).unwrap().0)
    }

    #[test]
    fn a_single_node_gets_a_controller_listener_on_the_loopback_and_the_next_free_port() {
        let config = config(&["listeners=PLAINTEXT://:7000,SSL://:7001"]).unwrap();
        assert_eq!(config.settings.text(key!("controller.quorum.voters")), "1@127.0.0.1:7002");
        let listener = &config.quorum.unwrap().listeners[0];
        assert_eq!((&*listener.host, listener.port), ("127.0.0.1", 7002));
    }

    #[test]
    fn that_listener_is_secured_like_the_one_between_brokers() {
        let config = config(&[
            "listeners=SASL_SSL://:7000",
            "advertised.listeners=SASL_SSL://one.example:7000",
            "sasl.mechanism.inter.broker.protocol=PLAIN",
            "listener.name.sasl_ssl.ssl.client.auth=required",
        ]);
        let BrokerConfig { settings, quorum, .. } = config.unwrap();
        assert_eq!(quorum.unwrap().protocol.name(), "SASL_SSL");
        assert_eq!(settings.text(key!("controller.quorum.voters")), "1@one.example:7001");
        assert_eq!(settings.text(key!("sasl.mechanism.controller.protocol")), "PLAIN");
        assert_eq!(settings.set("listener.name.controller.ssl.client.auth"), Some("required"));
    }

    #[test]
    fn topics_get_no_more_replicas_than_the_cluster_has_brokers_at_its_floor() {
        let replicas = |pairs| {
            let settings = config(pairs).unwrap().settings;
            ["default", "offsets.topic"].map(|it| settings.set(&format!("{it}.replication.factor")).map(str::to_owned))
        };
        assert_eq!(replicas(&[]), [Some("1".into()), Some("1".into())]);
        assert_eq!(
            replicas(&["serverless.brokers.min=2", "default.replication.factor=3"]),
            [Some("3".into()), Some("2".into())]
        );
        assert_eq!(replicas(&["serverless.brokers.min=3"]), [None, None]);
    }

    #[test]
    fn partitions_have_no_limits_on_a_single_node_with_processes_unless_they_are_set() {
        let limit = |pairs| config(pairs).unwrap().settings.number(key!("serverless.limit.partition.bytes.in"));
        let cases: [&[&str]; 3] = [&[], &["serverless.provisioner=docker"], &["serverless.limit.partition.bytes.in=7"]];
        assert_eq!(cases.map(limit), [-1, 5_000_000, 7]);
    }

    #[test]
    fn settings_that_contradict_each_other_stop_a_start() {
        let refusal = |pairs| config(pairs).unwrap_err().to_string();
        assert!(refusal(&["serverless.brokers.min=17"]).contains("above the ceiling of 16"));
        assert!(refusal(&["serverless.schedule=always"]).contains("mon-fri 08:00-18:00=4"));
        assert!(refusal(&["listeners=PLAINTEXT://:0"]).contains("controller.quorum.voters"));
        let three = [
            "controller.quorum.voters=1@a:2,2@b:2,3@c:2",
            "controller.listener.names=CONTROLLER",
            "listeners=PLAINTEXT://:1,CONTROLLER://:2",
        ];
        assert!(config(&three).unwrap_err().to_string().contains("the same serverless.process.dir"));
    }
}
