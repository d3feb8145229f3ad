//! The address that a client is told for this broker (`advertised.address.per.client`).
//!
//! A broker in a container does not know by which names clients reach it, and Kafka's protocol does not say which one a
//! client used. The connection tells where the client is:
//!
//! | client | its address | is told |
//! |---|---|---|
//! | in this container | loopback | the address that it used |
//! | in another container | in a network of this one | the address that it used |
//! | on the host | the gateway, or this container's own address (rootless engines) | `localhost` |
//! | on another machine | outside of this container's networks | `localhost`, which does not work there |
//!
//! A container whose host name has a domain was given that name by its operator: clients that cannot use the address
//! again are told the name.
//!
//! Only `advertised.listeners` can help the last one. It must also be set for clients behind a proxy, and in a cluster of
//! several nodes, which know of each other only what is registered. Where no engine publishes ports (on the host's own
//! network, in Kubernetes), every client is told the address that it used.

use std::cell::OnceCell;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use weir_config::serverless::lacks_published_ports;
use weir_config::{BrokerConfig, key};
use weir_controller::record::BrokerEndpoint;
use weir_os::{KernelTable, is_on_hosts_network, kernel_table};

use crate::net::ConnectionContext;

/// Decides on the address that each client is told.
#[derive(Debug, Default)]
pub struct ClientAddresses {
    /// Names of the listeners for which the configuration names no host.
    without_host: Vec<String>,
    /// `advertised.address.per.client`.
    per_client: bool,
    /// Whether clients may come through ports that a container engine publishes.
    has_published_ports: bool,
    /// Whether a client has come through one; `None` unless serverless mode must know it.
    has_client_behind_port: Option<AtomicBool>,
}

impl ClientAddresses {
    pub fn new(config: &BrokerConfig) -> Self {
        let without_host = config.listeners.iter().filter(|listener| listener.needs_host());
        Self {
            without_host: without_host.map(|listener| listener.name.clone()).collect(),
            per_client: config.settings.flag(key!("advertised.address.per.client")),
            has_published_ports: !is_on_hosts_network() && std::env::var_os("KUBERNETES_SERVICE_HOST").is_none(),
            has_client_behind_port: lacks_published_ports(config).then(AtomicBool::default),
        }
    }

    /// Whether clients may come through ports that a container engine publishes.
    pub(crate) fn has_published_ports(&self) -> bool {
        self.has_published_ports
    }

    /// Whether a client has come through a published port, on a node whose added brokers have none.
    pub(crate) fn has_client_behind_port(&self) -> bool {
        self.has_client_behind_port.as_ref().is_some_and(|seen| seen.load(Ordering::Relaxed))
    }

    /// The addresses that clients are told for this broker, which is registered with the endpoint `registered`.
    pub fn describe(&self, registered: &BrokerEndpoint) -> String {
        let BrokerEndpoint { name, host, port, .. } = registered;
        let is_without_host = self.without_host.iter().any(|listener| **listener == **name);
        match (is_without_host, self.per_client, self.has_published_ports) {
            (false, ..) => format!("{host}:{port}"),
            (true, false, _) => format!("{host}:{port}, by this host's name; advertised.listeners sets another"),
            (true, true, false) => "the address that a client uses; advertised.listeners sets another".to_owned(),
            (true, true, true) if has_domain(host) => {
                format!("{host}:{port}, and in other containers of its networks this container's address")
            }
            (true, true, true) => format!(
                "localhost:{port}, and in other containers of its networks this container's address; advertised.listeners sets another"
            ),
        }
    }

    /// The endpoint that the client is told for this broker, which is registered with the endpoint `registered`.
    /// `can_use_address_again` belongs to the connection, and saves reading the machine's routes a second time.
    pub(crate) fn endpoint(
        &self,
        connection: &ConnectionContext,
        can_use_address_again: &OnceCell<bool>,
        registered: &BrokerEndpoint,
    ) -> BrokerEndpoint {
        let (client, used) = (connection.peer_address.ip().to_canonical(), connection.local_address);
        let can_use_again = || {
            *can_use_address_again.get_or_init(|| {
                !self.has_published_ports || is_neighbour(client, used.ip().to_canonical(), Networks::of_this_machine)
            })
        };
        // Added brokers come from this container's own address.
        if let Some(seen) = &self.has_client_behind_port
            && client != used.ip().to_canonical()
            && !can_use_again()
        {
            seen.store(true, Ordering::Relaxed);
        }
        if !self.per_client || !self.without_host.iter().any(|listener| **listener == *connection.listener) {
            return registered.clone();
        }
        match (can_use_again(), connection.security_protocol.uses_tls()) {
            (false, _) if has_domain(&registered.host) => registered.clone(),
            (false, _) => BrokerEndpoint { host: "localhost".into(), ..registered.clone() },
            (true, false) => {
                let host = used.ip().to_canonical().to_string().into();
                BrokerEndpoint { host, port: used.port(), ..registered.clone() }
            }
            // A certificate names hosts, seldom addresses.
            (true, true) => registered.clone(),
        }
    }
}

