//! Nodes without a master key that come to a cluster which is encrypted at rest.

use tempfile::TempDir;
use weir_tests::bucket::new_master_key;
use weir_tests::cluster::{Cluster, Node, NodeOptions, Roles};
use weir_wait::PATIENCE;

#[track_caller]
fn assert_refused(node: &mut Node) {
    let said = node.start(PATIENCE).unwrap_err().to_string();
    assert!(said.contains("this node has no master key") && said.contains("encryption.key=none"), "{said}");
    node.kill().unwrap();
}

fn restart(node: &mut Node, setting: &str) {
    node.kill().unwrap();
    node.options_mut().settings = vec![setting.to_owned()];
    node.start(PATIENCE).unwrap();
}

#[test]
fn a_broker_without_a_key_joins_only_if_it_had_none_or_says_so() {
    let (dir, key) = (TempDir::new().unwrap(), format!("encryption.key={}", new_master_key()));
    let mut nodes = NodeOptions::of(dir.path(), &[Roles::Combined, Roles::Broker, Roles::Broker], &[]).unwrap();
    let mut added = Node::new(nodes.pop().unwrap());
    let mut cluster = Cluster::of(nodes).unwrap();
    restart(cluster.node(0), &key);
    cluster.node(1).stop().unwrap();
    cluster.node(1).start(PATIENCE).unwrap();

    assert_refused(&mut added);
    restart(&mut added, &key);
    added.stop().unwrap();
    added.wipe().unwrap();
    added.options_mut().settings.clear();
    assert_refused(&mut added);
    restart(&mut added, "encryption.key=none");
}

#[test]
fn a_controller_without_a_key_does_not_start_once_every_broker_has_one() {
    let (dir, key) = (TempDir::new().unwrap(), format!("encryption.key={}", new_master_key()));
    let mut nodes = NodeOptions::of(dir.path(), &[Roles::Controller, Roles::Broker], &[]).unwrap();
    nodes[1].settings.push(key.clone());
    let mut cluster = Cluster::of(nodes).unwrap();
    cluster.node(0).kill().unwrap();
    assert_refused(cluster.node(0));
    restart(cluster.node(0), &key);
}

#[test]
fn the_first_broker_needs_a_key_if_the_controller_has_one() {
    let (dir, key) = (TempDir::new().unwrap(), format!("encryption.key={}", new_master_key()));
    let mut nodes = NodeOptions::of(dir.path(), &[Roles::Controller, Roles::Broker], &[]).unwrap();
    let mut broker = Node::new(nodes.pop().unwrap());
    nodes[0].settings.push(key.clone());
    let mut controller = Node::new(nodes.pop().unwrap());
    controller.start(PATIENCE).unwrap();
    assert_refused(&mut broker);
    restart(&mut broker, &key);
}
