//! The listeners and settings of a secured node. Reads and writes no file.
//!
//! | listener | protocol | who may connect |
//! |---|---|---|
//! | `CLIENTS_TLS` | SASL_SSL | users, with a password or an access key |
//! | `BROKERS_TLS`, `CONTROLLERS_TLS` | SSL | nodes, with a certificate of the cluster's CA |
//!
//! So no password stands in a node's file.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use weir_client::Address;
use weir_config::encryption::KEY_FILE;
use weir_config::{ListenerConfig, SecurityProtocol};
use weir_protocol::acl::STANDARD_AUTHORISER;
use weir_protocol::ordered::Ordered;

use super::SetupError;
use super::node_file::NodeFile;

pub(super) const CLIENTS: &str = "CLIENTS_TLS";
pub(super) const BROKERS: &str = "BROKERS_TLS";
pub(super) const CONTROLLERS: &str = "CONTROLLERS_TLS";

/// Files in the folder of each node.
pub(super) const KEY_STORE: &str = "node.pem";
pub(super) const TRUST_STORE: &str = "ca.pem";
pub(super) const SECRETS_KEY: &str = "secrets.key";
pub(super) const MASTER_KEY: &str = "master.key";

/// The default of `--first-port`.
pub(super) const FIRST_PORT: u16 = 9092;

const LOOPBACK: &str = "127.0.0.1";

/// The name of a node's folder.
pub(super) fn folder_of(id: i32) -> String {
    format!("node-{id}")
}

/// Takes an IP address or a host's name, without a port.
pub(super) fn host(text: &str) -> Result<String, String> {
    let text = text.trim().trim_start_matches('[').trim_end_matches(']');
    let is_label =
        |label: &str| !label.is_empty() && label.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
    match text.parse::<IpAddr>() {
        Ok(address) if address.is_unspecified() => Err("clients cannot connect to a wildcard address".to_owned()),
        Ok(address) => Ok(address.to_string()),
        Err(_) if text.split('.').all(is_label) => Ok(text.to_ascii_lowercase()),
        Err(_) => Err("write a host's name or IP address, without a port".to_owned()),
    }
}

pub(super) fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The names in the certificate of a node that is reached at these listeners.
pub(super) fn certified_hosts(listeners: &[ListenerConfig]) -> Vec<String> {
    let mut hosts = listeners.iter().map(|listener| address(listener).host).into_set();
    if hosts.iter().any(|host| is_loopback(host)) {
        hosts.extend(["localhost", LOOPBACK].map(str::to_owned));
    }
    hosts.into_iter().collect()
}

/// The address at which others reach a listener. Its host is empty if the settings name none.
pub(super) fn address(listener: &ListenerConfig) -> Address {
    let (host, port) = listener.advertised.clone().unwrap_or((String::new(), listener.port));
    Address::new(if host.is_empty() && !listener.is_wildcard() { listener.host.clone() } else { host }, port)
}

/// Hands out the ports of each host in order.
#[derive(Debug)]
pub(super) struct Ports {
    first: u16,
    /// A port without a host is taken on all.
    taken: BTreeSet<(Option<String>, u16)>,
}

impl Ports {
    pub(super) fn from(first: u16) -> Self {
        Self { first, taken: BTreeSet::new() }
    }

    /// Keeps a port from being handed out on `host`, or on every host.
    pub(super) fn reserve(&mut self, host: Option<&str>, port: u16) {
        self.taken.insert((host.map(Self::key), port));
    }

    fn key(host: &str) -> String {
        if host.eq_ignore_ascii_case("localhost") { LOOPBACK.to_owned() } else { host.to_ascii_lowercase() }
    }

    fn is_used(&self, host: &str) -> bool {
        self.taken.iter().any(|(used, _)| *used == Some(Self::key(host)))
    }

    fn take(&mut self, host: &str) -> Result<u16, SetupError> {
        self.take_from(self.first, host)
    }

    /// Hands out the first free port of `host` from `lowest` on.
    pub(super) fn take_from(&mut self, lowest: u16, host: &str) -> Result<u16, SetupError> {
        let is_free =
            |port: &u16| [None, Some(Self::key(host))].into_iter().all(|it| !self.taken.contains(&(it, *port)));
        let port = (lowest..=u16::MAX).find(is_free);
        let port = port.ok_or_else(|| SetupError::new("the ports end at 65535").hinting("lower --first-port"))?;
        self.reserve(Some(host), port);
        Ok(port)
    }

    /// A secured listener that is bound to `bound` and reached at `host`, on the next port of that host.
    pub(super) fn listener(&mut self, name: &str, bound: &str, host: &str) -> Result<ListenerConfig, SetupError> {
        let port = self.take(host)?;
        let protocol = if name == CLIENTS { SecurityProtocol::SaslSsl } else { SecurityProtocol::Ssl };
        let advertised = Some((host.to_owned(), port));
        Ok(ListenerConfig { name: name.to_owned(), protocol, host: bound.to_owned(), port, advertised })
    }
}

/// A node of a new cluster, or one that is added to a cluster.
#[derive(Debug)]
pub(super) struct NewNode {
    pub(super) id: i32,
    pub(super) listeners: Vec<ListenerConfig>,
    /// `http.listener`, where its default may be taken by another node.
    http: Option<Address>,
}