/// Whether the host has a name that others can look up. An engine names containers without a domain.
fn has_domain(host: &str) -> bool {
    host.contains('.') && host.parse::<IpAddr>().is_err()
}

/// Whether the client can connect again to `used`, the address at which it reached this machine.
fn is_neighbour(client: IpAddr, used: IpAddr, networks: impl FnOnce() -> Networks) -> bool {
    client.is_loopback() || (client != used && networks().contain(client))
}

/// The networks that this machine is in. Addresses are those of IPv6, to which those of IPv4 are mapped.
#[derive(Debug, Default)]
struct Networks {
    /// The address and the length of the prefix of each.
    attached: Vec<(u128, u32)>,
    gateways: Vec<u128>,
}

/// Number of bits before an IPv4 address that is mapped to IPv6.
const MAPPED_PREFIX: u32 = 96;

impl Networks {
    fn of_this_machine() -> Self {
        Self::parse(&kernel_table(KernelTable::Ipv4Routes), &kernel_table(KernelTable::Ipv6Routes))
    }

    /// Reads the kernel's tables of routes. A network without a gateway is attached to this machine.
    fn parse(ipv4: &str, ipv6: &str) -> Self {
        let mut networks = Self::default();
        for line in ipv4.lines() {
            let fields: Vec<_> = line.split_whitespace().collect();
            // Interface, destination, gateway, flags, references, use, metric, mask.
            if let [_, destination, gateway, _, _, _, _, mask, ..] = fields[..]
                && let (Some(destination), Some(gateway), Some(mask)) =
                    (ipv4_bits(destination), ipv4_bits(gateway), ipv4_bits(mask))
            {
                networks.add(
                    destination,
                    MAPPED_PREFIX + (mask as u32).count_ones(),
                    Some(gateway).filter(|it| *it as u32 != 0),
                );
            }
        }
        for line in ipv6.lines() {
            let fields: Vec<_> = line.split_whitespace().collect();
            // Destination and its prefix, source and its prefix, next hop.
            if let [destination, prefix, _, _, next_hop, ..] = fields[..]
                && let (Ok(destination), Ok(prefix), Ok(next_hop)) = (
                    u128::from_str_radix(destination, 16),
                    u32::from_str_radix(prefix, 16),
                    u128::from_str_radix(next_hop, 16),
                )
            {
                networks.add(destination, prefix, Some(next_hop).filter(|it| *it != 0));
            }
        }
        networks
    }

    fn add(&mut self, address: u128, prefix: u32, gateway: Option<u128>) {
        match gateway {
            Some(gateway) => self.gateways.push(gateway),
            // A default route says nothing about the networks.
            None if matches!(prefix, 0 | MAPPED_PREFIX) => {}
            None => self.attached.push((address, prefix)),
        }
    }

    /// Whether `client` is in one of the networks and is no gateway.
    fn contain(&self, client: IpAddr) -> bool {
        let client = bits(client);
        let is_in = |&(network, prefix): &(u128, u32)| (client ^ network) >> (u128::BITS - prefix) == 0;
        !self.gateways.contains(&client) && self.attached.iter().any(is_in)
    }
}

