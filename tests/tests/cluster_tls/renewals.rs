//! Certificates, trust stores and revocation lists that change while nodes run, and that the nodes would refuse.

use std::path::PathBuf;
use std::process::Command;
use std::{fs, io};

use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::{AlterConfigsRequest, IncrementalAlterConfigsRequest, alter_configs_request};
use kafka_protocol::protocol::StrBytes;
use rcgen::{ExtendedKeyUsagePurpose, SanType};
use rustls::version::TLS13;
use tempfile::TempDir;
use weir_tests::authority::{Authority, Issued};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::tls_client::{TlsClient, TlsConnection};
use weir_tests::wire::Wire;
use weir_tests::{paths, ports};
use weir_wait::{PATIENCE, try_until, until};

use super::create_topic;

const BROKER: i8 = 4;
const SET: i8 = 0;
const APPEND: i8 = 2;
const FILES: [&str; 3] = ["keystore", "truststore", "crl"];

/// Nodes that know each other as `CN=node`. Each has its own files, which its listener for clients shares.
struct Nodes {
    cluster: Cluster,
    options: Vec<NodeOptions>,
    /// The ports of each node's listeners with TLS.
    tls_ports: Vec<Vec<u16>>,
    /// The certificates that the nodes began with.
    own: Vec<Issued>,
    authority: Authority,
    successor: Authority,
    dir: TempDir,
}

impl Nodes {
    fn start(roles: &[Roles], settings: &[&str]) -> Self {
        let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
        let mut options = NodeOptions::of(dir.path(), roles, &[]).unwrap();
        let (mut tls_ports, mut own) = (Vec::new(), Vec::new());
        for (place, node) in options.iter_mut().enumerate() {
            own.push(authority.issue("node").unwrap());
            let contents = [own[place].pem.clone(), authority.pem(), authority.revoke(&[]).unwrap()];
            for (name, content) in FILES.iter().zip(contents) {
                let path = dir.path().join(format!("{name}-{place}"));
                fs::write(&path, content).unwrap();
                node.settings.push(format!("ssl.{name}.location={}", path.display()));
            }
            let [replication, clients] = ports::free_ports().unwrap();
            let mut listeners = Vec::new();
            if roles[place] != Roles::Controller {
                listeners.extend([("PLAINTEXT", node.port), ("REPLICATION", replication), ("CLIENTS", clients)]);
                node.settings.push("inter.broker.listener.name=REPLICATION".to_owned());
            }
            listeners.extend(node.controller().map(|_| ("CONTROLLER", node.controller_port)));
            tls_ports.push(listeners.iter().filter(|(name, _)| *name != "PLAINTEXT").map(|(_, port)| *port).collect());
            let listeners: Vec<_> = listeners.iter().map(|(name, port)| format!("{name}://127.0.0.1:{port}")).collect();
            node.settings.push(format!("listeners={}", listeners.join(",")));
            let common = [
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,REPLICATION:SSL,CLIENTS:SSL,CONTROLLER:SSL",
                "ssl.client.auth=required",
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users=User:CN=node;User:ANONYMOUS",
            ];
            node.settings.extend(common.iter().chain(settings).map(|line| (*line).to_owned()));
        }
        let (cluster, successor) = (Cluster::of(options.clone()).unwrap(), Authority::new("successor").unwrap());
        Self { cluster, options, tls_ports, own, authority, successor, dir }
    }

    fn write(&self, place: usize, name: &str, content: &str) -> PathBuf {
        let path = self.dir.path().join(format!("{name}-{place}"));
        fs::write(&path, content).unwrap();
        path
    }

    fn restore(&self, place: usize) {
        let contents = [self.own[place].pem.clone(), self.authority.pem(), self.authority.revoke(&[]).unwrap()];
        FILES.iter().zip(contents).for_each(|(name, content)| drop(self.write(place, name, &content)));
    }

    /// Files that nodes would refuse, each with the words of its reason.
    fn refused_files(&self, place: usize) -> Vec<(&'static str, String, &'static str)> {
        let only = |usage| self.authority.issue_with("node", |it| it.extended_key_usages = vec![usage]).unwrap().pem;
        let other_host = vec![SanType::DnsName("other.example".try_into().unwrap())];
        let of_other_host = self.authority.issue_with("node", |it| it.subject_alt_names = other_host).unwrap().pem;
        vec![
            ("keystore", only(ExtendedKeyUsagePurpose::ServerAuth), "clientAuth is not among them"),
            ("keystore", only(ExtendedKeyUsagePurpose::ClientAuth), "serverAuth is not among them"),
            ("keystore", self.successor.issue("node").unwrap().pem, "does not lead to a CA"),
            ("keystore", of_other_host, "nodes connect to this node as 127.0.0.1"),
            ("keystore", self.authority.issue("renamed").unwrap().pem, "User:CN=renamed, which lacks the rights"),
            ("truststore", self.successor.pem(), "does not lead to a CA"),
            ("crl", self.authority.revoke(&[&self.own[place].serial_number]).unwrap(), "ssl.crl.location revokes it"),
        ]
    }