impl NewNode {
    pub(super) fn new(id: i32, host: &str, is_controller: bool, ports: &mut Ports) -> Result<Self, SetupError> {
        let shares_host = is_loopback(host) || ports.is_used(host);
        // A host's name may lead to an address that the host itself does not have.
        let bound = if is_loopback(host) { host } else { "" };
        let names = [CLIENTS, BROKERS].into_iter().chain(is_controller.then_some(CONTROLLERS));
        let listeners = names.map(|name| ports.listener(name, bound, host)).collect::<Result<_, _>>()?;
        let http_host = if is_loopback(host) { host } else { LOOPBACK };
        let http = shares_host.then(|| ports.take(host)).transpose()?.map(|port| Address::new(http_host, port));
        Ok(Self { id, listeners, http })
    }

    /// Sets everything that differs between the nodes of a cluster. `folder` is the node's own, on its host.
    pub(super) fn describe(&self, file: &mut NodeFile, folder: &Path) {
        let is_controller = find(&self.listeners, CONTROLLERS).is_some();
        file.set("process.roles", if is_controller { "broker,controller" } else { "broker" });
        file.set("node.id", self.id);
        file.set("log.dirs", folder.join("data").display());
        self.http.iter().for_each(|address| file.set("http.listener", address));
        set_listeners(file, &self.listeners, &[(CONTROLLERS, SecurityProtocol::Ssl)]);
        file.set("inter.broker.listener.name", BROKERS);
    }
}

/// The address of the listener of this name.
pub(super) fn find(listeners: &[ListenerConfig], name: &str) -> Option<Address> {
    listeners.iter().find(|listener| listener.name == name).map(address)
}

/// Sets a node's listeners, and the controller listeners that it knows; it prefers the first of those.
pub(super) fn set_listeners(file: &mut NodeFile, own: &[ListenerConfig], controllers: &[(&str, SecurityProtocol)]) {
    let endpoint = |name: &str, host: &str, port| format!("{name}://{}", Address::new(host, port));
    let bound = own.iter().map(|it| endpoint(&it.name, &it.host, it.port));
    let advertised =
        own.iter().filter_map(|it| it.advertised.as_ref().map(|(host, port)| endpoint(&it.name, host, *port)));
    let protocols = own.iter().map(|it| (it.name.as_str(), it.protocol)).chain(controllers.iter().copied());
    let protocols = protocols.map(|(name, protocol)| format!("{name}:{}", protocol.name())).into_set();
    file.set("listeners", joined(bound));
    file.set("advertised.listeners", joined(advertised));
    file.set("listener.security.protocol.map", joined(protocols));
    match controllers {
        [] => file.remove(|key| key == "controller.listener.names"),
        _ => file.set("controller.listener.names", joined(controllers.iter().map(|(name, _)| name))),
    }
}

pub(super) fn joined(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}

/// The settings of security that all nodes of a cluster share.
pub(super) struct Shared {
    pub(super) super_users: Vec<String>,
    /// The value of `sasl.scram.first.credentials`.
    pub(super) first_credentials: String,
    /// Whether the folder of each node has a master key.
    pub(super) has_master_key: bool,
}

impl Shared {
    /// Sets TLS, logins, ACLs and the audit log. `folder` is the node's own, on its host.
    pub(super) fn secure(&self, file: &mut NodeFile, folder: &Path) {
        file.set("ssl.keystore.type", "PEM");
        file.set("ssl.truststore.type", "PEM");
        set_paths(file, folder, self.has_master_key);
        for listener in [BROKERS, CONTROLLERS] {
            file.set(&format!("listener.name.{}.ssl.client.auth", listener.to_ascii_lowercase()), "required");
        }
        // Without a token provider, OAUTHBEARER takes only the tokens that MSK's clients sign with an access key.
        file.set("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,AWS_MSK_IAM,OAUTHBEARER");
        file.set("sasl.scram.first.credentials", &self.first_credentials);
        file.set("authorizer.class.name", STANDARD_AUTHORISER);
        file.set("super.users", self.super_users.join(";"));
    }
}

/// Sets the keys that name the files in a node's folder.
pub(super) fn set_paths(file: &mut NodeFile, folder: &Path, has_master_key: bool) {
    file.set("ssl.keystore.location", folder.join(KEY_STORE).display());
    file.set("ssl.truststore.location", folder.join(TRUST_STORE).display());
    file.set("secrets.key.file", folder.join(SECRETS_KEY).display());
    file.set("audit.log.file", folder.join("audit.log").display());
    if has_master_key {
        file.set(KEY_FILE, folder.join(MASTER_KEY).display());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_on_one_host_get_ports_of_their_own() {
        let mut ports = Ports::from(9092);
        let mut node = |host| {
            let mut file = NodeFile::default();
            NewNode::new(1, host, false, &mut ports).unwrap().describe(&mut file, Path::new("/n"));
            (file.get("listeners").unwrap().to_owned(), file.get("http.listener").map(str::to_owned))
        };
        assert_eq!(node("a"), ("CLIENTS_TLS://:9092,BROKERS_TLS://:9093".into(), None));
        assert_eq!(node("b"), ("CLIENTS_TLS://:9092,BROKERS_TLS://:9093".into(), None));
        assert_eq!(node("a"), ("CLIENTS_TLS://:9094,BROKERS_TLS://:9095".into(), Some("127.0.0.1:9096".into())));
        assert_eq!(
            node("::1"),
            ("CLIENTS_TLS://[::1]:9092,BROKERS_TLS://[::1]:9093".into(), Some("[::1]:9094".into()))
        );
    }

    #[test]
    fn a_host_has_no_port_and_is_no_wildcard() {
        assert_eq!([" One.Example", "[::1]"].map(host), [Ok("one.example".to_owned()), Ok("::1".to_owned())]);
        assert!(["one:9092", "0.0.0.0", "", "a b", "*.example"].into_iter().all(|text| host(text).is_err()));
    }
}