/// An address in `/proc/net/route`: its bytes in the order of the network, printed as a number of this machine.
fn ipv4_bits(hex: &str) -> Option<u128> {
    u32::from_str_radix(hex, 16).ok().map(|number| bits(IpAddr::from(number.to_ne_bytes())))
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The routes of a container in Docker's default network, which has IPv6, and in a network of its own.
    const IPV4: &str = "\
Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eth0\t00000000\t010011AC\t0003\t0\t0\t0\t00000000\t0\t0\t0
eth0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
eth1\t000012AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
";
    const IPV6: &str = "\
fd000000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001     eth0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 fd000000000000000000000000000001 00000400 00000003 00000000 00000003     eth0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo
";

    #[track_caller]
    fn check(client: &str, used: &str, expected: bool) {
        let [client, used] = [client, used].map(|address| address.parse().unwrap());
        assert_eq!(is_neighbour(client, used, || Networks::parse(IPV4, IPV6)), expected, "{client} at {used}");
    }

    #[test]
    fn a_client_in_the_same_container_can_use_the_address_again() {
        check("127.0.0.1", "127.0.0.1", true);
        check("127.0.0.1", "127.0.0.2", true);
        check("::1", "::1", true);
    }

    #[test]
    fn a_client_in_another_container_can_use_the_address_again() {
        check("172.17.0.3", "172.17.0.2", true);
        check("172.18.4.5", "172.18.0.2", true);
        check("fd00::3", "fd00::2", true);
    }

    #[test]
    fn a_client_behind_a_published_port_cannot() {
        // The gateway, by the engine's proxy or because the address of the host is translated.
        check("172.17.0.1", "172.17.0.2", false);
        check("fd00::1", "fd00::2", false);
        // Docker Desktop, and other machines.
        check("192.168.65.1", "172.17.0.2", false);
        check("2001:db8::7", "fd00::2", false);
        // Rootless Podman and Docker: the engine's helper connects from within the container's network.
        check("172.17.0.2", "172.17.0.2", false);
    }

    #[test]
    fn a_client_behind_a_published_port_ends_the_adding_of_processes_that_it_could_not_reach() {
        let ceiling = |more: &[&str], client: &str| {
            let image = ["serverless.enable=true", "listeners=PLAINTEXT://:9092", "advertised.address.per.client=true"];
            let pairs: Vec<_> = image.iter().chain(more).map(|pair| (*pair).to_owned()).collect();
            let settings = weir_config::Settings::load(None, std::iter::empty(), &pairs).unwrap().0;
            let config = BrokerConfig::new(settings).unwrap();
            let addresses = ClientAddresses { has_published_ports: true, ..ClientAddresses::new(&config) };
            let mut connection = ConnectionContext::for_tests(1);
            connection.local_address = "172.17.0.2:9092".parse().unwrap();
            connection.peer_address = format!("{client}:50000").parse().unwrap();
            // The routes of the machine that runs the test must not count.
            let can_use_again = OnceCell::from(client == "172.17.0.3");
            let (name, host) = ("PLAINTEXT".into(), "c0ffee".into());
            addresses.endpoint(
                &connection,
                &can_use_again,
                &BrokerEndpoint { name, host, port: 9092, security_protocol: 0 },
            );
            let mut policy = weir_config::serverless::policy_at_start(&config.settings).unwrap();
            let troubles = crate::process::troubles::Troubles::default();
            let problem = crate::cluster::published_ports::limit(&mut policy, &addresses, &troubles);
            assert_eq!((problem.is_some(), troubles.all().len() == 1), (policy.ceiling == 1, policy.ceiling == 1));
            policy.ceiling
        };
        let (base, host) = ("serverless.port.base=20000", "advertised.listeners=PLAINTEXT://localhost:9092");
        assert_eq!([&[][..], &[base], &[host], &[base, host]].map(|it| ceiling(it, "172.17.0.1")), [1, 1, 1, 16]);
        assert_eq!(ceiling(&["serverless.provisioner=webhook"], "172.17.0.1"), 16);
        assert_eq!(["172.17.0.2", "172.17.0.3"].map(|client| ceiling(&[], client)), [16, 16]);
    }

    #[test]
    fn only_an_operator_gives_a_name_with_a_domain() {
        let hosts = ["broker.example.com", "c0ffee123456", "172.17.0.2", "fd00::2"];
        assert_eq!(hosts.map(has_domain), [true, false, false, false]);
    }

    #[test]
    fn without_routes_only_the_same_container_is_near() {
        let nothing = || Networks::parse("", "");
        let [near, far] = ["127.0.0.1", "172.17.0.3"].map(|client| client.parse().unwrap());
        let used = "172.17.0.2".parse().unwrap();
        assert!(is_neighbour(near, used, nothing) && !is_neighbour(far, used, nothing));
    }
}
