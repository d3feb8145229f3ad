//! The authoriser of one node: ranges of addresses, and a start without a super user.

use kafka_protocol::messages::ApiVersionsRequest;
use tempfile::TempDir;
use weir_tests::ports;
use weir_tests::weir::{Weir, WeirOptions};
use weir_wait::{matching, until};

use crate::logins::one_node::Node;
use crate::logins::{AUTHORISER, assert_fails, weir};

/// Waits until the cluster has finalized `weir.security.version` at `level`.
fn wait_for_security_version(node: &Node, level: i16) {
    until(&format!("security version {level}"), || {
        let request = ApiVersionsRequest::default()
            .with_client_software_name("test".into())
            .with_client_software_version("1".into());
        let features = node.connect().call(&request, 3).unwrap().finalized_features;
        matching(features, |all| {
            all.iter().any(|it| &*it.name == "weir.security.version" && it.max_version_level == level)
        })
    });
}

#[test]
fn a_denial_for_a_range_holds_and_shuts_out_the_releases_that_would_ignore_it() {
    let (dir, node) = (TempDir::new().unwrap(), Node::start(&[AUTHORISER, "super.users=User:ANONYMOUS"]));
    std::fs::write(dir.path().join("password"), "bob-secret").unwrap();
    let acl = |line: &str| weir(dir.path(), &format!("acl {line} --topic * --bootstrap {}", node.weir.bootstrap()));
    let create = |topic: &str| {
        let login = "--user bob --mechanism PLAIN --password-file password";
        weir(dir.path(), &format!("topic create {topic} --bootstrap {} {login}", node.address))
    };
    acl("allow bob --operation all").unwrap();
    wait_for_security_version(&node, 1);
    acl("deny bob --operation create --host 10.0.0.0/8 --host ::/0").unwrap();
    create("first").unwrap();
    wait_for_security_version(&node, 2);
    acl("deny bob --operation create --host 127.0.0.0/8").unwrap();
    assert_fails(create("second"), "User:bob lacks the right Create");
    acl("delete bob --host 127.0.0.0/8 --yes").unwrap();
    create("second").unwrap();
}

#[test]
fn the_only_voter_starts_without_a_super_user_where_everyone_is_allowed() {
    for voters in ["controller.quorum.voters=1@", "controller.quorum.bootstrap.servers="] {
        let (dir, [port]) = (TempDir::new().unwrap(), ports::free_ports().unwrap());
        let mut options = WeirOptions::new(dir.path()).unwrap();
        options.settings = vec![
            format!("listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{port}", options.port),
            format!("{voters}127.0.0.1:{port}"),
            "node.id=1".to_owned(),
            "controller.listener.names=CONTROLLER".to_owned(),
            AUTHORISER.to_owned(),
            "allow.everyone.if.no.acl.found=true".to_owned(),
        ];
        // The ACL closes all topics to the node's own principal.
        for command in ["topic create orders", "acl allow alice --producer --topic *", "acl list"] {
            let node = Weir::start_ready(options).unwrap();
            weir(dir.path(), &format!("{command} --bootstrap {}", node.bootstrap())).unwrap();
            options = node.stop().unwrap();
        }
    }
}