    /// Connects as a node whose certificate `issuer` has signed.
    fn connect(&self, port: u16, issuer: &Authority) -> io::Result<TlsConnection> {
        let trusted = self.authority.pem() + &self.successor.pem();
        TlsClient::new(&trusted, Some(&issuer.issue("node").unwrap().pem), &TLS13).unwrap().connect(port)
    }

    /// Whether every listener of a node shows this certificate to a client of `issuer`.
    fn shows(&self, place: usize, own: &Issued, issuer: &Authority) -> bool {
        let shows = |port: &u16| self.connect(*port, issuer).is_ok_and(|it| it.certificate() == Some(&own.der));
        self.tls_ports[place].iter().all(shows)
    }

    /// The output of a command of `weir`.
    fn ask(&self, command: &[&str]) -> String {
        let mut weir = Command::new(paths::weir_binary());
        let output = weir.args(command).args(["--bootstrap", &self.cluster.bootstrap()]).output().unwrap();
        String::from_utf8(output.stdout).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn wait_until(&self, what: &str, is_reached: impl Fn() -> bool) {
        let reached = || if is_reached() { Ok(()) } else { Err(io::Error::other(what)) };
        let reached = try_until(PATIENCE, reached);
        assert!(reached.is_ok(), "{what}? Health says: {}", self.ask(&["health"]));
    }

    #[track_caller]
    fn wait_for_report(&self, words: &str) {
        self.wait_until(words, || self.ask(&["health"]).contains(words));
    }

    #[track_caller]
    fn wait_until_well(&self) {
        self.wait_until("all is well", || {
            let said = self.ask(&["health"]);
            said.contains("all is well") && !said.contains("TLS settings")
        });
    }

    fn change(&self, place: usize, (key, operation, value): (&str, i8, &str)) -> IncrementalAlterConfigsRequest {
        let config = AlterableConfig::default().with_name(text(key)).with_config_operation(operation);
        let resource = AlterConfigsResource::default().with_resource_type(BROKER);
        let resource = resource.with_resource_name(text(&self.options[place].id.to_string()));
        let resources = vec![resource.with_configs(vec![config.with_value(Some(text(value)))])];
        IncrementalAlterConfigsRequest::default().with_resources(resources)
    }
}

fn text(text: &str) -> StrBytes {
    text.to_owned().into()
}

#[test]
fn files_that_nodes_would_refuse_are_taken_by_no_listener_and_reported_until_they_are_mended() {
    let mut nodes = Nodes::start(&[Roles::Combined; 3], &[]);
    for (name, content, reason) in nodes.refused_files(0) {
        nodes.write(0, name, &content);
        nodes.wait_for_report(reason);
        assert!(nodes.shows(0, &nodes.own[0], &nodes.authority), "{reason}");
        assert!(nodes.ask(&["security", "check"]).contains("certificates are rejected"), "{reason}");
        let metrics = nodes.cluster.node(0).http("/metrics").unwrap();
        assert!(metrics.contains("weir_tls_reload_failed{listener=\"CLIENTS\"} 1"), "{reason}");
        nodes.restore(0);
        nodes.wait_until_well();
    }
    assert!(!nodes.ask(&["security", "check"]).contains("certificates are rejected"));

    // A start has no older certificate. It says what is wrong, and goes on once that is mended.
    let (name, content, reason) = nodes.refused_files(0).remove(0);
    nodes.write(0, name, &content);
    nodes.cluster.node(0).stop().unwrap();
    nodes.cluster.node(0).spawn().unwrap();
    until("the node says what is wrong", || {
        let log = nodes.cluster.node(0).log_tail(200);
        let is_said = log.lines().any(|line| line.contains("do not let nodes connect") && line.contains(reason));
        if is_said { Ok(()) } else { Err(io::Error::other(log)) }
    });

    nodes.restore(0);
    nodes.cluster.node(0).wait_until_ready(PATIENCE).unwrap();
    create_topic(&nodes.cluster);
}

#[test]
fn settings_that_nodes_would_refuse_are_not_stored() {
    let nodes = Nodes::start(&[Roles::Combined; 3], &[]);
    let mut wire = Wire::connect(&nodes.options[0].bootstrap()).unwrap();
    let mut refusal = |request: IncrementalAlterConfigsRequest| {
        let answer = wire.call(&request, 1).unwrap().responses.remove(0);
        (answer.error_code != 0).then(|| answer.error_message.unwrap_or_default().to_string())
    };
    for (name, content, reason) in nodes.refused_files(0) {
        let path = nodes.write(0, "proposed", &content);
        for (listener, validate_only) in [("replication", false), ("replication", true), ("controller", false)] {
            let key = format!("listener.name.{listener}.ssl.{name}.location");
            let request = nodes.change(0, (&key, SET, path.to_str().unwrap())).with_validate_only(validate_only);
            let said = refusal(request).unwrap_or_default();
            assert!(said.contains(reason), "{key}: {reason} is not in: {said}");
        }
    }
    // The nodes' keys are not RSA.
    let suites = ("ssl.cipher.suites", APPEND, "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384");
    assert!(refusal(nodes.change(0, suites)).unwrap().contains("cannot connect to each other"));
    nodes.wait_until_well();
    assert!(nodes.shows(0, &nodes.own[0], &nodes.authority));

    // A replacement of all settings is judged also by the keys that it removes.
    let renewed = nodes.authority.issue("node").unwrap();
    let path = nodes.write(0, "proposed", &renewed.pem);
    let key = "listener.name.replication.ssl.keystore.location";
    assert_eq!(refusal(nodes.change(0, (key, SET, path.to_str().unwrap()))), None);
    let shown = || nodes.connect(nodes.tls_ports[0][0], &nodes.authority).unwrap().certificate().cloned();
    nodes.wait_until("renewed", || shown().as_ref() == Some(&renewed.der));
    nodes.write(0, "keystore", &nodes.successor.issue("node").unwrap().pem);
    let resource = alter_configs_request::AlterConfigsResource::default().with_resource_type(BROKER);
    let resources = vec![resource.with_resource_name(text(&nodes.options[0].id.to_string()))];
    let answer = wire.call(&AlterConfigsRequest::default().with_resources(resources), 1).unwrap().responses.remove(0);
    assert!(answer.error_message.unwrap().contains("does not lead to a CA"));
}

/// Changes the authority in the documented order. The first node takes the second and third step too early.
fn change_the_authority(client_auth: &str) {
    let nodes = Nodes::start(&[Roles::Combined; 3], &[client_auth]);
    let (old, new) = (&nodes.authority, &nodes.successor);
    let renewed: Vec<_> = (0..3).map(|_| new.issue("node").unwrap()).collect();
    let trust = |place, pem: String| drop(nodes.write(place, "truststore", &pem));
    let renew = |place: usize| drop(nodes.write(place, "keystore", &renewed[place].pem));

    renew(0);
    trust(0, old.pem() + &new.pem());
    nodes.wait_for_report("to change the CA, first add");
    assert!(nodes.shows(0, &nodes.own[0], old));
    trust(0, new.pem());
    nodes.wait_for_report("they reject the certificate of the node at");
    assert!(nodes.shows(0, &nodes.own[0], old));
    nodes.restore(0);

    (0..3).for_each(|place| trust(place, old.pem() + &new.pem()));
    (0..3).for_each(|place| nodes.wait_until("trusted", || nodes.shows(place, &nodes.own[place], new)));
    for (place, own) in renewed.iter().enumerate() {
        renew(place);
        nodes.wait_until("renewed", || nodes.shows(place, own, old));
    }
    for (place, own) in renewed.iter().enumerate() {
        trust(place, new.pem());
        nodes.wait_until("distrusted", || nodes.connect(nodes.tls_ports[place][1], old).is_err());
        assert!(nodes.shows(place, own, new));
    }
    nodes.wait_until_well();
    create_topic(&nodes.cluster);
}

#[test]
fn the_authority_changes_in_three_steps_and_no_node_gets_ahead_of_the_others() {
    change_the_authority("listener.name.replication.ssl.client.auth=required");
}

#[test]
fn the_same_holds_where_brokers_ask_each_other_for_no_certificate() {
    change_the_authority("listener.name.replication.ssl.client.auth=none");
}

#[test]
fn a_list_that_revokes_another_node_is_taken() {
    let nodes = Nodes::start(&[Roles::Combined; 3], &[]);
    nodes.write(0, "crl", &nodes.authority.revoke(&[&nodes.own[2].serial_number]).unwrap());
    let revoked = TlsClient::new(&nodes.authority.pem(), Some(&nodes.own[2].pem), &TLS13).unwrap();
    nodes.wait_until("revoked", || nodes.tls_ports[0].iter().all(|port| revoked.connect(*port).is_err()));
}

#[test]
fn a_node_that_is_only_a_controller_refuses_the_same_and_brokers_report_it() {
    let nodes = Nodes::start(&[Roles::Controller, Roles::Broker], &[]);
    let foreign = nodes.successor.issue("node").unwrap();
    nodes.write(0, "keystore", &foreign.pem);
    nodes.wait_for_report(&format!("are not applied on controller {}", nodes.options[0].id));
    assert!(nodes.shows(0, &nodes.own[0], &nodes.authority));
    nodes.restore(0);
    nodes.wait_until_well();

    let path = nodes.write(0, "proposed", &foreign.pem);
    let request = nodes.change(0, ("listener.name.controller.ssl.keystore.location", SET, path.to_str().unwrap()));
    let mut connection = nodes.connect(nodes.tls_ports[0][0], &nodes.authority).unwrap();
    let answer = connection.call(&request, 1).unwrap().responses.remove(0);
    assert!(answer.error_message.unwrap().contains("does not lead to a CA"));

    let renewed = nodes.authority.issue("node").unwrap();
    nodes.write(0, "keystore", &renewed.pem);
    nodes.wait_until("renewed", || nodes.shows(0, &renewed, &nodes.authority));
}
