//! Three nodes that encrypt all their connections to each other; each side asks the other for its certificate.

mod master_key;
mod passwords;
mod renewals;
mod securing;

use tempfile::TempDir;
use weir_tests::certificates::Certificates;
use weir_tests::cluster::{Cluster, Node, NodeOptions, Roles};
use weir_tests::load::Load;
use weir_tests::ports;
use weir_wait::{PATIENCE, matching, until};

const TOPIC: &str = "encrypted";

/// Nodes that take clients over plaintext, and brokers and controllers over TLS.
fn encrypted(dir: &TempDir) -> Vec<NodeOptions> {
    encrypted_with(dir, &Certificates::make(&dir.path().join("tls")).unwrap())
}

fn encrypted_with(dir: &TempDir, certificates: &Certificates) -> Vec<NodeOptions> {
    let mut nodes = NodeOptions::of(dir.path(), &[Roles::Combined; 3], &[]).unwrap();
    for node in &mut nodes {
        let [replication] = ports::free_ports().unwrap();
        let (port, controller) = (node.port, node.controller_port);
        node.settings = vec![
            format!(
                "listeners=PLAINTEXT://127.0.0.1:{port},REPLICATION://127.0.0.1:{replication},CONTROLLER://127.0.0.1:{controller}"
            ),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,REPLICATION:SSL,CONTROLLER:SSL".to_owned(),
            "inter.broker.listener.name=REPLICATION".to_owned(),
            "ssl.keystore.type=PEM".to_owned(),
            "ssl.truststore.type=PEM".to_owned(),
            format!("ssl.keystore.location={}", certificates.keystore().display()),
            format!("ssl.truststore.location={}", certificates.authority().display()),
            "ssl.client.auth=required".to_owned(),
        ];
    }
    nodes
}

/// Creates the topic with a replica on each node, and waits until all are in sync.
fn create_topic(cluster: &Cluster) {
    let load = Load {
        bootstrap: cluster.bootstrap(),
        topic: TOPIC.to_owned(),
        partitions: 3,
        producer: Vec::new(),
        pace: None,
        settle: PATIENCE,
    };
    load.create_topic(3, &[]).unwrap();
    cluster.watch().wait_until_whole(TOPIC, PATIENCE).unwrap();
}

/// Waits until the node's log has these words.
#[track_caller]
fn until_logged(node: &Node, words: &str) {
    until(words, || {
        if node.log_tail(usize::MAX).contains(words) { Ok(()) } else { Err(std::io::Error::other(node.log_tail(50))) }
    });
}

#[test]
fn nodes_that_trust_each_others_certificates_replicate_and_outlive_one_of_them() {
    let dir = TempDir::new().unwrap();
    let mut cluster = Cluster::of(encrypted(&dir)).unwrap();
    create_topic(&cluster);
    let watch = cluster.watch();
    let controller = until("an active controller", || watch.active_controller());
    let place = cluster.place_of(controller).unwrap();
    cluster.node(place).kill().unwrap();
    until("another active controller", || matching(watch.active_controller()?, |id| *id != controller));
    cluster.node(place).start(PATIENCE).unwrap();
    watch.wait_until_whole(TOPIC, PATIENCE).unwrap();
    assert_eq!(cluster.complaints(&[]).unwrap(), Vec::<String>::new());
}

#[test]
fn a_node_whose_certificate_nobody_trusts_is_kept_out() {
    let dir = TempDir::new().unwrap();
    let mut nodes = encrypted(&dir);
    let strange = Certificates::make(&dir.path().join("strange")).unwrap();
    nodes[2].settings.push(format!("ssl.keystore.location={}", strange.keystore().display()));
    let mut stranger = Node::new(nodes.pop().unwrap());
    let _cluster = Cluster::of(nodes).unwrap();
    stranger.spawn().unwrap();
    // The node goes on trying, and logs why the others refuse it.
    until_logged(&stranger, "received fatal alert");
}

#[test]
fn certificates_that_are_renewed_while_nodes_run_are_used_for_dialling_too() {
    let dir = TempDir::new().unwrap();
    let mut cluster = Cluster::of(encrypted(&dir)).unwrap();
    // Replaces the files with those of another authority.
    Certificates::make(&dir.path().join("tls")).unwrap();
    // A node that starts now trusts only the new authority, and the others have to connect to it.
    cluster.node(2).stop().unwrap();
    cluster.node(2).start(PATIENCE).unwrap();
    // A node that was ahead of the other tries its files again after 5 s, which is the timeout of the client.
    for node in &cluster.nodes()[..2] {
        until_logged(node, "certificates reloaded");
    }
    create_topic(&cluster);
}

/// A certificate that has its host only in the common name, as early guides to Kafka recommend.
fn with_common_name(dir: &TempDir) -> Vec<NodeOptions> {
    encrypted_with(dir, &Certificates::make_for(&dir.path().join("tls"), "127.0.0.1", &[]).unwrap())
}

#[test]
fn nodes_that_check_no_host_names_form_a_cluster_whatever_their_certificates_name() {
    let dir = TempDir::new().unwrap();
    let mut nodes = with_common_name(&dir);
    for node in &mut nodes {
        node.settings.push("ssl.endpoint.identification.algorithm=".to_owned());
    }
    let cluster = Cluster::of(nodes).unwrap();
    create_topic(&cluster);
}

#[test]
fn a_host_in_the_common_name_alone_is_refused_with_that_reason_also_under_an_unknown_algorithm() {
    let dir = TempDir::new().unwrap();
    let mut nodes: Vec<_> = with_common_name(&dir).into_iter().map(Node::new).collect();
    nodes[0].options_mut().settings.push("ssl.endpoint.identification.algorithm=none".to_owned());
    nodes.iter_mut().for_each(|node| node.spawn().unwrap());
    until_logged(&nodes[0], "the host 127.0.0.1 in its common name (CN) alone");
    assert!(nodes[0].log_tail(500).contains("host names are checked as for https"));
}
